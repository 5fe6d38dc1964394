// Inspects a local cluster that has no supervisor, and stops the node processes left running.
import { readClusterFile, roleAtRest, writeClusterFile, type ClusterNode } from "./cluster-file.ts";
import type { FleetStatus, NodeStatus } from "./control.ts";
import { nodePlaces, placesOf } from "./places.ts";
import { endProcess, isProcess } from "./running-process.ts";

const timeoutMs = 5_000;

/** Returns undefined if no cluster was ever started in `home`. */
export function statusAtRest(home: string): FleetStatus | undefined {
  const file = readClusterFile(placesOf(home).clusterFile);
  if (file === undefined) return undefined;
  const regions = file.regions.map((region) => ({
    ...region,
    nodes: region.nodes.map((node) => {
      if (isOrphan(home, region.name, node)) return atRest({ ...node, role: "unreachable" });
      return atRest({ ...node, pid: null, role: roleAtRest(node) });
    }),
  }));
  return { supervised: false, regions };
}

/** The status of a node for which only cluster.json is available. */
export function atRest(node: ClusterNode): NodeStatus {
  return { ...node, health: null, restarts: 0, lastExit: null, lastLogLine: null, settling: false };
}

/**
 * Stops the nodes that a killed supervisor left running, updates cluster.json and returns their
 * count. A process ID that another process has reused is not signalled.
 */
export async function endOrphans(home: string): Promise<number> {
  const { clusterFile } = placesOf(home);
  const file = readClusterFile(clusterFile);
  if (file === undefined) return 0;
  const orphans = file.regions.flatMap(({ name, nodes }) =>
    nodes
      .filter((node) => isOrphan(home, name, node))
      .map(({ id, pid }) => ({ pid: Number(pid), marks: marksOf(home, name, id) })),
  );
  await Promise.all(orphans.map(({ pid, marks }) => endProcess(pid, marks, timeoutMs)));
  const regions = file.regions.map((region) => ({
    ...region,
    nodes: region.nodes.map((node) => ({ ...node, pid: null, role: roleAtRest(node) })),
  }));
  writeClusterFile(clusterFile, { regions });
  return orphans.length;
}

function isOrphan(home: string, region: string, { id, pid }: ClusterNode): boolean {
  return pid !== null && isProcess(pid, marksOf(home, region, id));
}

/** Command-line arguments that identify this node's process. */
function marksOf(home: string, region: string, nodeId: string): readonly string[] {
  return ["--config", nodePlaces(home, region, nodeId).config];
}
