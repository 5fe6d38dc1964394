// How long the command line takes to protect a region's existing secrets although its leader is
// killed meanwhile, to assess them, and to fail them over.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { loadavg } from "node:os";
import { runHoldfast, type Run } from "../cli/run-holdfast.ts";
import { home, other, type FarRegions } from "./far-regions.ts";
import { inLanes } from "./measure-link.ts";
import { until } from "../support/waiting.ts";

export async function measureProtect(far: FarRegions, secrets: number): Promise<void> {
  const nameOf = (number: number): string => `app/${number}`;
  const secretString = JSON.stringify({ username: "app", password: "x".repeat(32) });
  // The same token makes a retry safe when a busy machine lets a call time out.
  const create = (number: number): Promise<void> => {
    const request = { name: nameOf(number), secretString, clientRequestToken: randomUUID() };
    const isCreated = () => succeeds(far.client(home).createSecret(request));
    return until(`${request.name} is created`, isCreated);
  };
  await inLanes(secrets, create, 64);
  console.log(`Created ${secrets} secrets.`);
  await far.client(other).followIdentities({ region: home });

  const [protect] = await Promise.all([
    timed(far, home, ["protect", "--to", other]),
    killLeaderOnceThere(far, nameOf(Math.floor(secrets / 10))),
  ]);
  assert.ok(protect.stdout.includes(`${secrets} of ${secrets} secrets`));
  const standIn = ["region", "stand-in", "enable", home];
  await runHoldfast(standIn, { environment: far.fleet.environment(other) });
  await timed(far, home, ["readiness", "--to", other]);

  await far.fleet.stop({ kind: "region", region: home }, "at_once");
  const failover = await timed(far, other, ["failover", "--from", home, "--to", other, "--yes"]);
  assert.ok(failover.stdout.includes(`: ${secrets}\n`), failover.stdout);
}

async function timed(far: FarRegions, region: string, words: readonly string[]): Promise<Run> {
  const environment = far.fleet.environment(region);
  const began = performance.now();
  const run = await runHoldfast(["region", ...words], { environment });
  const seconds = ((performance.now() - began) / 1_000).toFixed(1);
  console.log(`${run.stderr}${run.stdout}`.trimEnd());
  console.log(`=> ${words[0]}: ${seconds} s, load average ${loadavg()[0]?.toFixed(1)}\n`);
  assert.equal(run.exitCode, 0);
  return run;
}

async function killLeaderOnceThere(far: FarRegions, secretId: string): Promise<void> {
  const isThere = () => succeeds(far.client(other).describeSecret({ secretId }));
  await until(`${secretId} is replicated`, isThere);
  const { id } = await far.fleet.waitLeader(home);
  await far.fleet.kill(id, "SIGKILL");
  console.log(`Killed the leader ${id} once ${secretId} had arrived.`);
}

function succeeds(call: Promise<unknown>): Promise<boolean> {
  return call.then(
    () => true,
    () => false,
  );
}
