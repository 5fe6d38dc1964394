// Watches secrets through a series of streams, failing over from node to node. Each stream resumes
// where the last one ended, so every change is reported exactly once.
import type { ServiceError } from "@grpc/grpc-js";
import { backoffMs } from "../base/backoff.ts";
import { later } from "../base/clock.ts";
import type { WatchRequest, WatchResponse } from "../generated/public-contract.ts";
import { failureOf, unreachable, HoldfastError, type CallErrorCode } from "./call-errors.ts";
import type { World } from "./client-calls.ts";

/** Selects the secrets to watch, and the position to resume from. */
export interface WatchOptions extends WatchRequest {
  /** Aborting it ends the iteration without an error. */
  readonly signal?: AbortSignal | undefined;
}

/** One node that may be watched. */
export interface WatchedNode {
  readonly endpoint: string;
  isReady(timeoutMs: number): Promise<boolean>;
  /** Returns a human-readable reason why the node cannot be reached. */
  explain(timeoutMs: number): Promise<string>;
  /** Yields messages until the signal aborts. Throws a `ServiceError` or a `HoldfastError`. */
  watch(request: WatchRequest, signal: AbortSignal): AsyncIterable<WatchResponse>;
}

const backoff = { firstMs: 100, mostMs: 5_000 };
const connectMs = 1_500;
/** Attempts per node before the caller gets the error that the watch cannot start. */
const roundsToBegin = 2;
/** The idle timeout until a heartbeat has announced the node's heartbeat interval. */
const firstWordMs = 15_000;
/** The idle timeout after that: this many heartbeat intervals, plus an allowance for latency. */
const silence = { heartbeats: 3, wayMs: 1_000 };

/** Transient errors: a retry, on this node or another, may succeed and misses no change. */
const passing: ReadonlySet<CallErrorCode> = new Set([
  "watch_ended",
  "watcher_too_slow",
  "unreachable",
  "no_leader",
  "timed_out",
  "node_locked",
  "audit_unavailable",
  "overloaded",
  "rate_exceeded",
]);
/** Errors that are specific to one node, so another node may accept the watch. */
const ofOneNode: ReadonlySet<CallErrorCode> = new Set(["position_too_old", "too_many_watches"]);

/** The state that carries over from one stream to the next. */
interface Progress {
  position: string | undefined;
  silenceMs: number;
  /** Failures since the last message was received. */
  failures: number;
  /** The value of `failures` at the first node-specific error among them. */
  firstOfOneNode: number | undefined;
  hasBegun: boolean;
}

/**
 * Yields every change, with heartbeats in between. Reconnects indefinitely after a lost connection.
 * Throws a `HoldfastError` if the watch cannot start or resume: `position_too_old` if no node
 * retains the changes after the position.
 */
export async function* watchSecrets(
  nodes: readonly WatchedNode[],
  { signal, ...request }: WatchOptions,
  world: World,
): AsyncGenerator<WatchResponse> {
  const stop = signal ?? new AbortController().signal;
  const progress: Progress = {
    position: request.position,
    silenceMs: firstWordMs,
    failures: 0,
    firstOfOneNode: undefined,
    hasBegun: false,
  };
  const isOver = (): boolean => stop.aborted;
  for (let at = 0; !isOver(); at += 1) {
    const node = nodes[at % nodes.length];
    if (node === undefined) return;
    try {
      const others = nodes.filter((other) => other !== node);
      yield* untilOutdone({ node, others }, request, progress, stop);
    } catch (error) {
      if (isOver()) return;
      progress.failures += 1;
      const failure = error as HoldfastError;
      if (!mayGoOn(failure, progress, nodes.length)) throw await explained(failure, node);
    }
    await pause(backoffMs(backoff, progress.failures, world.entropy.below(1_000) / 1_000), {
      world,
      stop,
    });
  }
}

/**
 * Streams from `node` until it is stale and another node can serve the watch. A partitioned node
 * keeps sending heartbeats but receives no changes. While no other node can serve, those heartbeats
 * show the caller how stale the watch is.
 */
async function* untilOutdone(
  { node, others }: { readonly node: WatchedNode; readonly others: readonly WatchedNode[] },
  request: WatchRequest,
  progress: Progress,
  stop: AbortSignal,
): AsyncGenerator<WatchResponse> {
  for await (const response of stream(node, request, progress, stop)) {
    yield response;
    if ((response.heartbeat?.staleMs ?? 0) <= progress.silenceMs) continue;
    const trials = others.map((other) =>
      begins(stream(other, request, { ...progress, silenceMs: connectMs }, stop)),
    );
    if ((await Promise.all(trials)).includes(true)) return;
  }
}

/** Whether the trial stream starts. A node starts a stream only after a quorum has confirmed it. */
async function begins(trial: AsyncGenerator<WatchResponse>): Promise<boolean> {
  const first = await trial.next().catch(() => undefined);
  await trial.return(undefined);
  return first?.done === false;
}

/** One stream of one node. Throws a `HoldfastError`. */
async function* stream(
  node: WatchedNode,
  request: WatchRequest,
  progress: Progress,
  stop: AbortSignal,
): AsyncGenerator<WatchResponse> {
  if (!(await node.isReady(connectMs))) throw unreachable(node.endpoint, "no connection");
  const cut = new AbortController();
  const onStop = (): void => {
    cut.abort();
  };
  stop.addEventListener("abort", onStop);
  const fallSilent = (): (() => void) => later(progress.silenceMs, onStop);
  let received = fallSilent();
  try {
    const requested = { ...request, position: progress.position };
    if (stop.aborted) return;
    for await (const response of node.watch(requested, cut.signal)) {
      received();
      note(response, progress);
      yield response;
      // The idle timer does not run while the caller processes a message.
      received = fallSilent();
    }
  } catch (error) {
    throw error instanceof HoldfastError ? error : failureOf(error as ServiceError, "read").error;
  } finally {
    received();
    stop.removeEventListener("abort", onStop);
    cut.abort();
  }
}

async function explained(failure: HoldfastError, node: WatchedNode): Promise<HoldfastError> {
  if (failure.code !== "unreachable") return failure;
  return unreachable(node.endpoint, await node.explain(connectMs));
}

function note({ event, heartbeat }: WatchResponse, progress: Progress): void {
  progress.position = event?.position ?? heartbeat?.position ?? progress.position;
  progress.failures = 0;
  progress.firstOfOneNode = undefined;
  progress.hasBegun = true;
  const intervalMs = heartbeat?.intervalMs;
  if (intervalMs !== undefined) {
    progress.silenceMs = silence.heartbeats * intervalMs + silence.wayMs;
  }
}

function mayGoOn({ code }: HoldfastError, progress: Progress, nodes: number): boolean {
  if (ofOneNode.has(code)) {
    progress.firstOfOneNode ??= progress.failures;
    return progress.failures - progress.firstOfOneNode + 1 < nodes;
  }
  if (!passing.has(code)) return false;
  return progress.hasBegun || progress.failures < roundsToBegin * nodes;
}

async function pause(
  ms: number,
  { world, stop }: { readonly world: World; readonly stop: AbortSignal },
): Promise<void> {
  if (stop.aborted) return;
  let onStop: () => void = () => undefined;
  const stopped = new Promise<void>((resolve) => {
    onStop = resolve;
    stop.addEventListener("abort", onStop);
  });
  await Promise.race([world.wait(ms), stopped]);
  stop.removeEventListener("abort", onStop);
}
