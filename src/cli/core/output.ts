// The one place where a command's result is formatted: as JSON, as a table, or as text.
import Table from "cli-table3";
import type { Command } from "commander";
import type { FieldShape, Message } from "../../base/message-shape.ts";
import { oneLine, printable, printOut, printValue } from "../../base/terminal.ts";
import { messageShapes } from "../../generated/public-contract.ts";
import { exitCodes, SilentExit } from "./errors.ts";

type Json = Readonly<Record<string, unknown>>;

/** A command's result. */
export interface Output {
  /** Printed as JSON or as a table. Without it, `text` or `raw` is printed in every format. */
  readonly json?: Json;
  /** The list in `json` that becomes the table's rows, then the fields that become its columns. */
  readonly columns?: readonly [list: string, ...fields: string[]];
  /** Replaces the table. A missing final newline is added. */
  readonly text?: string;
  /** Replaces the table, byte for byte: only for a value that was requested as such. */
  readonly raw?: Uint8Array | string;
  /** The result is printed, and the exit code is 1. */
  readonly isFailure?: boolean;
}

/** The contract's message `name`. A string as `view` is the `text`. */
export function reply(name: string, message: object, view: Output | string = {}): Output {
  return { json: awsJson(name, message), ...(typeof view === "string" ? { text: view } : view) };
}

export function formatOf(command: Command): "table" | "json" {
  return command.optsWithGlobals<{ output: "table" | "json" }>().output;
}

export async function print(output: Output, command: Command): Promise<void> {
  const isRaw = output.json === undefined || formatOf(command) === "table";
  if (isRaw && output.raw !== undefined) await printValue(output.raw);
  else await printOut(render(output, command));
  if (output.isFailure === true) throw new SilentExit(exitCodes.failure);
}

export function render({ json, columns, text }: Output, command: Command): string {
  if (json !== undefined && formatOf(command) === "json") {
    return `${JSON.stringify(json, undefined, 2)}\n`;
  }
  if (text === undefined) return tableOf(json ?? {}, columns);
  return text === "" || text.endsWith("\n") ? text : `${text}\n`;
}

/** One line of a command that streams its results. */
export function printLine(
  { json, text = "" }: Output,
  command: Command,
): Promise<"written" | "closed"> {
  return printOut(`${formatOf(command) === "json" ? JSON.stringify(json) : oneLine(text)}\n`);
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
  Standing: "Membership",
  Trouble: "Error",
};

/** The list that `columns` names as a table, after a row for each other field. */
export function tableOf(json: Json, columns: Output["columns"]): string {
  if (columns === undefined) return fieldTable(json);
  const [name, ...fields] = columns;
  const { [name]: list = [], ...others } = json;
  const rows = (list as readonly Json[]).map((row) => fields.map((field) => cell(row[field])));
  const rest = Object.keys(others).length > 0 ? fieldTable(others) : "";
  return `${rest}${grid([fields.map((field) => headings[field] ?? field), ...rows])}\n`;
}

/** The library's layout takes quadratic time, so it draws this many rows at once. */
const rowsPerChunk = 20;

/** One table of all rows: chunks with the same column widths, joined at their borders. */
function grid(rows: readonly (readonly string[])[]): string {
  const colWidths = (rows[0] ?? []).map((_, column) =>
    rows.reduce((widest, row) => Math.max(widest, paddedWidth(row[column] ?? "")), 0),
  );
  const chunks: string[] = [];
  for (let at = 0; at < rows.length; at += rowsPerChunk) {
    const chars = at === 0 ? {} : { "top-left": "├", "top-mid": "┼", "top-right": "┤" };
    const table = new Table({ colWidths, chars, style: plain });
    table.push(...rows.slice(at, at + rowsPerChunk).map((row) => [...row]));
    const drawn = table.toString();
    const isLast = at + rowsPerChunk >= rows.length;
    chunks.push(isLast ? drawn : drawn.slice(0, drawn.lastIndexOf("\n")));
  }
  return chunks.join("\n");
}

/** In terminal columns, with a space on either side. Beyond ASCII the library measures it. */
function paddedWidth(text: string): number {
  if (/^[ -~]*$/.test(text)) return text.length + 2;
  const table = new Table({ style: plain });
  table.push([text]);
  return table.width - 2;
}

/** No colours: the output may go anywhere. */
const plain = { head: [], border: [] };

function fieldTable(json: Json): string {
  const table = new Table({ style: plain });
  for (const [field, value] of Object.entries(json)) {
    table.push([headings[field] ?? field, cell(value)]);
  }
  return Object.keys(json).length === 0 ? "Done.\n" : `${table.toString()}\n`;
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
  if (typeof value !== "object" || value === null) return JSON.stringify(value ?? "");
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
