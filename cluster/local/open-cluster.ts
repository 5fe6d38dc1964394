// Opens or creates the local cluster in a state directory, unless that would lose or mix up data.
import { readdirSync } from "node:fs";
import { presentNodes, readClusterFile, shapeOf, type ClusterFile } from "./cluster-file.ts";
import { forgetCluster, bootstrapCluster, renewCertificates } from "./bootstrap-cluster.ts";
import { nodePlaces, placesOf, regionPlaces } from "./places.ts";
import { giveRegionListeners } from "./region-listeners.ts";
import {
  complaintAbout,
  defaultShape,
  describeShape,
  hasSameShape,
  isInPart,
  nameOfPart,
  nodeIdsOf,
  type FleetPart,
  type FleetShape,
} from "./shape.ts";
import type { SupervisorOrders } from "./supervisor-orders.ts";

/** The cluster cannot be started as requested. The message says why, and what to do. */
class StartRefused extends Error {
  override readonly name = "StartRefused";
}

/** Returns the cluster's layout, after issuing node certificates that are valid for 30 days. */
export async function openCluster(orders: SupervisorOrders): Promise<ClusterFile> {
  const { home, shape, part } = orders;
  if (shape !== null) refuseIf(complaintAbout(shape));
  const existing = orders.contents === "fresh" ? undefined : readCluster(home);
  if (existing === undefined) {
    const chosen = shape ?? defaultShape;
    refuseIf(complaintAboutPart(part, nodesOfShape(chosen)));
    forgetCluster(home);
    const founded = await bootstrapCluster(home, chosen);
    await giveRegionListeners(home, founded);
    return founded;
  }
  const kept = shapeOf(existing);
  if (shape !== null && !hasSameShape(shape, kept)) {
    throw new StartRefused(
      `${home} holds ${describeShape(kept)}, not ${describeShape(shape)}. ` +
        "To change the layout, delete the data (--fresh) or use another directory (--home).",
    );
  }
  refuseIf(complaintAboutPart(part, nodesOfFile(existing)));
  await renewCertificates(home, existing);
  await giveRegionListeners(home, existing);
  return existing;
}

/** Returns undefined if `home` has no cluster. Throws if it has data but no cluster.json. */
function readCluster(home: string): ClusterFile | undefined {
  const { clusterFile, regionsFolder } = placesOf(home);
  const file = readClusterFile(clusterFile);
  if (file === undefined && holdsData(home)) {
    throw new StartRefused(
      `${clusterFile} is missing, but ${regionsFolder} holds data. ` +
        "Restore the file, or delete the data (--fresh).",
    );
  }
  return file;
}

function holdsData(home: string): boolean {
  return entriesOf(placesOf(home).regionsFolder).some((region) => holdsRegionData(home, region));
}

function holdsRegionData(home: string, region: string): boolean {
  return entriesOf(regionPlaces(home, region).folder).some(
    (node) => entriesOf(nodePlaces(home, region, node).dataDir).length > 0,
  );
}

function entriesOf(folder: string): readonly string[] {
  try {
    return readdirSync(folder);
  } catch {
    // A missing path or a plain file has no entries.
    return [];
  }
}

interface NamedNode {
  readonly region: string;
  readonly nodeId: string;
}

function nodesOfFile({ regions }: ClusterFile): readonly NamedNode[] {
  return regions.flatMap((region) =>
    presentNodes(region).map(({ id }) => ({ region: region.name, nodeId: id })),
  );
}

function nodesOfShape(shape: FleetShape): readonly NamedNode[] {
  return shape.regions.flatMap((region) =>
    nodeIdsOf(region, shape).map((nodeId) => ({ region, nodeId })),
  );
}

function complaintAboutPart(part: FleetPart, nodes: readonly NamedNode[]): string | undefined {
  if (nodes.some((node) => isInPart(part, node))) return undefined;
  const known = nodes.map(({ nodeId }) => nodeId).join(", ");
  return `There is no ${nameOfPart(part)} here: the nodes are ${known}.`;
}

function refuseIf(complaint: string | undefined): void {
  if (complaint !== undefined) throw new StartRefused(complaint);
}
