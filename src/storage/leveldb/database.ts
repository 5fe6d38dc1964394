// The only file that calls LevelDB. The rest of storage sees sorted bytes and durable batches, so
// the simulator can substitute its own disk.
import { Level } from "level";
import { CorruptionError } from "../codecs/corruption.ts";
import { KeptView } from "./kept-view.ts";
import type { KeyRange } from "../codecs/keys.ts";
import { CompactionThread } from "./compaction-thread.ts";
import { HeldFiles } from "./held-files.ts";
import { memoryPlan, type MemoryPlan } from "../../base/memory-plan.ts";

/** The operating system refused: no space, no permission, a failing device. No word on the data. */
export class DiskError extends Error {
  override readonly name = "DiskError";
}

/** Reads throw `CorruptionError` for damage that LevelDB notices, `DiskError` for the rest. */
export interface Database {
  /** Synchronous: a few microseconds, and no other reader can come between two reads. */
  get(key: Uint8Array): Uint8Array | undefined;

  /** All of the changes, in their order, or none; durable when it resolves. Throws `DiskError`. */
  write(changes: readonly Change[]): Promise<void>;

  /** In key order, as of the call. */
  scan(range: KeyRange): AsyncIterable<Row>;

  /** At most `limit` rows from either end of the range, as of the call. Writes wait meanwhile. */
  page(range: KeyRange, options: PageOptions): Promise<readonly Row[]>;

  /** The database as it is now, for as long as the view is kept; writes go on meanwhile. */
  view(): DatabaseView;

  /**
   * Rewrites the files that hold these ranges: what was removed from them before the call is in
   * none any more when it resolves. Reads and writes go on meanwhile.
   */
  shred(removed: readonly KeyRange[]): Promise<void>;

  close(): Promise<void>;
}

export interface PageOptions {
  readonly limit: number;
  readonly reverse: boolean;
  /** Without them, keys stand alone, with nothing beside them. */
  readonly values?: boolean;
}

/** Reads throw `OutrunError`, too, once more was written meanwhile than can be kept. */
export interface DatabaseView {
  get(key: Uint8Array): Uint8Array | undefined;
  scan(range: KeyRange): AsyncIterable<Row>;
  /** The same rows, as many at a time as come: to wait for each costs more than to check it. */
  pages(range: KeyRange): AsyncIterable<readonly Row[]>;
  /** Nothing else will be asked for any more. */
  narrow(scope: KeyRange): void;
  close(): Promise<void>;
}

export type Row = readonly [key: Uint8Array, value: Uint8Array];

export type Change =
  | { readonly type: "put"; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: "del"; readonly key: Uint8Array };

/** How much of LevelDB's is read in one trip to another thread. */
const atOnceRows = 2_500;
const atOnceBytes = 1024 * 1024;
const nothing = new Uint8Array();

/** The types of level know nothing of what only classic-level can do. */
interface Compacting {
  compactRange(from: Uint8Array, to: Uint8Array): Promise<void>;
}

/** No key begins so: compacting this range writes the buffer out, and removes files of no use. */
const noKeys: KeyRange = { gte: Uint8Array.of(0xff), lt: Uint8Array.of(0xff) };

const separateRangesMax = 100;

/**
 * Opens the database in a directory, making it if there is none.
 *
 * Every batch is synced: one that is not would leave a hole behind the next one that is, when the
 * write buffer changes files in between (google/leveldb#193).
 *
 * No iterator and no snapshot of LevelDB's is ever open during a write. It keeps two versions of a
 * row for a snapshot, may put them into two files of a level, and then move the newer one down
 * alone: from then on it reads the older (google/leveldb#320, not mended in what `level` is built
 * on). Without a write since the snapshot there is only one version to keep.
 */
export async function openDatabase(
  path: string,
  memory: MemoryPlan = memoryPlan(),
): Promise<Database> {
  const compaction = await CompactionThread.toCome();
  const level = new Level<Uint8Array, Uint8Array>(path, {
    keyEncoding: "view",
    valueEncoding: "view",
    // Sealed values do not compress.
    compression: false,
    writeBufferSize: memory.writeBufferBytes,
    // Each block is written by a system call of its own. A read touches only its part of one.
    blockSize: 32 * 1024,
    cacheSize: memory.blockCacheBytes,
    // Each table that is open, of up to 2 MiB, is mapped into memory: not all of a large store.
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
  /** What is being written just now. */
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
      // LevelDB takes writes after one that it could append in part only, and cannot read on.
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
    // The write buffer becomes a table. It may come to lie deepest, with a row and its removal in
    // it, and LevelDB rewrites a table there only for the sake of another above it that has the
    // same keys. So the first key of each range is written once more, as it is.
    await this.#compact(noKeys);
    await this.#turns.write(() => this.#writeNow(removed.map(({ gte }) => this.#asItIs(gte))));
    for (const range of await this.#fewer(removed)) await this.#compact(range);
    // Files that an iterator reads outlast their compaction, up to the next one without a reader.
    await this.#turns.write(() => this.#compact(noKeys));
  }

  /** Each compaction rewrites some tables at least: ranges with nothing between them are one. */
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

  /** For views: the first rows of a range, in one trip, so that no write waits for long. */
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
    const view: KeptView = new KeptView(this, { onClosed: () => this.#views.delete(view) });
    view.afterWrite(this.#underWay);
    this.#views.add(view);
    return view;
  }

  async close(): Promise<void> {
    await Promise.all([this.#level.close(), this.#files.close()]);
  }
}

async function openLevel(level: Level<Uint8Array, Uint8Array>, path: string): Promise<void> {
  try {
    await level.open();
  } catch (cause) {
    const reason = causeOf(cause);
    if (reason.code === "LEVEL_LOCKED") {
      throw new Error(`Cannot open ${path}: another process has it open`, { cause });
    }
    // A file that should be there is damage; a disk that is full is none.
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

/** LevelDB tells damage from a failing device by the first word of its message only. */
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

/** A short array lives in V8's heap: a copy costs less than to have it moved out of there. */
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

  /** `read` begins within this call unless a writer is at work, or came first. */
  read<Result>(read: () => Promise<Result>): Promise<Result> {
    return this.#take("read", read);
  }

  /** `write` begins within this call unless somebody is at work. */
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
