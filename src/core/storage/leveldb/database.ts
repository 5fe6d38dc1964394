// The only file that calls LevelDB. The rest of storage sees sorted bytes and durable batches, so
// the simulator can substitute its own disk.
import { Level } from "level";
import { CorruptionError } from "../codecs/corruption.ts";
import type { RowVisitor } from "./table-scan.ts";
import { KeptView } from "./point-in-time-view.ts";
import type { KeyRange } from "../codecs/keys.ts";
import { CompactionThread } from "./compaction-thread.ts";
import { HeldFiles } from "./held-files.ts";
import { memoryPlan, type MemoryPlan } from "../../../base/memory-plan.ts";

/** An I/O failure: no space, no permission, a failing device. It does not imply corruption. */
export class DiskError extends Error {
  override readonly name = "DiskError";
}

/** Reads throw `CorruptionError` for damage that LevelDB notices, `DiskError` for the rest. */
export interface Database {
  /**
   * Synchronous: it takes a few microseconds, and nothing can interleave with consecutive reads.
   */
  get(key: Uint8Array): Uint8Array | undefined;

  /** Applies the changes atomically and in order; durable when it resolves. Throws `DiskError`. */
  write(changes: readonly Change[]): Promise<void>;

  /** In key order, as of the call. */
  scan(range: KeyRange): AsyncIterable<Row>;

  /** At most `limit` rows from either end of the range, as of the call. Writes wait meanwhile. */
  page(range: KeyRange, options: PageOptions): Promise<readonly Row[]>;

  /** A point-in-time view, valid until it is closed. Writes continue meanwhile. */
  view(): DatabaseView;

  /**
   * Rewrites the files that hold these ranges. When it resolves, no file contains data that was
   * deleted from them before the call. Reads and writes continue meanwhile.
   */
  shred(removed: readonly KeyRange[]): Promise<void>;

  close(): Promise<void>;
}

export interface PageOptions {
  readonly limit: number;
  readonly reverse: boolean;
  /** If false, only keys are read, and each row has an empty value. */
  readonly values?: boolean;
}

/** Reads also throw `OutrunError` once concurrent writes exceed the view's memory limit. */
export interface DatabaseView {
  get(key: Uint8Array): Uint8Array | undefined;
  scan(range: KeyRange): AsyncIterable<Row>;
  /** Like `scan`, but in pages: awaiting each row costs more than verifying it. */
  pages(range: KeyRange): AsyncIterable<readonly Row[]>;
  /** Like `scan`, but allocates no buffers for the rows. Yields after each slice of the range. */
  visit(range: KeyRange, visit: RowVisitor): AsyncIterable<void>;
  /** Promises that only `scope` will be read from now on, so rows outside it need not be saved. */
  narrow(scope: KeyRange): void;
  close(): Promise<void>;
}

export type Row = readonly [key: Uint8Array, value: Uint8Array];

export type Change =
  | { readonly type: "put"; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: "del"; readonly key: Uint8Array };

/** Limits on one read from LevelDB, which is one round trip to a worker thread. */
const atOnceRows = 2_500;
const atOnceBytes = 1024 * 1024;
const nothing = new Uint8Array();

/** The types of `level` omit the methods that only `classic-level` has. */
interface Compacting {
  compactRange(from: Uint8Array, to: Uint8Array): Promise<void>;
}

/** No key has this prefix, so compacting it only flushes the buffer and deletes obsolete files. */
const noKeys: KeyRange = { gte: Uint8Array.of(0xff), lt: Uint8Array.of(0xff) };

const separateRangesMax = 100;

/**
 * Opens the database in a directory, creating it if necessary.
 *
 * Every batch is synced. An unsynced batch could be lost while a later synced one survives, if
 * LevelDB switches log files between them (google/leveldb#193).
 *
 * No LevelDB iterator or snapshot is ever open during a write. For a snapshot, LevelDB keeps two
 * versions of a row, may put them into two files of one level, and may then move only the newer one
 * down. From then on it reads the older one (google/leveldb#320, not fixed in the version that
 * `level` uses). Without a write since the snapshot, there is only one version to keep.
 */
export async function openDatabase(
  path: string,
  memory: MemoryPlan = memoryPlan(),
): Promise<Database> {
  const compaction = await CompactionThread.toCome();
  const level = new Level<Uint8Array, Uint8Array>(path, {
    keyEncoding: "view",
    valueEncoding: "view",
    // Encrypted values do not compress.
    compression: false,
    writeBufferSize: memory.writeBufferBytes,
    // Each block costs one write system call. A read touches only the part that it needs.
    blockSize: 32 * 1024,
    cacheSize: memory.blockCacheBytes,
    // Each open table (up to 2 MiB) is memory-mapped, so this limits how much of a store is mapped.
    maxOpenFiles: 250,
  });
  await openLevel(level, path);
  return new LevelDatabase(level, path, compaction);
}

