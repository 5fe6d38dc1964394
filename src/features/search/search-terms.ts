// Query planning and index scans. Each index term lists its secrets in creation order, and the
// terms of one filter are merged into one scan in that order.
import type { IndexedName, QueryView } from "../../core/machine/state-view.ts";
import {
  type IndexLookup,
  lookupsFor,
  type ValueLookups,
} from "../../core/secrets/queries/index-entries.ts";
import type { SecretFilter } from "../../core/secrets/queries/list-secrets.ts";
import type { PlacedName, WalkStart } from "./search-walks.ts";
import type { Direction } from "./sorted-search.ts";

/** The most terms that one scan merges: each needs a separate read. */
const termsMax = 12;
/** The read batch size, in entries, shared among all terms. */
const stride = 200;
/** How many entries of a term are sampled to estimate its density. */
const sample = 10;
const lastOrder = Number.MAX_SAFE_INTEGER - 1;

/** The terms under these lookups, each as a lookup; undefined if there are too many. */
async function termsUnder(
  view: QueryView,
  lookups: readonly IndexLookup[],
): Promise<readonly IndexLookup[] | undefined> {
  const terms = new Map<string, IndexLookup>();
  for (const lookup of lookups) {
    let after: IndexedName | undefined;
    for (;;) {
      const behind = after && { term: after.term, order: lastOrder };
      const range = { ...lookup, direction: "ascending", after: behind, limit: 1 } as const;
      [after] = await view.indexed(range);
      if (after === undefined) break;
      terms.set(after.term, { index: lookup.index, prefix: after.term });
      if (terms.size > termsMax) return undefined;
    }
  }
  return [...terms.values()];
}

/** The estimated fraction of the remaining secrets that the terms cover. */
async function densityOf(
  view: QueryView,
  terms: readonly IndexLookup[],
  { direction, order }: { readonly direction: Direction; readonly order: number | undefined },
): Promise<number> {
  let density = 0;
  for (const term of terms) {
    const entries = await entriesOf(view, term, { direction, after: order, limit: sample });
    const [first, last] = [entries[0]?.order ?? 0, entries.at(-1)?.order ?? 0];
    if (entries.length === sample) density += sample / (Math.abs(last - first) + 1);
  }
  return density;
}

/** Merges the terms' secrets in creation order, without duplicates. The index must be complete. */
export async function* walkTerms(
  view: QueryView,
  terms: readonly IndexLookup[],
  { direction, after }: WalkStart,
): AsyncGenerator<PlacedName> {
  const sign = direction === "ascending" ? 1 : -1;
  const limit = Math.ceil(stride / Math.max(terms.length, 1));
  const streams = terms.map((term) => new TermStream(view, term, { direction, limit }));
  for (const stream of streams) await stream.start(after?.order);
  for (;;) {
    const [next] = streams
      .flatMap((stream) => stream.head ?? [])
      .sort((one, other) => sign * (one.order - other.order));
    if (next === undefined) return;
    const { order, name } = next;
    yield { place: { sortedBy: order, order }, name };
    for (const stream of streams) if (stream.head?.order === order) await stream.next();
  }
}

interface StreamRange {
  readonly direction: Direction;
  readonly limit: number;
}

class TermStream {
  readonly #view: QueryView;
  readonly #term: IndexLookup;
  readonly #range: StreamRange;
  #entries: readonly IndexedName[] = [];
  #at = 0;

  constructor(view: QueryView, term: IndexLookup, range: StreamRange) {
    this.#view = view;
    this.#term = term;
    this.#range = range;
  }

  get head(): IndexedName | undefined {
    return this.#entries[this.#at];
  }

  async start(after: number | undefined): Promise<void> {
    this.#entries = await entriesOf(this.#view, this.#term, { ...this.#range, after });
    this.#at = 0;
  }

