// One page of the secrets that a search finds, in one of the orders that AWS knows. A page costs
// what it passes and not what there is: the few secrets that the index knows to fit one of the
// filters, or else a bounded walk through the order that was asked for.
import { lookupsFor } from "../../secrets/queries/index-entries.ts";
import { nameFinder, secretFinder } from "../../secrets/queries/list-secrets.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import {
  candidatesFor,
  termsFor,
  type Candidates,
  type GatherLimits,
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
import type { WorkSlices } from "./work-slices.ts";

export interface SearchLimits {
  readonly gathered: GatherLimits;
  /** How many secrets one page passes before it gives back what it has: filters may find few. */
  readonly passed: number;
  /** How many more it leaves out by their names alone, in the order of creation. */
  readonly skimmed: number;
}

/** A record costs about 20 microseconds, an entry of the index about 5. */
export const usualSearchLimits: SearchLimits = {
  gathered: { first: 100, most: 1_500, inAll: 3_000 },
  passed: 1_000,
  skimmed: 25_000,
};

/**
 * A page may be short, or even empty, and still have a next one.
 *
 * The state moves on while a page is made. What is there all along, and is not changed, is found
 * once; what changes its place meanwhile may be found at the old one or the new one.
 *
 * Throws `timed_out` when the deadline of the slices passes.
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
    // A snapshot may have taken the place of the state, and its index is made only now.
    if (view.isIndexComplete()) return page;
  }
  if (search.sortBy === "created-date") {
    const { direction } = search;
    const walk = walkCreation(view, { direction, after: range.after });
    return pageAlong(state, search, { names: walk, limit: range.limit, passed: limits.passed });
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
  const candidates = await candidatesFor(state.view, search.filters, limits.gathered);
  if (candidates === undefined) {
    const names = await walkOf(state, search, range, limits);
    return pageAlong(state, search, { names, limit, passed: limits.passed });
  }
  const { sortBy } = search;
  if (sortBy === "created-date" || sortBy === "name") {
    const names = placedAfter(candidates, search, range.after);
    return pageAlong(state, search, { names, limit, passed: Infinity });
  }
  const names = Array.from(candidates, ([order, name]) => ({ order, name }));
  return pageOfAll(state, search, { names, range });
}

/** The order that was asked for, as far as filters do not leave parts of it out. */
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
    : walkBeginnings(state, prefixes, start, limits);
}

/** Candidates whose places are known without a look at them: in order, from there on. */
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

/** A page of what is found along the way. */
async function pageAlong(
  { view, slices }: SearchedState,
  search: SortedSearch,
  {
    names,
    limit,
    passed: mostPassed,
  }: {
    readonly names: AsyncIterable<PlacedName> | Iterable<PlacedName>;
    readonly limit: number;
    readonly passed: number;
  },
): Promise<SecretPage> {
  const finds = secretFinder(search);
  const read = recordReader(view, search);
  // By order of creation: what moves ahead of the walk is met again.
  const found = new Map<number, Placed>();
  let passed = 0;
  let last: SecretPosition | undefined;
  for await (const { place, name } of names) {
    if (slices.isOver()) await slices.rest();
    const secret = read(name);
    // The name may be free by now, or be another secret's.
    if (secret?.order === place.order && !found.has(place.order) && finds(secret)) {
      // One more than fits: so the last page is known to be the last.
      if (found.size === limit) return pageOf(found.values(), last);
      found.set(place.order, { place, secret });
    }
    last = place;
    passed += 1;
    if (passed === mostPassed) return pageOf(found.values(), last);
  }
  return pageOf(found.values(), undefined);
}

/** A page of names in any order: all of them are looked at, and the first few kept. */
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
  // One more than fits, for the same reason.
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
    // Places are compared first: words cost more.
    if (isPassed(placed.place) || !first.wouldKeep(placed)) continue;
    if (finds(secret)) first.offer(placed);
  }
  const kept = first.items.slice(0, limit);
  return pageOf(kept, kept.length === first.items.length ? undefined : kept.at(-1)?.place);
}

/** Reads no record whose name alone rules it out, and leaves the cache to those who read values. */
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

// The names with certain beginnings, in the order of creation. No index has them so, and there are
// two ways to them: to skim all names in that order, which is short where they lie close, and to
// collect them by name and sort them, which is short where they are few. Both are gone in step, so
// that a page costs at most twice the shorter one. Neither reads a record.

/**
 * For a reader that takes `passed` names at most. Once `skimmed` others were left out it leaves
 * out no more, so that the reader comes to its bound and has a place to go on from. The index has
 * to be complete.
 *
 * Throws `timed_out` when the deadline of the slices passes.
 */
async function* walkBeginnings(
  { view, slices }: SearchedState,
  prefixes: readonly string[],
  start: WalkStart,
  { skimmed, passed }: { readonly skimmed: number; readonly passed: number },
): AsyncGenerator<PlacedName> {
  const byName = walkNames(view, prefixes, { ...start, after: undefined });
  const collected: PlacedName[] = [];
  for await (const met of walkCreation(view, start)) {
    if (collected.length >= skimmed || prefixes.some((prefix) => met.name.startsWith(prefix))) {
      yield met;
      continue;
    }
    if (slices.isOver()) await slices.rest();
    const next = await byName.next();
    if (next.done === true) {
      yield* await firstAfter(collected, met, { slices, direction: start.direction, passed });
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
    passed,
  }: { readonly slices: WorkSlices; readonly direction: Direction; readonly passed: number },
): Promise<readonly PlacedName[]> {
  const sign = direction === "ascending" ? 1 : -1;
  const compare = (one: PlacedName, other: PlacedName): number =>
    sign * (one.place.order - other.place.order);
  const ahead = new FirstFew(passed, compare);
  for (const each of collected) {
    if (slices.isOver()) await slices.rest();
    if (compare(each, reached) > 0) ahead.offer(each);
  }
  return ahead.items.map(({ place: { order }, name }) => ({
    place: { sortedBy: order, order },
    name,
  }));
}

// The first few of many in an order, without keeping the many.

export class FirstFew<Item> {
  readonly #most: number;
  readonly #compare: (one: Item, other: Item) => number;
  /** In order. */
  readonly #kept: Item[] = [];

  constructor(most: number, compare: (one: Item, other: Item) => number) {
    this.#most = most;
    this.#compare = compare;
  }

  /** In order, at most as many as were asked for. */
  get items(): readonly Item[] {
    return this.#kept;
  }

  /** Whether an offer of it would be kept as things stand. */
  wouldKeep(item: Item): boolean {
    const last = this.#kept.at(-1);
    return this.#kept.length < this.#most || (last !== undefined && this.#compare(item, last) < 0);
  }

  offer(item: Item): void {
    if (!this.wouldKeep(item)) return;
    this.#kept.splice(this.#placeFor(item), 0, item);
    if (this.#kept.length > this.#most) this.#kept.pop();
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
