// Rows that a node derives from the state for queries: the search index and change events. They are
// written in the same batch as their source rows, are not replicated, and can be rebuilt at any
// time. A progress row, written with every batch, shows whether they match the state.
// codecs/keys.ts has the key layout.
import { textOf, byteText } from "../../../base/bytes.ts";
import { logIndex, type LogIndex } from "../../../base/ids.ts";
import type {
  EventPage,
  IndexedEvent,
  IndexedName,
  IndexRange,
  RowChange,
  IndexPlace,
} from "../../machine/state-view.ts";
import { indexEntriesOf, termIn, type IndexName } from "../../secrets/queries/index-entries.ts";
import type { SecretEvent } from "../../secrets/secret-event.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import { CorruptionError } from "../codecs/corruption.ts";
import type { Database, PendingBatch } from "../leveldb/database.ts";
import { decodeEvents, encodeEvents } from "../codecs/event-codec.ts";
import { frame, unframe } from "../codecs/frame.ts";
import {
  MalformedBytesError,
  counterOf,
  decodeAs,
  encodeAs,
  internal,
} from "../codecs/internal-codec.ts";
import {
  derivedPrefix,
  progressKey,
  type DerivedMake,
  afterAllTexts,
  textInKey,
  u64AtEnd,
  u64Text,
  type KeyText,
  type KeyTextRange,
} from "../codecs/keys.ts";
import { OverlaidRows, type FoundRow } from "./overlaid-rows.ts";

type IndexChange = Extract<RowChange, { row: "index" }>;
type EventChange = Extract<RowChange, { row: "event" }>;
export type DerivedChange = IndexChange | EventChange;

export interface DerivedDeps {
  readonly database: Database;
  readonly generation: number;
  readonly applied: { readonly appliedIndex: LogIndex; readonly rowCount: number };
  readonly onCorruption: (error: unknown) => void;
  /** The number of most recent log entries whose events are retained. */
  readonly eventsKept: number;
}

export class DerivedRows {
  readonly #deps: DerivedDeps;
  readonly #rows: OverlaidRows;
  #progress: DerivedProgress;

  constructor(deps: DerivedDeps) {
    const { database, generation, onCorruption } = deps;
    this.#deps = deps;
    this.#progress = progressFor(readProgress(database, generation), deps.applied);
    const prefix = derivedPrefix(this.live);
    this.#rows = new OverlaidRows({ database, prefix, what: "a derived row", onCorruption });
  }

  /** The current build ("make"). Rows of earlier builds are obsolete. */
  get live(): DerivedMake {
    return { generation: this.#deps.generation, make: this.#progress.make };
  }

  get isComplete(): boolean {
    return this.#progress.isComplete;
  }

  get builtThrough(): number {
    return this.#progress.builtThrough;
  }

  get unflushedCount(): number {
    return this.#rows.unflushedCount;
  }

  /** Applies the index changes and events of the entry at `at`. Call once per entry, in order. */
  absorb(changes: readonly RowChange[], at: LogIndex): void {
    const events: SecretEvent[] = [];
    for (const change of changes) {
      if (change.row === "event") events.push(change.event);
      else if (change.row === "index") this.#absorbIndex(change);
    }
    if (events.length > 0) this.#rows.set(eventRowKey(at), encodeEvents(events));
    // Delete without checking that the row exists: the read would cost more than the deletion.
    const outdated = at - this.#deps.eventsKept;
    if (outdated > this.#progress.eventsFrom) {
      this.#rows.set(eventRowKey(logIndex(outdated)), undefined);
    }
    const { format, make, builtThrough, isComplete, eventsFrom } = this.#progress;
    this.#progress = { format, make, appliedIndex: at, builtThrough, isComplete, eventsFrom };
  }

  /**
   * Indexes an existing secret in its current state. All its changes also pass through `absorb`, so
   * the index neither misses a term nor keeps a stale one.
   */
  build(secret: SecretRecord): void {
    const { name, order } = secret;
    this.#absorbIndex({ row: "index", name, order, added: indexEntriesOf(secret), dropped: [] });
  }

  built(through: number, isComplete: "complete" | "incomplete"): void {
    this.#progress = {
      ...this.#progress,
      builtThrough: through,
      isComplete: isComplete === "complete",
    };
  }

