// Nodes that are started, written to and killed, again and again, each on its own data that stays:
// with nothing but their process gone, or with the power, which takes what was not synced. Most of
// what a process costs comes before it does anything, so several nodes share one, and die with it.
import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import type { Random } from "../random.ts";
import { cutPower } from "../power-cut.ts";
import { Ledger } from "./ledger.ts";
import { toldIn } from "./telling.ts";

export interface CrashChoices {
  readonly home: string;
  /** Of nodes: one process that is killed is as many as it held. */
  readonly crashes: number;
  readonly random: Random;
  /** The preloaded library: with it each crash is a power cut. */
  readonly powerCutsWith?: string | undefined;
  readonly onProgress: (done: number) => void;
}

export interface CrashReport {
  readonly processes: number;
  readonly crashes: number;
  readonly lostBytes: number;
  readonly ledgers: readonly Ledger[];
  /** A sentence for everything that was lost, came back, or was another. */
  readonly complaints: readonly string[];
}

const nodesInProcess = 5;
/** Of so many processes one is killed at any moment of its start. */
const earlyOneIn = 6;
const startsWithinMs = 600;
/** The others are killed when they have told at most this much, however fast the machine is. */
const linesMost = 80 * nodesInProcess;

/** Ends with the data closed in order. Stops at the first contradiction, and leaves it as it is. */
export async function runCrashes(choices: CrashChoices): Promise<CrashReport> {
  const { home, random, crashes, powerCutsWith, onProgress } = choices;
  const ledgers = Array.from({ length: nodesInProcess }, () => new Ledger());
  const sums = { processes: 0, crashes: 0, lostBytes: 0 };
  while (sums.crashes < crashes) {
    const life = startLife(choices, sums.processes);
    if (random.below(earlyOneIn) === 0) life.endAfterMs("SIGKILL", random.below(startsWithinMs));
    else life.endAfterLines("SIGKILL", 1 + random.below(linesMost));
    const complaints = await lastWords(life, ledgers);
    sums.processes += 1;
    sums.crashes += nodesInProcess;
    if (complaints.length > 0) return { ...sums, ledgers, complaints };
    if (powerCutsWith !== undefined) {
      const { lostBytes } = cutPower(dataIn(home), syncedIn(home), random.next);
      sums.lostBytes += lostBytes;
    }
    onProgress(sums.crashes);
  }
  const last = startLife(choices, sums.processes);
  last.endAfterLines("SIGTERM", linesMost);
  return { ...sums, ledgers, complaints: await lastWords(last, ledgers) };
}

/** A folder for each node. */
export function dataIn(home: string): string {
  return join(home, "data");
}

function syncedIn(home: string): string {
  return join(home, "synced");
}

interface Life {
  readonly child: ChildProcess;
  readonly output: () => string;
  readonly errors: () => string;
  readonly endAfterMs: (signal: NodeJS.Signals, ms: number) => void;
  readonly endAfterLines: (signal: NodeJS.Signals, lines: number) => void;
}

function startLife({ home, random, powerCutsWith }: CrashChoices, number: number): Life {
  const numbers = [nodesInProcess, number, random.below(2 ** 31)].map(String);
  const program = join(import.meta.dirname, "life.ts");
  const child = spawn(process.execPath, [program, dataIn(home), ...numbers], {
    stdio: ["ignore", "pipe", "pipe"],
    env:
      powerCutsWith === undefined
        ? {}
        : { LD_PRELOAD: powerCutsWith, HOLDFAST_FAULT_SYNCED: syncedIn(home) },
  });
  const output: string[] = [];
  const errors: string[] = [];
  child.stdout.setEncoding("utf8").on("data", (text: string) => output.push(text));
  child.stderr.setEncoding("utf8").on("data", (text: string) => errors.push(text));
  return {
    child,
    output: () => output.join(""),
    errors: () => errors.join(""),
    endAfterMs: (signal, ms) => {
      setTimeout(() => child.kill(signal), ms);
    },
    endAfterLines: (signal, lines) => {
      let left = lines;
      child.stdout.on("data", (text: string) => {
        const isOver = left <= 0;
        left -= text.split("\n").length - 1;
        if (left <= 0 && !isOver) child.kill(signal);
      });
    },
  };
}

/** Waits for its end, and takes all that its nodes have told. */
async function lastWords(
  { child, output, errors }: Life,
  ledgers: readonly Ledger[],
): Promise<readonly string[]> {
  await once(child, "close");
  const complaints = toldIn(output()).flatMap(({ node, told }) =>
    (ledgers[node]?.take(told) ?? []).map((complaint) => `node ${node}: ${complaint}`),
  );
  if (child.signalCode === "SIGKILL" || child.exitCode === 0) return complaints;
  const how = child.signalCode ?? `exit code ${String(child.exitCode)}`;
  return [...complaints, `the process ended by itself with ${how}: ${errors()}`];
}
