// The search for copies in `access offboard` and `rotation check`, which reads every current value.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { Worker } from "node:worker_threads";
import { holdfastProgram } from "../../test/cli/run-holdfast.ts";
import { BenchRegion, regionName } from "./bench-region.ts";
import { fillStores } from "./fill-stores.ts";
import { secretName, valueBytes } from "./orders.ts";
import { timeCommand } from "./timed-command.ts";

const [known, goalMiB] = [100, 200];

/** Linux keeps no peak of RssAnon. A thread samples it, because a timed command blocks this one. */
const sampler = String.raw`
  const { parentPort, workerData } = require("node:worker_threads");
  let peak = 0;
  setInterval(() => {
    const status = require("node:fs").readFileSync(workerData, "utf8");
    peak = Math.max(peak, /RssAnon:\s*(\d+)/.exec(status)[1] / 1024);
  }, 20);
  parentPort.on("message", () => parentPort.postMessage(Math.round(peak)));`;

/** Prints its figures. Returns the exit code: 1 if the goal is missed. */
export async function measureCopies(count: number): Promise<number> {
  await using region = await BenchRegion.open({ nodesPerRegion: 1 });
  await region.pauseFleet();
  await fillStores(region.configFiles(), { count, valueBytes });
  await region.resumeFleet(600_000);
  // The first start recovers the fill's very large batches, which no running node writes.
  await region.pauseFleet();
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

  const login = { host: "127.0.0.1", username: "app", password: "the-first-password" };
  for (const name of ["web/db", "worker/db"]) {
    await client.createSecret({ name, secretString: JSON.stringify(login) });
  }
  const status = `/proc/${(await region.leader()).pid}/status`;
  const memory = (field: string): number =>
    Math.round(Number.parseInt(readFileSync(status, "utf8").split(`${field}:`)[1] ?? "") / 1024);
  const before = `${memory("RssAnon")} MiB; peak with mapped files ${memory("VmHWM")} MiB`;
  const sampling = new Worker(sampler, { eval: true, workerData: status });
  const timed = (name: string, rest: string) =>
    timeCommand(
      name,
      [process.execPath, holdfastProgram, ...`${name} ${rest}`.split(" ")],
      environment,
    );

  console.log(`${count} secrets, of which the leaver has read ${known}:`);
  const { stdout, mib } = timed("access offboard", "user/leaver --dry-run -o json");
  const { Secrets, Problems } = JSON.parse(stdout) as Record<string, unknown[]>;
  assert.deepEqual([Problems, Secrets?.length], [[], 2 * known]);
  const check = timed("rotation check", "web/db --function random-value");
  if (!check.stdout.includes("worker/db")) console.log("    It did not reach the newest secret.");
  sampling.postMessage("stop");
  const [node] = (await once(sampling, "message")) as [number];
  await sampling.terminate();
  console.log(`  the node before: ${before}`);
  console.log(
    `  its peak: ${node} MiB (goal: ${goalMiB} MiB); with mapped files ${memory("VmHWM")} MiB`,
  );
  return Math.max(node, mib) < goalMiB ? 0 : 1;
}
