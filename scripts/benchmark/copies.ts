// The search of `access offboard` for copies, which reads every current value of a region.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { holdfastProgram } from "../../test/cli/run-holdfast.ts";
import { BenchRegion, regionName } from "./bench-region.ts";
import { fillStores } from "./fill-stores.ts";
import { secretName, valueBytes } from "./orders.ts";
import { timeCommand } from "./timed-command.ts";

const [known, goalMiB] = [100, 512];

/** Prints its figures. Returns the exit code: 1 if the goal is missed. */
export async function measureCopies(count: number): Promise<number> {
  await using region = await BenchRegion.open({ nodesPerRegion: 1 });
  await region.pauseFleet();
  await fillStores(region.configFiles(), { count, valueBytes });
  await region.resumeFleet(600_000);
  using client = region.client();
  const environment = region.fleet.environment(regionName);
  await client.createPrincipal({ principal: "user/leaver" });
  await client.putGrant({ holder: "user/leaver", level: "read", prefix: "bench/" });
  const { token = "" } = await client.createToken({ principal: "user/leaver" });
  using leaver = region.client(token);
  for (let at = 0; at < known; at += 1) {
    const { secretString } = await leaver.getSecretValue({ secretId: secretName(at) });
    await client.createSecret({ name: `copy/${at}`, secretString });
  }

  console.log(`${count} secrets, of which the leaver has read ${known}:`);
  const line = "access offboard user/leaver --dry-run -o json";
  const command = [process.execPath, holdfastProgram, ...line.split(" ")];
  const { stdout, mib } = timeCommand("access offboard", command, environment);
  const { Secrets, Problems } = JSON.parse(stdout) as Record<string, unknown[]>;
  assert.deepEqual([Problems, Secrets?.length], [[], 2 * known]);
  const status = readFileSync(`/proc/${(await region.leader()).pid}/status`, "utf8");
  const node = Math.round(Number(/VmHWM:\s*(\d+)/.exec(status)?.[1]) / 1024);
  console.log(`  the node: ${node} MiB (goal for each: ${goalMiB} MiB)`);
  return Math.max(node, mib) < goalMiB ? 0 : 1;
}
