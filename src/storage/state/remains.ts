// What is purged leaves its place at once, and LevelDB's older files some day. So that it is out of
// them soon, also when the node is started again meanwhile, a row notes each place, in the batch
// that empties it.
import { logIndex, type LogIndex } from "../../base/ids.ts";
import type { RowChange } from "../../machine/state-view.ts";
import { frame, unframe } from "../codecs/frame.ts";
import { setU64 } from "../../base/bytes.ts";
import { type KeyText, keyAfter, remainsTag, valueRowKey, type KeyRange } from "../codecs/keys.ts";
import type { Database, PendingBatch } from "../leveldb/database.ts";

/** Keys whose rows are gone for good, and may be in older files yet. */
export interface Remains {
  readonly range: KeyRange;
  /** The entry that removed them. They may be in entries before it as well. */
  readonly removedAt: LogIndex;
}

const firstKeyAt = 9;
const what = "a purge record";

export function noteRemains(batch: PendingBatch, { range, removedAt }: Remains): void {
  const key = remainsKey(removedAt, range.gte);
  batch.put(key, frame(key, range.lt));
}

/** At most `limit` of what entries up to `last` removed, the oldest first. */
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

/** Reads every note, which throws a `CorruptionError` when one is not as it was written. */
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
 * The row keys of the values that go with their secret, or with all others of it. A version that is
 * pruned is none of them: a secret that is written daily would have the log cut short every day.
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

/** What the entry at `removedAt` removed from one key. */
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
