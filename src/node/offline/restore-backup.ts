// A backup as the first node of a new cluster: into an empty directory, all of it or nothing.
import { join, resolve } from "node:path";
import { systemClock } from "../../base/clock.ts";
import { nodeId, type ClusterId, type NodeId } from "../../base/ids.ts";
import type { RestoreBackupOrder } from "../../contract/local/offline-order.ts";
import {
  chainInNewCluster,
  positionInNewCluster,
  rowsInNewCluster,
} from "../../storage/new-cluster.ts";
import type { NodeIdentity } from "../../storage/recovery.ts";
import {
  moveIntoPlace,
  objectionToDirectory,
  proveData,
  writeData,
} from "../../storage/backups/restored-data.ts";
import { loadConfiguration } from "../config/config.ts";
import { factsOf, readWholeBackup, withRows, type CheckedBackup } from "./backup-facts.ts";
import { proveUnsealKey } from "./backup-keys.ts";
import { checkContents } from "./check-contents.ts";
import { isIdentifier, newClusterId, peerName } from "./new-identity.ts";
import { OfflineRefusal, time, type Report } from "./report.ts";
import { scratchInside } from "./scratch-folder.ts";

/** Whose the restored data is to be, as far as it is known before the backup is read. */
interface Place {
  readonly dataDir: string;
  readonly nodeId: NodeId;
  readonly clusterId: ClusterId | string | undefined;
  readonly region: string | undefined;
}

/**
 * `beforeWriting` sees the checked backup, may still reject it, and may rename the node.
 *
 * Throws `OfflineRefusal`, `ConfigurationError`, `UnsealKeyFileError`, and what the disk refuses.
 */
export async function restoreBackup(
  order: RestoreBackupOrder,
  beforeWriting?: (identity: NodeIdentity, checked: CheckedBackup) => NodeIdentity,
): Promise<Report> {
  const place = placeOf(order);
  const objection = objectionToDirectory(place.dataDir);
  if (objection !== undefined) throw new OfflineRefusal(`Cannot restore: ${objection}`);
  using scratch = scratchInside(place.dataDir);
  const copyTo = join(scratch.path, "backup");
  const checked = await readWholeBackup(order.file, { config: order.config, copyTo });
  const planned = identityFor(place, checked);
  const rootKey = await proveUnsealKey(checked, order);
  const identity = beforeWriting?.(planned, checked) ?? planned;
  const directory = join(scratch.path, "data");
  await restoreInto(directory, identity, checked);
  moveIntoPlace(directory, place.dataDir);

  const position = positionInNewCluster(checked.header.position);
  return {
    facts: [
      ...factsOf(checked),
      ["newClusterId", "New cluster", identity.clusterId],
      ["newNodeId", "Its only node", identity.nodeId],
      ["dataDir", "Data", place.dataDir],
      ["newIndex", "Goes on after entry", position.index],
      ["rootKey", "Root key", rootKey],
    ],
    text: nextSteps(place, identity, checked),
  };
}

function placeOf(order: RestoreBackupOrder): Place {
  const { config, dataDir, nodeId: node, clusterId } = order;
  if (config !== undefined) {
    const configuration = loadConfiguration(config);
    return { ...configuration, dataDir: dataDir ?? configuration.dataDir };
  }
  if (dataDir === undefined || node === undefined) {
    throw new OfflineRefusal(
      "Cannot restore without knowing for which node: give --config FILE, or --data-dir DIR and " +
        "--node-id ID",
    );
  }
  if (!isIdentifier(node)) {
    throw new OfflineRefusal(
      `"${node}" cannot be a node's id: 1 to 64 lower-case letters, digits and inner hyphens`,
    );
  }
  const region = undefined;
  return { dataDir: resolve(dataDir), nodeId: nodeId(node), clusterId, region };
}

function identityFor(place: Place, { header, lineage }: CheckedBackup): NodeIdentity {
  const { region } = header;
  if (place.region !== undefined && place.region !== region) {
    throw new OfflineRefusal(
      `Cannot restore a backup of region ${region} into region ${place.region}: its keys and ` +
        `values are bound to ${region}`,
    );
  }
  const clusterId = newClusterId(place.clusterId, { clusterId: header.clusterId, lineage });
  return { clusterId, region, nodeId: place.nodeId };
}

async function restoreInto(
  directory: string,
  identity: NodeIdentity,
  checked: CheckedBackup,
): Promise<void> {
  const now = systemClock.now();
  await withRows(checked, async ({ header, rows }) => {
    const { clusterId, position, createdAt } = header;
    const step = { kind: "restored", clusterId, position, at: now, backupAt: createdAt } as const;
    const options = {
      directory,
      identity,
      position: positionInNewCluster(position),
      chain: chainInNewCluster(identity.clusterId, header.chain),
      rows: rowsInNewCluster(rows(), step),
      now,
    };
    const written = await writeData(options);
    await proveData(options, written, (store) => checkContents(store, checked));
  });
}

function nextSteps(place: Place, identity: NodeIdentity, { header }: CheckedBackup): string {
  const { clusterId, region, nodeId: node } = identity;
  return `Next:
  1. The node's configuration says
       "clusterId": "${clusterId}", "region": "${region}", "nodeId": "${node}",
       "dataDir": "${place.dataDir}", and as "rootKeyFile" or "unseal" what the old cluster had.
  2. Its peer certificate has this one name, and is signed by an authority made for this cluster:
       ${peerName(identity)}
  3. Start it. It is the only voter, so it leads and answers at once.
  4. Let the other nodes in, each with an empty data directory: holdfast cluster add NODE-ID
  5. It is on hold: no rotation, purge or contact with other regions before holdfast cluster resume
The region is as it was at ${time(header.createdAt)}. What was written after that is not in it:
a password that was changed since is the old one here.`;
}
