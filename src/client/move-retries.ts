// During a switchover or a failback, no region accepts a write for a moment, and a load balancer
// needs some seconds to follow. Such a write had no effect, so it is repeated until its deadline.
import type { StatusResponse } from "../generated/public-contract.ts";
import { HoldfastError, isDuringMove, isMisdirected } from "./call-errors.ts";
import type { ClientCalls, LogicalCall, World } from "./client-calls.ts";

type Calls = Pick<ClientCalls, "call">;

export interface MoveRetryDeps {
  /** Tries the call once in each region that may accept it. */
  readonly regions: Calls;
  readonly otherRegions: readonly Calls[];
  readonly deadlineMs: number;
  readonly world: World;
}

const pauseMs = { least: 200, jitter: 200 };
/** With less time than this, an attempt could end as `outcome_unknown` instead of a clear error. */
const leastAttemptMs = 1_000;
/** A region that does not respond must not hold up an error that is already known. */
const maxStatusMs = 1_000;

/** Rejects with the `HoldfastError` of the last attempt. */
export async function callThroughMove(deps: MoveRetryDeps, call: LogicalCall): Promise<object> {
  const { regions, deadlineMs, world } = deps;
  const startMs = world.clock.monotonicMs();
  let attempt = call;
  for (;;) {
    try {
      return await regions.call(attempt);
    } catch (error) {
      const elapsedMs = world.clock.monotonicMs() - startMs;
      if (deadlineMs - elapsedMs < leastAttemptMs) throw error;
      if (!(await isCausedByMove(deps, error))) throw error;
      const waitMs = pauseMs.least + world.entropy.below(pauseMs.jitter);
      const spentMs = world.clock.monotonicMs() - startMs + waitMs;
      if (deadlineMs - spentMs < leastAttemptMs) throw error;
      await world.wait(waitMs);
      attempt = { ...call, spentMs };
    }
  }
}

/**
 * The error itself does not always show the move. In a failback, the standby stops being active
 * before the nearest region hears of it. The nearest region then rejects a new secret with its
 * ordinary error, which names no retry delay, and the standby is not tried because it is not
 * active. Only its status shows the move.
 */
async function isCausedByMove(deps: MoveRetryDeps, error: unknown): Promise<boolean> {
  if (!(error instanceof HoldfastError) || !isMisdirected(error.code)) return false;
  if (isDuringMove(error)) return true;
  // A call's timeout is the client's deadline less `spentMs`, so this leaves it `maxStatusMs`.
  const spentMs = deps.deadlineMs - maxStatusMs;
  const call = { method: "Status", request: {}, repeatability: "read", spentMs } as const;
  const moved = await Promise.all(deps.otherRegions.map((region) => hasJustMoved(region, call)));
  return moved.includes(true);
}

async function hasJustMoved(region: Calls, call: LogicalCall): Promise<boolean> {
  try {
    const status: Partial<StatusResponse> = await region.call(call);
    return status.hasJustMoved === true;
  } catch (error) {
    if (error instanceof HoldfastError) return false;
    throw error;
  }
}
