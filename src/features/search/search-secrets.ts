// One page of search results, in one of AWS's sort orders. The cost depends on the secrets that the
// page visits, not on their total: either the few candidates that the index has for one filter, or
// a bounded scan in the requested order.
import { lookupsFor } from "../../core/secrets/queries/index-entries.ts";
import { nameFinder, secretFinder } from "../../core/secrets/queries/list-secrets.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import {
  candidatesFor,
  termsFor,
  type Candidates,
  type CandidateLimits,
  walkTerms,
} from "./search-terms.ts";
import {
  namesInOrder,
  walkCreation,
  walkNames,
  walkSorted,
  type PlacedName,
  type WalkStart,
} from "./search-walks.ts";
import {
  comparePlaces,
  placeOf,
  type PageRange,
  type SearchedState,
  type SecretPage,
  type SecretPosition,
  type SortedSearch,
  type Direction,
} from "./sorted-search.ts";
import type { WorkSlices } from "../../core/services/work-slices.ts";

export interface SearchLimits {
  readonly candidates: CandidateLimits;
  /** How many secrets one page visits before it returns what it has found. */
  readonly maxSecretsVisited: number;
  /** How many more it skips by name alone, in creation order. */
  readonly maxNamesSkipped: number;
}

/** A record costs about 20 microseconds, an entry of the index about 5. */
export const usualSearchLimits: SearchLimits = {
  candidates: { first: 100, maxPerFilter: 1_500, maxInAll: 3_000 },
  maxSecretsVisited: 1_000,
  maxNamesSkipped: 25_000,
};

/**
 * A page may be short, or even empty, and still have a next one. The state changes while a page is
 * built: an unchanged secret is found once, and one that moves may be found at its old or its new
 * position. Throws `timed_out` when the deadline passes.
 */
export async function searchSecrets(
  state: SearchedState,
  search: SortedSearch,
  range: PageRange,
  limits: SearchLimits = usualSearchLimits,
): Promise<SecretPage> {
  const { view } = state;
  if (view.isIndexComplete()) {
    const page = await searchByIndex(state, search, range, limits);
    // A snapshot may have replaced the state, and its index is still being built.
    if (view.isIndexComplete()) return page;
  }
  if (search.sortBy === "created-date") {
    const { direction } = search;
    const walk = walkCreation(view, { direction, after: range.after });
    return pageAlong(state, search, {
      names: walk,
      limit: range.limit,
      maxSecretsVisited: limits.maxSecretsVisited,
    });
  }
  return pageOfAll(state, search, { names: namesInOrder(view, "ascending"), range });
}

async function searchByIndex(
  state: SearchedState,
  search: SortedSearch,
  range: PageRange,
  limits: SearchLimits,
): Promise<SecretPage> {
  const { limit } = range;
  const candidates = await candidatesFor(state.view, search.filters, limits.candidates);
  if (candidates === undefined) {
    const names = await walkOf(state, search, range, limits);
    return pageAlong(state, search, { names, limit, maxSecretsVisited: limits.maxSecretsVisited });
  }
  const { sortBy } = search;
  if (sortBy === "created-date" || sortBy === "name") {
    const names = placedAfter(candidates, search, range.after);
    return pageAlong(state, search, { names, limit, maxSecretsVisited: Infinity });
  }
  const names = Array.from(candidates, ([order, name]) => ({ order, name }));
  return pageOfAll(state, search, { names, range });
}

