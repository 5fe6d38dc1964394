// What a node costs that holds a million secrets: its restart, its memory, its backup.
import { execFile } from "node:child_process";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { performance } from "node:perf_hooks";
import { promisify } from "node:util";
import type { HoldfastClient } from "../../src/client/client.ts";
import { BenchRegion, regionName } from "./bench-region.ts";
import { fillStores } from "./fill-stores.ts";
import { largeCount, type Reached } from "./goals.ts";
import { forgetLoopDelays, worstLoopDelay } from "./loop-delay.ts";
import { secretName, valueBytes } from "./orders.ts";
import { ownMemory, processorTime } from "./processor-time.ts";

const longMs = 600_000;
const pageSize = 100;
const run = promisify(execFile);

/** Prints its figures as they come. */
export async function measureLargeStore(secrets: number): Promise<Reached> {
  await using region = await BenchRegion.open({ nodesPerRegion: 1 });
  const tell = (what: string, figure: string): void => {
    console.log(`  ${what}: ${figure}`);
  };
  const timed = async (what: string, work: () => Promise<unknown>): Promise<number> => {
    const begun = performance.now();
    await work();
    const tookMs = performance.now() - begun;
    tell(what, seconds(tookMs));
    return tookMs / 1_000;
  };
  await region.pauseFleet();
  await timed(`fill with ${secrets} secrets of ${valueBytes} bytes`, () =>
    fillStores(region.configFiles(), { count: secrets, valueBytes }),
  );
  const restart = await timed("restart until the node answers", () => region.resumeFleet(longMs));
  const used = processorTime([region.nodes()[0]?.pid ?? 0])?.ofProcesses[0];
  if (used !== undefined) tell("processor time of that start", seconds(used));
  tell("resident memory once it answers", mebibytes(residentMemory(region)));
  const disk = diskSpace(region);
  tell("disk that the node's data take", mebibytes(disk));
  using client = region.client();
  await timed("the first page of ListSecrets", () => client.listSecrets({ maxResults: pageSize }));
  await timed("a read of one secret", () =>
    client.getSecretValue({ secretId: secretName(secrets - 1) }),
  );
  const listAll = await timed("all names, page after page", () => listEverything(client));
  const file = join(region.home, "large.backup");
  await forgetLoopDelays(region.members(), region.access);
  const backup = await timed("backup to a file", () => holdfast(region, "backup", "create", file));
  const backupStall = await worstLoopDelay(region.members(), region.access, "1");
  tell("latest that the event loop was meanwhile", `${backupStall?.toFixed(0) ?? "-"} ms`);
  tell("size of the backup", mebibytes(statSync(file).size / 2 ** 20));
  await timed("verified restore of the backup", () => holdfast(region, "backup", "verify", file));
  const memory = residentMemory(region);
  tell("most resident memory of the node, with the files that it maps", mebibytes(memory));
  tell("memory of its own at the end", mebibytes(ownMemory(region.nodes()[0]?.pid ?? 0)));
  const reached = { restart, memory, disk, listAll, backup, backupStall };
  return secrets < largeCount ? {} : reached;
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

/** The most that the node's process has ever held at once. */
function residentMemory(region: BenchRegion): number {
  const pid = region.nodes()[0]?.pid ?? 0;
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
  const program = join(import.meta.dirname, "../../src/cli/main.js");
  const env = { ...process.env, ...region.fleet.environment(regionName) };
  await run(process.execPath, [program, ...words], { env, timeout: longMs });
}
