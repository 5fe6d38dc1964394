// The grid of a comparison: a column for each prefix, a row for each secret and for each of its
// keys, and the batch that its staged edits amount to.
import { canonicalJson, plainValue, withField } from "../../base/json-object.ts";
import { isSameValue } from "../../contract/undo/values.ts";
import type { RequestOf, ResponseOf } from "../api.ts";
import { fieldsOf, fingerprint, jsonOf, rebased } from "../values/draft.ts";
import type { Value } from "../values/reveal.ts";
import { textOf } from "../values/view.tsx";

export type Listed = Pick<
  ResponseOf<"DescribeSecret">,
  "name" | "kmsKeyId" | "rotationEnabled" | "owningService"
>;

export interface Column {
  /** Without a final slash. It stands for the secret of this name and for those below it. */
  readonly prefix: string;
  /** By name. */
  readonly secrets: ReadonlyMap<string, Listed>;
  /** The user may not see all of them. */
  readonly isPartial?: boolean | undefined;
}

/** By name. It is empty until the user asks for values. A secret without an entry was absent. */
export type Values = ReadonlyMap<string, Value | Error>;

/** By name: the whole new value, or null to delete the secret. */
export type Staged = ReadonlyMap<string, Value | null>;

export interface Cell {
  readonly name: string;
  readonly key: string | undefined;
  readonly state: "missing" | "unread" | "unreadable" | "object" | "value";
  readonly error?: Error;
  /** For `value`. */
  readonly text?: string;
  readonly json?: string;
  readonly isBinary?: boolean;
  /** Equal within a row if the contents are. */
  readonly identity?: string | undefined;
  readonly edit?: "added" | "changed" | "removed" | undefined;
}

export interface GridRow {
  /** What follows the prefix in the secret's name. */
  readonly suffix: string;
  /** Absent in the row of the secret itself. */
  readonly key: string | undefined;
  readonly cells: readonly Cell[];
}

export interface Grid {
  readonly columns: readonly Column[];
  readonly values: Values;
  readonly staged: Staged;
}

function storedIn({ values }: Grid, name: string): Value | undefined {
  const stored = values.get(name);
  return stored instanceof Error ? undefined : stored;
}

/** With the staged edit, if there is one. */
function valueIn(grid: Grid, name: string): Value | undefined {
  return grid.staged.has(name) ? (grid.staged.get(name) ?? undefined) : storedIn(grid, name);
}

function editOf(before: string | undefined, after: string | undefined): Cell["edit"] {
  if (before === after) return undefined;
  if (before === undefined) return "added";
  return after === undefined ? "removed" : "changed";
}

function secretCell(grid: Grid, { prefix, secrets }: Column, suffix: string): Cell {
  const name = prefix + suffix;
  const cell = { name, key: undefined };
  const stored = grid.values.get(name);
  if (stored instanceof Error) return { ...cell, state: "unreadable", error: stored };
  const value = valueIn(grid, name);
  const identity = value && fingerprint(value);
  const edit = editOf(stored && fingerprint(stored), identity);
  if (value === undefined) {
    return { ...cell, state: secrets.has(name) && edit === undefined ? "unread" : "missing", edit };
  }
  const state = fieldsOf(value.secretString) ? "object" : "value";
  const isBinary = value.secretBinary !== undefined;
  return { ...cell, state, text: textOf(value), isBinary, identity, edit };
}

type Fields = ReadonlyMap<string, string> | undefined;

function keyCell(whole: Cell, key: string, before: Fields, after: Fields): Cell {
  const { name, state } = whole;
  // Nothing is known of the keys of an unread secret, and a text has none.
  if (state !== "object" && state !== "missing") return { name, key, state: "unread" };
  const json = after?.get(key);
  const identity = canonicalJson(json);
  const edit = editOf(canonicalJson(before?.get(key)), identity);
  if (json === undefined) return { name, key, state: "missing", edit };
  return { name, key, state: "value", text: plainValue(json), json, identity, edit };
}

