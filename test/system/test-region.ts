// A real region of three nodes, each a process of its own, in a home that is thrown away with it.
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { giveAmpleLimits, type NodeSettings } from "../../cluster/local/ample-limits.ts";
import { readClusterFile, type ClusterNode } from "../../cluster/local/cluster-file.ts";
import { LocalFleet } from "../../cluster/local/local-fleet.ts";
import { placesOf, regionPlaces } from "../../cluster/local/places.ts";
import { PlainClient } from "./plain-client.ts";
import { until } from "../support/waiting.ts";
import { sharedFleet, type FleetInUse } from "../support/fleets.ts";

export const regionName = "us-east-1";

export class TestRegion implements AsyncDisposable {
  readonly home: string;
  readonly #shared: FleetInUse | undefined;
  #fleet: LocalFleet | undefined;
  #clients: readonly PlainClient[] = [];

  constructor(shared?: FleetInUse) {
    this.#shared = shared;
    this.#fleet = shared?.fleet;
    this.home = shared?.fleet.home ?? mkdtempSync(join(tmpdir(), "holdfast-system-"));
  }

  /** The worker's region, for tests that destroy nothing and give their names a prefix. */
  static async shared(): Promise<TestRegion> {
    return new TestRegion(await sharedFleet({ regions: [regionName], nodesPerRegion: 3 }));
  }

  /** A region of its own. Resolves when every node answers. */
  static async open(): Promise<TestRegion> {
    const region = new TestRegion();
    try {
      await region.launch();
      return region;
    } catch (error) {
      await region[Symbol.asyncDispose]();
      throw error;
    }
  }

  get fleet(): LocalFleet {
    assert.ok(this.#fleet !== undefined, "the region was launched");
    return this.#fleet;
  }

  /** Starts it, or starts it again when nothing of it runs any more. */
  async launch(settings: NodeSettings = {}, otherRegions: readonly string[] = []): Promise<void> {
    giveAmpleLimits(this.home, settings);
    this.#fleet = await LocalFleet.launch({
      home: this.home,
      shape: { regions: [regionName, ...otherRegions], nodesPerRegion: 3 },
    });
    await this.#fleet.waitReady();
  }

  /** What a shell has after it has sourced the file that the fleet wrote. */
  get environment(): Readonly<Record<string, string>> {
    return this.fleet.environment(regionName);
  }

  get envFile(): string {
    return regionPlaces(this.home, regionName).envFile;
  }

  get ca(): string {
    return readFileSync(regionPlaces(this.home, regionName).clientCa.cert, "utf8");
  }

  /** The nodes as cluster.json has them at this moment. */
  nodes(): readonly ClusterNode[] {
    const nodes = readClusterFile(placesOf(this.home).clusterFile)?.regions[0]?.nodes ?? [];
    assert.ok(nodes.length >= 3);
    return nodes;
  }

  node(nodeId: string): ClusterNode {
    const found = this.nodes().find(({ id }) => id === nodeId);
    assert.ok(found !== undefined, `cluster.json has ${nodeId}`);
    return found;
  }

  /** One client for each node, in the order of cluster.json; opened once. */
  clients(): readonly PlainClient[] {
    if (this.#clients.length === 0) {
      const token = this.environment["HOLDFAST_TOKEN"] ?? "";
      const { ca } = this;
      this.#clients = this.nodes().map(({ grpc }) => new PlainClient(grpc, { ca, token }));
    }
    return this.#clients;
  }

  client(nodeId: string): PlainClient {
    const client = this.clients()[this.nodes().findIndex(({ id }) => id === nodeId)];
    assert.ok(client !== undefined);
    return client;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of this.#clients) client[Symbol.dispose]();
    if (this.#shared !== undefined) return this.#shared[Symbol.asyncDispose]();
    await this.#fleet?.[Symbol.asyncDispose]();
    rmSync(this.home, { recursive: true, force: true });
  }
}

/** The index up to which a node has applied the log; nothing while it does not answer. */
async function appliedIndex(client: PlainClient): Promise<number | undefined> {
  try {
    const { appliedIndex: applied } = await client.call("Status", {}, 1_000);
    return Number(applied);
  } catch {
    return undefined;
  }
}

/** Waits until a node answers and has applied all that the others had applied when this began. */
export async function untilCaughtUp(region: TestRegion, nodeId: string): Promise<void> {
  const others = region.nodes().filter(({ id }) => id !== nodeId);
  const indexes = await Promise.all(others.map(({ id }) => appliedIndex(region.client(id))));
  const goal = Math.max(...indexes.map((index) => index ?? 0));
  assert.ok(goal > 0, "another node answers");
  await until(`${nodeId} has applied up to ${goal}`, async () => {
    const applied = await appliedIndex(region.client(nodeId));
    return applied !== undefined && applied >= goal;
  });
}
