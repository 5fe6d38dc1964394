// The node's Raft log. Appended entries are cached in memory while they are recent, and written to
// the database with the next batch.
import { assert } from "../../base/assert.ts";
import { logIndex, type LogIndex } from "../../base/ids.ts";
import type { Entry } from "../raft/input.ts";
import { CorruptionError } from "./codecs/corruption.ts";
import type { Database, PendingBatch } from "./leveldb/database.ts";
import { decodeEntry, isChained, storeEntry, type StoredEntry } from "./codecs/entry-codec.ts";
import { frame, unframe } from "./codecs/frame.ts";
import type { LogEnd } from "./codecs/meta-rows.ts";
import { entryKey } from "./codecs/keys.ts";

/**
 * The cache size above which applied entries are evicted. It serves followers that are nearly
 * caught up; others are served from LevelDB's buffer. A larger cache would only add garbage
 * collection work.
 */
const cacheBytesMax = 1024 * 1024;

export class LogStore {
  readonly #database: Database;
  #start: LogEnd;
  #lastIndex: LogIndex;
  #lastChain: Uint8Array;

  /** A contiguous suffix of the log: all unwritten entries, and recently written ones. */
  readonly #cache = new Map<number, StoredEntry>();
  #cacheFirst: number;
  #cacheBytes = 0;

  /** The size of each entry in bytes. The log's first entry is at `#firstSize`. */
  readonly #sizes: number[];
  #firstSize = 0;
  #sizeBytes: number;

  /** The changes for the next batch, by index. `undefined` deletes the entry. */
  #unwritten = new Map<number, StoredEntry | undefined>();

  constructor(
    database: Database,
    recovered: {
      readonly start: LogEnd;
      readonly lastIndex: LogIndex;
      readonly lastChain: Uint8Array;
      /** In bytes, for each entry after `start`. */
      readonly entrySizes: readonly number[];
    },
  ) {
    this.#database = database;
    this.#start = recovered.start;
    this.#lastIndex = recovered.lastIndex;
    this.#lastChain = recovered.lastChain;
    this.#cacheFirst = recovered.lastIndex + 1;
    this.#sizes = [...recovered.entrySizes];
    this.#sizeBytes = this.#sizes.reduce((sum, size) => sum + size, 0);
  }

  get start(): LogEnd {
    return this.#start;
  }

  get lastIndex(): LogIndex {
    return this.#lastIndex;
  }

  get lastChain(): Uint8Array {
    return this.#lastChain;
  }

