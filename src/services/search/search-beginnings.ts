// The names with certain beginnings, in the order of creation. No index has them so, and there are
// two ways to them: to skim all names in that order, which is short where they lie close, and to
// collect them by name and sort them, which is short where they are few. Both are gone in step, so
// that a page costs at most twice the shorter one. Neither reads a record.
import type { WorkSlices } from "./work-slices.ts";
import { FirstFew } from "./first-few.ts";
import { walkCreation, walkNames, type PlacedName, type WalkStart } from "./search-walks.ts";
import type { Direction, SearchedState } from "./sorted-search.ts";

/**
 * For a reader that takes `passed` names at most. Once `skimmed` others were left out it leaves
 * out no more, so that the reader comes to its bound and has a place to go on from. The index has
 * to be complete.
 *
 * Throws `timed_out` when the deadline of the slices passes.
 */
export async function* walkBeginnings(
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
