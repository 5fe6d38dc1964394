// How long the command line takes to protect a region's existing secrets although its leader is
// killed meanwhile, to assess them, and to fail them over.
import assert from "node:assert/strict";
import { runHoldfast, type Run } from "../cli/run-holdfast.ts";
import { until } from "../system/test-region.ts";
import { home, other, type FarRegions } from "./far-regions.ts";
import { inLanes } from "./measure-link.ts";

interface ProtectTimes {
  readonly protectMs: number;
  readonly readinessMs: number;
  readonly failoverMs: number;
}

export async function measureProtect(far: FarRegions, secrets: number): Promise<ProtectTimes> {
  const nameOf = (number: number): string => `app/${number}`;
  const secretString = JSON.stringify({ username: "app", password: "x".repeat(32) });
  await inLanes(secrets, (number) =>
    far.client(home).createSecret({ name: nameOf(number), secretString }),
  );
  await far.client(other).regions("FollowIdentities", { region: home });

  const [protect] = await Promise.all([
    timed(far, home, ["protect", "--to", other]),
    killLeaderOnceThere(far, nameOf(Math.floor(secrets / 10))),
  ]);
  console.log(`${protect.stderr}${protect.stdout}`);
  assert.ok(protect.stdout.includes(`${secrets} of ${secrets} secrets`));
  const readiness = await timed(far, home, ["readiness", "--to", other]);
  console.log(readiness.stdout);

  await far.fleet.stop({ kind: "region", region: home }, "at_once");
  const failover = await timed(far, other, ["failover", "--from", home, "--to", other, "--yes"]);
  assert.ok(failover.stdout.includes(`: ${secrets}\n`), failover.stdout);
  return { protectMs: protect.ms, readinessMs: readiness.ms, failoverMs: failover.ms };
}

async function timed(
  far: FarRegions,
  region: string,
  words: readonly string[],
): Promise<Run & { readonly ms: number }> {
  const environment = far.fleet.environment(region);
  const began = performance.now();
  const run = await runHoldfast(["region", ...words], { environment });
  assert.equal(run.exitCode, 0, `${run.stderr}${run.stdout}`);
  return { ...run, ms: performance.now() - began };
}

async function killLeaderOnceThere(far: FarRegions, secretId: string): Promise<void> {
  const isThere = (): Promise<boolean> =>
    far
      .client(other)
      .describeSecret({ secretId })
      .then(
        () => true,
        () => false,
      );
  await until(`${secretId} is replicated`, isThere, 300_000);
  const { id } = await far.fleet.waitLeader(home);
  await far.fleet.kill(id, "SIGKILL");
  console.log(`Killed the leader ${id} once ${secretId} had arrived.`);
}
