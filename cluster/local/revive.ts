// Disaster recovery for a region of a stopped local cluster, from a backup or from one surviving
// node's data. Either way the result is a new cluster with its own CA and ID. The old cluster's
// other nodes stay on disk and are never started again.
import { randomUUID } from "node:crypto";
import { copyFileSync, existsSync } from "node:fs";
import { UnsealKeyFileError } from "../../src/core/crypto/unseal-key-file.ts";
import { forceCluster } from "../../src/node/offline/force-new-cluster.ts";
import { OfflineRefusal, reportText } from "../../src/node/offline/report.ts";
import { restoreBackup } from "../../src/node/offline/restore-backup.ts";
import { CorruptionError } from "../../src/core/storage/codecs/corruption.ts";
import { DataAtRestError, summarizeData } from "../../src/core/storage/data-at-rest.ts";
import {
  presentNodes,
  readClusterFile,
  writeClusterFile,
  type ClusterFile,
  type ClusterNode,
  type ClusterRegion,
} from "./cluster-file.ts";
import { pointEnvFiles } from "./env-file.ts";
import { bootstrapCluster, layOutSuccessors, successorsOf } from "./bootstrap-cluster.ts";
import { writeStart } from "./node-config.ts";
import { nodePlaces, placesOf, regionPlaces } from "./places.ts";
import type { FleetShape } from "./shape.ts";

export type Revival =
  | {
      readonly kind: "restore";
      readonly file: string;
      /** Required if the local cluster has several regions. */
      readonly region: string | undefined;
      /** The root key that decrypts the backup. Required if there is no local cluster yet. */
      readonly rootKeyFile: string | undefined;
    }
  | {
      readonly kind: "survivor";
      readonly nodeId: string;
      /** The old cluster's ID, as confirmation. The operator is prompted if it is absent. */
      readonly typedClusterId?: string;
    };

/** The recovery was rejected. The message is for the operator. */
class RevivalRefused extends Error {
  override readonly name = "RevivalRefused";
}

/** A backup holds one region, so a cluster created for it has one region by default. */
const restoredShape: FleetShape = { regions: ["us-east-1"], nodesPerRegion: 3 };

/**
 * Prepares the region to start as a new cluster, and returns a report for the operator. Throws
 * `RevivalRefused` and the errors of the offline commands.
 */
export async function reviveRegion(
  home: string,
  revival: Revival,
  shape: FleetShape = restoredShape,
): Promise<string> {
  const file = readClusterFile(placesOf(home).clusterFile);
  if (revival.kind === "survivor") {
    if (file === undefined) throw new RevivalRefused(`${home} has no local cluster.`);
    return goOnAlone(home, file, revival);
  }
  if (file === undefined) return restoreIntoNewHome(home, revival, shape);
  return restoreInPlace(home, file, revival);
}

async function restoreInPlace(
  home: string,
  file: ClusterFile,
  { file: backup, region: name }: Extract<Revival, { kind: "restore" }>,
): Promise<string> {
  const region = regionOf(file, name);
  const successors = await successorsOf(home, region, presentNodes(region).length);
  const [first] = successors;
  if (first === undefined) throw new RevivalRefused(`Region ${region.name} has no node.`);
  const clusterId = randomUUID();
  const report = await restoreBackup({
    kind: "restore_backup",
    file: backup,
    dataDir: first.dataDir,
    nodeId: first.id,
    clusterId,
    rootKeyFile: regionPlaces(home, region.name).rootKey,
  });
  await settle(home, file, { region, clusterId, first, successors });
  return reportText({ facts: report.facts });
}

