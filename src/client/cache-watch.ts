// Follows changes to secrets for the lifetime of a cache. Resumes an interrupted stream from its
// last position, and reports a gap when changes may have been missed.
import { backoffMs } from "../base/backoff.ts";
import type { Entropy } from "../base/entropy.ts";
import { HoldfastError, isUnauthenticated, type CallErrorCode } from "./call-errors.ts";
import type { WatchOptions } from "./watch.ts";

/** A change to a secret, which is identified by name and by ARN. */
export interface SecretChange {
  readonly name?: string;
  readonly arn?: string;
  readonly kind?: string;
}

/** One message of a watch stream: a change or a heartbeat. */
export interface WatchStep {
  readonly event?: SecretChange & { readonly position?: string };
  readonly heartbeat?: { readonly position?: string };
}

export interface FollowDeps {
  /** Reconnects to any node after a lost connection, and ends when it cannot resume. */
  readonly watch: (options: WatchOptions) => AsyncIterable<WatchStep>;
  readonly namePrefixes: readonly string[] | undefined;
  readonly entropy: Pick<Entropy, "below">;
  readonly wait: (ms: number, signal: AbortSignal) => Promise<void>;
  readonly onChange: (change: SecretChange) => void;
  /** Changes may have been missed, so any secret may be out of date. */
  readonly onGap: () => void;
  readonly onState: (state: "live" | "lost") => void;
  /** The server no longer accepts the caller's token. */
  readonly onUnauthenticated?: () => void;
}

const backoff = { firstMs: 200, mostMs: 30_000 };

/** Errors after which the watch cannot resume from its position. */
const uselessPositions: ReadonlySet<CallErrorCode> = new Set([
  "position_too_old",
  "position_in_future",
  "position_elsewhere",
]);

/** Resolves when `signal` aborts. Never rejects: while the watch is down, callers poll. */
export async function followChanges(deps: FollowDeps, signal: AbortSignal): Promise<void> {
  const watchState: WatchState = { position: undefined, isLive: false };
  let failures = 0;
  while (!signal.aborted) {
    const error = await endOf(followStream(deps, watchState, signal));
    if (watchState.isLive) deps.onState("lost");
    failures = watchState.isLive ? 1 : failures + 1;
    watchState.isLive = false;
    if (isUnauthenticated(error)) deps.onUnauthenticated?.();
    if (isUseless(error)) watchState.position = undefined;
    await deps.wait(backoffMs(backoff, failures, deps.entropy.below(1_000) / 1_000), signal);
  }
}

interface WatchState {
  position: string | undefined;
  isLive: boolean;
}

async function followStream(
  deps: FollowDeps,
  watchState: WatchState,
  signal: AbortSignal,
): Promise<void> {
  const { watch, namePrefixes, onChange } = deps;
  const from = watchState.position;
  for await (const { event, heartbeat } of watch({ namePrefixes, position: from, signal })) {
    if (signal.aborted) return;
    if (!watchState.isLive) {
      watchState.isLive = true;
      deps.onState("live");
      // A stream that starts without a position does not report earlier changes.
      if (from === undefined) deps.onGap();
    }
    if (event !== undefined) onChange(event);
    watchState.position = event?.position ?? heartbeat?.position ?? watchState.position;
  }
}

/** The error that ended the stream, or undefined if it ended normally. */
async function endOf(stream: Promise<void>): Promise<unknown> {
  return stream.then(
    () => undefined,
    (error: unknown) => error,
  );
}

function isUseless(error: unknown): boolean {
  return error instanceof HoldfastError && uselessPositions.has(error.code);
}
