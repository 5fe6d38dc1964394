// The one place where a command's result is formatted: as a table, text, JSON or YAML.
import { stripVTControlCharacters } from "node:util";
import type { Command } from "commander";
import type { FieldShape, Message } from "../../base/message-shape.ts";
import {
  oneLine,
  printable,
  printErr,
  printEscaped,
  printOut,
  printValue,
  styled,
} from "../../base/terminal.ts";
import { outcomeOf, verdictLines, type Verdict } from "../../contract/verdict.ts";
import { messageShapes } from "../../generated/public-contract.ts";
import { exitCodes, SilentExit } from "./errors.ts";

export { showProgress } from "../../base/progress.ts";

export const formats = ["table", "json", "yaml", "text"] as const;
export type Format = (typeof formats)[number];

type Json = Readonly<Record<string, unknown>>;

/** For each command that a region on hold has responded to. Its verdict cannot be complete. */
export const holdNotices = new WeakMap<Command, string>();

/** A command's result. */
export interface Output {
  /** Printed in the chosen format. Without it, `text` or `raw` is printed in every format. */
  readonly json?: Json;
  /** The list in `json` that becomes the table's rows, then the fields that become its columns. */
  readonly columns?: readonly [list: string, ...fields: string[]];
  /** Replaces the formats `table` and `text`. A missing final newline is added. */
  readonly text?: string;
  /** The format `text` prints these rows with tabs, in place of `text`. */
  readonly rows?: readonly (readonly string[])[];
  /** In place of `text`: several results, one after the other. */
  readonly sections?: readonly Output[];
  /** Like `text`, but printed byte for byte. Only for a value that the user requested raw. */
  readonly raw?: Uint8Array | string;
  /** Ends the result. Unless it is clear, the command fails. */
  readonly verdict?: Verdict | undefined;
  /** The verdict's findings only inform, as the rows of a list do, so only a gap is a failure. */
  readonly isInformative?: boolean;
  /** Replaces the heading of the verdict. */
  readonly lastLines?: (gaps: readonly string[]) => readonly string[];
  /** The result is printed, and the exit code is 1. */
  readonly isFailure?: boolean;
  /** The failure may be due to a mistyped name, so near matches follow. */
  readonly isUnmatched?: boolean;
  /** In place of that 1. */
  readonly exitCode?: number;
}

/** The contract's message `name`. A string as `view` is the `text`. */
export function reply(name: string, message: object, view: Output | string = {}): Output {
  return { json: awsJson(name, message), ...(typeof view === "string" ? { text: view } : view) };
}

export function formatOf(command: Command): Format {
  return command.optsWithGlobals<{ output: Format }>().output;
}

/** Whether the format is one that programs parse: JSON or YAML. */
export function isStructured(command: Command): boolean {
  return ["json", "yaml"].includes(formatOf(command));
}

export async function print(
  result: Output,
  command: Command,
  stream: "stdout" | "stderr" = "stdout",
): Promise<void> {
  const output = withVerdict(result, command);
  const isRaw = output.json === undefined || !isStructured(command);
  if (isRaw && output.raw !== undefined) await printValue(output.raw);
  else {
    for (const each of (isRaw ? output.sections : undefined) ?? [output]) {
      await printEscaped(stream, await render(each, formatOf(command), stream));
    }
  }
  if (output.isFailure !== true) return;
  const isUnmatched = result.isUnmatched ?? (result.verdict?.gaps.length ?? 0) > 0;
  throw new SilentExit(result.exitCode ?? exitCodes.failure, { isUnmatched });
}

/** A person reads the verdict last. A program gets it as fields, and each gap also as a warning. */
function withVerdict({ verdict: own, ...output }: Output, command: Command): Output {
  if (own === undefined) return output;
  const verdict = { ...own, gaps: own.gaps.concat(holdNotices.get(command) ?? []) };
  const hasFindings = verdict.findings > 0 && output.isInformative !== true;
  const isFailure = output.isFailure === true || hasFindings || verdict.gaps.length > 0;
  const isRows = formatOf(command) === "text" && (output.text ?? output.sections) === undefined;
  if (!isRows && !isStructured(command)) {
    const lines = output.lastLines
      ? [...verdict.gaps, ...output.lastLines(verdict.gaps)]
      : verdictLines(verdict);
    const last = { text: lines.map(oneLine).join("\n") };
    return { sections: [...(output.sections ?? [output]), last], isFailure };
  }
  for (const gap of verdict.gaps) printWarning(`Incomplete. ${gap}`, command);
  return { ...output, json: withVerdictFields(output.json, verdict), isFailure };
}

