// A point-in-time view of the database while writes continue: each write first saves the row that
// it replaces. LevelDB's own snapshots must not be used; see database.ts.
import { hasSameBytes } from "../../../base/bytes.ts";
import {
  keyAfter,
  type KeyRange,
  keyBytes,
  keyText,
  type KeyText,
  type KeyTextRange,
} from "../codecs/keys.ts";
import type { Change, DatabaseView, ReadWriteLock, Row } from "./database.ts";
import { readManifest, type LiveTable } from "./manifest.ts";
import { isUnreadable, TableScan, type RowVisitor } from "./table-scan.ts";
import { logFiles, visitLoggedKeys } from "./write-ahead-log.ts";

/** A view's memory limit, and the overhead that is counted for each saved row. */
const maxKeptBytes = 256 * 1024 * 1024;
const placeBytes = 400;

/** The view expired because concurrent writes exceeded its memory limit. Retry with a new view. */
export class OutrunError extends Error {
  override readonly name = "OutrunError";
}

/** Reads the current contents of the database. */
export interface LiveRows {
  get(key: Uint8Array): Uint8Array | undefined;
  /** The first rows of a range, as many as one read returns. Empty only if the range is. */
  next(range: KeyRange): Promise<readonly Row[]>;
}

/** The database's directory, and the lock that its writes hold. */
interface LiveFiles {
  readonly folder: string;
  readonly lock: Pick<ReadWriteLock, "read">;
}

interface ViewOptions {
  readonly files?: LiveFiles;
  readonly maxBytes?: number;
  readonly onClosed: () => void;
}

export class KeptView implements DatabaseView {
  readonly #live: LiveRows;
  readonly #files: LiveFiles | undefined;
  readonly #maxBytes: number;
  readonly #onClosed: () => void;
  /** The value that each changed key had when the view was taken; `undefined` if it had none. */
  readonly #former = new Map<KeyText, Uint8Array | undefined>();
  /** The keys of `#former`. */
  #changed = new SortedKeys();
  #keptBytes = 0;
  #scope: KeyTextRange | undefined;
  #isClosed = false;

  constructor(live: LiveRows, { files, maxBytes = maxKeptBytes, onClosed }: ViewOptions) {
    this.#live = live;
    this.#files = files;
    this.#maxBytes = maxBytes;
    this.#onClosed = onClosed;
  }

  /** Saves the rows that a batch will replace. Call before writing any of it. */
  beforeWrite(changes: readonly Change[]): void {
    for (const { key } of changes) this.#keep(key, () => this.#live.get(key));
  }

  /** Includes in the view a batch that is in flight, whether or not it has been written yet. */
  afterWrite(changes: readonly Change[]): void {
    for (const change of changes.toReversed()) {
      this.#keep(change.key, () => (change.type === "put" ? change.value : undefined));
    }
  }

  get(key: Uint8Array): Uint8Array | undefined {
    this.#requireWhole();
    const text = keyText(key);
    return this.#former.has(text) ? this.#former.get(text) : this.#live.get(key);
  }

  async *scan(range: KeyRange): AsyncGenerator<Row> {
    for await (const page of this.pages(range)) yield* page;
  }

  /** LevelDB's thread reads the next page while the caller works on this one. */
  async *pages({ gte, lt }: KeyRange): AsyncGenerator<readonly Row[]> {
    let reading = this.#live.next({ gte, lt });
    let settled: Promise<unknown> | undefined;
    try {
      for (let from = gte; ;) {
        const rows = await reading;
        this.#requireWhole();
        const last = rows.at(-1);
        const upTo = last === undefined ? lt : keyAfter(last[0]);
        if (last !== undefined) {
          reading = this.#live.next({ gte: upTo, lt });
          settled = Promise.allSettled([reading]);
        }
        // Rows that changed since they were read are among the saved ones too.
        yield this.#asItWas(rows, { gte: from, lt: upTo });
        if (last === undefined) return;
        from = upTo;
      }
    } finally {
      await settled;
    }
  }

  /** LevelDB reads what the files do not yield: it may have it in memory, or reports the damage. */
  async *visit(range: KeyRange, visit: RowVisitor): AsyncGenerator<void> {
    const gte = this.#files ? yield* this.#visitTables(this.#files, range, visit) : range.gte;
    for await (const page of this.pages({ gte, lt: range.lt })) {
      for (const [key, value] of page) visit(key, value);
      yield;
    }
  }

