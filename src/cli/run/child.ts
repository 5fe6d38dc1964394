// One run of the program: its output, the signals that it gets, and how it is stopped.
import { spawn, type ChildProcess, type IOType } from "node:child_process";
import { once } from "node:events";
import { closeSync, fstatSync } from "node:fs";
import { Socket } from "node:net";
import { constants } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { isatty } from "node:tty";
import { printErr } from "../../base/terminal.ts";
import { readFailure } from "../../base/text-file.ts";
import { CommandError } from "../core/errors.ts";
import { tryToExec } from "./exec.ts";
import { withInheritedBytes, type Invocation } from "./inheritance.ts";
import {
  isInForeground,
  isInSameGroup,
  keepOutputBlocking,
  signalProcess,
  survivors,
} from "./processes.ts";
import { openPipes, relay, type Relay, type Relayed } from "./relay.ts";
import { Sentinel } from "./sentinel.ts";

export interface Launch extends Invocation {
  /** What to mask in output that does not go to a terminal. */
  readonly patterns: readonly string[];
  /** Called at the end of a masked standard output that may be data. Absent for a known log. */
  readonly onOutput: ((relayed: Relayed) => void) | undefined;
  /** The descriptors above 2 that the wrapper inherited. */
  readonly descriptors: readonly number[];
  /** The wrapper stays, and signals all that the program starts. Otherwise it imitates `env`. */
  readonly isSupervised: boolean;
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

export const terminating: readonly NodeJS.Signals[] = [
  "SIGTERM",
  "SIGINT",
  "SIGQUIT",
  "SIGHUP",
  "SIGABRT",
];
export const forwarded = [
  ...terminating,
  ...(["SIGUSR1", "SIGUSR2", "SIGALRM", "SIGWINCH", "SIGPWR", "SIGXCPU", "SIGVTALRM"] as const),
].filter((signal) => signal in constants.signals);
/** A terminal sends these to the whole foreground process group. */
const terminalSignals: readonly NodeJS.Signals[] = ["SIGINT", "SIGQUIT", "SIGWINCH"];
const afterKillMs = 1_000;
const tickMs = 20;

/** Returns only if the program has to be a child process. */
export function replaceProcess(launch: Launch): void {
  if (launch.isSupervised || maskedStreams(launch).length > 0) return;
  tryToExec(withInheritedBytes(launch), launch.descriptors);
}

function maskedStreams({ patterns }: Launch): readonly number[] {
  return [1, 2].filter((fd) => patterns.length > 0 && !isatty(fd));
}

export class Child {
  /** Resolves when the program has exited and its output has been passed on. */
  readonly ended: Promise<Ending>;
  readonly #process: ChildProcess;
  readonly #pid: number;
  readonly #sentinel: Sentinel;
  readonly #hasOwnGroup: boolean;

  /** Rejects with a `CommandError`. */
  static async start(launch: Launch): Promise<Child> {
    const { patterns, descriptors, isSupervised } = launch;
    const invocation = withInheritedBytes(launch);
    const masked = maskedStreams(launch);
    // On a terminal it stays in our process group, so that job control and /dev/tty work.
    const detached = isSupervised && ![0, 1, 2].some(isatty);
    const sentinel = await Sentinel.start({ signals: forwarded, descriptors, detached });
    keepOutputBlocking();
    // One pipe for both keeps the order of the lines after 2>&1. Such an output is a log.
    const isMerged = masked.length === 2 && isSameFile(1, 2);
    const onOutput = isMerged ? undefined : launch.onOutput;
    const pipes = openPipes(isMerged ? 1 : masked.length);
    const stdio = streamsFor(masked, pipes, descriptors);
    const [program = "", ...args] = invocation.argv;
    try {
      const child = spawn(program, args, { env: invocation.environment, stdio, detached });
      if (child.pid !== undefined) sentinel.killWithWrapper(detached ? -child.pid : child.pid);
      await once(child, "spawn");
      const relays = masked.flatMap((target, at) => {
        const fd = pipes[at]?.read;
        const source = fd === undefined ? child.stdio[target] : new Socket({ fd, writable: false });
        const onEnd = target === 1 ? onOutput : undefined;
        return source instanceof Socket ? [{ source, target, patterns, onEnd }] : [];
      });
      return new Child(child, { relays, sentinel, hasOwnGroup: detached });
    } catch (error) {
      sentinel[Symbol.dispose]();
      throw new StartError(program, error);
    } finally {
      for (const { write } of pipes) closeSync(write);
    }
  }

  private constructor(
    child: ChildProcess,
    {
      relays,
      sentinel,
      hasOwnGroup,
    }: { relays: readonly Relay[]; sentinel: Sentinel; hasOwnGroup: boolean },
  ) {
    this.#process = child;
    this.#pid = child.pid ?? Number.NaN;
    this.#sentinel = sentinel;
    this.#hasOwnGroup = hasOwnGroup;
    const exit = once(child, "exit").finally(() => {
      sentinel[Symbol.dispose]();
    }) as Promise<[number | null, NodeJS.Signals | null]>;
    const relayed = relays.map((each) => relay(each, exit));
    this.ended = Promise.all([exit, ...relayed]).then(([[code, signal], ...failures]) => {
      const failure = failures.find((each) => each !== undefined);
      if (failure === undefined) return signal ?? code ?? 1;
      printErr(`holdfast: Cannot write the program's output: ${failure}.\n`);
      return signal ?? Math.max(code ?? 1, 1);
    });
  }

  get hasExited(): boolean {
    return (this.#process.exitCode ?? this.#process.signalCode) !== null;
  }

  /** Passes on a signal that the wrapper received, unless the program has received it too. */
  async forward(signal: NodeJS.Signals): Promise<void> {
    if (this.#hasOwnGroup) {
      signalProcess(-this.#pid, signal);
      return;
    }
    const wasToGroup =
      (await this.#sentinel.hasReceived(signal)) ??
      (terminalSignals.includes(signal) && isInForeground());
    if (!wasToGroup || !isInSameGroup(this.#pid)) this.#process.kill(signal);
  }

  /** Ends the program and what it has started, so that its successor finds their ports free. */
  async stop(timeoutMs: number): Promise<void> {
    let pids = survivors([this.#pid], this.#pid);
    for (const [signal, waitMs] of [
      ["SIGTERM", timeoutMs],
      ["SIGKILL", afterKillMs],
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

/** A single pipe serves all the masked streams. */
function streamsFor(
  masked: readonly number[],
  pipes: ReturnType<typeof openPipes>,
  descriptors: readonly number[],
): (IOType | number)[] {
  return Array.from({ length: Math.max(2, ...descriptors) + 1 }, (_, fd) => {
    if (masked.includes(fd)) return (pipes[masked.indexOf(fd)] ?? pipes[0])?.write ?? "pipe";
    return fd <= 2 || descriptors.includes(fd) ? fd : "ignore";
  });
}

function isSameFile(one: number, other: number): boolean {
  const [first, second] = [fstatSync(one), fstatSync(other)];
  return first.ino !== 0 && first.ino === second.ino && first.dev === second.dev;
}
