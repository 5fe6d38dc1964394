// Scans secrets in each sort order of ListSecrets. Every order has an index, so a scan's cost
// depends only on the entries that it visits, wherever it starts.
import type { IndexPlace, OrderedName, QueryView } from "../../core/machine/state-view.ts";
import {
  type IndexLookup,
  numberTerm,
  type IndexName,
} from "../../core/secrets/queries/index-entries.ts";
import type { Direction, SecretPosition, SortKey } from "./sorted-search.ts";

/** An index entry. It may be stale, so the reader must check it against the secret's record. */
export interface PlacedName {
  readonly place: SecretPosition;
  readonly name: string;
}

/** How many names one read fetches. */
const stride = 200;

export interface WalkStart {
  readonly direction: Direction;
  readonly after: SecretPosition | undefined;
}

/** Scans in creation order. */
export async function* walkCreation(
  view: QueryView,
  { direction, after }: WalkStart,
): AsyncGenerator<PlacedName> {
  for await (const { order, name } of namesInOrder(view, direction, after?.order)) {
    yield { place: { sortedBy: order, order }, name };
  }
}

export async function* namesInOrder(
  view: QueryView,
  direction: Direction,
  start?: number,
): AsyncGenerator<OrderedName> {
  let after = start;
  for (;;) {
    const names = await view.namesByOrder({ direction, after, limit: stride });
    yield* names;
    after = names.at(-1)?.order;
    if (names.length < stride) return;
  }
}

const sortIndex: Readonly<Record<Exclude<SortKey, "created-date">, IndexName>> = {
  name: "name",
  "last-changed-date": "changed",
  "last-accessed-date": "accessed",
};

/** Scans in any order except creation order. The index must be complete. */
export async function* walkSorted(
  view: QueryView,
  sortBy: keyof typeof sortIndex,
  { direction, after }: WalkStart,
): AsyncGenerator<PlacedName> {
  const index = sortIndex[sortBy];
  const lookup = { index, prefix: "" };
  const start = after && { term: termOf(after.sortedBy), order: after.order };
  for await (const { term, order, name } of entriesOf(view, lookup, { direction, after: start })) {
    yield { place: { sortedBy: sortBy === "name" ? term : Number(term), order }, name };
  }
}

/** Scans the names that have one of the prefixes, in name order. The index must be complete. */
export async function* walkNames(
  view: QueryView,
  prefixes: readonly string[],
  { direction, after }: WalkStart,
): AsyncGenerator<PlacedName> {
  const sign = direction === "ascending" ? 1 : -1;
  const inOrder = disjoint(prefixes).sort((one, other) => (one < other ? -sign : sign));
  const place = after && { term: termOf(after.sortedBy), order: after.order };
  for (const prefix of inOrder) {
    const isWithin = place?.term.startsWith(prefix) === true;
    if (place !== undefined && !isWithin && isAhead(place.term, prefix, direction)) continue;
    const lookup: IndexLookup = { index: "name", prefix };
    const start = { direction, after: isWithin ? place : undefined };
    for await (const entry of entriesOf(view, lookup, start)) {
      yield { place: { sortedBy: entry.term, order: entry.order }, name: entry.name };
    }
  }
}

/** Whether a scan that has reached `term` is past all names with `prefix`. */
function isAhead(term: string, prefix: string, direction: Direction): boolean {
  return direction === "ascending" ? term > prefix : term < prefix;
}

/** Drops each prefix that starts with another one, so that no name is visited twice. */
function disjoint(prefixes: readonly string[]): string[] {
  const kept: string[] = [];
  for (const prefix of [...prefixes].sort((one, other) => one.length - other.length)) {
    if (!kept.some((shorter) => prefix.startsWith(shorter))) kept.push(prefix);
  }
  return kept;
}

async function* entriesOf(
  view: QueryView,
  lookup: IndexLookup,
  start: { readonly direction: Direction; readonly after: IndexPlace | undefined },
): AsyncGenerator<IndexPlace & { readonly name: string }> {
  let { after } = start;
  for (;;) {
    const { direction } = start;
    const entries = await view.indexed({ ...lookup, direction, after, limit: stride });
    yield* entries;
    after = entries.at(-1);
    if (entries.length < stride) return;
  }
}

function termOf(sortedBy: string | number): string {
  return typeof sortedBy === "string" ? sortedBy : numberTerm(sortedBy);
}
