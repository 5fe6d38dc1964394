// Runs the command line: in the test's process, unless the command needs one of its own.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { packageFolder } from "../../src/base/package-folder.ts";
import { runInProcess } from "./in-process.ts";

export const holdfastProgram = join(packageFolder(), "dist/src/cli/main.js");

export const inTerminal =
  "import os, pty, sys; sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))";

/** Without the profiles of the user who runs the tests. */
export const baseEnvironment = { PATH: process.env["PATH"], XDG_CONFIG_HOME: "/nonexistent" };

export interface RunOptions {
  readonly stdin?: string | undefined;
  /** In a pseudo-terminal, which merges standard error into standard output. */
  readonly onTerminal?: true | undefined;
  readonly environment?: Readonly<Record<string, string>>;
  readonly cwd?: string | undefined;
}

export interface Run {
  readonly exitCode: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs one command line to its end, with nothing on standard input unless told. */
export function runHoldfast(args: readonly string[], options: RunOptions): Promise<Run> {
  const { stdin = "", environment = {}, onTerminal } = options;
  const needsProcess =
    onTerminal === true ||
    options.cwd !== undefined ||
    args.some((word) => ["run", "agent", "server", "edit"].includes(word)) ||
    // Node.js itself reads these.
    ["HOME", "TMPDIR", "TZ", "NODE_OPTIONS"].some((name) => name in environment);
  return needsProcess
    ? spawnHoldfast(args, options)
    : runInProcess(args, { ...baseEnvironment, ...environment }, stdin);
}

async function spawnHoldfast(
  args: readonly string[],
  { stdin, environment, onTerminal, cwd }: RunOptions,
): Promise<Run> {
  const prefix = onTerminal === true ? ["python3", "-c", inTerminal] : [];
  const [program = "", ...words] = [...prefix, process.execPath, holdfastProgram, ...args];
  const child = spawn(program, words, {
    env: { ...baseEnvironment, ...environment },
    stdio: "pipe",
    cwd,
  });
  const stdout: Buffer[] = [];
  const stderr: Buffer[] = [];
  child.stdout.on("data", (chunk: Buffer) => stdout.push(chunk));
  child.stderr.on("data", (chunk: Buffer) => stderr.push(chunk));
  // A command that stops reading early closes the pipe: that is its good right.
  child.stdin.on("error", () => undefined);
  child.stdin.end(stdin ?? "");
  const [exitCode] = (await once(child, "close")) as [number | null];
  return {
    exitCode,
    stdout: Buffer.concat(stdout).toString(),
    stderr: Buffer.concat(stderr).toString(),
  };
}
