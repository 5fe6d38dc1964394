// Reads a settings file and checks it against a schema. An error names the file, field and line.
import { closeSync, constants, fstatSync, openSync } from "node:fs";
import type * as z from "zod";
import { ConfigurationError } from "../../base/configuration-error.ts";
import { privateFileFault } from "../../base/private-file.ts";
import { parseJson, jsonNotes } from "../../base/json-text.ts";
import { maxFileBytes, readFailure, readTextFile, TextError } from "../../base/text-file.ts";
import * as sections from "./sections.ts";
import { lineOfField, parseYaml } from "../../base/yaml-text.ts";
import { printErr } from "../../base/terminal.ts";

export function readText(
  path: string,
  file: string | number = path,
  maxBytes = maxFileBytes.settings,
): string {
  try {
    return readTextFile(file, maxBytes);
  } catch (error) {
    throw unreadable(path, error);
  }
}

/** Checks and reads through one descriptor, so that the file cannot be swapped in between. */
export function readOwnersText(path: string): string {
  let descriptor: number;
  try {
    descriptor = openSync(path, constants.O_RDONLY);
  } catch (error) {
    throw unreadable(path, error);
  }
  try {
    const stats = fstatSync(descriptor);
    const { mode } = stats;
    if (stats.isDirectory()) throw new ConfigurationError(`${path} is a directory, not a file.`);
    const fault = privateFileFault(stats);
    if (fault === "mode") {
      throw new ConfigurationError(
        `${path} can be read by others (mode ${(mode & 0o777).toString(8)}): chmod 600 it.`,
      );
    }
    if (fault === "owner") {
      throw new ConfigurationError(`${path} belongs to another user: chown it to the node's user.`);
    }
    return readText(path, descriptor, maxFileBytes.bootstrap);
  } finally {
    closeSync(descriptor);
  }
}

function unreadable(path: string, error: unknown): ConfigurationError {
  return new ConfigurationError(`${path} cannot be read (${readFailure(error)}).`, {
    cause: error,
  });
}

export function parseFile<Schema extends z.ZodType>(
  path: string,
  text: string,
  schema: Schema,
): z.infer<Schema> {
  return parsedFile(path, jsonOf(path, text), schema, text);
}

export function parsedFile<Schema extends z.ZodType>(
  path: string,
  content: unknown,
  schema: Schema,
  text = "",
): z.infer<Schema> {
  const parsed = schema.safeParse(content, { error: describeIssue });
  if (parsed.success) return parsed.data;
  const fixed = parsed.error.issues.filter((each) => sections.fixLetterCase(content, each));
  if (fixed.length > 0) return parsedFile(path, content, schema, text);
  // A misspelled key also makes the right one missing, and is the better hint.
  const { issues } = parsed.error;
  const issue = issues.find(({ code }) => code === "unrecognized_keys") ?? issues[0];
  const problem = issue ? `${fieldOf(issue.path)} ${issue.message}${lineOf(issue, text)}` : "";
  throw new ConfigurationError(`${path}: ${problem}.`);
}

/** Such as ` (line 7)`. Empty for a file of one line. */
function lineOf(issue: z.core.$ZodIssue, text: string): string {
  if (!text.trim().includes("\n")) return "";
  const unknown = issue.code === "unrecognized_keys" ? issue.keys.slice(0, 1) : [];
  const line = lineOfField(text, [...issue.path, ...unknown]);
  return line === undefined ? "" : ` (line ${line})`;
}

export function jsonOf(path: string, text: string): unknown {
  return parsedAs(path, "is not JSON", () => ({
    content: parseJson(text),
    notes: jsonNotes(text),
  }));
}

export function yamlOf(path: string, text: string): unknown {
  return parsedAs(path, "is neither YAML nor JSON", () => parseYaml(text));
}

/** A file is read several times, by the checks and by the node. */
const printedWarnings = new Set<string>();

function parsedAs(
  path: string,
  failure: string,
  parse: () => ReturnType<typeof parseYaml>,
): unknown {
  try {
    const { content, notes } = parse();
    for (const { name, detail } of notes) {
      const warning = `Warning: ${path}, ${name}: ${detail}.\n`;
      if (printedWarnings.size < printedWarnings.add(warning).size) printErr(warning);
    }
    return content;
  } catch (error) {
    if (!(error instanceof TextError)) throw error;
    throw new ConfigurationError(`${path} ${failure}: ${error.message}.`);
  }
}

function fieldOf(path: readonly PropertyKey[]): string {
  const field = path.map((step) => (typeof step === "number" ? `[${step}]` : `.${String(step)}`));
  return path.length === 0 ? "the file" : field.join("").replace(/^\./, "");
}

/** The part of an error message that follows the field's name. It never quotes a value. */
function describeIssue(issue: z.core.$ZodRawIssue): string {
  if (issue.code === "unrecognized_keys") {
    const keys = issue.keys.map((key) => `"${key}"`).join(", ");
    return `has an unknown key: ${keys}`;
  }
  if (issue.input === undefined) return "is missing";
  if (issue.code === "invalid_type") return `must be of type ${issue.expected}`;
  if (issue.code === "invalid_union" && issue.discriminator === "kind") {
    return "must be one of found, join";
  }
  if (issue.code === "invalid_value") return `must be one of ${issue.values.join(", ")}`;
  return "is not valid";
}