async function restoreIntoNewHome(
  home: string,
  { file: backup, region: name, rootKeyFile }: Extract<Revival, { kind: "restore" }>,
  shape: FleetShape,
): Promise<string> {
  if (rootKeyFile === undefined || !existsSync(rootKeyFile)) {
    throw new RevivalRefused(
      `${home} has no local cluster, so it has no root key that could decrypt the backup: name the file of ` +
        "the old one with --root-key-file.",
    );
  }
  const region = regionOf(await bootstrapCluster(home, shape), name);
  const [first] = region.nodes;
  if (first === undefined) throw new RevivalRefused(`Region ${region.name} has no node.`);
  copyFileSync(rootKeyFile, regionPlaces(home, region.name).rootKey);
  const { config } = nodePlaces(home, region.name, first.id);
  const report = await restoreBackup({ kind: "restore_backup", file: backup, config });
  writeStart(config, undefined);
  return reportText({ facts: report.facts });
}

async function goOnAlone(
  home: string,
  file: ClusterFile,
  { nodeId, typedClusterId }: Extract<Revival, { kind: "survivor" }>,
): Promise<string> {
  const region = file.regions.find(({ nodes }) => nodes.some(({ id }) => id === nodeId));
  const survivor = region?.nodes.find(({ id }) => id === nodeId);
  if (region === undefined || survivor === undefined) {
    throw new RevivalRefused(`There is no node ${nodeId} in ${home}.`);
  }
  const others = presentNodes(region).filter(({ id }) => id !== nodeId);
  const clusterId = randomUUID();
  const report = await forceCluster({
    kind: "force_new_cluster",
    dataDir: survivor.dataDir,
    peerDataDirs: await comparable(others),
    clusterId,
    typedClusterId,
  });
  const fresh = await successorsOf(home, region, others.length);
  const first = { ...survivor, pid: null };
  await settle(home, file, { region, clusterId, first, successors: [first, ...fresh] });
  return reportText({ facts: report.facts });
}

/** The other nodes' readable data directories. Lost or corrupt data cannot be compared. */
async function comparable(others: readonly ClusterNode[]): Promise<readonly string[]> {
  const readable: string[] = [];
  for (const { id, dataDir } of others) {
    try {
      await summarizeData(dataDir);
      readable.push(dataDir);
    } catch (error) {
      if (!(error instanceof DataAtRestError || error instanceof CorruptionError)) throw error;
      console.error(`${id} cannot be compared: ${error.message}`);
    }
  }
  return readable;
}

interface NewCluster {
  readonly region: ClusterRegion;
  readonly clusterId: string;
  /** The node that holds the recovered data. */
  readonly first: ClusterNode;
  readonly successors: readonly ClusterNode[];
}

/** Writes cluster.json last: until then, the old layout remains in effect. */
async function settle(home: string, file: ClusterFile, made: NewCluster): Promise<void> {
  const { region, clusterId, first, successors } = made;
  await layOutSuccessors(home, region.name, { clusterId, successors });
  const former = region.nodes
    .filter(({ id }) => successors.every((successor) => successor.id !== id))
    .map((node): ClusterNode => ({ ...node, pid: null, role: "removed" }));
  const nodes = successors.map((node): ClusterNode => ({
    ...node,
    role: node.id === first.id ? "stopped" : "new",
  }));
  const others = successors.filter(({ id }) => id !== first.id);
  pointEnvFiles(regionPlaces(home, region.name), [first, ...others]);
  const regions = file.regions.map((each) =>
    each.name === region.name ? { ...region, nodes: [...former, ...nodes] } : each,
  );
  writeClusterFile(placesOf(home).clusterFile, { regions });
}

function regionOf({ regions }: ClusterFile, name: string | undefined): ClusterRegion {
  const [first, ...others] = regions;
  const found =
    name === undefined && others.length === 0
      ? first
      : regions.find((region) => region.name === name);
  if (found !== undefined) return found;
  const known = regions.map((region) => region.name).join(", ");
  throw new RevivalRefused(`Specify the backup's region: --region NAME, one of ${known}.`);
}

/** Whether this is an expected recovery failure, whose message can be shown to the operator. */
export function isRefusedRevival(error: unknown): error is Error {
  return (
    error instanceof RevivalRefused ||
    error instanceof OfflineRefusal ||
    error instanceof DataAtRestError ||
    error instanceof CorruptionError ||
    error instanceof UnsealKeyFileError
  );
}
