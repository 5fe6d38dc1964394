// `npm run campaign -- import`: imports many secrets from a real Vault into a node with the default
// rate limits, and measures the command. Then kills a second import half way, and runs it again.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { availableParallelism, loadavg } from "node:os";
import { Command } from "commander";
import { wholeNumber } from "../../../src/cli/core/command.ts";
import { forEach } from "../../../src/cli/transfer/pacer.ts";
import { runHoldfast } from "../run-holdfast.ts";
import { killOnceWritten } from "./killed-import.ts";
import { startRegion, startVault, vaultProgram } from "./stores.ts";

const bounds = { secrets: 10_000, seconds: 60, mebibytes: 300 };
const reportUsage = `process.on("exit",()=>console.error("usage",JSON.stringify(process.resourceUsage())))`;

const { secrets } = new Command("npm run campaign -- import")
  .option("--secrets <count>", "how many secrets to import", wholeNumber, bounds.secrets)
  .parse()
  .opts<{ secrets: number }>();
const program = vaultProgram.places.find((place) => existsSync(place));
assert.ok(program !== undefined, `vault is missing: ${vaultProgram.install}`);
await measure(program);

async function measure(binary: string): Promise<void> {
  await using vault = await startVault(binary);
  await using region = await startRegion({});
  const paths = Array.from({ length: secrets }, (_, at) => `team-${at % 100}/app-${at}`).sort();
  await forEach(paths, async (path) => {
    const fields = { username: path, password: crypto.randomUUID(), url: "x".repeat(150) };
    await vault.call("POST", `secret/data/${path}`, { ["data"]: fields });
  });
  const argsFor = (prefix: string) => ["import", "vault:secret", "--prefix", prefix, "--yes"];
  const holdfast = async (args: readonly string[], more = {}) => {
    const environment = { ...region.environment, ...vault.environment, ...more };
    const run = await runHoldfast(args, { environment });
    assert.equal(run.exitCode, 0, run.stderr);
    return run;
  };

  const start = performance.now();
  const NODE_OPTIONS = `--import=data:text/javascript,${encodeURIComponent(reportUsage)}`;
  const { stdout, stderr } = await holdfast(argsFor("whole/"), { NODE_OPTIONS });
  const seconds = (performance.now() - start) / 1_000;
  const usage = JSON.parse(/^usage (.*)/m.exec(stderr)?.[1] ?? "") as NodeJS.ResourceUsage;
  const mebibytes = usage.maxRSS / 1_024;
  const cpuSeconds = (usage.userCPUTime + usage.systemCPUTime) / 1e6;
  console.log(stdout.trim());
  console.log(
    `${seconds.toFixed(1)} s, ${cpuSeconds.toFixed(1)} s of CPU, ${mebibytes.toFixed(0)} MiB at ` +
      `the peak; load ${loadavg()[0]?.toFixed(1) ?? ""} on ${availableParallelism()} cores`,
  );

  const middle = `killed/${paths[Math.floor(secrets / 2) - 1] ?? ""}`;
  assert.ok(await killOnceWritten(region, middle, argsFor("killed/"), vault.environment));
  console.log(
    `After a kill: ${/^Plan: .*/m.exec((await holdfast(argsFor("killed/"))).stderr)?.[0] ?? ""}`,
  );
  const exported = async (prefix: string) =>
    (await holdfast(["export", "-", "--format", "json", "--prefix", prefix])).stdout;
  assert.ok((await exported("killed/")) === (await exported("whole/")), "The results differ");
  console.log("The resumed import has the same result.");
  assert.ok(mebibytes <= bounds.mebibytes, JSON.stringify(bounds));
  // The tests run a smaller import, and assert no duration.
  if (secrets >= bounds.secrets) assert.ok(seconds <= bounds.seconds, JSON.stringify(bounds));
}
