// A process that makes calls as fast as it is answered, or at a rate of its own: so many at a time,
// for so long. Its parent tells it what, and is told how long each call took.
import { randomInt } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { callerOf, type CallOperation } from "./callers.ts";
import type { LoadOrder, LoadReport, Operation } from "./orders.ts";

process.on("message", (order: LoadOrder) => {
  void carryOut(order).then((report) => process.send?.(report));
});

const readsToOneWrite = 19;
/** After a failure: a node that is gone refuses at once, and others need the processors. */
const failurePauseMs = 5;
/** Of secrets that took all writes for a while; each order goes on where the last one ended. */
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
    // A client of its own keeps its connection.
    for (let at = first; ; at += order.isEachOnce === true ? 0 : 1) {
      const due = nextCall();
      const caller = callers[at % callers.length];
      if (due === undefined || caller === undefined) return;
      const earlyMs = due - performance.now();
      if (earlyMs > 0) await pause(earlyMs);
      // A timer may be early. A call that is late has waited since it was due.
      const since = Math.min(due, performance.now());
      const failure = await caller(drawn(order.operation), nextSecret());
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

/** When the next call is due: nothing once the order is carried out. */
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

function choice({ operation, secrets, writesEach, isEachOnce }: LoadOrder): () => number {
  const { first, count } = secrets;
  if (writesEach !== undefined) {
    return () => first + (Math.floor(concentratedWrites++ / writesEach) % count);
  }
  let next = first;
  const isInOrder = operation === "create" || isEachOnce === true;
  return isInOrder ? () => next++ : () => first + randomInt(count);
}

function drawn(operation: Operation): CallOperation {
  if (operation !== "mixed") return operation;
  return randomInt(readsToOneWrite + 1) === 0 ? "put" : "get";
}
