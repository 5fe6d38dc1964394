// Tracks purged data that may remain on disk. A deleted row is unreadable immediately, but stays in
// LevelDB's older files until a compaction. The batch that deletes it also writes a purge record
// with its key range, so that the node can erase it promptly, even after a restart.
import { logIndex, type LogIndex } from "../../../base/ids.ts";
import type { RowChange } from "../../machine/state-view.ts";
import { frame, unframe } from "../codecs/frame.ts";
import { setU64 } from "../../../base/bytes.ts";
import { type KeyText, keyAfter, remainsTag, valueRowKey, type KeyRange } from "../codecs/keys.ts";
import type { Database, PendingBatch } from "../leveldb/database.ts";

/** A key range whose rows are permanently deleted, but may still be in older files. */
export interface Remains {
  readonly range: KeyRange;
  /** The entry that deleted the rows. Earlier log entries may contain their data too. */
  readonly removedAt: LogIndex;
}

const firstKeyAt = 9;
const what = "a purge record";

export function noteRemains(batch: PendingBatch, { range, removedAt }: Remains): void {
  const key = remainsKey(removedAt, range.gte);
  batch.put(key, frame(key, range.lt));
}

/** At most `limit` purge records of entries up to `last`, oldest first. */
export async function remainsUpTo(
  database: Database,
  last: LogIndex,
  limit: number,
): Promise<readonly Remains[]> {
  const range = { gte: Uint8Array.of(remainsTag), lt: remainsKey(logIndex(last + 1), nothing) };
  const rows = await database.page(range, { limit, reverse: false });
  return rows.map(([key, framed]) => ({
    range: { gte: key.subarray(firstKeyAt), lt: unframe(key, framed, what) },
    removedAt: logIndex(Number(new DataView(key.buffer, key.byteOffset).getBigUint64(1))),
  }));
}

/** Reads every purge record. Throws a `CorruptionError` if one is damaged. */
export async function checkRemains(reader: Pick<Database, "scan">): Promise<void> {
  const notes = { gte: Uint8Array.of(remainsTag), lt: Uint8Array.of(remainsTag + 1) };
  for await (const [key, framed] of reader.scan(notes)) unframe(key, framed, what);
}

export async function forgetRemains(
  database: Database,
  remains: readonly Remains[],
): Promise<void> {
  const keys = remains.map(({ range, removedAt }) => remainsKey(removedAt, range.gte));
  await database.write(keys.map((key) => ({ type: "del", key })));
}

/**
 * The row keys of values that are deleted with their secret, or with all of its versions. Pruned
 * versions are excluded: otherwise a secret that is written daily would force a log compaction
 * every day.
 */
export function purgedValues(changes: readonly RowChange[]): readonly KeyText[] {
  if (!changes.some(isEmptying)) return [];
  const emptied = new Set(changes.filter(isEmptying).map(({ name }) => name));
  return changes.flatMap((change) => {
    const isPurged =
      change.row === "value" && change.value === undefined && emptied.has(change.name);
    return isPurged ? [valueRowKey(change.name, change.versionId)] : [];
  });
}

function isEmptying(change: RowChange): change is Extract<RowChange, { row: "secret" }> {
  return change.row === "secret" && (change.record?.versions.size ?? 0) === 0;
}

/** The purge record for a single key. */
export function remainsOf(key: Uint8Array, removedAt: LogIndex): Remains {
  return { range: { gte: key, lt: keyAfter(key) }, removedAt };
}

const nothing = new Uint8Array();

function remainsKey(removedAt: LogIndex, first: Uint8Array): Uint8Array {
  const key = new Uint8Array(firstKeyAt + first.length);
  key[0] = remainsTag;
  setU64(key, 1, removedAt);
  key.set(first, firstKeyAt);
  return key;
}
