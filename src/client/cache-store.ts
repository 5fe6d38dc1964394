// The cache's bounded store. It evicts the least recently used entry first, and wipes every value
// that it removes. Entries are indexed by request, and by secret ID, name, ARN and source.
import type { HoldfastError } from "./call-errors.ts";
import type { KeptValue } from "./cached-secret.ts";
import { sourcesAfter, sourcesWith } from "./environment-sources.ts";

/** The request for one version of a secret. */
export interface ValueRequest {
  readonly secretId: string;
  readonly versionId?: string | undefined;
  readonly versionStage?: string | undefined;
}

/** The cached state of one request. Times are milliseconds on the monotonic clock. */
export interface Entry {
  readonly asked: ValueRequest;
  /** The last good value. */
  readonly value?: KeptValue;
  /** From then on the value has to be read again. */
  readonly expiresAt: number;
  /** A cached error from the server, which is thrown again until `until`. */
  readonly refusal?: { readonly error: HoldfastError; readonly until: number };
  /** Consecutive reads that found an outage. The next attempt is not before `retryAt`. */
  readonly failures: number;
  readonly retryAt: number;
  /** When a caller last requested this entry. */
  readonly askedAt: number;
}

export interface CacheBounds {
  readonly maxEntries: number;
  readonly maxBytes: number;
  readonly onEvicted: (entry: Entry, why: "entries" | "bytes") => void;
}

/** The overhead counted for each entry besides its value: names, labels and indexes. */
const entryBytes = 512;

export class CacheStore implements Disposable {
  readonly #bounds: CacheBounds;
  /** Least recently used first. */
  readonly #entries = new Map<string, Entry>();
  /** Entry keys by requested secret ID, by name, by ARN and by `sourceKey`. */
  readonly #keysByName = new Map<string, Set<string>>();
  #bytes = 0;

  constructor(bounds: CacheBounds) {
    this.#bounds = bounds;
  }

  get size(): number {
    return this.#entries.size;
  }

  get bytes(): number {
    return this.#bytes;
  }

  find(key: string): Entry | undefined {
    return this.#entries.get(key);
  }

  /** Marks the entry as the most recently used, and returns it. */
  touch(key: string, requestedAt: number): Entry | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined) return undefined;
    const touched = { ...entry, askedAt: requestedAt };
    this.#entries.delete(key);
    this.#entries.set(key, touched);
    return touched;
  }

  /** Stores the entry, then evicts to stay within the bounds. Wipes a value that it replaces. */
  keep(key: string, entry: Entry): void {
    const before = this.#entries.get(key);
    if (before !== undefined) this.#uncount(key, before);
    if (before?.value !== entry.value) before?.value?.[Symbol.dispose]();
    // An existing key keeps its position in the LRU order: an update does not count as a use.
    this.#entries.set(key, entry);
    this.#bytes += weightOf(entry);
    for (const name of namesOf(entry)) {
      const keys = this.#keysByName.get(name) ?? new Set();
      this.#keysByName.set(name, keys.add(key));
    }
    this.#makeRoom(key);
  }

  drop(key: string): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    this.#uncount(key, entry);
    this.#entries.delete(key);
    entry.value?.[Symbol.dispose]();
  }

  /** The entries of one secret. `name` is a requested secret ID, a name or an ARN. */
  under(name: string): readonly (readonly [key: string, entry: Entry])[] {
    return [...(this.#keysByName.get(name) ?? [])].flatMap((key) => {
      const entry = this.#entries.get(key);
      return entry === undefined ? [] : [[key, entry] as const];
    });
  }

  /** The entries of the environments that a change to this secret affects. */
  dependingOn(name: string): readonly (readonly [key: string, entry: Entry])[] {
    return sourcesWith(name).flatMap((source) => this.under(sourceKey(source)));
  }

  all(): readonly (readonly [key: string, entry: Entry])[] {
    return [...this.#entries];
  }

  [Symbol.dispose](): void {
    for (const key of [...this.#entries.keys()]) this.drop(key);
  }

  #makeRoom(key: string): void {
    const { maxEntries, maxBytes } = this.#bounds;
    // Evict an entry larger than the whole cache first, so that it does not flush the others.
    const entry = this.#entries.get(key);
    if (entry !== undefined && weightOf(entry) > maxBytes) this.#evict(key, entry, "bytes");
    for (const [oldest, found] of this.#entries) {
      if (this.#entries.size > maxEntries) this.#evict(oldest, found, "entries");
      else if (this.#bytes > maxBytes) this.#evict(oldest, found, "bytes");
      else return;
    }
  }

  #evict(key: string, entry: Entry, why: "entries" | "bytes"): void {
    this.drop(key);
    this.#bounds.onEvicted(entry, why);
  }

  #uncount(key: string, entry: Entry): void {
    this.#bytes -= weightOf(entry);
    for (const name of namesOf(entry)) {
      const keys = this.#keysByName.get(name);
      keys?.delete(key);
      if (keys?.size === 0) this.#keysByName.delete(name);
    }
  }
}

function weightOf({ value }: Entry): number {
  return entryBytes + (value?.sizeBytes ?? 0);
}

/** No secret's name has a space. */
function sourceKey(source: string): string {
  return `source ${source}`;
}

function namesOf({ asked, value, refusal }: Entry): ReadonlySet<string> {
  const sources = value?.sources ?? sourcesAfter(refusal?.error, asked.secretId);
  return new Set([
    asked.secretId,
    ...(value === undefined ? [] : [value.facts.name, value.facts.arn]),
    ...sources.map(sourceKey),
  ]);
}