/** `Complete` is older than the verdict, and must not contradict it. */
function withVerdictFields(json: Json | undefined, verdict: Verdict): Json {
  const fields = { ...json, Verdict: outcomeOf(verdict), Gaps: verdict.gaps };
  return "Complete" in fields && verdict.gaps.length > 0 ? { ...fields, Complete: false } : fields;
}

/** The result has users' text escaped. */
async function render(
  { json, columns, text, rows }: Output,
  format: Format,
  stream: "stdout" | "stderr",
): Promise<string> {
  if (json !== undefined && format === "json") {
    return printable(`${JSON.stringify(json, undefined, 2)}\n`);
  }
  if (json !== undefined && format === "yaml") return printable(await yamlOf(json));
  if (rows !== undefined && format === "text") return withTabs(rows);
  if (text !== undefined) return printable(text.replace(/[^\n]$/u, "$&\n"));
  if (format === "text") return tabSeparated(json ?? {}, columns);
  return tableOf(json ?? {}, columns, (heading) => styled(stream, "cyan", heading));
}

async function yamlOf(json: unknown): Promise<string> {
  const { yamlText } = await import("../../base/yaml-text.ts");
  return yamlText(json);
}

/** One result of a command that streams them: a line, or a YAML document. */
export async function printLine(
  { json, text = "" }: Output,
  command: Command,
): Promise<"written" | "closed"> {
  const format = formatOf(command);
  if (format === "yaml") return printOut(`---\n${await yamlOf(json)}`);
  return printOut(`${format === "json" ? JSON.stringify(json) : oneLine(text)}\n`);
}

/** One line on standard error. */
export function printWarning(message: string, command: Command): void {
  const text = `${styled("stderr", "yellow", "Warning:")} ${oneLine(message)}\n`;
  if (formatOf(command) === "json") printErr(`${JSON.stringify({ Warning: message })}\n`);
  else void printEscaped("stderr", text);
}

/** One line on standard error that reports no problem. In JSON, it has the form of a warning. */
export function printNotice(message: string, command: Command): void {
  if (formatOf(command) === "json") printWarning(message, command);
  else void printEscaped("stderr", `holdfast: ${oneLine(message)}\n`);
}

/** Prints each message that is present. */
export function printEachWarning(
  messages: readonly (string | undefined)[],
  command: Command,
): void {
  for (const each of messages) if (each !== undefined) printWarning(each, command);
}

/** A line for each row of the list that `columns` names, then a line for each other field. */
function tabSeparated(json: Json, columns: Output["columns"]): string {
  const [name = "", ...fields] = columns ?? [];
  const { [name]: list = [], ...others } = json;
  const rows = (list as readonly Json[]).map((row) => fields.map((field) => row[field]));
  return withTabs([...rows, ...Object.entries(others)]);
}

function withTabs(rows: readonly (readonly unknown[])[]): string {
  return rows.map((row) => `${row.map((value) => oneLine(inline(value))).join("\t")}\n`).join("");
}

export function isoDate(ms: number): string {
  return new Date(ms).toISOString();
}

/** Table headings for the JSON fields whose names are not the standard term. */
const headings: Readonly<Record<string, string>> = {
  HeardAt: "LastContact",
  Locked: "Sealed",
  Owed: "Pending",
  Sentence: "Message",
  SilentSince: "NothingArrivedSince",
  Standing: "Membership",
  Trouble: "Error",
};

/** The list that `columns` names as a table, after a row for each other field. */
export async function tableOf(
  json: Json,
  columns: Output["columns"],
  style = (heading: string): string => heading,
): Promise<string> {
  const headingOf = (field: string): string => style(oneLine(headings[field] ?? field));
  if (columns === undefined) return fieldTable(json, headingOf);
  const [name, ...fields] = columns;
  const { [name]: list = [], ...others } = json;
  const rows = (list as readonly Json[]).map((row) => fields.map((field) => cell(row[field])));
  const rest = Object.keys(others).length > 0 ? await fieldTable(others, headingOf) : "";
  return `${rest}${await grid([fields.map(headingOf), ...rows])}`;
}