  async indexed(range: IndexRange): Promise<readonly IndexedName[]> {
    const rows = await this.#rows.page({
      range: indexRowsOf(range),
      limit: range.limit,
      isReverse: range.direction === "descending",
    });
    return rows.map((row) => this.#rows.checked(() => indexedName(row)));
  }

  async eventsAfter(after: LogIndex, limit: number): Promise<EventPage | "too_old"> {
    const { appliedIndex, eventsFrom } = this.#progress;
    if (after < Math.max(eventsFrom, appliedIndex - this.#deps.eventsKept)) return "too_old";
    const rows = await this.#rows.page({ range: eventRowsAfter(after), limit, isReverse: false });
    const events: IndexedEvent[] = [];
    for (const { key, payload } of rows) {
      const index = indexOfEventRow(key);
      const ofEntry = this.#rows.checked(() => decodeEvents(payload));
      events.push(...ofEntry.map((event) => ({ index, event })));
      // Never split an entry's events: the cursor is a log index, so it cannot resume within one.
      if (events.length >= limit) return { events, through: index };
    }
    // Never move the cursor back: the caller may have got it from a node that is further ahead.
    return { events, through: logIndex(Math.max(after, appliedIndex)) };
  }

  /** As `OverlaidRows.writeTo`. */
  writeTo(batch: PendingBatch): () => void {
    const key = progressKey(this.#deps.generation);
    batch.put(key, frame(key, encodeProgress(this.#progress)));
    return this.#rows.writeTo(batch);
  }

  #absorbIndex({ name, order, added, dropped }: IndexChange): void {
    for (const { index, term } of dropped) {
      this.#rows.set(indexRowKey(index, { term, order }), undefined);
    }
    const payload = Buffer.from(name);
    for (const { index, term } of added) {
      this.#rows.set(indexRowKey(index, { term, order }), payload);
    }
  }
}

/** Throws `CorruptionError`. */
export function readProgress(
  reader: Pick<Database, "get">,
  generation: number,
): DerivedProgress | undefined {
  const key = progressKey(generation);
  const framed = reader.get(key);
  if (framed === undefined) return undefined;
  const where = "the progress of derived rows";
  try {
    return decodeProgress(unframe(key, framed, where));
  } catch (cause) {
    if (!(cause instanceof MalformedBytesError)) throw cause;
    throw new CorruptionError(where, cause.message, { cause });
  }
}

function indexedName({ key, payload }: FoundRow): IndexedName {
  const name = textOf(payload);
  if (name === undefined) {
    throw new CorruptionError("the search index", "a name is not valid UTF-8");
  }
  const { term, order } = placeOfIndexRow(key);
  return { term, order, name };
}

/** Increment when the content or layout of derived rows changes. The next start rebuilds them. */
export const derivedFormat = 5;
/** Format 5 only adds an index, so the events that watchers and webhooks resume from are kept. */
const extendedFormat = 4;

export interface DerivedProgress {
  readonly format: number;
  /** The build number, incremented whenever a rebuild starts. */
  readonly make: number;
  /** The rows reflect the state after this entry. */
  readonly appliedIndex: LogIndex;
  /** Every secret up to this position in creation order is indexed. */
  readonly builtThrough: number;
  readonly isComplete: boolean;
  /** Events are recorded only for entries after this one. */
  readonly eventsFrom: LogIndex;
}

export function encodeProgress(progress: DerivedProgress): Uint8Array {
  return encodeAs(internal.DerivedProgressRow, progress);
}

/** Throws `MalformedBytesError`. */
export function decodeProgress(bytes: Uint8Array): DerivedProgress {
  const row = decodeAs(internal.DerivedProgressRow, bytes, "the progress of derived rows");
  return {
    format: counterOf(row.format, "a format of derived rows"),
    make: counterOf(row.make, "a build number of derived rows"),
    appliedIndex: logIndex(counterOf(row.appliedIndex, "the index of derived rows")),
    builtThrough: counterOf(row.builtThrough, "the progress of the search index"),
    isComplete: row.isComplete,
    eventsFrom: logIndex(counterOf(row.eventsFrom, "the first event")),
  };
}

/**
 * Resumes the stored progress if it matches the applied index and the format, and otherwise starts
 * a new build. They can differ because an older release applies entries without deriving rows.
 */
function progressFor(
  stored: DerivedProgress | undefined,
  { appliedIndex, rowCount }: { readonly appliedIndex: LogIndex; readonly rowCount: number },
): DerivedProgress {
  if (stored?.format === derivedFormat && stored.appliedIndex === appliedIndex) return stored;
  if (stored?.format === extendedFormat && stored.appliedIndex === appliedIndex) {
    return { ...stored, format: derivedFormat, builtThrough: 0, isComplete: rowCount === 0 };
  }
  return {
    format: derivedFormat,
    make: (stored?.make ?? 0) + 1,
    appliedIndex,
    builtThrough: 0,
    // An empty state has nothing to index.
    isComplete: rowCount === 0,
    eventsFrom: appliedIndex,
  };
}

const eventTag = "e";
const afterEvents = "f";

/** The key prefix of each index. */
const indexes: Readonly<Record<IndexName, KeyText>> = {
  name: "in",
  changed: "ic",
  accessed: "ia",
  deletion: "id",
  rotation: "ir",
  "rotation-failed": "if",
  description: "it",
  word: "iw",
  "tag-key": "ik",
  "tag-value": "iv",
  owed: "io",
  "replica-failed": "ix",
  key: "is",
  principal: "ip",
  environment: "ie",
};

/** The bytes before a term (tag and index), and after it (a zero byte and the order). */
const headLength = 2;
const tailLength = 9;

/**
 * Sorts by the term's bytes, then by creation order. No term contains a zero byte (`termIn`), so
 * the separator is unambiguous.
 */
export function indexRowKey(index: IndexName, { term, order }: IndexPlace): KeyText {
  return `${indexes[index]}${byteText(term)}\0${u64Text(order)}`;
}

/** Throws `CorruptionError` for a key that `indexRowKey` cannot have produced. */
function placeOfIndexRow(key: KeyText): IndexPlace {
  const end = key.length - tailLength;
  const term = end < headLength ? undefined : textInKey(key.slice(headLength, end));
  if (term === undefined || key[end] !== "\0") {
    throw new CorruptionError("the search index", "a row's key is malformed");
  }
  return { term, order: u64AtEnd(key) };
}

/** The key range for one page of an index. */
function indexRowsOf({ index, prefix, direction, after }: IndexRange): KeyTextRange {
  const gte = indexes[index] + byteText(termIn(index, prefix));
  const lt = gte + afterAllTexts;
  if (after === undefined) return { gte, lt };
  const { term, order } = after;
  // A cursor outside the prefix's range must not widen that range.
  if (direction === "descending") {
    const before = indexRowKey(index, { term, order });
    return { gte, lt: before < lt ? before : lt };
  }
  const next = indexRowKey(index, { term, order: order + 1 });
  return { gte: next > gte ? next : gte, lt };
}

export function eventRowKey(index: LogIndex): KeyText {
  return eventTag + u64Text(index);
}

function indexOfEventRow(key: KeyText): LogIndex {
  return logIndex(u64AtEnd(key));
}

function eventRowsAfter(after: LogIndex): KeyTextRange {
  return { gte: eventRowKey(logIndex(after + 1)), lt: afterEvents };
}