  async next(): Promise<void> {
    const passed = this.head?.order;
    this.#at += 1;
    if (this.#at < this.#entries.length || this.#at < this.#range.limit) return;
    await this.start(passed);
  }
}

/** Entries of exactly this term, not of longer terms with it as a prefix. */
async function entriesOf(
  view: QueryView,
  { index, prefix: term }: IndexLookup,
  { direction, after, limit }: StreamRange & { readonly after: number | undefined },
): Promise<readonly IndexedName[]> {
  const order = after ?? (direction === "ascending" ? -1 : lastOrder);
  const range = { index, prefix: term, direction, after: { term, order }, limit } as const;
  const entries = await view.indexed(range);
  return entries.filter((entry) => entry.term === term);
}

// The plan is one of: the few candidates of a selective filter, a scan of one filter's terms, or a
// scan in the requested order. It affects the cost of a page, never the results.

/** Names keyed by creation order, so a secret that matches several terms appears once. */
export type Candidates = ReadonlyMap<number, string>;

export interface CandidateLimits {
  /** How many entries of each filter a first pass reads, to find a selective filter quickly. */
  readonly first: number;
  /** The most entries that a filter may have for its secrets to be collected as candidates. */
  readonly maxPerFilter: number;
  /** The most entries that are read for all filters of a search together. */
  readonly maxInAll: number;
}

interface Budget {
  left: number;
}

/**
 * A superset of the search's results; undefined if that is too large or the index does not help.
 * The index must be complete.
 */
export async function candidatesFor(
  view: QueryView,
  filters: readonly SecretFilter[],
  { first, maxPerFilter, maxInAll }: CandidateLimits,
): Promise<Candidates | undefined> {
  const usable = usableOf(filters);
  const budget = { left: maxInAll };
  for (const check of [Math.min(first, maxPerFilter), maxPerFilter]) {
    let fewest: Candidates | undefined;
    for (const values of usable) {
      const limit = fewest === undefined ? check : Math.min(check, fewest.size);
      fewest = (await gathered(view, values, { limit, budget })) ?? fewest;
      if (fewest?.size === 0) return fewest;
    }
    if (fewest !== undefined) return fewest;
  }
  return undefined;
}

function usableOf(filters: readonly SecretFilter[]): readonly (readonly ValueLookups[])[] {
  return filters.flatMap((filter) => {
    const values = lookupsFor(filter);
    return values === undefined ? [] : [values];
  });
}

/** Undefined if there are more than `limit` entries, or more than the remaining budget. */
async function gathered(
  view: QueryView,
  values: readonly ValueLookups[],
  { limit, budget }: { readonly limit: number; readonly budget: Budget },
): Promise<Candidates | undefined> {
  const found = new Map<number, string>();
  let room = limit;
  for (const lookups of values) {
    let fewest: Awaited<ReturnType<QueryView["indexed"]>> | undefined;
    for (const lookup of lookups) {
      const allowed = Math.min(fewest?.length ?? room, budget.left);
      const range = { ...lookup, direction: "ascending", after: undefined } as const;
      const entries = await view.indexed({ ...range, limit: allowed + 1 });
      budget.left -= Math.min(entries.length, budget.left);
      if (entries.length <= allowed) fewest = entries;
    }
    if (fewest === undefined) return undefined;
    room -= fewest.length;
    for (const { order, name } of fewest) found.set(order, name);
  }
  return found;
}

/** How many scans are compared at most. */
const comparedMax = 6;

/**
 * The sparsest terms of one filter that together cover every result. Undefined if every filter has
 * too many terms, or none that is indexed. A term's secrets are only in creation order.
 */
export async function termsFor(
  view: QueryView,
  filters: readonly SecretFilter[],
  from: { readonly direction: Direction; readonly order: number | undefined },
): Promise<readonly IndexLookup[] | undefined> {
  const ways = usableOf(filters).flatMap(waysThrough).slice(0, comparedMax);
  let best: { readonly terms: readonly IndexLookup[]; readonly density: number } | undefined;
  for (const lookups of ways) {
    const terms = await termsUnder(view, lookups);
    if (terms === undefined) continue;
    const density = await densityOf(view, terms, from);
    if (best === undefined || density < best.density) best = { terms, density };
  }
  return best?.terms;
}

/** Alternative scans: any one lookup of a single value, or else the first lookup of each value. */
function waysThrough(values: readonly ValueLookups[]): readonly (readonly IndexLookup[])[] {
  const [only] = values;
  if (values.length === 1 && only !== undefined) return only.map((lookup) => [lookup]);
  return [values.flatMap((lookups) => lookups.slice(0, 1))];
}