/** A scan in the requested order, narrowed by the filters where possible. */
async function walkOf(
  state: SearchedState,
  { sortBy, direction, filters }: SortedSearch,
  { after }: PageRange,
  limits: SearchLimits,
): Promise<AsyncGenerator<PlacedName>> {
  const { view } = state;
  const start = { direction, after };
  const [prefixes] = filters
    .filter(({ key }) => key === "name")
    .flatMap((filter) => {
      const lookups = lookupsFor(filter);
      return lookups === undefined ? [] : [lookups.flat().map(({ prefix }) => prefix)];
    });
  if (sortBy === "name") return walkNames(view, prefixes ?? [""], start);
  if (sortBy !== "created-date") return walkSorted(view, sortBy, start);
  const terms = await termsFor(view, filters, { direction, order: after?.order });
  if (terms !== undefined) return walkTerms(view, terms, start);
  return prefixes === undefined
    ? walkCreation(view, start)
    : walkPrefixes(state, prefixes, start, limits);
}

/** Candidates whose positions are known without reading them, in order from the cursor. */
function placedAfter(
  candidates: Candidates,
  search: SortedSearch,
  after: SecretPosition | undefined,
): readonly PlacedName[] {
  const byName = search.sortBy === "name";
  return Array.from(candidates, ([order, name]) => {
    return { place: { sortedBy: byName ? name : order, order }, name };
  })
    .filter(({ place }) => after === undefined || comparePlaces(search, place, after) > 0)
    .sort((one, other) => comparePlaces(search, one.place, other.place));
}

interface Placed {
  readonly place: SecretPosition;
  readonly secret: SecretRecord;
}

/** Scans `names` in order until the page is full or `maxSecretsVisited` are visited. */
async function pageAlong(
  { view, slices }: SearchedState,
  search: SortedSearch,
  {
    names,
    limit,
    maxSecretsVisited,
  }: {
    readonly names: AsyncIterable<PlacedName> | Iterable<PlacedName>;
    readonly limit: number;
    readonly maxSecretsVisited: number;
  },
): Promise<SecretPage> {
  const finds = secretFinder(search);
  const read = recordReader(view, search);
  // Keyed by creation order, because a secret that moves ahead of the scan is seen again.
  const found = new Map<number, Placed>();
  let visited = 0;
  let last: SecretPosition | undefined;
  for await (const { place, name } of names) {
    if (slices.isOver()) await slices.rest();
    const secret = read(name);
    // The secret may have been purged since, and its name reused.
    if (secret?.order === place.order && !found.has(place.order) && finds(secret)) {
      // Only a match beyond the limit yields a cursor, so the last page has none.
      if (found.size === limit) return pageOf(found.values(), last);
      found.set(place.order, { place, secret });
    }
    last = place;
    visited += 1;
    if (visited === maxSecretsVisited) return pageOf(found.values(), last);
  }
  return pageOf(found.values(), undefined);
}

/** A page from unordered names: reads them all and keeps the first few. */
async function pageOfAll(
  { view, slices }: SearchedState,
  search: SortedSearch,
  {
    names,
    range: { after, limit },
  }: {
    readonly names:
      | AsyncIterable<{ readonly order: number; readonly name: string }>
      | Iterable<{ readonly order: number; readonly name: string }>;
    readonly range: PageRange;
  },
): Promise<SecretPage> {
  const finds = secretFinder(search);
  const read = recordReader(view, search);
  // Keeps one more than the limit, to detect whether there is a next page.
  const first = new FirstFew<Placed>(limit + 1, (one, other) =>
    comparePlaces(search, one.place, other.place),
  );
  const isPassed = (place: SecretPosition): boolean =>
    after !== undefined && comparePlaces(search, place, after) <= 0;
  for await (const { order, name } of names) {
    if (slices.isOver()) await slices.rest();
    const secret = read(name);
    if (secret?.order !== order) continue;
    const placed = { place: placeOf(secret, search), secret };
    // Positions are compared first, because matching words costs more.
    if (isPassed(placed.place) || !first.wouldKeep(placed)) continue;
    if (finds(secret)) first.offer(placed);
  }
  const kept = first.items.slice(0, limit);
  return pageOf(kept, kept.length === first.items.length ? undefined : kept.at(-1)?.place);
}

