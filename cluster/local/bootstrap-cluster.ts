// Creates a local cluster in an empty state directory: ports, CAs, keys, credentials and one
// configuration file per node. All but the nodes' certificates last as long as the cluster.
import { randomBytes, randomUUID } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ConfigurationFile } from "../../src/node/config/config.ts";
import {
  createAuthority,
  issuePeerLeaf,
  issueServerLeaf,
  openAuthority,
  type Authority,
  type PemPair,
} from "./certificates.ts";
import {
  presentNodes,
  writeClusterFile,
  type ClusterFile,
  type ClusterNode,
  type ClusterRegion,
} from "./cluster-file.ts";
import type { NodeSettings } from "./ample-limits.ts";
import { administratorOf, firstStartOf, mintCredentials, type Credentials } from "./credentials.ts";
import { renderEnvFile } from "../../src/base/env-file.ts";
import { environmentOf, guestEnvironmentOf } from "./env-file.ts";
import { findFreePorts } from "./free-ports.ts";
import {
  foundSoon,
  localDisk,
  localPromotion,
  readNodeConfig,
  writeNodeConfig,
  type NodeStart,
} from "./node-config.ts";
import { nodePlaces, placesOf, regionPlaces, type PemPaths, type RegionPlaces } from "./places.ts";
import { giveRegionListeners } from "./region-listeners.ts";
import { localAccount, nodeIdsOf, type FleetShape } from "./shape.ts";
import { writeWholeFile } from "../../src/base/whole-file.ts";

/** Deletes the local cluster in `home`, leaving other files there untouched. */
export function forgetCluster(home: string): void {
  const { clusterFile, envFolder, regionsFolder } = placesOf(home);
  for (const path of [clusterFile, envFolder, regionsFolder]) {
    rmSync(path, { recursive: true, force: true });
  }
}

/**
 * Creates everything a local cluster needs before its nodes can start.
 * cluster.json is written last: a directory without it holds no cluster.
 */
export async function bootstrapCluster(home: string, shape: FleetShape): Promise<ClusterFile> {
  mkdirSync(join(placesOf(home).envFolder, "guest"), { recursive: true, mode: 0o700 });
  const ports = await findFreePorts(shape.regions.length * shape.nodesPerRegion * 3);
  const regions = shape.regions.map((name, position) => {
    const first = position * shape.nodesPerRegion * 3;
    return layOutRegion(home, name, {
      nodeIds: nodeIdsOf(name, shape),
      ports: ports.slice(first, first + shape.nodesPerRegion * 3),
    });
  });

  // Every region stores its own copy of the same users, so none depends on another.
  const people = {
    administrator: mintCredentials("administrator"),
    guest: mintCredentials("guest"),
  };
  for (const region of regions) {
    const others = regions.filter((each) => each !== region);
    const otherPlaces = others.map(({ name }) => regionPlaces(home, name));
    await foundRegion(home, region, { ...people, otherPlaces });
  }

  const file = { regions };
  await renewCertificates(home, file);
  writeClusterFile(placesOf(home).clusterFile, file);
  return file;
}

/** Reissues every node's certificates. They are valid for 30 days, and a node reads them once. */
export async function renewCertificates(home: string, { regions }: ClusterFile): Promise<void> {
  for (const region of regions) await issueCertificates(home, region.name, presentNodes(region));
}

/**
 * Creates everything an additional node needs except its join token. Its ID follows the highest
 * ever used in the region, so the IDs of removed nodes are never reused.
 */
export async function layOutNode(home: string, region: ClusterRegion): Promise<ClusterNode> {
  const numbers = region.nodes.map(({ id }) => Number(/-n(\d+)$/.exec(id)?.[1] ?? 0));
  const id = `${region.name}-n${Math.max(...numbers) + 1}`;
  const [sibling] = region.nodes;
  if (sibling === undefined) throw new Error(`Region ${region.name} has no node.`);
  const { clusterId } = readNodeConfig(nodePlaces(home, region.name, sibling.id).config);
  const node = nodeAt(home, region.name, { id, role: "new", ports: await findFreePorts(3) });
  foundNode(home, region.name, { node, clusterId });
  await issueCertificates(home, region.name, [node]);
  await giveRegionListeners(home, { regions: [{ ...region, nodes: [...region.nodes, node] }] });
  return node;
}

/** Picks unused IDs and free ports for a region's replacement nodes. Writes no files. */
export async function successorsOf(
  home: string,
  { name, nodes }: ClusterRegion,
  count: number,
): Promise<readonly ClusterNode[]> {
  const highest = Math.max(0, ...nodes.map(({ id }) => Number(/-n(\d+)$/.exec(id)?.[1] ?? 0)));
  const ports = await findFreePorts(count * 3);
  return Array.from({ length: count }, (_, position) =>
    nodeAt(home, name, {
      id: `${name}-n${highest + 1 + position}`,
      role: "new",
      ports: ports.slice(position * 3, position * 3 + 3),
    }),
  );
}

/** Creates the files of a new cluster's nodes, under a new CA that the old nodes do not trust. */
export async function layOutSuccessors(
  home: string,
  region: string,
  {
    clusterId,
    successors,
  }: { readonly clusterId: string; readonly successors: readonly ClusterNode[] },
): Promise<void> {
  writePem(regionPlaces(home, region).clusterCa, await createAuthority(`Holdfast ${region} nodes`));
  for (const node of successors) foundNode(home, region, { node, clusterId });
  await issueCertificates(home, region, successors);
}

