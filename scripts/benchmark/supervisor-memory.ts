// The benchmark starts its nodes directly. `holdfast server` adds a process, measured here.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { packageFolder } from "../../src/base/package-folder.ts";
import { ownMemory } from "./processor-time.ts";

/** V8 begins to release the garbage of the start after 30 seconds. */
const settleMs = 45_000;

/** In MiB, without mapped files. */
export async function supervisorMemory(home: string): Promise<number> {
  const program = join(packageFolder(), "dist/src/cli/main.js");
  const words = [
    "server",
    "dev",
    "--data-dir",
    join(home, "dev"),
    "--advertise",
    "127.0.0.1:27400",
  ];
  const child = spawn(process.execPath, [program, ...words], { stdio: "ignore" });
  await pause(settleMs);
  if (child.exitCode !== null) throw new Error(`holdfast ${words.join(" ")} failed.`);
  const memory = ownMemory(child.pid ?? 0);
  child.kill();
  await once(child, "exit");
  return memory;
}
