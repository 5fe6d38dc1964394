// One run of the program: its output, the signals that it gets, and how it is stopped.
import { execFileSync, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { closeSync, constants, fstatSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { isatty } from "node:tty";
import { readFailure } from "../../base/text-file.ts";
import { CommandError } from "../core/errors.ts";
import { stdioFor } from "../local/subprocess.ts";
import type { Variables } from "./environment.ts";
import { Masker } from "./masking.ts";
import { isInForeground, signalProcess, survivors } from "./processes.ts";

export interface Launch {
  readonly argv: readonly string[];
  readonly environment: Variables;
  /** What to mask in output that does not go to a terminal. */
  readonly patterns: readonly Buffer[];
}

/** An exit code, or the signal that ended the program. */
export type Ending = number | NodeJS.Signals;

class StartError extends CommandError {
  override readonly exitCode: number;
  readonly hint = "Check the program's name, its permissions and PATH.";

  constructor(program: string, error: unknown) {
    const code = readFailure(error);
    super(`Cannot run "${program}": ${code === "ENOENT" ? "not found" : code}`);
    // As shells do.
    this.exitCode = code === "ENOENT" ? 127 : 126;
  }
}

/** A terminal sends these to the whole foreground process group. */
const terminalSignals: readonly NodeJS.Signals[] = ["SIGINT", "SIGQUIT", "SIGWINCH"];
/** After the program has exited, what it left running may keep a pipe open. */
const afterExit = { waitMs: 1_000, bytes: 2 * 1024 * 1024 };
const tickMs = 20;

export class Child {
  /** Resolves when the program has exited and its output has been passed on. */
  readonly ended: Promise<Ending>;
  readonly #process: ChildProcess;
  readonly #pid: number;
  /** On a terminal it stays in our process group, so that job control and /dev/tty work. */
  static readonly #hasOwnGroup = ![0, 1, 2].some(isatty);

  /** Rejects with a `CommandError`. */
  static async start({ argv, environment, patterns }: Launch): Promise<Child> {
    const [program = "", ...args] = argv;
    // Node.js makes a pipe non-blocking on first use, and spawning undoes that for the child.
    const targets = [process.stdout, process.stderr];
    const masked = targets.filter(({ fd }) => patterns.length > 0 && !isatty(fd));
    // One pipe for both keeps the order of the lines after 2>&1.
    const isMerged = masked.length === 2 && isSameFile(1, 2);
    const pipes = openPipes(isMerged ? 1 : masked.length);
    const stdio = stdioFor(JSON.stringify(argv), "inherit");
    for (const [at, { fd }] of masked.entries()) {
      stdio[fd] = pipes[isMerged ? 0 : at]?.write ?? "pipe";
    }
    try {
      const child = spawn(program, args, { env: environment, stdio, detached: Child.#hasOwnGroup });
      await once(child, "spawn");
      const relays = masked.flatMap((target, at) => {
        const fd = pipes[at]?.read;
        const source =
          fd === undefined ? child.stdio[target.fd] : new Socket({ fd, writable: false });
        return source === null ? [] : [{ source, target, masker: new Masker(patterns) }];
      });
      return new Child(child, relays);
    } catch (error) {
      throw new StartError(program, error);
    } finally {
      for (const { write } of pipes) closeSync(write);
    }
  }

  private constructor(child: ChildProcess, relays: readonly Relay[]) {
    this.#process = child;
    this.#pid = child.pid ?? Number.NaN;
    const exit = once(child, "exit") as Promise<[number | null, NodeJS.Signals | null]>;
    const relayed = relays.map((each) => relay(each, () => this.hasExited));
    this.ended = Promise.all([exit, ...relayed]).then(([[code, signal]]) => signal ?? code ?? 1);
  }

  get hasExited(): boolean {
    return (this.#process.exitCode ?? this.#process.signalCode) !== null;
  }

  /** Passes on a signal that the wrapper received, unless the terminal has delivered it too. */
  forward(signal: NodeJS.Signals): void {
    if (Child.#hasOwnGroup) signalProcess(-this.#pid, signal);
    else if (!(terminalSignals.includes(signal) && isInForeground())) this.#process.kill(signal);
  }

  /** Ends the program and what it has started, so that its successor finds their ports free. */
  async stop(timeoutMs: number): Promise<void> {
    let pids = survivors([this.#pid], this.#pid);
    for (const [signal, waitMs] of [
      ["SIGTERM", timeoutMs],
      ["SIGKILL", afterExit.waitMs],
    ] as const) {
      for (const pid of pids) signalProcess(pid, signal);
      const deadline = performance.now() + waitMs;
      while (pids.length > 0 && performance.now() < deadline) {
        await sleep(tickMs);
        pids = survivors(pids, this.#pid);
      }
    }
    // For a system whose processes cannot be listed.
    this.#process.kill("SIGTERM");
    const timer = setTimeout(() => this.#process.kill("SIGKILL"), timeoutMs);
    await this.ended;
    clearTimeout(timer);
  }
}

interface Relay {
  readonly source: Readable;
  readonly target: NodeJS.WriteStream;
  readonly masker: Masker;
}

/** A slow reader slows the program down, and one that has gone closes the program's pipe too. */
async function relay({ source, target, masker }: Relay, hasExited: () => boolean): Promise<void> {
  const left = { ...afterExit };
  let isWriting = false;
  const timer = setInterval(() => {
    if (hasExited() && !isWriting) left.waitMs -= 10 * tickMs;
    if (left.waitMs < 0) source.destroy();
  }, 10 * tickMs);
  const write = (bytes: Buffer): Promise<unknown> =>
    new Promise((resolve) => target.write(bytes, resolve));
  const ignore = (): void => undefined;
  target.on("error", ignore);
  try {
    for await (const chunk of source as AsyncIterable<Buffer>) {
      isWriting = true;
      if ((await write(masker.push(chunk))) instanceof Error) return;
      isWriting = false;
      if (hasExited()) left.bytes -= chunk.length;
      if (left.bytes < 0) break;
    }
  } catch {
    // The timer has closed the pipe.
  } finally {
    clearInterval(timer);
  }
  if (!((await write(masker.end())) instanceof Error)) target.off("error", ignore);
}

/**
 * Real pipes, or none if they cannot be made. Node.js would give the child sockets, and a program
 * that opens /dev/stdout fails on a socket.
 */
function openPipes(count: number): { readonly read: number; readonly write: number }[] {
  if (count === 0) return [];
  for (const parent of [tmpdir(), "/dev/shm"]) {
    let folder: string | undefined;
    try {
      const made = (folder = mkdtempSync(join(parent, "holdfast-run-")));
      const paths = Array.from({ length: count }, (_, at) => join(made, String(at)));
      execFileSync("mkfifo", paths, { stdio: "ignore", timeout: 5_000 });
      return paths.map((path) => ({
        read: openSync(path, constants.O_RDONLY | constants.O_NONBLOCK),
        write: openSync(path, constants.O_WRONLY),
      }));
    } catch {
      // The file system is read-only, or there is no mkfifo.
    } finally {
      if (folder !== undefined) rmSync(folder, { recursive: true });
    }
  }
  return [];
}

function isSameFile(one: number, other: number): boolean {
  const [first, second] = [fstatSync(one), fstatSync(other)];
  return first.ino !== 0 && first.ino === second.ino && first.dev === second.dev;
}
