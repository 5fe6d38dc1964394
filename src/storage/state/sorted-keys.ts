// Keys that are asked for by ranges while more are added. One sorted list would be copied whole for
// each look; of several, each at least twice as long as the next, a key is copied a few times only.
import type { KeyText, KeyTextRange } from "../codecs/key-text.ts";

export class SortedKeys {
  /** Each in order, the longest first. */
  readonly #runs: (readonly KeyText[])[] = [];
  /** Since the last look. */
  #fresh: KeyText[] = [];

  /** One that is not here yet. */
  add(key: KeyText): void {
    this.#fresh.push(key);
  }

  /** In order. */
  within({ gte, lt }: KeyTextRange): readonly KeyText[] {
    this.#sortFresh();
    const placeOf = (run: readonly KeyText[], key: KeyText): number =>
      firstNotBefore(run, (other) => other < key);
    return this.#runs.flatMap((run) => run.slice(placeOf(run, gte), placeOf(run, lt))).sort();
  }

  #sortFresh(): void {
    let run = this.#fresh;
    if (run.length === 0) return;
    this.#fresh = [];
    while ((this.#runs.at(-1)?.length ?? Infinity) < 2 * run.length) {
      run = this.#runs.pop()?.concat(run) ?? run;
    }
    // The sort finds what is in order already, and only merges it.
    this.#runs.push(run.sort());
  }
}

/** The place in a sorted list from which on `isBefore` does not hold. */
export function firstNotBefore<Item>(
  sorted: readonly Item[],
  isBefore: (item: Item) => boolean,
): number {
  let from = 0;
  let upTo = sorted.length;
  while (from < upTo) {
    const middle = (from + upTo) >> 1;
    if (isBefore(sorted[middle] as Item)) from = middle + 1;
    else upTo = middle;
  }
  return from;
}
