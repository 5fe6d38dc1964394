// Reads a range of a view straight from LevelDB's table files. An iterator of `level` allocates two
// buffers for every row, which the garbage collector must then free one by one.
//
// The tables are right about every key, except those that are only in the write-ahead log so far
// and those written since the view was taken. These few are read through the view.
import { setImmediate as nextTurn } from "node:timers/promises";
import { errorCode } from "../../../base/errors.ts";
import { CorruptionError } from "../codecs/corruption.ts";
import { keyAfter, keyBytes, type KeyRange, type KeyText } from "../codecs/keys.ts";
import { UnexpectedEndError } from "./encoding.ts";
import type { LiveTable } from "./manifest.ts";
import { TableCursor } from "./table-cursor.ts";

/** The bytes are valid only during the call. */
export type RowVisitor = (key: Uint8Array, value: Uint8Array) => void;

interface ScanInput {
  readonly folder: string;
  /** From a manifest that was read after the view was taken. */
  readonly tables: readonly LiveTable[];
  readonly range: KeyRange;
  /** The keys of the range about which `tables` may be wrong, sorted. */
  readonly exceptions: readonly KeyText[];
  readonly get: (key: Uint8Array) => Uint8Array | undefined;
  readonly visit: RowVisitor;
}

/** The scan pauses after this much work, counted in bytes, with `rowCost` for each row. */
const sliceCost = 256 * 1024;
const rowCost = 128;

/** One pass over one set of tables. */
export class TableScan {
  readonly #input: ScanInput;
  /** The tables that are not open yet; the next one is last. */
  readonly #waiting: LiveTable[];
  #open: TableCursor[] = [];
  #exception: Uint8Array | undefined;
  #exceptionsTaken = 0;
  /** The last key that was visited, or found deleted. */
  #last = new Uint8Array(1024);
  #lastLength: number | undefined;
  #cost = 0;

  constructor(input: ScanInput) {
    const { gte, lt } = input.range;
    this.#input = input;
    this.#waiting = input.tables
      .filter(({ first, last }) => Buffer.compare(first, lt) < 0 && Buffer.compare(last, gte) >= 0)
      .sort((one, other) => Buffer.compare(other.first, one.first));
    this.#takeException();
  }

  /**
   * Yields between slices. Returns the key from which the range is still unread: its end, unless a
   * table could not be read, usually because a compaction has replaced it.
   */
  async *run(): AsyncGenerator<void, Uint8Array> {
    const { gte, lt } = this.#input.range;
    try {
      for (let need = this.#slice(); need !== "end"; need = this.#slice()) {
        if (need === "pause") yield nextTurn();
        else await (need instanceof TableCursor ? this.#load(need) : this.#openTable(need));
      }
      return lt;
    } catch (error) {
      // Damage that the visitor found in a row is final.
      if (error instanceof CorruptionError || !isUnreadable(error)) throw error;
      return this.#lastLength === undefined
        ? gte
        : keyAfter(this.#last.subarray(0, this.#lastLength));
    } finally {
      await Promise.all(this.#open.map((cursor) => cursor.close()));
    }
  }

  /** Visits rows until it needs a table opened, a cursor loaded, or a pause. */
  #slice(): LiveTable | TableCursor | "pause" | "end" {
    while (this.#cost < sliceCost) {
      const cursor = this.#foremost();
      const table = this.#waiting.at(-1);
      const exception = this.#exception;
      if (table !== undefined && hasReached(cursor, table.first)) return table;
      if (exception !== undefined && hasReached(cursor, exception)) {
        this.#emit(exception, this.#input.get(exception));
        this.#takeException();
      } else if (cursor === undefined || hasReached(cursor, this.#input.range.lt)) return "end";
      else if (!this.#consume(cursor)) return cursor;
    }
    this.#cost = 0;
    return "pause";
  }

  #foremost(): TableCursor | undefined {
    let foremost: TableCursor | undefined;
    for (const cursor of this.#open) {
      if (foremost === undefined || cursor.precedes(foremost)) foremost = cursor;
    }
    return foremost;
  }

  /** Only the first entry of a key counts: the others are older. */
  #consume(cursor: TableCursor): boolean {
    const isNew =
      this.#lastLength === undefined
        ? hasReached(cursor, this.#input.range.gte)
        : cursor.compare(this.#last, this.#lastLength) > 0;
    if (isNew) this.#emit(cursor.key.subarray(0, cursor.keyLength), cursor.value);
    return cursor.step();
  }

  #emit(key: Uint8Array, value: Uint8Array | undefined): void {
    if (value !== undefined) this.#input.visit(key, value);
    if (key.length > this.#last.length) this.#last = new Uint8Array(key.length);
    this.#last.set(key);
    this.#lastLength = key.length;
    this.#cost += rowCost + (value?.length ?? 0);
  }

  #takeException(): void {
    const text = this.#input.exceptions[this.#exceptionsTaken];
    this.#exceptionsTaken += 1;
    this.#exception = text === undefined ? undefined : keyBytes(text);
  }

  async #openTable(table: LiveTable): Promise<void> {
    const cursor = await TableCursor.open(this.#input.folder, table, this.#input.range.gte);
    this.#waiting.pop();
    this.#open.push(cursor);
    await this.#load(cursor);
  }

  async #load(cursor: TableCursor): Promise<void> {
    if (await cursor.load()) return;
    this.#open = this.#open.filter((other) => other !== cursor);
    await cursor.close();
  }
}

/** Whether no open table has an entry before `key` left. */
function hasReached(foremost: TableCursor | undefined, key: Uint8Array): boolean {
  return foremost === undefined || foremost.compare(key) >= 0;
}

/** Whether `error` means that one of LevelDB's files is missing, unreadable or malformed. */
export function isUnreadable(error: unknown): boolean {
  const isMalformed = error instanceof UnexpectedEndError || error instanceof CorruptionError;
  return isMalformed || /^E[A-Z]+$/.test(errorCode(error) ?? "");
}