/** Skips records that the name rules out, and bypasses the cache that reads of values use. */
function recordReader(
  view: SearchedState["view"],
  search: SortedSearch,
): (name: string) => SecretRecord | undefined {
  const mayFind = nameFinder(search);
  return (name) => (mayFind(name) ? view.secret(name, "once") : undefined);
}

function pageOf(found: Iterable<Placed>, next: SecretPosition | undefined): SecretPage {
  const all = [...found];
  return {
    secrets: all.map(({ secret }) => secret),
    places: all.map(({ place }) => place),
    next,
  };
}

// Names with given prefixes, in creation order. No index has that order, so two methods run in
// step: skimming all names in creation order (fast when matches are dense), and collecting by
// prefix and sorting (fast when they are few). A page costs at most twice the faster one, and
// neither reads a record.

/**
 * For a reader that takes a limited number of names. After `maxNamesSkipped` it skips no more,
 * so that the reader reaches its bound and has a cursor. The index must be complete. Throws
 * `timed_out` when the deadline passes.
 */
async function* walkPrefixes(
  { view, slices }: SearchedState,
  prefixes: readonly string[],
  start: WalkStart,
  { maxNamesSkipped, maxSecretsVisited }: SearchLimits,
): AsyncGenerator<PlacedName> {
  const byName = walkNames(view, prefixes, { ...start, after: undefined });
  const collected: PlacedName[] = [];
  for await (const met of walkCreation(view, start)) {
    if (
      collected.length >= maxNamesSkipped ||
      prefixes.some((prefix) => met.name.startsWith(prefix))
    ) {
      yield met;
      continue;
    }
    if (slices.isOver()) await slices.rest();
    const next = await byName.next();
    if (next.done === true) {
      yield* await firstAfter(collected, met, {
        slices,
        direction: start.direction,
        maxSecretsVisited,
      });
      return;
    }
    collected.push(next.value);
  }
}

async function firstAfter(
  collected: readonly PlacedName[],
  reached: PlacedName,
  {
    slices,
    direction,
    maxSecretsVisited,
  }: {
    readonly slices: WorkSlices;
    readonly direction: Direction;
    readonly maxSecretsVisited: number;
  },
): Promise<readonly PlacedName[]> {
  const sign = direction === "ascending" ? 1 : -1;
  const compare = (one: PlacedName, other: PlacedName): number =>
    sign * (one.place.order - other.place.order);
  const ahead = new FirstFew(maxSecretsVisited, compare);
  for (const each of collected) {
    if (slices.isOver()) await slices.rest();
    if (compare(each, reached) > 0) ahead.offer(each);
  }
  return ahead.items.map(({ place: { order }, name }) => ({
    place: { sortedBy: order, order },
    name,
  }));
}

// Keeps the first few items of a sort order, without storing the rest.

export class FirstFew<Item> {
  readonly #limit: number;
  readonly #compare: (one: Item, other: Item) => number;
  /** Sorted. */
  readonly #kept: Item[] = [];

  constructor(limit: number, compare: (one: Item, other: Item) => number) {
    this.#limit = limit;
    this.#compare = compare;
  }

  /** Sorted; at most `limit` items. */
  get items(): readonly Item[] {
    return this.#kept;
  }

  /** Whether the item would be kept if it were offered now. */
  wouldKeep(item: Item): boolean {
    const last = this.#kept.at(-1);
    return this.#kept.length < this.#limit || (last !== undefined && this.#compare(item, last) < 0);
  }

  offer(item: Item): void {
    if (!this.wouldKeep(item)) return;
    this.#kept.splice(this.#placeFor(item), 0, item);
    if (this.#kept.length > this.#limit) this.#kept.pop();
  }

  #placeFor(item: Item): number {
    let from = 0;
    let below = this.#kept.length;
    while (from < below) {
      const middle = (from + below) >>> 1;
      const kept = this.#kept[middle];
      if (kept !== undefined && this.#compare(kept, item) <= 0) from = middle + 1;
      else below = middle;
    }
    return from;
  }
}
