// Runs a node as a child of this process, because Node.js takes the options that a node needs only
// at its start. The two live and die together: signals are passed on, the child's exit code becomes
// ours, and the child kills itself when its IPC channel closes.
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { constants } from "node:os";
import { join } from "node:path";
import { type LaunchEvent, type LaunchOrder, nodeOptions } from "../contract/local/launch-order.ts";
import { compiledProgram } from "../base/package-folder.ts";
import { OfflineFailure } from "./run-offline.ts";

const forwarded = ["SIGTERM", "SIGINT", "SIGHUP"] as const;

/** Resolves when the node has stopped. Throws `OfflineFailure`, or what `onEvent` threw. */
export async function runServer(
  order: LaunchOrder,
  onEvent: (event: LaunchEvent) => Promise<void>,
): Promise<void> {
  // SIGUSR1 would open this process's inspector.
  process.on("SIGUSR1", () => undefined);
  const config = order.kind === "run" ? order.config : join(order.dataDir, "config.json");
  const child = spawn(
    process.execPath,
    [...nodeOptions, compiledProgram("server/main"), "--launched"],
    {
      stdio: ["inherit", "inherit", "inherit", "ipc"],
      env: nodeEnvironment(config),
    },
  );
  for (const signal of forwarded) process.on(signal, () => child.kill(signal));
  let failure: Error | undefined;
  child.on("message", (event: LaunchEvent) => {
    onEvent(event).catch((error: unknown) => {
      failure ??= error as Error;
      child.kill("SIGTERM");
    });
  });
  // A child that has already ended reports why by its exit code.
  child.send(order, () => undefined);
  const exitCode = await new Promise<number>((resolve, reject) => {
    child.once("error", reject).once("exit", (code, signal) => {
      resolve(code ?? 128 + constants.signals[signal ?? "SIGKILL"]);
    });
  });
  if (failure !== undefined) throw failure;
  if (exitCode !== 0) throw new OfflineFailure(exitCode);
}

/**
 * The operator's shell has often sourced admin.env. The node must not inherit its credentials, nor
 * use them for S3 or KMS, nor trust more CAs than its configuration allows.
 */
function nodeEnvironment(config: string): NodeJS.ProcessEnv {
  const { env } = process;
  const dropped = ["HOLDFAST_TOKEN", "HOLDFAST_JOIN_TOKEN"];
  if (env["AWS_ACCESS_KEY_ID"]?.startsWith("HFKA") === true) {
    dropped.push("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_CA_BUNDLE");
    dropped.push("AWS_REGION", "AWS_DEFAULT_REGION");
  }
  if (!trustsExtraAuthorities(config)) dropped.push("NODE_EXTRA_CA_CERTS");
  const kept = Object.entries(env).filter(([name]) => !dropped.includes(name));
  // Disk syncs share these threads with DNS lookups and key derivation.
  return { UV_THREADPOOL_SIZE: "16", ...Object.fromEntries(kept) };
}

/** The node parses the file and reports what is wrong with it; this only looks for one setting. */
function trustsExtraAuthorities(config: string): boolean {
  try {
    const text = readFileSync(config, "latin1").replaceAll("\0", "");
    return /"extraAuthorities"\s*:\s*"trusted"/.test(text);
  } catch {
    return false;
  }
}
