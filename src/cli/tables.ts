// An answer as a person reads it in a terminal.
import Table from "cli-table3";
import { printable } from "../base/terminal.ts";
import { awsJson } from "./aws-json.ts";

/** A list of messages with a row each; of their members only the named ones. */
export interface Columns {
  readonly list: string;
  readonly members: readonly string[];
}

/** The answer `name` as a table: its list with `columns`, or else a line for each member. */
export function tableOf(name: string, message: object, columns: Columns | undefined): string {
  const json = awsJson(name, message);
  if (columns === undefined) return memberTable(json);
  const { [columns.list]: list, ...others } = json;
  const rows = ((list ?? []) as readonly Record<string, unknown>[]).map((row) =>
    columns.members.map((member) => cell(row[member])),
  );
  const rest = Object.keys(others).length > 0 ? memberTable(others) : "";
  return `${rest}${grid([columns.members, ...rows])}\n`;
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

/** A line for each member. */
export function memberTable(members: Readonly<Record<string, unknown>>): string {
  const table = new Table({ style: plain });
  for (const [member, value] of Object.entries(members)) table.push([member, cell(value)]);
  return Object.keys(members).length === 0 ? "Done.\n" : `${table.toString()}\n`;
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
