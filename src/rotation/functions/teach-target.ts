// When a target may be changed, and what becomes of a change that an earlier attempt began.
import { sharedMonotonicMs } from "../../base/clock.ts";
import type { DatabaseEngine, TimedOrder } from "./database-engine.ts";
import { RotationError, type RotationCall } from "./rotation-function.ts";

/**
 * Says, right before the target is changed, until when that may begin. A leader that is paused then
 * finds its order refused when it wakes up: by now another may have given the next one.
 */
export type Confirm = () => Promise<Required<TimedOrder>>;

const orderMs = 2_000;

export function confirmOf(call: RotationCall, how?: "again"): Confirm {
  return async () => {
    const untilMs = sharedMonotonicMs() + orderMs;
    await call.confirm?.(how);
    return { untilMs };
  };
}

/** The target accepts the value already. Repeats a change that may have stopped halfway. */
export async function completeChange(
  call: RotationCall,
  engine: DatabaseEngine,
  change: (confirm: Confirm) => Promise<void>,
): Promise<void> {
  if (engine.changesInParts !== true) return;
  try {
    await change(confirmOf(call, "again"));
  } catch (error) {
    if (!(error instanceof RotationError) || error.failure === "transport") throw error;
    if (engine.keepsFormerPassword === true) throw new RotationError("kept", error.message);
    // Only the new value works now, so the secret must get it. testSecret has the last word.
  }
}
