// Opens the fleet of a home, or founds one there. Refuses what would lose data or mix it up.
import { readdirSync } from "node:fs";
import { presentNodes, readClusterFile, shapeOf, type ClusterFile } from "./cluster-file.ts";
import { forgetFleet, foundFleet, renewCertificates } from "./found-fleet.ts";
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

/** A start that is not made; the message says why, and what would be. */
class StartRefused extends Error {
  override readonly name = "StartRefused";
}

/** The layout of the fleet, with certificates that are good for thirty days from now. */
export async function openFleet(orders: SupervisorOrders): Promise<ClusterFile> {
  const { home, shape, part } = orders;
  if (shape !== null) refuseIf(complaintAbout(shape));
  const existing = orders.contents === "fresh" ? undefined : readFleet(home);
  if (existing === undefined) {
    const chosen = shape ?? defaultShape;
    refuseIf(complaintAboutPart(part, nodesOfShape(chosen)));
    forgetFleet(home);
    const founded = await foundFleet(home, chosen);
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

/** Nothing in a home without a fleet. One whose cluster.json alone is gone is not empty. */
function readFleet(home: string): ClusterFile | undefined {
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
    // Not there, or no folder: it has no entries either way.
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
