// A load-generating process. It makes calls at full speed or at a fixed rate, with the concurrency
// and duration that its parent orders, and reports the latency of each call.
import { randomInt } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { callerOf, type CallOperation } from "./callers.ts";
import type { LoadOrder, LoadReport, Operation } from "./orders.ts";

process.on("message", (order: LoadOrder) => {
  void carryOut(order).then((report) => process.send?.(report));
});

const readsToOneWrite = 19;
/** Back off after a failure: a dead node fails calls immediately, and retries would hog the CPU. */
const failurePauseMs = 5;
/** The total of `writesEach` writes, so that each order continues where the previous one ended. */
let concentratedWrites = 0;

async function carryOut(order: LoadOrder): Promise<LoadReport> {
  const latencies: number[] = [];
  const doneAt: number[] = [];
  const errors: Record<string, number> = {};
  let longestFailureMs = 0;

  const begun = performance.now();
  const countFrom = begun + order.warmUpMs;
  const callers = order.endpoints.map((endpoint) => callerOf(endpoint, order));
  const nextCall = schedule(order, begun);
  const nextSecret = choice(order);
  const keepCalling = async (first: number): Promise<void> => {
    for (let at = first; ; at += 1) {
      const due = nextCall();
      const caller = callers[at % callers.length];
      if (due === undefined || caller === undefined) return;
      const earlyMs = due - performance.now();
      if (earlyMs > 0) await pause(earlyMs);
      // A timer may fire early. A late call's latency counts from when it was due.
      const since = Math.min(due, performance.now());
      const failure = await caller(concreteOperation(order.operation), nextSecret());
      const now = performance.now();
      if (failure !== undefined) await pause(failurePauseMs);
      if (now < countFrom) continue;
      if (failure === undefined) {
        latencies.push(now - since);
        doneAt.push(Date.now());
      } else {
        errors[failure] = (errors[failure] ?? 0) + 1;
        longestFailureMs = Math.max(longestFailureMs, now - since);
      }
    }
  };
  await Promise.all(Array.from({ length: order.concurrency }, (_, first) => keepCalling(first)));
  const measuredMs = performance.now() - countFrom;
  return {
    latencies: Float64Array.from(latencies),
    doneAt: Float64Array.from(doneAt),
    measuredMs,
    errors,
    longestFailureMs,
  };
}

/** Returns a function that gives the next call's due time, or undefined when the order is done. */
function schedule(order: LoadOrder, begun: number): () => number | undefined {
  const { warmUpMs, measuredMs, callsMost = Infinity, perSecond } = order;
  const end = begun + warmUpMs + measuredMs;
  let calls = 0;
  return () => {
    const now = performance.now();
    const due = perSecond === undefined ? now : begun + (calls * 1_000) / perSecond;
    calls += 1;
    return calls > callsMost || Math.max(now, due) >= end ? undefined : due;
  };
}

function choice({ operation, secrets, writesEach }: LoadOrder): () => number {
  const { first, count } = secrets;
  if (writesEach !== undefined) {
    return () => first + (Math.floor(concentratedWrites++ / writesEach) % count);
  }
  let next = first;
  return operation === "create" ? () => next++ : () => first + randomInt(count);
}

function concreteOperation(operation: Operation): CallOperation {
  if (operation !== "mixed") return operation;
  return randomInt(readsToOneWrite + 1) === 0 ? "put" : "get";
}
