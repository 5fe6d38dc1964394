// Rate limiting with one token bucket per key, for a bounded number of keys. The caller passes the
// time, in milliseconds of a monotonic clock; fractions are allowed.

export interface BucketSettings {
  /** The tokens in a full bucket, which is the largest burst. */
  readonly capacity: number;
  /** The refill rate, in tokens per second. */
  readonly perSecond: number;
  /** The maximum number of keys. Beyond it, the least recently used key is evicted. */
  readonly keys: number;
}

interface Bucket {
  readonly tokens: number;
  readonly atMs: number;
}

export class TokenBuckets {
  readonly #settings: BucketSettings;
  readonly #fillMs: number;
  /** The buckets that may not be full, least recently used first. */
  readonly #buckets = new Map<string, Bucket>();
  #lastKey: string | undefined;

  constructor(settings: BucketSettings) {
    this.#settings = settings;
    this.#fillMs = (settings.capacity / settings.perSecond) * 1000;
  }

  /** The number of keys that are tracked. */
  get size(): number {
    return this.#buckets.size;
  }

  /**
   * Takes one token from the bucket of `key`, if it has one. With `credit` it takes so many, even
   * more than the capacity, unless the bucket is already overdrawn.
   */
  take(key: string, nowMs: number, credit?: number): boolean {
    const tokens = this.#tokensOf(key, nowMs);
    const isThere = tokens >= (credit === undefined ? 1 : 0);
    // Deleting moves the key to the end of the map. A repeated key is already there.
    if (key !== this.#lastKey) this.#buckets.delete(key);
    this.#lastKey = key;
    this.#buckets.set(key, { tokens: isThere ? tokens - (credit ?? 1) : tokens, atMs: nowMs });
    this.#forget(nowMs);
    return isThere;
  }

  #tokensOf(key: string, nowMs: number): number {
    const bucket = this.#buckets.get(key);
    const { capacity, perSecond } = this.#settings;
    if (bucket === undefined) return capacity;
    return Math.min(capacity, bucket.tokens + ((nowMs - bucket.atMs) * perSecond) / 1000);
  }

  /** Evicts excess buckets, and those idle long enough to be full: a missing bucket is full. */
  #forget(nowMs: number): void {
    for (const [key, { atMs }] of this.#buckets) {
      if (nowMs - atMs < this.#fillMs && this.#buckets.size <= this.#settings.keys) return;
      this.#buckets.delete(key);
    }
  }
}
