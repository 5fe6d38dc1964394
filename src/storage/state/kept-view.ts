// A database as it was at one moment, while writes go on: whatever they replace or remove is kept
// for the view first. LevelDB has snapshots of its own, which must not be used: see database.ts.
import type { Change, DatabaseView, KeyRange, Row } from "../leveldb/database.ts";
import { keyAfter } from "../keys.ts";
import { keyText } from "../codecs/key-text.ts";

/** What a view may keep, with what a place in its memory costs. */
const keptBytesMost = 256 * 1024 * 1024;
const placeBytes = 400;

/** So much was written since the view was taken that it is lost. Another one can be taken. */
export class OutrunError extends Error {
  override readonly name = "OutrunError";
}

/** The database as it is. */
export interface LiveRows {
  get(key: Uint8Array): Uint8Array | undefined;
  /** The first rows of a range, as many as come at once; none when it has none. */
  next(range: KeyRange): Promise<readonly Row[]>;
}

export class KeptView implements DatabaseView {
  readonly #live: LiveRows;
  readonly #bytesMost: number;
  readonly #onClosed: () => void;
  /** By key, what was there; `undefined` where nothing was. */
  readonly #former = new Map<string, Uint8Array | undefined>();
  /** Of those, the rows that were there: in the order of their keys, and since the last look. */
  #kept: readonly Row[] = [];
  #fresh: Row[] = [];
  #keptBytes = 0;
  #scope: KeyRange | undefined;
  #isClosed = false;

  constructor(
    live: LiveRows,
    { bytesMost = keptBytesMost, onClosed }: { bytesMost?: number; onClosed: () => void },
  ) {
    this.#live = live;
    this.#bytesMost = bytesMost;
    this.#onClosed = onClosed;
  }

  /** Before anything of a batch is written. */
  beforeWrite(changes: readonly Change[]): void {
    for (const { key } of changes) this.#keep(key, () => this.#live.get(key));
  }

  /** A batch is on its way, and may be there or not: the view is of the moment after it. */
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

  async *pages({ gte, lt }: KeyRange): AsyncGenerator<readonly Row[]> {
    for (let from = gte; ;) {
      const rows = await this.#live.next({ gte: from, lt });
      this.#requireWhole();
      const last = rows.at(-1);
      const upTo = last === undefined ? lt : keyAfter(last[0]);
      yield this.#asItWas(rows, { gte: from, lt: upTo });
      if (last === undefined) return;
      from = upTo;
    }
  }

  narrow(scope: KeyRange): void {
    if (this.#isOutrun()) return;
    this.#scope = scope;
    this.#kept = within(this.#sorted(), scope);
    for (const text of this.#former.keys()) {
      if (!isWithin(Buffer.from(text, "latin1"), scope)) this.#former.delete(text);
    }
    const places = placeBytes * this.#former.size;
    this.#keptBytes = this.#kept.reduce((sum, row) => sum + sizeOf(row), places);
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.#onClosed();
    this.#forget();
    return Promise.resolve();
  }

  #keep(key: Uint8Array, valueOf: () => Uint8Array | undefined): void {
    if (this.#isOutrun() || (this.#scope !== undefined && !isWithin(key, this.#scope))) return;
    const text = keyText(key);
    if (this.#former.has(text)) return;
    const value = valueOf();
    this.#former.set(text, value);
    this.#keptBytes += placeBytes;
    if (value !== undefined) {
      const row = [new Uint8Array(key), value] as const;
      this.#fresh.push(row);
      this.#keptBytes += sizeOf(row);
    }
    if (this.#isOutrun()) this.#forget();
  }

  #forget(): void {
    this.#former.clear();
    this.#kept = [];
    this.#fresh = [];
  }

  #isOutrun(): boolean {
    return this.#keptBytes > this.#bytesMost;
  }

  #requireWhole(): void {
    if (this.#isClosed) throw new Error("Cannot read a view of the database that was closed");
    if (!this.#isOutrun()) return;
    throw new OutrunError("Too much was written since the view of the database was taken");
  }

  /** `rows` are all that are there now in `range`. */
  #asItWas(rows: readonly Row[], range: KeyRange): readonly Row[] {
    if (this.#former.size === 0) return rows;
    const unchanged = rows.filter(([key]) => !this.#former.has(keyText(key)));
    const kept = within(this.#sorted(), range);
    return kept.length === 0 ? unchanged : merged(unchanged, kept);
  }

  #sorted(): readonly Row[] {
    if (this.#fresh.length > 0) {
      this.#kept = merged(this.#kept, this.#fresh.sort(byKey));
      this.#fresh = [];
    }
    return this.#kept;
  }
}

function byKey([one]: Row, [other]: Row): number {
  return Buffer.compare(one, other);
}

function isWithin(key: Uint8Array, { gte, lt }: KeyRange): boolean {
  return Buffer.compare(key, gte) >= 0 && Buffer.compare(key, lt) < 0;
}

function sizeOf([key, value]: Row): number {
  return key.length + value.length;
}

/** Of sorted rows. */
function within(rows: readonly Row[], { gte, lt }: KeyRange): readonly Row[] {
  return rows.slice(placeOf(rows, gte), placeOf(rows, lt));
}

/** Of the first of sorted rows whose key is not before this one. */
function placeOf(rows: readonly Row[], key: Uint8Array): number {
  let from = 0;
  let upTo = rows.length;
  while (from < upTo) {
    const middle = (from + upTo) >> 1;
    const row = rows[middle];
    if (row !== undefined && Buffer.compare(row[0], key) < 0) from = middle + 1;
    else upTo = middle;
  }
  return from;
}

/** Two lists of sorted rows as one. The second is the shorter one, as a rule. */
function merged(many: readonly Row[], few: readonly Row[]): readonly Row[] {
  const all: Row[] = [];
  let taken = 0;
  for (const row of few) {
    const upTo = placeOf(many, row[0]);
    for (const earlier of many.slice(taken, upTo)) all.push(earlier);
    all.push(row);
    taken = upTo;
  }
  return [...all, ...many.slice(taken)];
}
