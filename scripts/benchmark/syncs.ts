// The delay and the cost of syncs, against the stand-in of Vercel, which enforces its limits.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { HoldfastClient } from "../../src/client/client.ts";
import { runHoldfast } from "../../test/cli/run-holdfast.ts";
import { serve, type Served } from "../../test/features/syncs/stand-ins/stand-in.ts";
import { VercelStandIn } from "../../test/features/syncs/stand-ins/vercel.ts";
import { BenchRegion, regionName } from "./bench-region.ts";
import { ownMemory, processorTime } from "./processor-time.ts";
import { median } from "./ratios.ts";

const goals = { delayMs: 2_000, idleShare: 0.02, idleMiB: 20 };
const variables = 100;
const maxTrials = 15;
/** Creating a sync takes up to ten requests, and Vercel allows 500 reads in a minute. */
const creationMs = 1_400;
/** The node rests this long before its idle cost is measured, and as long again meanwhile. */
const rest = { perSyncMs: 1_000, mostMs: 60_000 };

interface Bench {
  readonly region: BenchRegion;
  readonly client: HoldfastClient;
  readonly vercel: VercelStandIn;
  readonly served: Served;
}

/** Prints its figures. Returns the exit code: 1 if a goal is missed. */
export async function measureSyncs(count: number): Promise<number> {
  const vercel = new VercelStandIn();
  await using served = await serve(vercel);
  await using region = await BenchRegion.open({ nodesPerRegion: 1 });
  using client = region.client();
  const { url, ca: caCertificates } = served;
  await client.allowSyncDestination({ destination: "vercel", url, caCertificates });
  const bench = { region, client, vercel, served };
  // The first sync also loads the code, which is no cost of each further one.
  const isChangeMet = await measureChanges(bench, Math.min(count, maxTrials));
  const isIdleMet = await measureIdle(bench, count);
  const isSharedMet = await measureSharedValue(bench, count);
  return isChangeMet && isIdleMet && isSharedMet ? 0 : 1;
}

async function measureChanges(bench: Bench, trials: number): Promise<boolean> {
  const { client, served } = bench;
  const assignments = Array.from({ length: variables }, (_, at) => `V${at}=${randomUUID()}`);
  await type(bench, "env create large/ --yes");
  await type(bench, `set -e large/ ${assignments.join(" ")}`);
  await addSync(bench, "large");
  const delays: number[] = [];
  const counts: number[] = [];
  for (let trial = 0; trial < trials; trial += 1) {
    const [first, startMs] = [served.requests.length, performance.now()];
    await client.putSecretValue({ secretId: `large/V${trial}`, secretString: randomUUID() });
    await awaitCurrent(bench, "large/");
    const sent = served.requests.slice(first);
    delays.push((sent[0] ?? assert.fail("No request has arrived.")).at - startMs);
    counts.push(sent.filter(({ body }) => body !== "").length);
    // Changes within one second share a pass, and these are meant to be separate.
    await sleep(1_000);
  }
  const delayMs = median(delays);
  console.log(`${trials} changes of one of ${variables} variables:`);
  console.log(
    `  to the destination's first request: a median of ${Math.round(delayMs)} ms (goal: ${goals.delayMs} ms)`,
  );
  console.log(`  values written for each: ${[...new Set(counts)].join(" or ")} (goal: 1)`);
  return delayMs < goals.delayMs && counts.every((each) => each === 1);
}

async function measureIdle(bench: Bench, count: number): Promise<boolean> {
  await type(bench, "env create shared/ --yes");
  await type(bench, "set -e shared/ KEY=first");
  for (const name of listApps(count)) {
    await type(bench, `env create ${name}/ --include shared/ --share --yes`);
  }
  const { pid } = await bench.region.leader();
  const restMs = Math.min(count * rest.perSyncMs, rest.mostMs);
  const readMs = (): number => processorTime([pid])?.ofProcesses[0] ?? assert.fail("No /proc.");
  const observe = async (): Promise<{ share: number; mib: number }> => {
    await sleep(restMs);
    const startMs = readMs();
    await sleep(restMs);
    return { share: (readMs() - startMs) / restMs, mib: ownMemory(pid) };
  };
  const before = await observe();
  for (const name of listApps(count)) await Promise.all([addSync(bench, name), sleep(creationMs)]);
  const after = await observe();

  const share = after.share - before.share;
  const mib = after.mib - before.mib;
  const percent = (part: number): string => `${(100 * part).toFixed(2)}%`;
  console.log(`${count} idle syncs add:`);
  console.log(
    `  ${percent(share)} of one core to ${percent(before.share)} (goal: ${percent(goals.idleShare)})`,
  );
  console.log(
    `  ${mib.toFixed(1)} MiB to ${before.mib.toFixed(1)} MiB (goal: ${goals.idleMiB} MiB)`,
  );
  return share < goals.idleShare && mib < goals.idleMiB;
}

async function measureSharedValue(bench: Bench, count: number): Promise<boolean> {
  const { region, client, vercel, served } = bench;
  using reader = region.client();
  const [secretString, startMs] = [randomUUID(), performance.now()];
  await client.putSecretValue({ secretId: "shared/KEY", secretString });
  const reads = { all: 0, failed: 0 };
  const apps = listApps(count);
  while (apps.some((name) => vercel.values(name).get("KEY") !== secretString)) {
    assert.ok(performance.now() - startMs < 60_000 + count * 5_000, "The value has not arrived.");
    reads.all += 1;
    await reader.getSecretValue({ secretId: "large/V0" }).catch(() => (reads.failed += 1));
    await sleep(20);
  }
  const seconds = (performance.now() - startMs) / 1_000;
  for (const name of apps) await awaitCurrent(bench, `${name}/`);

  const throttled = served.requests.filter(({ status }) => status === 429).length;
  console.log(`A shared value reaches ${count} syncs to one team in ${seconds.toFixed(1)} s:`);
  console.log(`  requests over a rate limit: ${throttled} of ${served.requests.length} (goal: 0)`);
  console.log(`  failed reads of another client: ${reads.failed} of ${reads.all} (goal: 0)`);
  return throttled + reads.failed === 0;
}

function listApps(count: number): readonly string[] {
  return Array.from({ length: count }, (_, at) => `app${at}`);
}

async function type({ region }: Bench, line: string, stdin = ""): Promise<void> {
  const environment = region.fleet.environment(regionName);
  const { exitCode, stdout, stderr } = await runHoldfast(line.split(" "), { environment, stdin });
  assert.equal(exitCode, 0, stdout + stderr);
}

/** The environment and Vercel's project both have this name. */
async function addSync(bench: Bench, name: string): Promise<void> {
  const to = `--to vercel:acme/${name}/production --url ${bench.served.url}`;
  const line = `sync create web -e ${name}/ ${to} --credential-file - --yes`;
  await type(bench, line, bench.vercel.credential);
}

async function awaitCurrent({ client }: Bench, prefix: string): Promise<void> {
  for (;;) {
    const [{ state, cause } = {}] = (await client.listSyncs({ prefix })).syncs;
    if (state === "current") return;
    assert.equal(state, "pending", cause);
    await sleep(100);
  }
}
