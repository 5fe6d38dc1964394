// Converts a .env file to the variables that an import should store. `planVariableChanges` then
// works out the writes that store them.
//
// After the import, a program gets the same values as it got from the file. Where possible,
// `URL=pg://${HOST}/shop` is stored as `pg://{{holdfast:./HOST}}/shop`, so that URL follows later
// changes of HOST. Otherwise the expanded text is stored.
import type { Dialect } from "../../../base/dotenv-dialects.ts";
import { parseLinkedDotenv } from "../../../base/dotenv.ts";
import { jsonFields } from "../../../base/json-object.ts";
import { literal, maxDepth } from "../../../contract/references.ts";
import type { Wanted } from "./changes.ts";

export interface Imported extends Wanted {
  /** A program must get this value once the references are resolved. */
  readonly expected: string;
}

/**
 * Parses a .env file, and turns each `${NAME}` into a reference where it can. Throws `TextError`.
 */
export function importedDotenv(
  text: string,
  dialect: Dialect | undefined,
): { readonly wanted: ReadonlyMap<string, Imported>; readonly ignoredLines: readonly number[] } {
  const { variables, links, notes, ignoredLines } = parseLinkedDotenv(text, dialect, maxDepth);
  const wanted = new Map<string, Imported>();
  for (const [name, expected] of variables) {
    const parts = links.get(name);
    const linked = parts && importWithReferences(parts, expected, variables);
    wanted.set(name, linked ?? importedText(expected));
  }
  for (const { name, detail } of notes) {
    const each = wanted.get(name);
    if (each !== undefined) wanted.set(name, { ...each, notes: [...(each.notes ?? []), detail] });
  }
  return { wanted, ignoredLines };
}

/**
 * Imports a value as literal text. Other programs read `{{holdfast:...}}` in a .env file as plain
 * text, so the import escapes it and does not make it a reference.
 */
export function importedText(expected: string): Imported {
  const value = literal(expected);
  const note = "its {{…}} stays text; for a reference, write ${NAME}, or set it after the import";
  return { value, expected, notes: value === expected ? [] : [note] };
}

/**
 * Imports a value that consists of text and the names of other variables.
 *
 * Returns undefined if references could give a different value than the file does. That can happen
 * in a JSON object, where Holdfast escapes what it inserts and a .env parser does not.
 */
function importWithReferences(
  parts: readonly (string | { readonly name: string })[],
  expected: string,
  variables: ReadonlyMap<string, string>,
): Imported | undefined {
  const value = parts
    .map((part) => (typeof part === "string" ? literal(part) : `{{holdfast:./${part.name}}}`))
    .join("");
  const names = parts.filter((part) => typeof part !== "string").map(({ name }) => name);
  const inserted = names.map((name) => variables.get(name));
  const needsEscapes = JSON.stringify(inserted).includes("\\") || value.includes("\\");
  if (needsEscapes && jsonFields(value) !== undefined) return undefined;
  return { value, expected, notes: [`refers to ${[...new Set(names)].join(", ")}`] };
}
