// The time and memory of `server restore --new-keys`, beside those of a plain restore.
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import { loadConfiguration } from "../../src/node/config/config.ts";
import { BenchRegion, regionName } from "./bench-region.ts";
import { fillStores } from "./fill-stores.ts";
import { valueBytes } from "./orders.ts";
import { ownMemory } from "./processor-time.ts";

const program = join(import.meta.dirname, "../../src/cli/main.js");
const maxMiB = 512;

/** Returns the exit code: 1 if the conversion needs more than 512 MiB. */
export async function measureNewKeys(count: number): Promise<number> {
  await using region = await BenchRegion.open({ nodesPerRegion: 1 });
  await region.pauseFleet();
  await fillStores(region.configFiles(), { count, valueBytes });
  await region.resumeFleet(600_000);
  const file = join(region.home, "large.hfb");
  const env = { ...process.env, ...region.fleet.environment(regionName) };
  await promisify(execFile)(process.execPath, [program, "backup", "create", file], { env });
  await region.pauseFleet();
  const { rootKeyFile = "" } = loadConfiguration(region.configFiles()[0] ?? "");
  const [source, dataDir] = [[file, "--unseal-file", rootKeyFile], join(region.home, "restored")];
  console.log(`${count} secrets of ${valueBytes} bytes, until the data is in place:`);
  const memory = await restore("with --new-keys", [...source, "--new-keys"], dataDir);
  await restore("with the same keys", source, dataDir);
  return memory <= maxMiB ? 0 : 1;
}

/** Returns the peak of the node's own memory, in MiB. */
async function restore(label: string, words: readonly string[], dataDir: string): Promise<number> {
  const flags = ["--data-dir", dataDir, "--advertise", `127.77.${process.pid % 250}.1`];
  const begun = performance.now();
  const child = spawn(process.execPath, [program, "server", "restore", ...words, ...flags], {
    stdio: ["ignore", "ignore", "inherit"],
  });
  const closed = once(child, "close");
  let [own, resident] = [0, 0];
  while (!existsSync(join(dataDir, "data", "db"))) {
    if (child.exitCode !== null) throw new Error(`The restore exited with ${child.exitCode}`);
    const node = Number(readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, "utf8"));
    if (node > 0) {
      own = Math.max(own, ownMemory(node));
      resident =
        Number(/^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${node}/status`, "utf8"))?.[1]) / 1_024;
    }
    await pause(50);
  }
  const seconds = (performance.now() - begun) / 1_000;
  console.log(
    `  ${label}: ${seconds.toFixed(1)} s, ${own.toFixed(0)} MiB of its own, ${resident.toFixed(0)} MiB with mapped files`,
  );
  child.kill();
  await closed;
  rmSync(dataDir, { recursive: true });
  return own;
}