/** Cells may have several lines. */
async function grid(rows: readonly (readonly string[])[]): Promise<string> {
  const cells = rows.map((row) => row.map((text) => text.split("\n")));
  const widthOf = await measureFor(cells.flat(2));
  const widths = (cells[0] ?? []).map((_, column) =>
    cells.reduce((widest, row) => Math.max(widest, ...(row[column] ?? []).map(widthOf)), 0),
  );
  const rule = (left: string, middle: string, right: string): string =>
    `${left}${widths.map((width) => "─".repeat(width + 2)).join(middle)}${right}\n`;
  const drawn = cells.map((row) => {
    const lines = Array.from({ length: Math.max(...row.map(({ length }) => length)) }, (_, at) => {
      const padded = widths.map((width, column) => {
        const text = row[column]?.[at] ?? "";
        return text + " ".repeat(width - widthOf(text));
      });
      return `│ ${padded.join(" │ ")} │\n`;
    });
    return lines.join("");
  });
  return rule("┌", "┬", "┐") + drawn.join(rule("├", "┼", "┤")) + rule("└", "┴", "┘");
}

/** Measures in terminal columns. Loading string-width takes a sixth of a command's time. */
async function measureFor(lines: readonly string[]): Promise<(line: string) => number> {
  const isAscii = lines.every((line) => /^[ -~]*$/.test(stripVTControlCharacters(line)));
  if (isAscii) return (line) => stripVTControlCharacters(line).length;
  return (await import("string-width")).default;
}

async function fieldTable(json: Json, headingOf: (field: string) => string): Promise<string> {
  const rows = Object.entries(json).map(([field, value]) => [headingOf(field), cell(value)]);
  return rows.length === 0 ? "Done.\n" : grid(rows);
}

function cell(value: unknown): string {
  return printable(structured(value));
}

function structured(value: unknown): string {
  if (Array.isArray(value)) return value.map((item) => inline(item)).join("\n");
  if (typeof value !== "object" || value === null) return inline(value);
  const rows = Object.entries(value) as [string, unknown][];
  return rows.map(([key, item]) => `${key}: ${inline(item)}`).join("\n");
}

function inline(value: unknown): string {
  if (Array.isArray(value)) return value.map((item) => inline(item)).join(", ");
  if (typeof value === "string") return value;
  if (value === undefined || value === null) return "";
  if (typeof value !== "object") return JSON.stringify(value);
  const { Key: key, Value: content, ...others } = value as Record<string, unknown>;
  if (key !== undefined && Object.keys(others).length === 0) {
    return `${inline(key)}=${inline(content ?? "")}`;
  }
  const rows = Object.entries(value) as [string, unknown][];
  return rows.map(([name, item]) => `${name}: ${inline(item)}`).join("; ");
}

/** Where AWS does not only capitalize the first letter. */
const namesOfAws: Readonly<Record<string, string>> = {
  arn: "ARN",
  rotationLambdaArn: "RotationLambdaARN",
};

/** The lists that are printed even when empty. */
const shownEmpty: ReadonlySet<string> = new Set([
  "secretList",
  "versions",
  "members",
  "keys",
  "rotations",
  "findings",
  "functions",
]);

function awsName(field: string): string {
  return namesOfAws[field] ?? field.charAt(0).toUpperCase() + field.slice(1);
}

/** As the AWS CLI prints a message: AWS field names, ISO 8601 dates, base64 bytes. */
function awsJson(name: string, message: object): Record<string, unknown> {
  const fields = Object.entries(messageShapes[name] ?? {}).flatMap(([field, shape]) => {
    const value = (message as Message)[field];
    if (value === undefined || (isEmptied(shape, value) && !shownEmpty.has(field))) return [];
    return [[awsName(field), jsonValue(shape, value)] as const];
  });
  return Object.fromEntries(fields);
}

/** An empty list or map, which protobuf cannot tell from an absent one. */
function isEmptied(shape: FieldShape, value: unknown): boolean {
  if (typeof shape === "string") return false;
  if ("list" in shape) return (value as readonly unknown[]).length === 0;
  return "map" in shape && Object.keys(value as object).length === 0;
}

function jsonValue(shape: FieldShape, value: unknown): unknown {
  if (shape === "time") return isoDate(value as number);
  if (shape === "bytes") return Buffer.from(value as Uint8Array).toString("base64");
  if (typeof shape === "string") return value;
  if ("message" in shape) return awsJson(shape.message, value as object);
  if ("map" in shape) {
    const rows = Object.entries(value as object) as [string, unknown][];
    return Object.fromEntries(rows.map(([key, item]) => [key, jsonValue(shape.map, item)]));
  }
  const elements = "list" in shape ? shape.list : shape.wrappedList;
  return (value as readonly unknown[]).map((element) => jsonValue(elements, element));
}
