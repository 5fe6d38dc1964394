// How a secret's history is stored. Its newest entries are in one head record, and full chunks move
// to a ring buffer. Records are JSON lines, so a write appends without parsing other entries.
//
// From feature level 14, a head may be open: each version that the secret has gained since stands
// for an entry, in which the author of the last stored entry made that version current. Such writes
// store no history. Any other change first stores their entries.
//
// All of this is part of apply: changing a format or a limit needs a new feature level.
import { concat, textOf } from "../../base/bytes.ts";
import type { History, HistoryEntry, LabelChange } from "../secrets/history-entry.ts";
import { currentLabel, previousLabel, type SecretRecord } from "../secrets/secret.ts";
import { journalRow } from "./journal.ts";
import type { FoundRecord, RecordPlace } from "./record-place.ts";
import type { RowChange, StateView } from "./state-view.ts";

interface HistoryHead {
  /** No change after this time is missing. */
  readonly since: number;
  /** The secret's `changedAt` when this was written. A mismatch reveals an unrecorded change. */
  readonly changedAt: number;
  /** How many chunks were ever moved to the ring. */
  readonly chunks: number;
  readonly count: number;
  /** The newest `count` entries, one per line. */
  readonly lines: Uint8Array;
  /** If the head is open, the number of versions that the secret had when it was written. */
  readonly openAt: number | undefined;
  /** The entries after `lines`, which later versions stand for. */
  readonly derived: readonly HistoryEntry[];
}

export const historyTable = "journal-history";
const chunkEntries = 4;
const ringChunks = 25;
/** The maximum number of entries retained for one secret. */
export const maxEntries = (ringChunks + 1) * chunkEntries;
/** Storing this many entries at once writes no chunk of the ring twice. */
const maxDerived = (ringChunks - 1) * chunkEntries;

const headPlace = (name: string): RecordPlace => ({ table: historyTable, id: name });
const chunkPlace = (name: string, chunk: number) => headPlace(`${name} ${chunk % ringChunks}`);

const noLines = new Uint8Array();
const newline = 0x0a;

function lineOf(content: unknown): Uint8Array {
  return Buffer.from(`${JSON.stringify(content)}\n`);
}

function parseLines(lines: Uint8Array | undefined): HistoryEntry[] {
  const texts = (textOf(lines ?? noLines) ?? "").split("\n").slice(0, -1);
  return texts.map((text) => JSON.parse(text) as HistoryEntry);
}

/** The rows that append `entries`: any full chunks, then the head, whose first line is metadata. */
export function appendedRows(
  { name, changedAt }: SecretRecord,
  head: HistoryHead,
  entries: readonly HistoryEntry[],
  openAt?: number,
): readonly RowChange[] {
  const rows: RowChange[] = [];
  let { chunks, count } = head;
  let lines = [head.lines];
  for (const entry of head.derived.concat(entries)) {
    if (count >= chunkEntries) {
      rows.push(journalRow(chunkPlace(name, chunks), concat(lines)));
      [chunks, count, lines] = [chunks + 1, 0, []];
    }
    lines.push(lineOf(entry));
    count += 1;
  }
  const numbers = lineOf([head.since, changedAt, chunks, count].concat(openAt ?? []));
  return [...rows, journalRow(headPlace(name), concat([numbers, ...lines]))];
}

type HeadLine = [since: number, changedAt: number, chunks: number, count: number, openAt?: number];

function decodeHead(content: Uint8Array): HistoryHead {
  const end = content.indexOf(newline) + 1;
  const line = textOf(content.subarray(0, end)) ?? "";
  const [since, changedAt, chunks, count, openAt] = JSON.parse(line) as HeadLine;
  return { since, changedAt, chunks, count, lines: content.subarray(end), openAt, derived: [] };
}

export function emptyHead(since: number): HistoryHead {
  return {
    since,
    changedAt: since,
    chunks: 0,
    count: 0,
    lines: noLines,
    openAt: undefined,
    derived: [],
  };
}

function storedHead(view: Pick<StateView, "record">, secret: SecretRecord): HistoryHead {
  const stored = view.record(headPlace(secret.name));
  return stored === undefined ? emptyHead(secret.changedAt) : decodeHead(stored.content);
}

export function headOf(view: Pick<StateView, "record">, secret: SecretRecord): HistoryHead {
  const head = storedHead(view, secret);
  if (head.openAt !== undefined) return { ...head, derived: derivedEntries(head, secret) };
  return head.changedAt === secret.changedAt ? head : { ...head, since: secret.changedAt };
}

function lastEntryIn(lines: Uint8Array): HistoryEntry | undefined {
  return parseLines(lines.subarray(lines.lastIndexOf(newline, -2) + 1))[0];
}

