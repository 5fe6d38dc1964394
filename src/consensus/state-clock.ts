// The time that a region's state goes by. A command that was stamped by a fast clock must neither
// have time go back afterwards, nor stand still until the clocks have come to where it was.
import type { Clock } from "../base/clock.ts";
import { epochMs, type EpochMs } from "../base/ids.ts";
import { toleratedSkewMs } from "./region-clock.ts";

export interface StateClockParts {
  readonly clock: Clock;
  /** The time at which the state was changed last. */
  readonly lastAt: () => EpochMs;
  /** Told once when the wall clock is found so many milliseconds behind, until it has caught up. */
  readonly onBehind?: ((ms: number) => void) | undefined;
}

/** While the wall clock is behind, it gains on the state's time as fast as that goes on. */
const pace = 1 / 2;

/**
 * The wall clock, unless the state is ahead of it. Then time goes on from there at half speed, and
 * so comes to the wall clock without a step back. Invariant: never earlier than `lastAt`.
 */
export class StateClock implements Clock {
  readonly #parts: StateClockParts;
  /** Since the wall clock is behind: a moment of the state's, and when it was. */
  #ahead: { readonly at: number; readonly sinceMs: number } | undefined;
  #isTold = false;

  constructor(parts: StateClockParts) {
    this.#parts = parts;
  }

  now(): EpochMs {
    const { clock, lastAt } = this.#parts;
    const wall = clock.now();
    const last = lastAt();
    const nowMs = clock.monotonicMs();
    const { at, sinceMs } = this.#ahead ?? { at: last, sinceMs: nowMs };
    const reached = at + (nowMs - sinceMs) * pace;
    if (wall >= reached && wall >= last) {
      this.#ahead = undefined;
      this.#isTold = false;
      return wall;
    }
    // Another leader may have stamped a command since.
    this.#ahead = last > reached ? { at: last, sinceMs: nowMs } : { at, sinceMs };
    const state = epochMs(Math.floor(Math.max(last, reached)));
    this.#tell(state - wall);
    return state;
  }

  monotonicMs(): number {
    return this.#parts.clock.monotonicMs();
  }

  #tell(behindMs: number): void {
    if (this.#isTold || behindMs < toleratedSkewMs) return;
    this.#isTold = true;
    this.#parts.onBehind?.(behindMs);
  }
}
