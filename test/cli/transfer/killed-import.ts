// An import that is killed while it writes.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { holdfastProgram } from "../run-holdfast.ts";
import type { TestRegion } from "./stores.ts";

/** Kills the command once the secret `name` exists. Returns whether it was still running. */
export async function killOnceWritten(
  region: TestRegion,
  name: string,
  args: readonly string[],
  environment: Readonly<Record<string, string>>,
): Promise<boolean> {
  const env = { ...region.environment, ...environment };
  const child = spawn(process.execPath, [holdfastProgram, ...args], { env, stdio: "ignore" });
  const exited = once(child, "exit");
  const exists = (): Promise<boolean> =>
    region.client.describeSecret({ secretId: name }).then(
      () => true,
      () => false,
    );
  while (child.exitCode === null && child.signalCode === null && !(await exists())) {
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  child.kill("SIGKILL");
  await exited;
  return child.signalCode === "SIGKILL";
}
