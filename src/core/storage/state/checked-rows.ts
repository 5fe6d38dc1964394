// Reads the log, the state and the derived rows from end to end, and verifies them against
// checksums, chain and digest. Used at startup and by the scrub.
import { hasSameBytes } from "../../../base/bytes.ts";
import { logIndex, type LogIndex } from "../../../base/ids.ts";
import { type Applied, type Head, decodeApplied, decodeGeneration } from "../codecs/meta-rows.ts";
import { CorruptionError } from "../codecs/corruption.ts";
import type { Database, DatabaseView } from "../leveldb/database.ts";
import { decodeEntry, isChained, type StoredEntry } from "../codecs/entry-codec.ts";
import { unframe } from "../codecs/frame.ts";
import {
  allStateRows,
  appliedKey,
  entriesFrom,
  entryKey,
  firstGeneration,
  generationKey,
  rowOfStateKey,
  derivedRowsOf,
  type KeyRange,
} from "../codecs/keys.ts";
import { emptyDigest, withRow } from "../codecs/state-digest.ts";
import { readProgress, derivedFormat } from "./derived-rows.ts";

/** A database, or a view of one. All functions here throw `CorruptionError`. */
export type RowReader = Pick<Database, "get" | "scan">;

/** Yields every log entry in order, verifying the hash chain and that no entry is missing. */
export async function* checkedEntries(
  reader: RowReader,
  { start, lastIndex: expectedLast, lastChain }: Head,
): AsyncGenerator<StoredEntry> {
  let { chain, index: lastIndex }: { chain: Uint8Array; index: LogIndex } = start;
  for await (const [key, framed] of reader.scan(entriesFrom(logIndex(lastIndex + 1)))) {
    const index = logIndex(lastIndex + 1);
    const where = `log entry ${index}`;
    if (!hasSameBytes(key, entryKey(index))) throw new CorruptionError(where, "the log has a gap");
    const entry = decodeEntry(unframe(key, framed, where));
    if (entry.index !== index || !isChained(chain, entry)) {
      throw new CorruptionError(where, "an entry does not chain to the previous one");
    }
    yield entry;
    chain = entry.chain;
    lastIndex = index;
  }
  if (lastIndex === expectedLast && hasSameBytes(chain, lastChain)) return;
  throw new CorruptionError(
    "the log",
    `the log ends at entry ${lastIndex}, but was written up to ${expectedLast}`,
  );
}

/** Called with each row's size in bytes. If it returns a promise, the scan waits for it. */
export type OnRow = (bytes: number) => Promise<void> | undefined;

/** Checks every state row, and that none is missing or extra. Returns their number. */
export async function checkStateRows(view: DatabaseView, onRow?: OnRow): Promise<number> {
  const { generation, applied } = appliedIn(view);
  let digest = emptyDigest;
  const rowCount = await checkRows(view, allStateRows(generation), onRow, (key, framed) => {
    digest = withRow(digest, rowOfStateKey(key), unframe(key, framed, "a state row"));
  });
  if (rowCount === applied.rowCount && digest === applied.digest) return rowCount;
  throw new CorruptionError(
    "the state",
    `the state rows do not match their digest: found ${rowCount} rows, expected ${applied.rowCount}`,
  );
}

/**
 * Checks the derived rows of the live state, and returns their number. They have no digest: a
 * missing one is restored when they are rebuilt.
 */
export async function checkDerivedRows(view: DatabaseView, onRow?: OnRow): Promise<number> {
  const { generation, applied } = appliedIn(view);
  const progress = readProgress(view, generation);
  const isLive =
    progress?.format === derivedFormat && progress.appliedIndex === applied.position.index;
  if (!isLive) return 0;
  const range = derivedRowsOf({ generation, make: progress.make });
  return checkRows(view, range, onRow, (key, framed) => unframe(key, framed, "a derived row"));
}

/** By pages, because awaiting each row would cost more than checking it. */
async function checkRows(
  view: DatabaseView,
  range: KeyRange,
  onRow: OnRow | undefined,
  check: (key: Uint8Array, framed: Uint8Array) => unknown,
): Promise<number> {
  view.narrow(range);
  let count = 0;
  for await (const page of view.pages(range)) {
    count += page.length;
    for (const [key, framed] of page) {
      check(key, framed);
      const pause = onRow?.(key.length + framed.length);
      if (pause !== undefined) await pause;
    }
  }
  return count;
}

function appliedIn(view: DatabaseView): { readonly generation: number; readonly applied: Applied } {
  const generation = readGeneration(view);
  const row = needRow(view, appliedKey(generation), "the applied index");
  return { generation, applied: decodeApplied(row) };
}

/** The generation row does not exist until the node has installed a snapshot. */
export function readGeneration(reader: RowReader): number {
  const row = readRow(reader, generationKey, "the generation");
  return row === undefined ? firstGeneration : decodeGeneration(row);
}

export function needRow(reader: RowReader, key: Uint8Array, what: string): Uint8Array {
  const row = readRow(reader, key, what);
  if (row === undefined) throw new CorruptionError(what, "a required row is missing");
  return row;
}

export function readRow(reader: RowReader, key: Uint8Array, what: string): Uint8Array | undefined {
  const framed = reader.get(key);
  return framed === undefined ? undefined : unframe(key, framed, what);
}