function rowsOfSecret(grid: Grid, suffix: string): GridRow[] {
  const cells = grid.columns.map((column) => secretCell(grid, column, suffix));
  const [before = [], after = []] = [storedIn, valueIn].map((of) =>
    cells.map(({ name }) => fieldsOf(of(grid, name)?.secretString)),
  );
  const keys = new Set([...after, ...before].flatMap((fields) => [...(fields?.keys() ?? [])]));
  const keyRows = [...keys].map((key) => ({
    suffix,
    key,
    cells: cells.map((whole, at) => keyCell(whole, key, before[at], after[at])),
  }));
  return [{ suffix, key: undefined, cells }, ...keyRows];
}

export function rowsOf(grid: Grid): GridRow[] {
  const suffixes = grid.columns.flatMap(({ prefix, secrets }) =>
    [...secrets.keys(), ...grid.staged.keys()]
      .filter((name) => isUnder(prefix, name))
      .map((name) => name.slice(prefix.length)),
  );
  return [...new Set(suffixes)].sort().flatMap((suffix) => rowsOfSecret(grid, suffix));
}

export function isUnder(prefix: string, name: string): boolean {
  return name === prefix || name.startsWith(`${prefix}/`);
}

export function verdictOf({ cells }: GridRow): "missing" | "differs" | "same" | "unknown" {
  if (cells.some(({ state }) => state === "missing")) return "missing";
  const identities = new Set(cells.map(({ identity }) => identity));
  const isPartial = identities.delete(undefined);
  if (identities.size > 1) return "differs";
  return isPartial ? "unknown" : "same";
}

/** `source`: the cell whose JSON type the text keeps. Without `text`, the cell is removed. */
export function withEdit(grid: Grid, cell: Cell, text: string | undefined, source = cell): Staged {
  const { name, key } = cell;
  let next = text === undefined ? null : { secretString: text };
  if (key !== undefined) {
    const json = text === undefined ? undefined : jsonOf({ value: text, json: source.json });
    next = { secretString: withField(valueIn(grid, name)?.secretString ?? "{}", key, json) };
  }
  const stored = storedIn(grid, name);
  const staged = new Map(grid.staged).set(name, next);
  if (isUndone(stored, next)) staged.delete(name);
  return staged;
}

function isUndone(stored: Value | undefined, next: Value | null): boolean {
  if (stored === undefined) return next === null || next.secretString === "{}";
  return next !== null && isSameValue(stored, next);
}

/** The staged edits on top of values that were read again. */
export function rebasedOn(grid: Grid, values: Values): Grid {
  const latest = { ...grid, values };
  const edits = Array.from(grid.staged, ([name, edited]) => {
    const [base, theirs] = [storedIn(grid, name), storedIn(latest, name)];
    const merged =
      edited && theirs ? rebased(base ?? { secretString: "{}" }, edited, theirs) : edited;
    return [name, merged] as const;
  });
  const needed = edits.filter(([name, next]) => !isUndone(storedIn(latest, name), next));
  return { ...latest, staged: new Map(needed) };
}

type Change = NonNullable<RequestOf<"ChangeSecrets">["changes"]>[number];

export interface PlannedChange {
  readonly change: Change;
  readonly before: Value;
  readonly after: Value;
  readonly isRotated: boolean;
}

/** A new secret gets the key of its neighbours, so that a copy is not open to more readers. */
function keyFor({ columns }: Grid, name: string): string | undefined {
  const suffix = name.slice(columns.find(({ prefix }) => isUnder(prefix, name))?.prefix.length);
  return columns.map(({ prefix, secrets }) => secrets.get(prefix + suffix)?.kmsKeyId).find(Boolean);
}

export function planOf(grid: Grid): PlannedChange[] {
  return Array.from(grid.staged, ([name, after]) => {
    const before = storedIn(grid, name);
    const versions = after === null ? undefined : [after];
    const change = before
      ? {
          name,
          action: after ? "update" : "delete",
          expectedVersionId: before.versionId ?? "",
          versions,
        }
      : { name, action: "create", kmsKeyId: keyFor(grid, name), versions };
    const isRotated = grid.columns.some(({ secrets }) => secrets.get(name)?.rotationEnabled);
    return { change, before: before ?? {}, after: after ?? {}, isRotated };
  });
}
