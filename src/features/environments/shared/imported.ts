// What the import of a .env file wants in an environment, for `changesFor`.
import type { Dialect } from "../../../base/dotenv-dialects.ts";
import { parseLinkedDotenv, type LinkedDotenv } from "../../../base/dotenv.ts";
import { jsonFields } from "../../../base/json-object.ts";
import { literal, maxDepth } from "../../../contract/references.ts";
import type { Wanted } from "./changes.ts";

export interface Imported extends Wanted {
  /** What a program must get. */
  readonly expected: string;
}

/** `${NAME}` becomes a reference. Throws `TextError`. */
export function importedDotenv(
  text: string,
  dialect: Dialect | undefined,
): { readonly wanted: ReadonlyMap<string, Imported>; readonly ignoredLines: readonly number[] } {
  const { variables, links, notes, ignoredLines } = parseLinkedDotenv(text, dialect, maxDepth);
  const wanted = new Map(Array.from(variables, ([name, value]) => [name, importedText(value)]));
  for (const [name, parts] of links) {
    const value = linked(parts, variables);
    const expected = variables.get(name) ?? "";
    const names = new Set(parts.flatMap((part) => (typeof part === "string" ? [] : part.name)));
    const note = `refers to ${[...names].join(", ")}`;
    if (value !== undefined) wanted.set(name, { value, expected, notes: [note] });
  }
  for (const { name, detail } of notes) {
    const each = wanted.get(name);
    if (each !== undefined) wanted.set(name, { ...each, notes: [...(each.notes ?? []), detail] });
  }
  return { wanted, ignoredLines };
}

/** What looks like one of our references is text to the file's other readers, and stays so. */
export function importedText(expected: string): Imported {
  const value = literal(expected);
  const note = "its {{…}} stays text; for a reference, write ${NAME}, or set it after the import";
  return { value, expected, notes: value === expected ? [] : [note] };
}

/** Undefined if the result would differ: inside a JSON object, what is inserted gets escaped. */
function linked(
  parts: NonNullable<ReturnType<LinkedDotenv["links"]["get"]>>,
  variables: ReadonlyMap<string, string>,
): string | undefined {
  const text = parts
    .map((part) => (typeof part === "string" ? literal(part) : `{{holdfast:./${part.name}}}`))
    .join("");
  const inserted = parts.map((part) => (typeof part === "string" ? "" : variables.get(part.name)));
  const needsEscapes = JSON.stringify(inserted).includes("\\") || text.includes("\\");
  return needsEscapes && jsonFields(text) !== undefined ? undefined : text;
}
