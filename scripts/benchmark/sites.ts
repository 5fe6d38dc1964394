// A region over three sites, and Vault on the same links: the latency at each site, and the time
// from the silent loss of the leader's site to the next write. Each client is beside the node that
// it calls.
import { setTimeout as pause } from "node:timers/promises";
import { findFreePorts } from "../../cluster/local/free-ports.ts";
import { readNodeConfig, writeNodeConfig } from "../../cluster/local/node-config.ts";
import { hostAndPort } from "../../src/base/host-and-port.ts";
import { distances, type Distances } from "../../test/support/site-distances.ts";
import { SiteNetwork } from "../../test/support/site-network.ts";
import { BenchRegion } from "./bench-region.ts";
import { callerOf } from "./callers.ts";
import { quantile } from "./load.ts";
import type { Means } from "./measure-all.ts";
import type { Access, LoadOrder } from "./orders.ts";
import { until, type Subject } from "./subject.ts";
import { VaultRegion, type PeerProxy } from "./vault-region.ts";

const secrets = 16;
const writeEveryMs = 50;
const loads = {
  "1 reader": ["get", 1],
  "64 readers": ["get", 64],
  "1 writer": ["put", 1],
} as const;

interface Sites extends Means {
  readonly subject: Subject;
  readonly access: Access;
  readonly network: SiteNetwork;
  readonly between: Distances;
}

export async function measureSites(losses: number, means: Means): Promise<number> {
  for (const [name, between] of Object.entries(distances)) {
    console.log(`\n${name}: round trips of ${between.join(", ")} ms`);
    await using region = await BenchRegion.open(means);
    using network = new SiteNetwork();
    const proxy: PeerProxy = async (node, bound) => {
      const [host, [port = 0]] = ["127.0.0.1", await findFreePorts(1)];
      await network.expose(node, { host, port }, { host, port: bound });
      return port;
    };
    const sites = { ...means, access: region.access, network, between };
    network.place(between);
    await restartBehind(proxy, region);
    await measure({ ...sites, subject: region }, losses);
    await region.pauseFleet();
    network.place([0, 0, 0]);
    await using vault = await VaultRegion.open(region, proxy);
    // Vault gets one loss: behind these proxies, its nodes do not reliably serve again afterwards.
    if (vault === undefined) console.log("Vault is not installed.");
    else await measure({ ...sites, subject: vault }, 1);
  }
  return 0;
}

async function restartBehind(proxy: PeerProxy, region: BenchRegion): Promise<void> {
  await region.pauseFleet();
  for (const [at, file] of region.configFiles().entries()) {
    const config = readNodeConfig(file);
    const peer = `127.0.0.1:${await proxy(at, hostAndPort(config.listen.peer).port)}`;
    writeNodeConfig(file, {
      ...config,
      advertise: { ...(config.advertise ?? config.listen), peer },
    });
  }
  await region.resumeFleet(60_000);
}

async function measure(sites: Sites, losses: number): Promise<void> {
  const { subject, network } = sites;
  network.pids = () => subject.nodes().map(({ pid }) => pid);
  network.reset();
  const first = await leaderOf(sites, [0, 1, 2]);
  await Promise.all(Array.from({ length: secrets }, (_, at) => call(sites, first, "create", at)));
  const warmUp = { concurrency: 64, measuredMs: 8_000 };
  await sites.workers.run([0, 1, 2].map((node) => ({ ...orderAt(sites, node), ...warmUp })));
  const gaps: number[] = [];
  while (gaps.length < losses) {
    const leader = await settle(sites);
    const survivors = [(leader + 1) % 3, (leader + 2) % 3];
    if (gaps.length === 0) await printLatencies(sites, [leader, ...survivors]);
    network.silence(leader);
    gaps.push(await untilWritten(sites, survivors, 1_000 * (gaps.length + 1)));
    if (gaps.length === 1) await printLatencies(sites, survivors);
    network.silence();
  }
  gaps.sort((one, other) => one - other);
  const shown = [0.5, 0.95, 1].map((part) => `${Math.round(quantile(gaps, part))} ms`);
  console.log(
    `${subject.name}, ${losses} losses, to the next write: median, p95, most: ${shown.join(", ")}`,
  );
}

/** Waits until every node serves, and puts the leader at the site whose loss costs most. */
async function settle(sites: Sites): Promise<number> {
  for (const node of [0, 1, 2]) {
    await until("a node serves", () => call(sites, node, "put", 0));
  }
  const leader = await leaderOf(sites, [0, 1, 2]);
  sites.network.place(sites.between, leader);
  await pause(1_000);
  return leader;
}

async function leaderOf({ subject }: Sites, among: readonly number[]): Promise<number> {
  let leader = -1;
  await until("there is a leader", async () => {
    const found = await subject.leader().catch(() => undefined);
    leader = subject.nodes().findIndex(({ id }) => id === found?.id);
    return among.includes(leader);
  });
  return leader;
}

async function printLatencies(sites: Sites, nodes: readonly number[]): Promise<void> {
  const { subject, network, workers } = sites;
  const leader = await leaderOf(sites, nodes);
  for (const node of nodes) {
    await until("a node serves", () => call(sites, node, "get", 0));
    const peers = node === leader ? nodes.filter((each) => each !== node) : [leader];
    const tripMs = Math.min(...peers.map((peer) => network.roundTripMs(node, peer)));
    const medians: string[] = [];
    for (const [name, [operation, concurrency]] of Object.entries(loads)) {
      const { measured } = await workers.run([{ ...orderAt(sites, node), operation, concurrency }]);
      const errors = Object.keys(measured.errors).map((error) => ` (${error})`);
      medians.push(`${name} ${measured.p50.toFixed(0)} ms${errors.join("")}`);
    }
    const role = node === leader ? "leader" : "follower";
    console.log(
      `${subject.name}, ${nodes.length} sites, ${role} at ${tripMs} ms: ${medians.join(", ")}`,
    );
  }
}

/** Writes keep arriving at both survivors, whether or not earlier ones have ended. */
async function untilWritten(
  sites: Sites,
  survivors: readonly number[],
  firstSecret: number,
): Promise<number> {
  const startMs = performance.now();
  const doneAt: number[] = [];
  for (let secret = firstSecret; doneAt[0] === undefined; secret += 3) {
    const waitedMs = performance.now() - startMs;
    if (waitedMs > 60_000) throw new Error("Writes did not resume within a minute.");
    for (const node of survivors) {
      void call(sites, node, "create", secret + node).then(
        (isDone) => isDone && doneAt.push(performance.now()),
      );
    }
    // At a fixed rate, the backlog of a long outage would prolong it.
    await pause(Math.max(writeEveryMs, waitedMs / 20));
  }
  return doneAt[0] - startMs;
}

/** Returns whether the call succeeded. */
async function call(
  sites: Sites,
  node: number,
  operation: "create" | "get" | "put",
  secret: number,
): Promise<boolean> {
  const order = orderAt(sites, node);
  return (await callerOf(order.endpoints.join(), order)(operation, secret)) === undefined;
}

function orderAt({ subject, access }: Sites, node: number): LoadOrder {
  return {
    access,
    face: subject.face,
    operation: "get",
    endpoints: [subject.nodes()[node]?.endpoint ?? ""],
    concurrency: 1,
    timeoutMs: 5_000,
    warmUpMs: 700,
    measuredMs: 1_800,
    secrets: { first: 0, count: secrets },
  };
}
