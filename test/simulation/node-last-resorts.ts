// The last resorts, when a region has been through everything: all nodes but one are lost. That
// one goes on as a new cluster, and a backup of it becomes another. Both have to open as any node's
// data must, and hold exactly what the region had applied.
import { clusterId, epochMs, type NodeId } from "../../src/base/ids.ts";
import { votersOnly } from "../../src/core/raft/configuration.ts";
import { fillData } from "../../src/core/storage/backups/restored-data.ts";
import { forceOpened } from "../../src/core/storage/force-new-cluster.ts";
import type { Database } from "../../src/core/storage/leveldb/database.ts";
import {
  chainInNewCluster,
  positionInNewCluster,
  rowsInNewCluster,
} from "../../src/core/storage/new-cluster.ts";
import { recoverFrom, type RecoveredData } from "../../src/core/storage/recovery.ts";
import { unpackRows, type SnapshotRow } from "../../src/core/storage/snapshots/snapshot-rows.ts";
import { SnapshotSource } from "../../src/core/storage/snapshots/snapshot-source.ts";
import { StateStore } from "../../src/core/storage/state/state-store.ts";
import type { SimDisk } from "./node-disk.ts";
import { simulatedCluster } from "./node-parts.ts";
import { isSameSecret, type Reference } from "./node-reference.ts";
import { must } from "./node-world.ts";

export interface Survivor {
  readonly id: NodeId;
  readonly disk: SimDisk;
  /** Of another machine, with nothing on it. */
  readonly spare: SimDisk;
  readonly reference: Reference;
}

/** No process of the region ever had so many lives. */
const life = 1_000_000;
const now = epochMs(0);
const forced = clusterId("forced");
const restored = clusterId("restored");

/** Rejects with a `Violation`, or what the production code throws. */
export async function outliveRegion(survivor: Survivor): Promise<void> {
  const found = await opened(survivor.disk, survivor.id, simulatedCluster);
  const backedUp = found.applied.position.index;
  await restoreInto(survivor, found.database);
  const { lastIndex } = found.head;
  await forceOpened(
    { identity: identityOf(survivor.id, simulatedCluster), createdAtMs: 0, recovered: found },
    { cluster: forced, now },
  );

  compare(await opened(survivor.disk, survivor.id, forced), survivor, lastIndex);
  compare(await opened(survivor.spare, survivor.id, restored), survivor, backedUp);
}

async function restoreInto({ id, spare }: Survivor, database: Database): Promise<void> {
  await using source = SnapshotSource.open(database, { snapshotId: "backup" });
  const { position, chain } = source.meta;
  const step = { kind: "restored", clusterId: simulatedCluster, position, at: now } as const;
  const made = await opened(spare, id, restored);
  await fillData(made, {
    rows: rowsInNewCluster(rowsOf(source), { ...step, backupAt: now }),
    position: positionInNewCluster(position),
    chain: chainInNewCluster(restored, chain),
  });
}

async function* rowsOf(source: SnapshotSource): AsyncGenerator<SnapshotRow> {
  for await (const chunk of source.chunks()) yield* unpackRows(chunk);
}

async function opened(disk: SimDisk, id: NodeId, cluster: typeof forced): Promise<RecoveredData> {
  const database = disk.open(life, (carryOn) => {
    carryOn();
  });
  const options = {
    directory: id,
    identity: identityOf(id, cluster),
    founders: votersOnly([id]),
    now,
  };
  return {
    ...(await recoverFrom(database, options, disk.watermarkBatch)),
    database,
    floor: disk.floor,
  };
}

function identityOf(nodeId: NodeId, cluster: typeof forced) {
  return { clusterId: cluster, region: "simulated", nodeId };
}

function compare(
  { database, generation, applied }: RecoveredData,
  { id, reference }: Survivor,
  index: number,
): void {
  must(applied.position.index > index, "a new cluster begins after all that was");
  must([...applied.configuration.voters].join() === id, "a new cluster has one voter");
  const state = new StateStore(database, { generation, applied, onCorruption: () => undefined });
  const names = reference
    .namesAt(index)
    .split(" ")
    .filter((name) => name !== "");
  must(state.counters().secretCount === names.length, "a new cluster has all secrets, no more");
  for (const name of names) {
    const isSame = isSameSecret(state.secret(name), reference.secretAt(name, index));
    must(isSame, `16: ${name} is another in a new cluster`);
  }
}
