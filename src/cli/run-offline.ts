// Starts the program that works on files: the command line itself does not know how data is kept.
import { spawn, type StdioOptions } from "node:child_process";
import { fstatSync } from "node:fs";
import { text } from "node:stream/consumers";
import type { Command } from "commander";
import {
  offlineExitCodes,
  type BackedUpSecret,
  type ExtractSecretOrder,
  type OfflineOrder,
} from "../contract/local/offline-order.ts";
import { compiledProgram } from "../base/package-folder.ts";
import type { GlobalOptions } from "./run-command.ts";

/** It did not do what it was asked to, and has said why. */
export class OfflineFailure extends Error {
  override readonly name = "OfflineFailure";
  readonly exitCode: number;

  constructor(exitCode: number) {
    super(`The offline program ended with ${exitCode}`);
    this.exitCode = exitCode;
  }
}

const program = compiledProgram("node/offline/main");

/** Resolves when it is done; it speaks to the terminal itself. Throws `OfflineFailure`. */
export async function runOffline(command: Command, order: OfflineOrder): Promise<void> {
  const { output } = command.optsWithGlobals<GlobalOptions>();
  await run(order, output, "inherit");
}

/** The same, for a result that comes back through a pipe. */
export async function askOffline(order: ExtractSecretOrder): Promise<BackedUpSecret> {
  return JSON.parse(await run(order, "json", "pipe")) as BackedUpSecret;
}

/** A shell's `<(…)` is a descriptor of this process, which a child does not get by itself. */
function stdioFor(order: string, stdout: "inherit" | "pipe"): StdioOptions {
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
  const child = spawn(process.execPath, [program, json, form], { stdio: stdioFor(json, stdout) });
  const printed = child.stdout === null ? "" : text(child.stdout);
  // Ctrl-C reaches both: the other one tidies up first, and this one waits for it.
  const wait = (): void => undefined;
  process.on("SIGINT", wait);
  try {
    const [exitCode] = await new Promise<readonly [number | null]>((resolve, reject) => {
      child.once("exit", (code) => {
        resolve([code]);
      });
      child.once("error", reject);
    });
    if (exitCode !== 0) throw new OfflineFailure(exitCode ?? offlineExitCodes.refused);
    return await printed;
  } finally {
    process.off("SIGINT", wait);
  }
}
