// The driver process for one target. It runs the node's requests, and holds no state worth keeping,
// so the node may kill it at any time.
import { constants, getPriority, setPriority } from "node:os";
import { Worker } from "node:worker_threads";
import { assert } from "../../../base/assert.ts";
import { sharedMonotonicMs } from "../../../base/clock.ts";
import { compiledProgram } from "../../../base/package-folder.ts";
import type { Session, TimedOrder } from "../strategies/database-engine.ts";
import { enginesByName } from "./engines-by-name.ts";
import { RotationError } from "../functions/rotation-function.ts";
import type { TargetResponse, TargetOrder } from "./target-process.ts";

// SIGUSR1 would open Node's inspector. The rest are meant for the node, which may still need this
// process.
for (const signal of ["SIGUSR1", "SIGHUP", "SIGINT", "SIGTERM"]) {
  process.on(signal, () => undefined);
}
new Worker(compiledProgram("features/rotation/engines/target-process-watch"), {
  workerData: Number(process.argv[2]),
});
// Lower the priority, so that a driver that spins takes no CPU time from the node.
try {
  // Only root may lower a nice value, and the node may have been started with a high one.
  setPriority(Math.max(getPriority(), constants.priority.PRIORITY_BELOW_NORMAL));
} catch {
  // A sandbox may forbid the call. Rotation works at any priority.
}

let session: Session | undefined;

process.on("message", (order: TargetOrder) => {
  // An unexpected error from a driver ends the process, as an unhandled rejection.
  void responseTo(order).then((response) => process.send?.(response));
});

async function responseTo(order: TargetOrder): Promise<TargetResponse> {
  try {
    return { result: await carryOut(order) };
  } catch (error) {
    if (!(error instanceof RotationError)) throw error;
    return { failure: error.failure, problem: error.message, obstacle: error.obstacle };
  }
}

async function carryOut(order: TargetOrder): Promise<unknown> {
  if (order.kind === "open") {
    const engine = enginesByName.get(order.engine);
    assert(engine !== undefined, "the node names engines of its own release");
    // No abort signal is needed: the node kills this process when the step is aborted.
    session = await engine.open(order.login, new AbortController().signal);
    return session.leased !== undefined;
  }
  assert(session !== undefined, "whoever asks has logged in");
  // Not every engine can read stored passwords, or has several logins for a user.
  if (order.kind === "holdsPassword") {
    return (await session.holdsPassword?.(order.credential)) ?? "none";
  }
  if (order.kind === "hasSeveralLogins") {
    return (await session.hasSeveralLogins?.(order.username)) ?? false;
  }
  if (order.kind === "leased") {
    assert(session.leased !== undefined, "the node was told whether the engine has leases");
    return await Reflect.apply(session.leased[order.method], session.leased, order.args);
  }
  return await callSession(session, order);
}

async function callSession(
  session: Session,
  order: Exclude<TargetOrder, { kind: "open" | "leased" | "holdsPassword" | "hasSeveralLogins" }>,
): Promise<unknown> {
  switch (order.kind) {
    case "prove":
      await session.prove();
      return [];
    case "setPassword":
      requireInTime(order.change);
      await session.setPassword(order.change);
      return [];
    case "setTwin":
      requireInTime(order.change);
      await session.setTwin(order.change);
      return [];
    case "tryPassword":
      return await session.tryPassword(order.change);
    case "tryTwin":
      return await session.tryTwin(order.change);
    case "close":
      await session[Symbol.asyncDispose]();
      return [];
  }
}

function requireInTime({ untilMs = Infinity }: TimedOrder): void {
  if (sharedMonotonicMs() <= untilMs) return;
  throw new RotationError(
    "transport",
    "The node stalled, so the target was not changed. The step will be retried.",
  );
}
