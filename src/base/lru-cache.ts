// A cache bounded by weight, of what was used least recently (approximately).

interface LruCacheOptions<Kept> {
  /** What a thing takes of the room; 1 if it is not said. The same each time. */
  readonly weightOf?: (kept: Kept) => number;
  /** Told of each thing that is here no more, also of one that was replaced. */
  readonly onForgotten?: (kept: Kept) => void;
}

/**
 * Two halves: what was asked for since the younger one was begun is in that, and once it is full,
 * what is still in the older one is forgotten. So a look that finds something mostly changes
 * nothing, where keeping all things in order would cost more than finding them.
 */
export class LruCache<Key, Kept> {
  readonly #half: number;
  readonly #options: LruCacheOptions<Kept>;
  #younger = new Map<Key, Kept>();
  #older = new Map<Key, Kept>();
  #youngerWeight = 0;

  constructor(most: number, options: LruCacheOptions<Kept> = {}) {
    this.#half = most / 2;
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
    // Whatever `get` finds is in the younger half then: it only changes places there.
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

// What a pure function made of a text that comes again and again, such as a header or a principal.

const rememberedTexts = 1_000;

/** The same function; what it throws is not remembered. The caller bounds how long a text is. */
export function remembering<Made>(make: (text: string) => Made): (text: string) => Made {
  const known = new LruCache<string, { readonly made: Made }>(rememberedTexts);
  return (text) => {
    const found = known.get(text);
    if (found !== undefined) return found.made;
    const made = make(text);
    known.set(text, { made });
    return made;
  };
}
