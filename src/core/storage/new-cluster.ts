// Converts a state for use in a new cluster, after a restore from a backup or when one survivor
// replaces a lost cluster. The log position jumps past any that the old cluster can have reached,
// so that an index that a client has seen is never reused.
import { createHash } from "node:crypto";
import { hasSameBytes, utf8 } from "../../base/bytes.ts";
import { logIndex, term, type ClusterId } from "../../base/ids.ts";
import type { RecordPlace, StoredRecord } from "../machine/record-place.ts";
import type { LogPosition } from "../raft/log-terms.ts";
import { chainLength } from "./codecs/entry-codec.ts";
import { keyBytes, lineageRowKey, recordRowKey, rowKindOf, type RowKind } from "./codecs/keys.ts";
import { decodeLineage, encodeLineage, type LineageStep } from "./codecs/lineage-row.ts";
import { decodeKeyring, encodeKeyring, encodeRecord } from "./codecs/row-codec.ts";
import type { SnapshotRow } from "./snapshots/snapshot-rows.ts";
import { recordTables } from "./codecs/record-tables.ts";

/** More entries than any cluster writes between a backup and the cluster's loss. */
const indexLeap = 1_000_000_000;

/**
 * Rows about the old cluster's nodes, which are dropped: those nodes are not members of the new
 * cluster, node IDs are unique only within a cluster, and old join tokens must not admit a node.
 */
const membershipKinds: readonly RowKind[] = ["member", "removed", "joinTokens"];

/** The row kinds that differ in the new cluster. */
export const changingKinds: readonly RowKind[] = [...membershipKinds, "keyring", "lineage"];

/** The record that keeps a new cluster on hold until an operator resumes it. */
export const holdPlace: RecordPlace = { table: recordTables.recoveryHold.name, id: "hold" };
/** Present from the resume until each linked region has brought this one up to date. */
export const relinkPlace: RecordPlace = { table: recordTables.followUp.name, id: "relink" };
export const holdRowKey: Uint8Array = keyBytes(recordRowKey(holdPlace));

export function holdRecord(step: Omit<LineageStep, "position">): StoredRecord {
  const content = recordTables.recoveryHold.encode({
    reason: step.kind,
    formerClusterId: step.clusterId,
    since: step.at,
    backupCreatedAt: step.backupAt,
  });
  // The record is only ever removed, so no change depends on its revision.
  return { revision: 1, content };
}

export function positionInNewCluster({ index, term: before }: LogPosition): LogPosition {
  return { index: logIndex(index + indexLeap), term: term(before + 1) };
}

/** The initial chain hash of the new cluster's log. No entry of the old cluster can continue it. */
export function chainInNewCluster(cluster: ClusterId, before: Uint8Array): Uint8Array {
  const hash = createHash("sha256").update(utf8("a new cluster\0")).update(utf8(cluster));
  return new Uint8Array(hash.update(before).digest().subarray(0, chainLength));
}

/** Converts a row for the new cluster; `undefined` drops it. Throws `MalformedBytesError`. */
export function rowInNewCluster(row: SnapshotRow, step: LineageStep): SnapshotRow | undefined {
  const kind = rowKindOf(row.key);
  if (kind === "keyring") return { key: row.key, payload: keyringFrom(row.payload, step) };
  if (kind === "lineage") return lineageWith(decodeLineage(row.payload), step);
  // Drop the hold of an earlier recovery: `addedRows` supplies the new one.
  if (kind === "record" && hasSameBytes(row.key, holdRowKey)) return undefined;
  return kind !== undefined && membershipKinds.includes(kind) ? undefined : row;
}

/**
 * The rows to add in the new cluster. `lineage` says whether the state already has a lineage row.
 */
export function addedRows(step: LineageStep, lineage: "present" | "absent"): SnapshotRow[] {
  const hold = { key: holdRowKey, payload: encodeRecord(holdRecord(step)) };
  return lineage === "present" ? [hold] : [lineageWith([], step), hold];
}

function lineageWith(before: readonly LineageStep[], step: LineageStep): SnapshotRow {
  return { key: keyBytes(lineageRowKey), payload: encodeLineage([...before, step]) };
}

/** Converts all rows of a state for the new cluster. Throws `MalformedBytesError`. */
export async function* rowsInNewCluster(
  rows: AsyncIterable<SnapshotRow>,
  step: LineageStep,
): AsyncGenerator<SnapshotRow> {
  let hasLineage = false;
  for await (const row of rows) {
    hasLineage ||= rowKindOf(row.key) === "lineage";
    const changed = rowInNewCluster(row, step);
    if (changed !== undefined) yield changed;
  }
  yield* addedRows(step, hasLineage ? "present" : "absent");
}

/** Nothing is re-encrypted, so the keyring records the cluster ID that decryption needs. */
function keyringFrom(payload: Uint8Array, { clusterId }: LineageStep): Uint8Array {
  return encodeKeyring({ sealedIn: clusterId, ...decodeKeyring(payload) });
}
