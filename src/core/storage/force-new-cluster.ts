// Turns a surviving node's data into a new cluster after the other members are permanently lost.
// Its whole log is treated as committed, as in HashiCorp's RecoverCluster. Unlike there, the
// cluster gets a new ID, so that no old member can communicate with it again.
import { logIndex, term, type ClusterId, type EpochMs, type NodeId } from "../../base/ids.ts";
import type { RemovedNode } from "../machine/member-record.ts";
import { members, votersOnly } from "../raft/configuration.ts";
import type { LogPosition } from "../raft/log-terms.ts";
import { encodeApplied, encodeHead } from "./codecs/meta-rows.ts";
import { forgetAbandonment } from "./abandonment-file.ts";
import { closeAtRest, openAtRest, type DataAtRest } from "./data-at-rest.ts";
import { type Database, PendingBatch } from "./leveldb/database.ts";
import { frame, unframe } from "./codecs/frame.ts";
import { encodeAs, internal } from "./codecs/internal-codec.ts";
import {
  addressBookKey,
  appliedKey,
  entryKey,
  headKey,
  identityKey,
  keyAfter,
  keyBytes,
  removedRowKey,
  rowOfStateKey,
  stateKey,
  stateRowsOfKind,
  keyText,
} from "./codecs/keys.ts";
import type { LineageStep } from "./codecs/lineage-row.ts";
import { encodeRemovedNode } from "./codecs/member-fields.ts";
import { LogStore } from "./log-store.ts";
import {
  chainInNewCluster,
  changingKinds,
  holdRowKey,
  positionInNewCluster,
  rowsInNewCluster,
} from "./new-cluster.ts";
import type { NodeIdentity, RecoveredData } from "./recovery.ts";
import type { SnapshotRow } from "./snapshots/snapshot-rows.ts";
import { withoutRow, withRow } from "./codecs/state-digest.ts";
import { applyEntry } from "./state/apply-entry.ts";
import { StateStore } from "./state/state-store.ts";

/** The survivor's identity and log position in the new cluster. */
export interface ForcedCluster {
  readonly identity: NodeIdentity;
  readonly position: LogPosition;
  /** The old cluster's other members, which now count as removed. */
  readonly lostNodes: readonly NodeId[];
}

/**
 * Makes the node the only voter of a new cluster in one synced write, treating its whole log as
 * committed. Throws `DataAtRestError` or `CorruptionError`.
 */
export async function forceNewCluster(
  directory: string,
  { cluster, now }: { readonly cluster: ClusterId; readonly now: EpochMs },
): Promise<ForcedCluster> {
  const opened = await openAtRest(directory);
  try {
    const forced = await forceOpened(opened, { cluster, now });
    forgetAbandonment(directory);
    return forced;
  } finally {
    await closeAtRest(opened);
  }
}

/** Like `forceNewCluster`, for data that is already open. The caller must reopen it afterwards. */
export async function forceOpened(
  { identity: before, createdAtMs, recovered }: DataAtRest,
  { cluster, now }: { readonly cluster: ClusterId; readonly now: EpochMs },
): Promise<ForcedCluster> {
  const { database, floor, head, generation } = recovered;
  const pending = new PendingBatch();
  const state = applyWholeLog(recovered);
  const lostNodes = [...members(state.configuration())].filter((node) => node !== before.nodeId);
  const earlier = (await state.removedNodes()).filter((node) => node.nodeId !== before.nodeId);
  const removals = [...earlier, ...lostNodes.map((nodeId) => ({ nodeId, removedAt: now }))];
  state.writeTo(pending);
  const lastPosition = state.applied.position;
  const step: LineageStep = {
    kind: "forced",
    clusterId: before.clusterId,
    position: lastPosition,
    at: now,
    backupAt: undefined,
  };
  const sums = await moveRows(recovered, { pending, state, step, removals });
  const newest = { ...lastPosition, term: term(Math.max(lastPosition.term, head.hardState.term)) };
  const position = positionInNewCluster(newest);
  const chain = chainInNewCluster(cluster, head.lastChain);
  const identity = { ...before, clusterId: cluster };
  const batch = head.batch + 1;
  const put = (key: Uint8Array, payload: Uint8Array): void => {
    pending.put(key, frame(key, payload));
  };
  put(identityKey, encodeAs(internal.IdentityRow, { ...identity, createdAtMs }));
  const configuration = votersOnly([identity.nodeId]);
  put(appliedKey(generation), encodeApplied({ ...sums, position, configuration }));
  put(
    headKey,
    encodeHead({
      batch,
      hardState: { term: position.term, votedFor: undefined },
      start: { ...position, chain },
      lastIndex: position.index,
      lastChain: chain,
      commitIndex: position.index,
    }),
  );
  // All entries are applied, and no node of the new cluster may receive one from the old cluster.
  for (let index = head.start.index + 1; index <= head.lastIndex; index += 1) {
    pending.del(entryKey(logIndex(index)));
  }
  pending.del(addressBookKey);
  await database.write(pending.changes());
  floor.write(batch);
  return { identity, position, lostNodes };
}