  /**
   * Replaces the log from the first of `entries` on. Durable with the next batch.
   *
   * Throws a `CorruptionError` if an entry from the leader does not continue the local hash chain.
   * The logs matched on index and term, so one of the two nodes has a corrupt entry.
   */
  append(entries: readonly (Entry | StoredEntry)[]): void {
    const first = entries[0];
    if (first === undefined) return;
    this.#truncateFrom(first.index);
    for (const entry of entries) {
      assert(entry.index === this.#lastIndex + 1, "the log has no gaps");
      this.#push("chain" in entry ? this.#chained(entry) : storeEntry(this.#lastChain, entry));
    }
  }

  /** The entry at `index`, which must be in the log. */
  entry(index: LogIndex): StoredEntry {
    const cached = this.#cache.get(index);
    if (cached !== undefined) return cached;
    assert(
      index > this.#start.index && index <= this.#lastIndex,
      "only the log's entries are read",
    );
    const key = entryKey(index);
    const framed = this.#database.get(key);
    if (framed === undefined) {
      throw new CorruptionError(`log entry ${index}`, "an entry of the log is missing");
    }
    return decodeEntry(unframe(key, framed, `log entry ${index}`));
  }

  /** Entries from `first` to `last`, as many as fit in `maxBytes`, but at least one. */
  slice(first: LogIndex, last: LogIndex, maxBytes: number): readonly StoredEntry[] {
    const entries: StoredEntry[] = [];
    let sizeBytes = 0;
    for (let index = first; index <= last; index = logIndex(index + 1)) {
      const entry = this.entry(index);
      sizeBytes += entry.bytes.length;
      if (entries.length > 0 && sizeBytes > maxBytes) break;
      entries.push(entry);
    }
    return entries;
  }

  /** Adds all unwritten appends and deletions to `batch`. */
  writeTo(batch: PendingBatch): void {
    this.#unwritten.forEach((entry, index) => {
      const key = entryKey(logIndex(index));
      if (entry === undefined) batch.del(key);
      else batch.put(key, frame(key, entry.bytes));
    });
    this.#unwritten = new Map();
  }

  /** The total size of the entries in the log. */
  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  /** The chain hash at `index`, which may be the log's start. */
  chainAt(index: LogIndex): Uint8Array {
    return index === this.#start.index ? this.#start.chain : this.entry(index).chain;
  }

  /** The first index to retain so that at most `count` entries and `sizeBytes` bytes remain. */
  firstWithin(count: number, sizeBytes: number): LogIndex {
    let first = Math.max(this.#start.index + 1, this.#lastIndex + 1 - count);
    let excess = this.#sizeBytes - sizeBytes;
    for (let index = this.#start.index + 1; excess > 0 && index <= this.#lastIndex; index += 1) {
      excess -= this.#sizeOf(index);
      first = Math.max(first, index + 1);
    }
    return logIndex(first);
  }

  /**
   * Drops entries up to `index`, which must be applied and durable. The next batch deletes them.
   */
  compactTo(index: LogIndex): void {
    assert(index > this.#start.index && index <= this.#lastIndex, "the log's own entries go");
    const { term, chain } = this.entry(index);
    for (let dropped = this.#start.index + 1; dropped <= index; dropped += 1) {
      this.#sizeBytes -= this.#sizeOf(dropped);
      this.#forget(dropped);
      this.#unwritten.set(dropped, undefined);
    }
    this.#firstSize += index - this.#start.index;
    // Splice only occasionally, to amortize its cost.
    if (this.#firstSize > 4096) {
      this.#sizes.splice(0, this.#firstSize);
      this.#firstSize = 0;
    }
    this.#cacheFirst = Math.max(this.#cacheFirst, index + 1);
    this.#start = { index, term, chain };
  }

  #sizeOf(index: number): number {
    return this.#sizes[this.#firstSize + index - this.#start.index - 1] ?? 0;
  }

  get cachedBytes(): number {
    return this.#cacheBytes;
  }

  /**
   * Evicts old entries while the cache is too large. All up to `upTo` must be written and applied.
   */
  release(upTo: LogIndex): void {
    while (this.#cacheBytes > cacheBytesMax && this.#cacheFirst <= upTo) {
      this.#forget(this.#cacheFirst);
      this.#cacheFirst += 1;
    }
  }

  /** Verifies the chain of an entry from the leader, which is stored with the leader's bytes. */
  #chained(entry: StoredEntry): StoredEntry {
    if (isChained(this.#lastChain, entry)) return entry;
    throw new CorruptionError(
      `log entry ${entry.index}`,
      "this node's log diverges from the leader's despite a matching index and term",
    );
  }

  #push(stored: StoredEntry): void {
    this.#cache.set(stored.index, stored);
    this.#cacheBytes += stored.bytes.length;
    this.#unwritten.set(stored.index, stored);
    this.#sizes.push(stored.bytes.length);
    this.#sizeBytes += stored.bytes.length;
    this.#lastIndex = stored.index;
    this.#lastChain = stored.chain;
  }

  #truncateFrom(index: LogIndex): void {
    if (index > this.#lastIndex) return;
    assert(index > this.#start.index, "what is in the state is never dropped");
    const before = logIndex(index - 1);
    const chain = this.chainAt(before);
    for (let dropped = this.#lastIndex as number; dropped >= index; dropped -= 1) {
      this.#forget(dropped);
      this.#unwritten.set(dropped, undefined);
      this.#sizeBytes -= this.#sizes.pop() ?? 0;
    }
    this.#cacheFirst = Math.min(this.#cacheFirst, index);
    this.#lastIndex = before;
    this.#lastChain = chain;
  }

  #forget(index: number): void {
    this.#cacheBytes -= this.#cache.get(index)?.bytes.length ?? 0;
    this.#cache.delete(index);
  }
}
