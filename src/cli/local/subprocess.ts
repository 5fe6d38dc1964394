// The programs that the command line starts: the offline tools, which know the storage format, and
// the node itself.
import { spawn, type IOType } from "node:child_process";
import { fstatSync } from "node:fs";
import { constants } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import type { Command } from "commander";
import { type LaunchEvent, type LaunchOrder } from "../../contract/local/launch-order.ts";
import {
  offlineExitCodes,
  type BackedUpSecret,
  type OfflineOrder,
} from "../../contract/local/offline-order.ts";
import { asNodeJs } from "../../base/executable.ts";
import { compiledProgram, packageFolder } from "../../base/package-folder.ts";
import { SilentExit } from "../core/errors.ts";
import { formatOf } from "../core/output.ts";
import { looseText, nodeOptionsFor, nodeVariables } from "../../contract/local/node-options.ts";
import type { ArchivedLog } from "../../contract/audit-activity.ts";

/** The tool prints its own output and errors. Throws `SilentExit`. */
export async function runOffline(command: Command, order: OfflineOrder): Promise<void> {
  await run(order, formatOf(command), "inherit");
}

/** Like `runOffline`, but returns the tool's result, which it reads from a pipe. */
export async function callOffline<Kind extends keyof Results>(
  command: Command,
  order: OfflineOrder & { readonly kind: Kind },
): Promise<Results[Kind]> {
  return JSON.parse(await run(order, formatOf(command), "pipe")) as Results[Kind];
}

interface Results {
  readonly extract_secret: BackedUpSecret;
  readonly summarize_archive: readonly ArchivedLog[];
}

/** Passes on the descriptors of a shell's `<(…)`, which a child does not inherit by default. */
export function stdioFor(order: string, stdout: "inherit" | "pipe"): (IOType | number)[] {
  const named = Array.from(order.matchAll(/"\/(?:dev|proc\/self)\/fd\/(\d{1,3})"/g), ([, fd]) =>
    Number(fd),
  ).filter(isOpen);
  const more = Array.from({ length: Math.max(2, ...named) - 2 }, (_, index) =>
    named.includes(index + 3) ? index + 3 : ("ignore" as const),
  );
  return ["inherit", stdout, "inherit", ...more];
}

function isOpen(descriptor: number): boolean {
  try {
    fstatSync(descriptor);
    return true;
  } catch {
    return false;
  }
}

async function run(order: OfflineOrder, form: string, stdout: "inherit" | "pipe"): Promise<string> {
  const json = JSON.stringify(order);
  // The code cache of the tools is valid for the options of a node.
  const args = [...nodeOptionsFor(""), compiledProgram("node/offline/main"), json, form];
  const child = spawn(process.execPath, args, { ...asNodeJs, stdio: stdioFor(json, stdout) });
  const printed = child.stdout === null ? "" : text(child.stdout);
  // Ctrl-C reaches both: wait for the child to clean up.
  const wait = (): void => undefined;
  process.on("SIGINT", wait);
  try {
    const [exitCode] = await new Promise<readonly [number | null]>((resolve, reject) => {
      child.once("exit", (code) => {
        resolve([code]);
      });
      child.once("error", reject);
    });
    if (exitCode !== 0) throw new SilentExit(exitCode ?? offlineExitCodes.refused);
    return await printed;
  } finally {
    process.off("SIGINT", wait);
  }
}

const forwarded = ["SIGTERM", "SIGINT", "SIGHUP"] as const;

/**
 * Runs a node as a child process, because Node.js takes the options that a node needs only at
 * start-up. Signals are forwarded, the child's exit code becomes ours, and the child kills itself
 * when its IPC channel closes. Throws `SilentExit`, or what `onEvent` threw.
 */
export async function runServer(
  order: LaunchOrder,
  onEvent: (event: LaunchEvent) => Promise<void>,
): Promise<void> {
  // SIGUSR1 would open this process's inspector.
  process.on("SIGUSR1", () => undefined);
  const config = settingsFileOf(order);
  const child = spawn(
    process.execPath,
    [...nodeOptionsFor(config), join(packageFolder(), "dist/src/server/main.js"), "--launched"],
    {
      ...asNodeJs,
      stdio: ["inherit", "inherit", "inherit", "ipc"],
      env: { ...nodeEnvironment(config), HOLDFAST_DEV: order.dev ? "1" : undefined },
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
  if (exitCode !== 0) throw new SilentExit(exitCode);
}

function settingsFileOf(order: LaunchOrder): string {
  if (order.kind === "auto") return order.settings ?? "";
  return order.kind === "run" ? order.config : join(order.dataDir, "config.json");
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
  const trustsExtra = /"extraAuthorities"\s*:\s*"trusted"/i.test(looseText(config));
  if (!trustsExtra) dropped.push("NODE_EXTRA_CA_CERTS");
  const kept = Object.entries(env).filter(([name]) => !dropped.includes(name));
  return { ...nodeVariables, ...Object.fromEntries(kept) };
}
