// A value while it is edited, as keys and values, as text or as a file. Whatever the user does not
// touch keeps its exact JSON text.
import { maxValueBytes } from "../../base/import-plan.ts";
import {
  canonicalJson,
  isJson,
  jsonFields,
  plainValue,
  repeatedKeys,
  withField,
} from "../../base/json-object.ts";
import type { Value } from "./reveal.ts";

export interface Row {
  readonly key: string;
  readonly value: string;
  /** The JSON text that the value had. Absent for a new row. */
  readonly json?: string | undefined;
}

export type Draft =
  | { readonly kind: "fields"; readonly base: string; readonly rows: readonly Row[] }
  | { readonly kind: "text"; readonly text: string }
  | { readonly kind: "file"; readonly file?: File; readonly bytes?: Uint8Array | undefined };

export const emptyFields: Draft = { kind: "fields", base: "{}", rows: [{ key: "", value: "" }] };

/** Undefined unless the text is a JSON object with distinct keys. */
export function fieldsOf(text: string | undefined): ReadonlyMap<string, string> | undefined {
  const fields = jsonFields(text ?? "");
  return fields && [...repeatedKeys(text ?? "")].every(({ depth }) => depth > 1)
    ? fields
    : undefined;
}

export function draftOf({ secretString: text = "", secretBinary }: Value): Draft {
  if (secretBinary !== undefined) return { kind: "file", bytes: secretBinary };
  const fields = fieldsOf(text);
  if (fields === undefined) return { kind: "text", text };
  const rows = Array.from(fields, ([key, json]) => ({ key, value: plainValue(json), json }));
  return { kind: "fields", base: text, rows };
}

/** A number, a boolean or a nested object stays one as long as what was typed is valid JSON. */
function jsonOf({ value, json }: Omit<Row, "key">): string {
  if (json !== undefined && plainValue(json) === value) return json;
  const isLiteral = json?.startsWith('"') === false && isJson(value);
  return isLiteral ? value.trim() : JSON.stringify(value);
}

function isBlank({ key, value, json }: Row): boolean {
  return key === "" && value === "" && json === undefined;
}

export function valueOf(draft: Draft): Value {
  if (draft.kind === "file") return { secretBinary: draft.bytes };
  if (draft.kind === "text") return { secretString: draft.text };
  const wanted = new Map(
    draft.rows.filter((row) => !isBlank(row)).map((row) => [row.key, jsonOf(row)]),
  );
  return { secretString: withChanges(draft.base, jsonFields(draft.base) ?? new Map(), wanted) };
}

type Fields = ReadonlyMap<string, string>;

export function changedKeys(before: Fields, after: Fields): string[] {
  return [...new Set([...before.keys(), ...after.keys()])].filter(
    (key) => canonicalJson(before.get(key)) !== canonicalJson(after.get(key)),
  );
}

/** Applies what differs between `before` and `after` to a JSON object. */
function withChanges(object: string, before: Fields, after: Fields): string {
  const keys = changedKeys(before, after);
  return keys.reduce((text, key) => withField(text, key, after.get(key)), object);
}

/** The edits from `base` to `edited`, on top of `latest`. Only keys of JSON objects are merged. */
export function rebased(base: Value, edited: Value, latest: Value): Value {
  const [before, after, theirs] = [base, edited, latest].map((each) => fieldsOf(each.secretString));
  if (before === undefined || after === undefined || theirs === undefined) return edited;
  return { secretString: withChanges(latest.secretString ?? "", before, after) };
}

export function keyProblem(rows: readonly Row[], at: number): string | undefined {
  const row = rows[at];
  if (row === undefined || isBlank(row)) return undefined;
  if (row.key === "" && row.json === undefined) return "Enter a key.";
  return rows.findIndex(({ key }) => key === row.key) < at ? "This key is used twice." : undefined;
}

/** Why it cannot be saved. */
export function draftProblem(draft: Draft): string | undefined {
  if (draft.kind === "fields" && draft.rows.some((_, at) => keyProblem(draft.rows, at))) {
    return "Correct the keys.";
  }
  const { secretString, secretBinary } = valueOf(draft);
  const bytes = (secretBinary ?? new TextEncoder().encode(secretString)).length;
  if (bytes === 0) return "A value cannot be empty.";
  if (bytes <= maxValueBytes) return undefined;
  return `The value is larger than the limit of ${maxValueBytes.toLocaleString("en")} bytes.`;
}

/**
 * A text area reports every line break as LF. This keeps those of `before` around the edit, and
 * makes new ones CRLF if `before` has that.
 */
export function withLineEnds(before: string, typed: string): string {
  if (!before.includes("\r")) return typed;
  const units = before.match(/\r\n|[^]/g) ?? [];
  const plain = before.replace(/\r\n?/g, "\n");
  const shorter = Math.min(plain.length, typed.length);
  let [head, tail] = [0, 0];
  while (head < shorter && plain[head] === typed[head]) head += 1;
  while (head + tail < shorter && plain.at(-1 - tail) === typed.at(-1 - tail)) tail += 1;
  const lineEnd = before.includes("\r\n") ? "\r\n" : "\n";
  const edit = typed.slice(head, typed.length - tail).replaceAll("\n", lineEnd);
  return [...units.slice(0, head), edit, ...units.slice(units.length - tail)].join("");
}

/** Why a program that reads the value as JSON may fail on `after`. */
export function jsonProblem(before: Value, after: Value): string | undefined {
  const [was = "", is = ""] = [before.secretString, after.secretString];
  const isMeantAsJson = was === "" ? /^\s*\{\s*["']/.test(is) : /^\s*[[{]/.test(was) && isJson(was);
  if (isMeantAsJson && !isJson(is)) return "The new value is not valid JSON.";
  const [old, fresh] = [jsonFields(was), jsonFields(is)];
  if (old === undefined) return undefined;
  if (fresh === undefined) return "The new value is not a JSON object.";
  const broken = [...old].filter(
    ([key, json]) => /^[[{]/.test(json) && fresh.get(key)?.startsWith('"'),
  );
  if (broken.length === 0) return undefined;
  return `Stored as a string instead of as JSON: ${broken.map(([key]) => key).join(", ")}.`;
}
