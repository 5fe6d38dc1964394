// An approximate least-recently-used cache, bounded by total weight.

interface LruCacheOptions<Kept> {
  /** An entry's weight; 1 by default. It must be the same on every call for that entry. */
  readonly weightOf?: (kept: Kept) => number;
  /** Called for each entry that is evicted, deleted or replaced. */
  readonly onForgotten?: (kept: Kept) => void;
}

/**
 * Two generations. Entries that are read or written go to the younger one. When that is full, the
 * older one is evicted and the younger takes its place. So most hits modify nothing, whereas an
 * exact LRU order would cost more than the lookup.
 */
export class LruCache<Key, Kept> {
  readonly #half: number;
  readonly #options: LruCacheOptions<Kept>;
  #younger = new Map<Key, Kept>();
  #older = new Map<Key, Kept>();
  #youngerWeight = 0;

  constructor(limit: number, options: LruCacheOptions<Kept> = {}) {
    this.#half = limit / 2;
    this.#options = options;
  }

  get size(): number {
    return this.#younger.size + this.#older.size;
  }

  get(key: Key): Kept | undefined {
    const young = this.#younger.get(key);
    if (young !== undefined) return young;
    const old = this.#older.get(key);
    if (old === undefined) return undefined;
    this.#older.delete(key);
    this.#add(key, old);
    return old;
  }

  set(key: Key, kept: Kept): void {
    const former = this.get(key);
    if (former === kept) return;
    if (former === undefined) {
      this.#add(key, kept);
      return;
    }
    const weight = this.#youngerWeight - this.#weightOf(former) + this.#weightOf(kept);
    if (weight > this.#half) {
      this.delete(key);
      this.#add(key, kept);
      return;
    }
    // `get` has moved the entry to the younger generation, so it is replaced in place.
    this.#younger.set(key, kept);
    this.#youngerWeight = weight;
    this.#options.onForgotten?.(former);
  }

  delete(key: Key): void {
    const young = this.#younger.get(key);
    if (young !== undefined) this.#youngerWeight -= this.#weightOf(young);
    const kept = young ?? this.#older.get(key);
    if (kept === undefined) return;
    this.#younger.delete(key);
    this.#older.delete(key);
    this.#options.onForgotten?.(kept);
  }

  clear(): void {
    const former = [this.#older, this.#younger];
    this.#younger = new Map();
    this.#older = new Map();
    this.#youngerWeight = 0;
    for (const half of former) this.#forget(half);
  }

  #add(key: Key, kept: Kept): void {
    const weight = this.#weightOf(kept);
    if (this.#younger.size > 0 && this.#youngerWeight + weight > this.#half) {
      const former = this.#older;
      this.#older = this.#younger;
      this.#younger = new Map();
      this.#youngerWeight = 0;
      this.#forget(former);
    }
    this.#younger.set(key, kept);
    this.#youngerWeight += weight;
  }

  #forget(half: ReadonlyMap<Key, Kept>): void {
    const { onForgotten } = this.#options;
    if (onForgotten !== undefined) for (const kept of half.values()) onForgotten(kept);
  }

  #weightOf(kept: Kept): number {
    return this.#options.weightOf?.(kept) ?? 1;
  }
}

// Memoization of pure functions of recurring strings, such as a header or a principal.

const maxCachedStrings = 1_000;

/** For strings of authenticated callers, of whom a large team has thousands. */
export const maxCachedCallers = 10_000;

/** Memoizes `make`. Exceptions are not cached. The caller must bound the string's length. */
export function memoized<Made>(
  make: (text: string) => Made,
  limit = maxCachedStrings,
): (text: string) => Made {
  const known = new LruCache<string, { readonly made: Made }>(limit);
  return (text) => {
    const found = known.get(text);
    if (found !== undefined) return found.made;
    const made = make(text);
    known.set(text, { made });
    return made;
  };
}
