// Runs a target in a thread and looks at it now and then: an input that holds its thread for good
// is a failure like any other, though nothing after it can run.
import { Worker } from "node:worker_threads";
import { hangMs } from "../support/waiting.ts";
import { Chance } from "./chance.ts";
import type { WorkerOrder } from "./fuzz-worker.ts";
import { describeFailure, type FuzzSummary } from "./run-fuzz.ts";
import type { Target } from "./target.ts";

export interface WatchedOrder {
  readonly target: Target;
  readonly seed: number;
  readonly inputs: number;
  readonly from?: number;
  /** Without a new input for so long, of a processor's time, the last one is taken for endless. */
  readonly stallMs?: number;
  /** The thread's program, where it is not ours. */
  readonly program?: URL;
}

/** An input that ends takes no second, and neither does what is read before the first. */
const defaultStallMs = 20_000;
/** So many times as long, if it uses none to speak of. */
const idleLooksMost = 10;
const idleShare = 0.005;
const ours = new URL("fuzz-worker.ts", import.meta.url);

/** Throws an error that names the input when one does not end. */
export async function runWatched(order: WatchedOrder): Promise<FuzzSummary> {
  const { target, seed, inputs, from = 0, stallMs = defaultStallMs, program = ours } = order;
  const progress = new SharedArrayBuffer(8);
  const seen = new Int32Array(progress);
  const workerData: WorkerOrder = { target: target.name, seed, inputs, from, progress };
  const worker = new Worker(program, { workerData });
  const startsBy = performance.now() + hangMs;
  let watch: NodeJS.Timeout | undefined;
  try {
    return await new Promise<FuzzSummary>((resolve, reject) => {
      worker.once("message", resolve);
      worker.once("error", reject);
      let runs = 0;
      let idleLooks = 0;
      let usedBefore = 0;
      let since = process.cpuUsage();
      watch = setInterval(() => {
        const now = Atomics.load(seen, 1);
        const { user, system } = process.cpuUsage(since);
        const used = (user + system) / 1000;
        // A busy machine gives the thread little at a time; what waits for ever uses no processor.
        idleLooks = used - usedBefore > stallMs * idleShare ? 0 : idleLooks + 1;
        usedBefore = used;
        const isStarting = now === 0 && performance.now() < startsBy;
        if (now !== runs || isStarting) {
          runs = now;
          idleLooks = 0;
          usedBefore = 0;
          since = process.cpuUsage();
        } else if (used >= stallMs / 2 || idleLooks >= idleLooksMost) {
          reject(endless(target, seed, Atomics.load(seen, 0)));
        }
      }, stallMs);
    });
  } finally {
    clearInterval(watch);
    await worker.terminate();
  }
}

function endless(target: Target, seed: number, number: number): Error {
  const { label, bytes } = target.make(new Chance(seed, number));
  const failure = {
    seed,
    number,
    label,
    bytes,
    sentence: "it does not end",
    alone: "alone",
    cause: "",
  } as const;
  return new Error(describeFailure(target.name, failure));
}
