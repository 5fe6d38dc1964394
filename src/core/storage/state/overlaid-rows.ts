// Database rows under one key prefix, overlaid with changes that are applied but not yet durable.
// Keys in this interface omit the prefix.
import type { Database, PendingBatch } from "../leveldb/database.ts";
import { latin1Text } from "../../../base/bytes.ts";
import { frame, unframe } from "../codecs/frame.ts";
import { keyBytes, type KeyText, type KeyTextRange } from "../codecs/keys.ts";

export interface FoundRow {
  readonly key: KeyText;
  readonly payload: Uint8Array;
}

export interface RowPage {
  readonly range: KeyTextRange;
  readonly limit: number;
  readonly isReverse: boolean;
}

export interface OverlaidDeps {
  readonly database: Database;
  readonly prefix: Uint8Array;
  /** Describes the rows in corruption messages. */
  readonly what: string;
  /** Called before the error is rethrown: a node that reads a damaged row must stop. */
  readonly onCorruption: (error: unknown) => void;
}

/** `null`: the row is removed. */
type Overlay = Map<KeyText, Uint8Array | null>;

const noRows: ReadonlyMap<KeyText, Uint8Array | null> = new Map();

export class OverlaidRows {
  readonly #parts: OverlaidDeps;
  /** Changes for the next batch; `#landing` has those of the batch in flight. */
  #waiting: Overlay = new Map();
  #landing = noRows;
  /** The last error reported. `checked` calls can nest, and each error is reported only once. */
  #reported: unknown;

  constructor(parts: OverlaidDeps) {
    this.#parts = parts;
  }

  /** The number of row changes that are not durable yet. */
  get unflushedCount(): number {
    return this.#waiting.size + this.#landing.size;
  }

  get(key: KeyText): Uint8Array | undefined {
    const overlay = this.#waiting.has(key) ? this.#waiting : this.#landing;
    const unflushed = overlay.get(key);
    if (unflushed !== undefined) return unflushed ?? undefined;
    const stored = this.#stored(key);
    return this.checked(() => {
      const framed = this.#parts.database.get(stored);
      return framed === undefined ? undefined : this.#unframe(stored, framed);
    });
  }

  /** Durable with the next batch. `undefined` removes the row. */
  set(key: KeyText, payload: Uint8Array | undefined): void {
    this.#waiting.set(key, payload ?? null);
  }

  /** At most `limit` rows from either end of the range, as of the call. */
  async page({ range, limit, isReverse }: RowPage): Promise<readonly FoundRow[]> {
    const { database } = this.#parts;
    // Read the overlay and request the page in one turn, so no batch can complete between them.
    const unflushed = this.#overlayIn(range);
    const removedCount = [...unflushed.values()].filter((payload) => payload === null).length;
    const page = database.page(
      { gte: this.#stored(range.gte), lt: this.#stored(range.lt) },
      { limit: limit + removedCount, reverse: isReverse },
    );
    const stored = await page.catch((error: unknown) => this.fail(error));
    const found = stored.map(([key, framed]) => this.#found(key, framed));
    if (unflushed.size === 0) return found;
    const rows = found.filter(({ key }) => !unflushed.has(key));
    for (const [key, payload] of unflushed) if (payload !== null) rows.push({ key, payload });
    const sign = isReverse ? -1 : 1;
    return rows.sort((one, other) => (one.key < other.key ? -sign : sign)).slice(0, limit);
  }

  /**
   * Adds all changes that are not durable to `batch`. Call the result once the batch is durable.
   */
  writeTo(batch: PendingBatch): () => void {
    // Only one batch is in flight at a time, so anything left here is from one that failed.
    const failed = this.#landing;
    this.#landing = failed.size === 0 ? this.#waiting : new Map([...failed, ...this.#waiting]);
    this.#waiting = new Map();
    this.#landing.forEach((payload, key) => {
      const stored = this.#stored(key);
      if (payload === null) batch.del(stored);
      else batch.put(stored, frame(stored, payload));
    });
    return () => {
      this.#landing = noRows;
    };
  }

  /** Runs a read or a decoder, and reports any error from it as corruption. */
  checked<Result>(read: () => Result): Result {
    try {
      return read();
    } catch (error) {
      return this.fail(error);
    }
  }

  /** Reports the error to `onCorruption`, and rethrows it. */
  fail(error: unknown): never {
    if (error !== this.#reported) this.#parts.onCorruption(error);
    this.#reported = error;
    throw error;
  }

  #overlayIn({ gte, lt }: KeyTextRange): Overlay {
    const within: Overlay = new Map();
    // Newer changes come last, so that they win.
    for (const overlay of [this.#landing, this.#waiting]) {
      for (const [key, payload] of overlay) if (key >= gte && key < lt) within.set(key, payload);
    }
    return within;
  }

  #stored(key: KeyText): Uint8Array {
    return keyBytes(key, this.#parts.prefix);
  }

  #found(stored: Uint8Array, framed: Uint8Array): FoundRow {
    const payload = this.checked(() => this.#unframe(stored, framed));
    return { key: latin1Text(stored, this.#parts.prefix.length, stored.length), payload };
  }

  #unframe(stored: Uint8Array, framed: Uint8Array): Uint8Array {
    return unframe(stored, framed, this.#parts.what);
  }
}
