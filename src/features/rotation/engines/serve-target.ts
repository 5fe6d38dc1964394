// The driver process for one target. It runs the node's requests, and holds no state worth keeping,
// so the node may kill it at any time.
import { Worker } from "node:worker_threads";
import { assert } from "../../../base/assert.ts";
import { sharedMonotonicMs } from "../../../base/clock.ts";
import { compiledWorker } from "../../../base/package-folder.ts";
import type { Session, TimedOrder } from "../strategies/database-engine.ts";
import { RotationError } from "../functions/rotation-function.ts";
import type { TargetOrder, TargetOutcome, TargetResponse } from "./target-process.ts";
import type { Login } from "../functions/login.ts";

interface Engine<Opened> {
  open(login: Login, signal: AbortSignal): Promise<Opened>;
}

/** `extensionOf` returns the object whose methods an order of the kind `extension` calls. */
export function serveTarget<Opened extends Session>(
  engines: ReadonlyMap<string, Engine<Opened>>,
  extensionOf: (session: Opened) => object = () => ({}),
): void {
  isolate();
  let session: Opened | undefined;
  const carryOut = async (order: TargetOrder): Promise<unknown> => {
    if (order.kind === "open") {
      const engine = engines.get(order.engine);
      assert(engine !== undefined, "the node names engines of its own release");
      // No abort signal is needed: the node kills this process when the step is aborted.
      session = await engine.open(order.login, new AbortController().signal);
      return [];
    }
    assert(session !== undefined, "a session is open before any other order");
    if (order.kind !== "extension") return await callSession(session, order);
    const extension = extensionOf(session);
    const method = Reflect.get(extension, order.method) as (...args: unknown[]) => unknown;
    return await method.apply(extension, order.args);
  };
  process.on("message", (order: TargetOrder) => {
    // An unexpected error from a driver ends the process, as an unhandled rejection.
    void outcomeOf(carryOut(order)).then((outcome) => {
      const response: TargetResponse = { ...outcome, residentBytes: process.memoryUsage.rss() };
      return process.send?.(response);
    });
  });
}

function isolate(): void {
  // SIGUSR1 would open Node's inspector. The rest are meant for the node, which may still need this
  // process.
  for (const signal of ["SIGUSR1", "SIGHUP", "SIGINT", "SIGTERM"]) {
    process.on(signal, () => undefined);
  }
  new Worker(compiledWorker("features/rotation/engines/target-process-watch"), {
    eval: true,
    workerData: Number(process.argv[2]),
  });
}

async function outcomeOf(work: Promise<unknown>): Promise<TargetOutcome> {
  try {
    return { result: await work };
  } catch (error) {
    if (!(error instanceof RotationError)) throw error;
    return { failure: error.failure, problem: error.message, obstacle: error.obstacle };
  }
}

async function callSession(
  session: Session,
  order: Exclude<TargetOrder, { kind: "open" | "extension" }>,
): Promise<unknown> {
  switch (order.kind) {
    // Not every engine can read stored passwords, or has several logins for a user.
    case "holdsPassword":
      return (await session.holdsPassword?.(order.credential)) ?? "none";
    case "hasSeveralLogins":
      return (await session.hasSeveralLogins?.(order.username)) ?? false;
    case "prove":
      await session.prove();
      return [];
    case "setPassword":
      requireInTime(order.change);
      return (await session.setPassword(order.change)) ?? [];
    case "setTwin":
      requireInTime(order.change);
      return (await session.setTwin(order.change)) ?? [];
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