  /** Starts a new pass whenever a compaction ends one. Returns the start of what is left. */
  async *#visitTables(
    files: LiveFiles,
    { gte, lt }: KeyRange,
    visit: RowVisitor,
  ): AsyncGenerator<void, Uint8Array> {
    const { folder } = files;
    const get = this.get.bind(this);
    const logged = await loggedKeys(files, textsOf({ gte, lt })).catch(unlessUnreadable);
    for (let from = gte; ;) {
      const tables = await tablesIn(folder).catch(unlessUnreadable);
      if (logged === undefined || tables === undefined) return from;
      this.#requireWhole();
      // Later writes are in none of these tables.
      const range = { gte: from, lt };
      const exceptions = logged
        .within(textsOf(range))
        .filter((key) => !this.#former.has(key))
        .concat(this.#changed.within(textsOf(range)))
        .sort();
      const rest = yield* new TableScan({ folder, tables, range, exceptions, get, visit }).run();
      if (rest === lt || rest === from) return rest;
      from = rest;
    }
  }

  narrow(scope: KeyRange): void {
    if (this.#isOutrun()) return;
    this.#scope = textsOf(scope);
    const kept = this.#changed
      .within(this.#scope)
      .map((key) => [key, this.#former.get(key)] as const);
    this.#forget();
    this.#keptBytes = 0;
    for (const [key, value] of kept) this.#note(key, value);
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.#onClosed();
    this.#forget();
    return Promise.resolve();
  }

  #keep(key: Uint8Array, valueOf: () => Uint8Array | undefined): void {
    const text = keyText(key);
    if (this.#isOutrun() || !this.#isInScope(text) || this.#former.has(text)) return;
    this.#note(text, valueOf());
    if (this.#isOutrun()) this.#forget();
  }

  #note(key: KeyText, value: Uint8Array | undefined): void {
    this.#former.set(key, value);
    this.#changed.add(key);
    this.#keptBytes += placeBytes + (value === undefined ? 0 : key.length + value.length);
  }

  #isInScope(key: KeyText): boolean {
    return this.#scope === undefined || (key >= this.#scope.gte && key < this.#scope.lt);
  }

  #forget(): void {
    this.#former.clear();
    this.#changed = new SortedKeys();
  }

  #isOutrun(): boolean {
    return this.#keptBytes > this.#maxBytes;
  }

  #requireWhole(): void {
    if (this.#isClosed) throw new Error("Cannot read a view of the database that was closed");
    if (!this.#isOutrun()) return;
    throw new OutrunError(
      "The database view expired because too much was written while it was open. Retry under less write load",
    );
  }

  /** Reverts `rows`, which must be all current rows in `range`, to the time of the view. */
  #asItWas(rows: readonly Row[], range: KeyRange): readonly Row[] {
    const changed = this.#changed.within(textsOf(range));
    if (changed.length === 0) return rows;
    const former: Row[] = [];
    let taken = 0;
    for (const text of changed) {
      const key = keyBytes(text);
      const place = firstNotBefore(rows, ([other]) => Buffer.compare(other, key) < 0);
      former.push(...rows.slice(taken, place));
      const [next] = rows[place] ?? [];
      taken = next !== undefined && hasSameBytes(next, key) ? place + 1 : place;
      const value = this.#former.get(text);
      if (value !== undefined) former.push([key, value]);
    }
    return former.concat(rows.slice(taken));
  }
}

async function tablesIn(folder: string): Promise<readonly LiveTable[] | undefined> {
  return (await readManifest(folder))?.tables;
}

/** The keys of the range that may not be in a table yet. Undefined if there are no tables. */
async function loggedKeys(
  { folder, lock }: LiveFiles,
  { gte, lt }: KeyTextRange,
): Promise<SortedKeys | undefined> {
  const manifest = await readManifest(folder);
  if (manifest === undefined || manifest.tables.length === 0) return undefined;
  const distinct = new Set<KeyText>();
  // Between two writes, an incomplete record is damage.
  for (const file of await lock.read(() => logFiles(folder, manifest.logNumber))) {
    await visitLoggedKeys(file, (key) => {
      const text = keyText(key);
      if (text >= gte && text < lt) distinct.add(text);
    });
  }
  const keys = new SortedKeys();
  for (const key of distinct) keys.add(key);
  return keys;
}

function unlessUnreadable(error: unknown): undefined {
  if (!isUnreadable(error)) throw error;
}

function textsOf({ gte, lt }: KeyRange): KeyTextRange {
  return { gte: keyText(gte), lt: keyText(lt) };
}

export class SortedKeys {
  /** Sorted runs, the longest first. */
  readonly #runs: (readonly KeyText[])[] = [];
  /** Unsorted keys added since the last query. */
  #fresh: KeyText[] = [];

  /** The key must not be present already. */
  add(key: KeyText): void {
    this.#fresh.push(key);
  }

  /** Returns the keys in the range, sorted. */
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
    // The built-in sort detects sorted runs and only merges them.
    this.#runs.push(run.sort());
  }
}

/** Binary search: the first index at which `isBefore` is false. */
function firstNotBefore<Item>(sorted: readonly Item[], isBefore: (item: Item) => boolean): number {
  let from = 0;
  let upTo = sorted.length;
  while (from < upTo) {
    const middle = (from + upTo) >> 1;
    if (isBefore(sorted[middle] as Item)) from = middle + 1;
    else upTo = middle;
  }
  return from;
}
