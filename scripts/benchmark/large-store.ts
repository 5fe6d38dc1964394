// How one node's work grows with its secrets: start, list, search, backup, import and memory.
import { execFile, spawnSync } from "node:child_process";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { performance } from "node:perf_hooks";
import { promisify } from "node:util";
import { packageFolder } from "../../src/base/package-folder.ts";
import type { HoldfastClient } from "../../src/client/client.ts";
import { BenchRegion, regionName } from "./bench-region.ts";
import { EtcdRegion } from "./etcd-region.ts";
import { fillStores } from "./fill-stores.ts";
import type { Reached } from "./goals.ts";
import { forgetLoopDelays, worstLoopDelay } from "./loop-delay.ts";
import { secretName, valueBytes } from "./orders.ts";
import { ownMemory, processorTime } from "./processor-time.ts";

const longMs = 600_000;
const pageSize = 100;
const importedSecrets = 2_000;
const run = promisify(execFile);

/** Prints each measurement as it completes. */
export async function measureLargeStore(secrets: number): Promise<Reached> {
  await using region = await BenchRegion.open({ nodesPerRegion: 1 });
  await region.pauseFleet();
  await timed(`fill with ${secrets} secrets of ${valueBytes} bytes`, () =>
    fillStores(region.configFiles(), { count: secrets, valueBytes }),
  );
  await timed("restart until the node answers", () => region.resumeFleet(longMs));
  const used = processorTime([pidOf(region)])?.ofProcesses[0];
  if (used !== undefined) report("processor time of that start", seconds(used));
  report("resident memory once it answers", mebibytes(residentMemory(region)));
  report("disk that the node's data take", mebibytes(diskSpace(region)));
  using client = region.client();
  await timed("the first page of ListSecrets", () => client.listSecrets({ maxResults: pageSize }));
  await timed("a read of one secret", () =>
    client.getSecretValue({ secretId: secretName(secrets - 1) }),
  );
  await timed("all names, page after page", () => listEverything(client));
  for (const [key, value] of [
    ["name", "bench/777"],
    ["tag-value", "team-42"],
  ] as const) {
    const search = { maxResults: pageSize, filters: [{ key, values: [value] }] };
    await timed(`the first page of a search by ${key}`, () => client.listSecrets(search));
  }
  const file = join(region.home, "large.backup");
  await forgetLoopDelays(region.members(), region.access);
  const backup = await timed("backup to a file", () => holdfast(region, "backup", "create", file));
  const backupStall = await worstLoopDelay(region.members(), region.access, "1");
  report("latest that the event loop was meanwhile", `${backupStall?.toFixed(0) ?? "-"} ms`);
  report("size of the backup", mebibytes(statSync(file).size / 2 ** 20));
  await timed(`import of ${importedSecrets} more secrets`, () => importMore(region));
  const memory = residentMemory(region);
  report("most resident memory of the node, with the files that it maps", mebibytes(memory));
  report("memory of its own at the end", mebibytes(ownMemory(pidOf(region))));
  await region.pauseFleet();
  const snapshot = await snapshotOfEtcd(region.home, secrets);
  await timed("verified restore of the backup", () => holdfast(region, "backup", "verify", file));
  return { backup: snapshot && backup / snapshot };
}

function report(what: string, figure: string): void {
  console.log(`  ${what}: ${figure}`);
}

/** Returns seconds. */
async function timed(what: string, work: () => Promise<unknown>): Promise<number> {
  const begun = performance.now();
  await work();
  const tookMs = performance.now() - begun;
  report(what, seconds(tookMs));
  return tookMs / 1_000;
}

async function importMore(region: BenchRegion): Promise<void> {
  const file = join(region.home, "more.json");
  const entries = Array.from({ length: importedSecrets }, (_, at) => [at, "x".repeat(100)]);
  writeFileSync(file, JSON.stringify(Object.fromEntries(entries)));
  await holdfast(region, "import", file, "--prefix", "imported/", "--yes");
}

/** Seconds for `etcdctl snapshot save` of as many keys. Undefined without etcd and etcdctl. */
async function snapshotOfEtcd(home: string, secrets: number): Promise<number | undefined> {
  if (spawnSync("etcdctl", ["version"]).status !== 0) return undefined;
  await using etcd = await EtcdRegion.open(home, { count: 1 });
  if (etcd === undefined) return undefined;
  await etcd.fill(secrets);
  const { endpoint } = await etcd.leader();
  const words = ["--endpoints", endpoint, "snapshot", "save", join(home, "etcd.snapshot")];
  return await timed("etcd's snapshot of as many keys", () => run("etcdctl", words));
}

async function listEverything(client: HoldfastClient): Promise<void> {
  let nextToken: string | undefined;
  do {
    ({ nextToken } = await client.listSecrets({ maxResults: pageSize, nextToken }));
  } while (nextToken !== undefined);
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(ms < 1000 ? 3 : 1)} s`;
}

function mebibytes(count: number): string {
  return `${count.toFixed(0)} MiB`;
}

/** The peak resident memory of the node's process, in MiB. */
function residentMemory(region: BenchRegion): number {
  const pid = pidOf(region);
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  return Number(/^VmHWM:\s+(\d+) kB$/m.exec(status)?.[1] ?? Number.NaN) / 1_024;
}

function diskSpace(region: BenchRegion): number {
  const folder = dirname(region.configFiles()[0] ?? "");
  const files = readdirSync(folder, { recursive: true, withFileTypes: true });
  const sizes = files
    .filter((each) => each.isFile())
    .map(({ parentPath, name }) => statSync(join(parentPath, name)).size);
  return sizes.reduce((sum, size) => sum + size, 0) / 2 ** 20;
}

async function holdfast(region: BenchRegion, ...words: readonly string[]): Promise<void> {
  const program = join(packageFolder(), "dist/src/cli/main.js");
  const env = { ...process.env, ...region.fleet.environment(regionName) };
  await run(process.execPath, [program, ...words], { env, timeout: longMs });
}

function pidOf(region: BenchRegion): number {
  return region.nodes()[0]?.pid ?? 0;
}
