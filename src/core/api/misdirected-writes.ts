// What the pipeline does with a write that a standby rule leaves to another region.
import { RefusedError } from "../../contract/errors/errors.ts";
import type { Caller } from "../services/authorization/caller.ts";

export interface MisdirectedWrites {
  includes(error: RefusedError, caller: Caller): boolean;
  /** Whether a move is in progress or has just ended, so that a retry may succeed. */
  isMoving(caller: Caller): Promise<boolean>;
  /** Waits for the move to advance, and returns `region_moving`. */
  hold(caller: Caller): Promise<RefusedError>;
}

/**
 * What a caller needs when a move between regions rejects its write.
 *
 * - `wait`: it retries too quickly to outlast the move. Its write waits and gets `region_moving`.
 * - `retry`: it may depend on the original error code, and retries only if the status tells it to.
 * - `reroute`: it has another region to try, and needs the original code and status to do so.
 */
export type MoveHandling = "wait" | "retry" | "reroute";

interface RejectedWrite {
  readonly error: unknown;
  readonly caller: Caller;
  readonly duringMove: MoveHandling | undefined;
}

export interface HandledWrite {
  /** The error to audit and report. */
  readonly error: unknown;
  readonly isMisdirected: boolean;
  /** Present if a move is the reason why the write was rejected. */
  readonly moveHandling?: MoveHandling;
}

export async function holdIfMisdirected(
  writes: MisdirectedWrites | undefined,
  { error, caller, duringMove }: RejectedWrite,
): Promise<HandledWrite> {
  const isMisdirected = error instanceof RefusedError && writes?.includes(error, caller) === true;
  if (duringMove === undefined || !isMisdirected) return { error, isMisdirected: false };
  try {
    if (!(await writes.isMoving(caller))) return { error, isMisdirected };
  } catch (failure) {
    return { error: failure, isMisdirected };
  }
  const reported = duringMove === "wait" ? await writes.hold(caller) : error;
  return { error: reported, isMisdirected, moveHandling: duringMove };
}