function derivedEntries(
  { lines, openAt }: HistoryHead,
  { versions }: SecretRecord,
): HistoryEntry[] {
  const last = versions.size === openAt ? undefined : lastEntryIn(lines);
  if (last === undefined) return [];
  let [, previous = "", current = ""] = moveOfCurrent(last) ?? [];
  return [...versions].slice(openAt).map(([id, { createdAt }]) => {
    const labels: LabelChange[] = [
      [currentLabel, current, id],
      [previousLabel, previous, current],
    ];
    [previous, current] = [current, id];
    return { at: createdAt, by: last.by, changes: ["value"], versions: [id], labels };
  });
}

function moveOfCurrent({ labels }: HistoryEntry): LabelChange | undefined {
  return labels?.find(([label]) => label === currentLabel);
}

/**
 * Whether entries can be derived after this one: it shows where AWSCURRENT and AWSPREVIOUS are. The
 * entries of a replicated secret have a generation, and are always stored.
 */
export function canOpen(entry: HistoryEntry, { labels, placement }: SecretRecord): boolean {
  return placement === undefined && moveOfCurrent(entry)?.[1] === (labels.get(previousLabel) ?? "");
}

/** Whether the version that a write appended stands for exactly `entry`. */
export function isDerivable(
  view: Pick<StateView, "record">,
  { before, after }: Readonly<Record<"before" | "after", SecretRecord>>,
  entry: HistoryEntry,
): boolean {
  const { size } = after.versions;
  if (size !== before.versions.size + 1 || !isPlainWrite(entry, after)) return false;
  const { openAt, lines } = storedHead(view, before);
  return openAt !== undefined && size - openAt <= maxDerived && lastEntryIn(lines)?.by === entry.by;
}

/** It moves AWSCURRENT and AWSPREVIOUS, changes nothing else, and is dated like its version. */
function isPlainWrite(entry: HistoryEntry, after: SecretRecord): boolean {
  const { changes, labels, latest } = entry;
  return (
    changes.length === 1 &&
    latest === undefined &&
    labels?.length === 2 &&
    labels[1]?.[0] === previousLabel &&
    canOpen(entry, after)
  );
}

/** Stores the derived entries of a secret that is about to change without a new entry. */
export function closingRows(view: StateView, name: string): readonly RowChange[] {
  const stored = view.record(headPlace(name));
  if (stored === undefined || decodeHead(stored.content).openAt === undefined) return [];
  const secret = view.secret(name);
  return secret === undefined ? [] : appendedRows(secret, headOf(view, secret), []);
}

export function historyOf(view: Pick<StateView, "record">, secret: SecretRecord): History {
  return historyReader(view, secret)(() => false);
}

/** Reads backward from the newest entry, and stops at the first that `isKnown`, excluding it. */
export type HistoryReader = (
  isKnown: (entry: HistoryEntry) => boolean,
) => History & { readonly isTail: boolean };

/** Captures the current head, so that a later read excludes entries added in the meantime. */
export function historyReader(
  view: Pick<StateView, "record">,
  secret: SecretRecord,
): HistoryReader {
  const { since, chunks, count, lines, derived } = headOf(view, secret);
  // Derived entries displace as many old ones as they will when they are stored.
  const filled = chunks + Math.floor(Math.max(0, count + derived.length - 1) / chunkEntries);
  return (isKnown) => {
    const first =
      chunks === 0 ? 0 : Math.max(ringChunks, filled, storedHead(view, secret).chunks) - ringChunks;
    const entries: HistoryEntry[] = [];
    for (let chunk = chunks; chunk >= Math.min(first, chunks); chunk -= 1) {
      const parsed =
        chunk === chunks
          ? parseLines(lines).concat(derived)
          : parseLines(view.record(chunkPlace(secret.name, chunk))?.content);
      const known = parsed.findLastIndex(isKnown);
      entries.unshift(...parsed.slice(known + 1));
      if (known !== -1) return { since, entries, isTail: true };
    }
    // Entries that the ring overwrote may be as recent as the oldest one that remains.
    const kept = first > 0 ? (entries[0]?.at ?? 0) : 0;
    return { since: Math.max(since, kept), entries, isTail: false };
  };
}

export function newestEntry(
  view: Pick<StateView, "record">,
  secret: SecretRecord,
): HistoryEntry | undefined {
  const { lines, derived } = headOf(view, secret);
  return derived.at(-1) ?? lastEntryIn(lines);
}

export function firstEntryIn({ id, content }: FoundRecord): HistoryEntry | undefined {
  // Secret names contain no spaces, so an ID with a space belongs to a chunk.
  return parseLines(id.includes(" ") ? content : decodeHead(content).lines)[0];
}

export function removalRows(view: StateView, name: string): readonly RowChange[] {
  const stored = view.record(headPlace(name));
  if (stored === undefined) return [];
  const ring = Array.from(
    { length: Math.min(decodeHead(stored.content).chunks, ringChunks) },
    (_, at) => chunkPlace(name, at),
  );
  return [headPlace(name), ...ring].map((place) => journalRow(place, undefined));
}