async function issueCertificates(
  home: string,
  region: string,
  nodes: readonly ClusterNode[],
): Promise<void> {
  const { clientCa, clusterCa } = regionPlaces(home, region);
  const clients = await readAuthority(clientCa);
  const cluster = await readAuthority(clusterCa);
  for (const { id: nodeId } of nodes) {
    const places = nodePlaces(home, region, nodeId);
    const { clusterId } = readNodeConfig(places.config);
    writePem(places.server, await issueServerLeaf(clients, nodeId));
    writePem(places.peer, await issuePeerLeaf(cluster, { clusterId, region, nodeId }));
  }
}

function layOutRegion(
  home: string,
  name: string,
  wanted: { readonly nodeIds: readonly string[]; readonly ports: readonly number[] },
): ClusterRegion {
  const nodes = wanted.nodeIds.map((id, position) => {
    const ports = wanted.ports.slice(position * 3, position * 3 + 3);
    // The first node bootstraps the region, and the others join it.
    return nodeAt(home, name, {
      id,
      role: position === 0 ? "stopped" : "new",
      ports,
    });
  });
  return { name, caFile: regionPlaces(home, name).clientCa.cert, nodes };
}

function nodeAt(
  home: string,
  region: string,
  node: { readonly ports: readonly number[] } & Pick<ClusterNode, "id" | "role">,
): ClusterNode {
  const { id, role, ports } = node;
  const [grpc = "", https = "", peer = ""] = ports.map((port) => `127.0.0.1:${port}`);
  const { dataDir } = nodePlaces(home, region, id);
  return { id, pid: null, grpc, peer, https: `https://${https}`, dataDir, role };
}

interface Surroundings {
  readonly otherPlaces: readonly RegionPlaces[];
  readonly administrator: Credentials;
  /** Has no permissions: for trying out denials and grants. */
  readonly guest: Credentials;
}

async function foundRegion(
  home: string,
  region: ClusterRegion,
  { administrator, guest, otherPlaces }: Surroundings,
): Promise<void> {
  const places = regionPlaces(home, region.name);
  mkdirSync(places.folder, { recursive: true, mode: 0o700 });
  writePem(places.clientCa, await createAuthority(`Holdfast ${region.name} clients`));
  writePem(places.clusterCa, await createAuthority(`Holdfast ${region.name} nodes`));
  writeFileSync(places.rootKey, randomBytes(32), { mode: 0o600 });
  writeJson(places.administrator, administratorOf(administrator));
  writeJson(places.firstStart, firstStartOf({ guest }));
  const otherFiles = otherPlaces.map(({ envFile }) => envFile);
  const environment = renderEnvFile(environmentOf(region, administrator, otherFiles));
  writeWholeFile(places.envFile, environment, "owner");
  const otherGuestFiles = otherPlaces.map(({ guestEnvFile }) => guestEnvFile);
  const guestEnvironment = renderEnvFile(guestEnvironmentOf(region, guest, otherGuestFiles));
  writeWholeFile(places.guestEnvFile, guestEnvironment, "owner");

  const clusterId = randomUUID();
  for (const node of region.nodes) {
    const start: NodeStart | undefined = node.role === "new" ? undefined : foundSoon();
    foundNode(home, region.name, { node, clusterId, start });
  }
}

interface NewNode {
  readonly node: ClusterNode;
  readonly clusterId: string;
  readonly start?: NodeStart | undefined;
}

function foundNode(home: string, region: string, wanted: NewNode): void {
  mkdirSync(wanted.node.dataDir, { recursive: true, mode: 0o700 });
  const { config } = nodePlaces(home, region, wanted.node.id);
  writeNodeConfig(config, configurationOf(home, region, wanted));
}

function configurationOf(
  home: string,
  region: string,
  { node, clusterId, start }: NewNode,
): ConfigurationFile {
  const shared = regionPlaces(home, region);
  const own = nodePlaces(home, region, node.id);
  return {
    clusterId,
    region,
    account: localAccount,
    nodeId: node.id,
    dataDir: own.dataDir,
    listen: listenersOf(node),
    ...(start === undefined ? {} : { start }),
    tls: { server: own.server, peer: { ca: shared.clusterCa.cert, ...own.peer } },
    rootKeyFile: shared.rootKey,
    administratorFile: shared.administrator,
    // Clusters created by earlier releases have no bootstrap file.
    ...(existsSync(shared.firstStart) ? { firstStartFile: shared.firstStart } : {}),
    hostNames: ["localhost", "127.0.0.1"],
    promotion: localPromotion,
    disk: localDisk,
    compactAudit: true,
    ...settingsOf(home),
    rotation: { plainOnLoopback: true },
    reflection: true,
  };
}

/** Reads the optional node-settings.json. Without it, nodes have the limits of AWS. */
function settingsOf(home: string): NodeSettings {
  const { nodeSettings } = placesOf(home);
  if (!existsSync(nodeSettings)) return {};
  return JSON.parse(readFileSync(nodeSettings, "utf8")) as NodeSettings;
}

function listenersOf({ grpc, https, peer }: ClusterNode): ConfigurationFile["listen"] {
  return { grpc, https: new URL(https).host, peer };
}

async function readAuthority({ cert, key }: PemPaths): Promise<Authority> {
  return openAuthority({ cert: readFileSync(cert, "utf8"), key: readFileSync(key, "utf8") });
}

function writePem(paths: PemPaths, { cert, key }: PemPair): void {
  writeWholeFile(paths.cert, cert, "everybody");
  writeWholeFile(paths.key, key, "owner");
}

function writeJson(path: string, value: unknown): void {
  writeWholeFile(path, `${JSON.stringify(value, undefined, 2)}\n`, "owner");
}