/** Membership entries count too: a node that joined in the last entries is lost like any other. */
function applyWholeLog({ database, head, log, generation, ...rest }: RecoveredData): StateStore {
  const onCorruption = (): void => undefined;
  const state = new StateStore(database, { generation, applied: rest.applied, onCorruption });
  const entries = new LogStore(database, { ...head, entrySizes: rest.entrySizes });
  for (let index = state.applied.position.index + 1; index <= log.lastIndex; index += 1) {
    applyEntry(state, entries.entry(logIndex(index)));
  }
  return state;
}

interface MovingRows {
  readonly pending: PendingBatch;
  readonly state: StateStore;
  readonly step: LineageStep;
  /** The nodes whose IDs the new cluster must never use. */
  readonly removals: readonly RemovedNode[];
}

/** Adds the new cluster's row changes to the batch. Returns the new digest and row count. */
async function moveRows(
  { database, generation }: RecoveredData,
  { pending, state, step, removals }: MovingRows,
): Promise<{ readonly digest: bigint; readonly rowCount: number }> {
  let { digest, rowCount } = state.applied;
  const rows = await changingRows(database, generation, pending);
  for (const row of rows) {
    digest = withoutRow(digest, row.key, row.payload);
    rowCount -= 1;
    pending.del(stateKey(generation, row.key));
  }
  const newRows = removals.map((node) => ({
    key: keyBytes(removedRowKey(node.nodeId)),
    payload: encodeRemovedNode(node),
  }));
  for await (const row of rowsInNewCluster(rows, step)) newRows.push(row);
  for (const row of newRows) {
    digest = withRow(digest, row.key, row.payload);
    rowCount += 1;
    const key = stateKey(generation, row.key);
    pending.put(key, frame(key, row.payload));
  }
  return { digest, rowCount };
}

/** The rows that differ in a new cluster, as they will be once `pending` is written. */
async function changingRows(
  database: Database,
  generation: number,
  pending: PendingBatch,
): Promise<readonly SnapshotRow[]> {
  const framed = new Map<string, readonly [key: Uint8Array, value: Uint8Array]>();
  const hold = stateKey(generation, holdRowKey);
  const ranges = changingKinds.map((kind) => stateRowsOfKind(generation, kind));
  for (const range of [...ranges, { gte: hold, lt: keyAfter(hold) }]) {
    for await (const [key, value] of database.scan(range)) framed.set(keyText(key), [key, value]);
    for (const change of pending.changes()) {
      const isOfKind =
        Buffer.compare(change.key, range.gte) >= 0 && Buffer.compare(change.key, range.lt) < 0;
      if (!isOfKind) continue;
      if (change.type === "put") framed.set(keyText(change.key), [change.key, change.value]);
      else framed.delete(keyText(change.key));
    }
  }
  return [...framed.values()].map(([key, value]) => ({
    key: rowOfStateKey(key),
    payload: unframe(key, value, "a state row"),
  }));
}