class LevelDatabase implements Database {
  readonly #level: Level<Uint8Array, Uint8Array>;
  readonly #path: string;
  readonly #files: HeldFiles;
  readonly #compaction: CompactionThread;
  readonly #turns = new ReadWriteLock();
  readonly #views = new Set<KeptView>();
  /** The batch that is being written. */
  #underWay: readonly Change[] = [];
  #failure: DiskError | undefined;

  constructor(level: Level<Uint8Array, Uint8Array>, path: string, compaction: CompactionThread) {
    this.#level = level;
    this.#compaction = compaction;
    this.#path = path;
    this.#files = new HeldFiles(path);
  }

  get(key: Uint8Array): Uint8Array | undefined {
    try {
      return this.#level.getSync(asBuffer(key));
    } catch (cause) {
      throw readError(this.#path, cause);
    }
  }

  write(changes: readonly Change[]): Promise<void> {
    return this.#turns.write(() => this.#writeNow(changes));
  }

  async #writeNow(changes: readonly Change[]): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure;
    for (const view of this.#views) view.beforeWrite(changes);
    this.#underWay = changes;
    try {
      await writeBatch(this.#level, changes);
    } catch (error) {
      // After a partial append, LevelDB accepts more writes but cannot read them back from its log.
      const { message } = causeOf(error);
      this.#failure = new DiskError(`Cannot write to ${this.#path}: ${message}`, { cause: error });
      throw this.#failure;
    }
    this.#underWay = [];
    const bytes = changes.reduce((sum, change) => sum + sizeOf(change), 0);
    this.#files.noteWritten(bytes);
    void this.#compaction.noteWritten(bytes);
  }

  async shred(removed: readonly KeyRange[]): Promise<void> {
    // Flush the write buffer to a table. That table may end up in the deepest level, holding both a
    // row and its tombstone, and LevelDB rewrites a table there only if one above overlaps it. So
    // write the first key of each range again, unchanged, to create that overlap.
    await this.#compact(noKeys);
    await this.#turns.write(() => this.#writeNow(removed.map(({ gte }) => this.#asItIs(gte))));
    for (const range of await this.#fewer(removed)) await this.#compact(range);
    // Files that an iterator has open survive their compaction. Compact again with no readers.
    await this.#turns.write(() => this.#compact(noKeys));
  }

  /** Merges ranges with no rows between them, because every compaction rewrites some tables. */
  async #fewer(ranges: readonly KeyRange[]): Promise<readonly KeyRange[]> {
    const inOrder = ranges.toSorted((one, other) => Buffer.compare(one.gte, other.gte));
    const joined: KeyRange[] = [];
    for (const range of inOrder) {
      const before = joined.pop();
      if (before === undefined) joined.push(range);
      else if (await this.#isEmpty({ gte: before.lt, lt: range.gte })) {
        joined.push({ gte: before.gte, lt: range.lt });
      } else joined.push(before, range);
    }
    const [first] = joined;
    const last = joined.at(-1);
    const isFew = joined.length <= separateRangesMax;
    if (isFew || first === undefined || last === undefined) return joined;
    return [{ gte: first.gte, lt: last.lt }];
  }

  async #isEmpty(range: KeyRange): Promise<boolean> {
    if (Buffer.compare(range.gte, range.lt) >= 0) return true;
    const rows = await this.page(range, { limit: 1, reverse: false, values: false });
    return rows.length === 0;
  }

  #asItIs(key: Uint8Array): Change {
    const value = this.get(key);
    return value === undefined ? { type: "del", key } : { type: "put", key, value };
  }

  async #compact({ gte, lt }: KeyRange): Promise<void> {
    try {
      await (this.#level as unknown as Compacting).compactRange(gte, lt);
    } catch (cause) {
      throw readError(this.#path, cause);
    }
  }

  async *scan(range: KeyRange): AsyncGenerator<Row> {
    const view = this.view();
    try {
      view.narrow(range);
      yield* view.scan(range);
    } finally {
      await view.close();
    }
  }

  page(range: KeyRange, { limit, reverse, values = true }: PageOptions): Promise<readonly Row[]> {
    const options = { ...range, limit, reverse, values, highWaterMarkBytes: atOnceBytes };
    return this.#turns.read(async () => {
      try {
        const rows = await this.#level.iterator(options).all();
        return values ? rows : rows.map(([key]) => [key, nothing] as const);
      } catch (cause) {
        throw readError(this.#path, cause);
      }
    });
  }

