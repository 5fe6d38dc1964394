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
import { decodeMember } from "./codecs/member-fields.ts";
import { decodeKeyring, encodeKeyring, encodeRecord } from "./codecs/row-codec.ts";
import type { SnapshotRow } from "./snapshots/snapshot-rows.ts";
import { recordTables } from "./codecs/record-tables.ts";

/** More entries than any cluster writes between a backup and the cluster's loss. */
const indexLeap = 1_000_000_000;

/**
 * Rows about the old cluster's nodes, which are dropped: those nodes are not members of the new
 * cluster, and old join tokens must not admit a node. A restored region numbers its nodes from the
 * start, and reports all earlier audit records as missing. A survivor keeps its own ID and audit
 * log, so `force-new-cluster.ts` adds a removal for each other node.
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

/**
 * Converts the rows of a state for the new cluster, and adds its lineage and its hold. `rows` must
 * include those of `changingKinds` and any earlier hold. Throws `MalformedBytesError`.
 */
export async function* rowsInNewCluster(
  rows: AsyncIterable<SnapshotRow> | Iterable<SnapshotRow>,
  step: LineageStep,
): AsyncGenerator<SnapshotRow> {
  let earlierSteps: readonly LineageStep[] = [];
  const peerAddresses: string[] = [];
  for await (const row of rows) {
    const kind = rowKindOf(row.key);
    if (kind === "lineage") earlierSteps = decodeLineage(row.payload);
    else if (kind === "member") peerAddresses.push(decodeMember(row.payload).addresses.peer);
    else if (kind === "keyring") yield { key: row.key, payload: keyringFrom(row.payload, step) };
    else if (!isDropped(row, kind)) yield row;
  }
  const lineage = encodeLineage([...earlierSteps, { ...step, peerAddresses }]);
  yield { key: keyBytes(lineageRowKey), payload: lineage };
  yield { key: holdRowKey, payload: encodeRecord(holdRecord(step)) };
}

function isDropped(row: SnapshotRow, kind: RowKind | undefined): boolean {
  if (kind === "record") return hasSameBytes(row.key, holdRowKey);
  return kind !== undefined && membershipKinds.includes(kind);
}

/** Nothing is re-encrypted, so the keyring records the cluster ID that decryption needs. */
function keyringFrom(payload: Uint8Array, { clusterId }: LineageStep): Uint8Array {
  return encodeKeyring({ sealedIn: clusterId, ...decodeKeyring(payload) });
}