  /** For views: the first rows of a range, read in one round trip so that writes wait briefly. */
  next(range: KeyRange): Promise<readonly Row[]> {
    return this.#turns.read(async () => {
      const iterator = this.#level.iterator({ ...range, highWaterMarkBytes: atOnceBytes });
      try {
        return await iterator.nextv(atOnceRows);
      } catch (cause) {
        throw readError(this.#path, cause);
      } finally {
        await iterator.close();
      }
    });
  }

  view(): DatabaseView {
    const files = { folder: this.#path, lock: this.#turns };
    const view: KeptView = new KeptView(this, { files, onClosed: () => this.#views.delete(view) });
    view.afterWrite(this.#underWay);
    this.#views.add(view);
    return view;
  }

  async close(): Promise<void> {
    await Promise.all([this.#level.close(), this.#files.close()]);
  }
}

export class DatabaseInUseError extends Error {}

async function openLevel(level: Level<Uint8Array, Uint8Array>, path: string): Promise<void> {
  try {
    await level.open();
  } catch (cause) {
    const reason = causeOf(cause);
    if (reason.code === "LEVEL_LOCKED") {
      throw new DatabaseInUseError(`Cannot open ${path}: another process has it open`, { cause });
    }
    // A missing file is corruption; other I/O errors, such as a full disk, are not.
    const isRefused = reason.code === "LEVEL_IO_ERROR" && !reason.message.includes("No such file");
    if (isRefused || isSystemError(reason.code)) {
      throw new DiskError(`Cannot open ${path}: ${reason.message}`, { cause });
    }
    throw new CorruptionError(path, `LevelDB cannot open it: ${reason.message}`, { cause });
  }
}

function isSystemError(code: unknown): boolean {
  return typeof code === "string" && /^E[A-Z]+$/.test(code);
}

/** Only the message prefix distinguishes corruption from an I/O failure in LevelDB's errors. */
function readError(path: string, cause: unknown): unknown {
  const { message } = causeOf(cause);
  if (message.startsWith("Corruption:")) {
    return new CorruptionError(path, `LevelDB cannot read it: ${message}`, { cause });
  }
  if (message.startsWith("IO error:")) {
    return new DiskError(`Cannot read ${path}: ${message}`, { cause });
  }
  return cause;
}

function causeOf(error: unknown): { readonly code: unknown; readonly message: string } {
  const inner = error instanceof Error ? (error.cause ?? error) : error;
  if (!(inner instanceof Error)) return { code: undefined, message: String(inner) };
  return { code: (inner as { code?: unknown }).code, message: inner.message };
}

function sizeOf(change: Change): number {
  return change.key.length + (change.type === "put" ? change.value.length : 0);
}

async function writeBatch(
  level: Level<Uint8Array, Uint8Array>,
  changes: readonly Change[],
): Promise<void> {
  const batch = level.batch();
  for (const change of changes) {
    const key = asBuffer(change.key);
    if (change.type === "put") batch.put(key, change.value);
    else batch.del(key);
  }
  // The types of level 10 do not know that the chained form takes write options.
  await (batch.write as (options: { sync: true }) => Promise<void>).call(batch, { sync: true });
}

/** A short array is stored in V8's heap, and copying it is cheaper than having V8 move it out. */
function asBuffer(key: Uint8Array): Buffer {
  return Buffer.isBuffer(key) ? key : Buffer.from(key);
}

export class PendingBatch {
  readonly #changes: Change[] = [];

  put(key: Uint8Array, value: Uint8Array): void {
    this.#changes.push({ type: "put", key, value });
  }

  del(key: Uint8Array): void {
    this.#changes.push({ type: "del", key });
  }

  changes(): readonly Change[] {
    return this.#changes;
  }
}

type Turn = "read" | "write";

export class ReadWriteLock {
  #readers = 0;
  #isWriting = false;
  readonly #waiting: { readonly what: Turn; readonly begin: () => void }[] = [];

  /** Starts `read` synchronously unless a writer holds the lock or is waiting for it. */
  read<Result>(read: () => Promise<Result>): Promise<Result> {
    return this.#take("read", read);
  }

  /** Starts `write` synchronously unless the lock is held. */
  write<Result>(write: () => Promise<Result>): Promise<Result> {
    return this.#take("write", write);
  }

  async #take<Result>(what: Turn, run: () => Promise<Result>): Promise<Result> {
    if (this.#waiting.length === 0 && this.#isFreeFor(what)) this.#enter(what);
    else await new Promise<void>((begin) => this.#waiting.push({ what, begin }));
    try {
      return await run();
    } finally {
      if (what === "write") this.#isWriting = false;
      else this.#readers -= 1;
      this.#letIn();
    }
  }

  #isFreeFor(what: Turn): boolean {
    return !this.#isWriting && (what === "read" || this.#readers === 0);
  }

  #enter(what: Turn): void {
    if (what === "write") this.#isWriting = true;
    else this.#readers += 1;
  }

  #letIn(): void {
    for (let next = this.#waiting[0]; next !== undefined; next = this.#waiting[0]) {
      if (!this.#isFreeFor(next.what)) return;
      this.#waiting.shift();
      this.#enter(next.what);
      next.begin();
    }
  }
}
