// The clock and the timers of a whole node. Unlike SetClock it also runs by itself, because the
// node has real sockets and disks, and retries on timers.
import { later, systemClock, type Clock, type Later } from "../../src/base/clock.ts";
import { epochMs, type EpochMs } from "../../src/base/ids.ts";

export class MovableClock implements Clock {
  readonly #offsetMs: number;
  #skippedMs = 0;
  /** For each pending timer, a function that sets it to its remaining time. */
  readonly #timers = new Set<() => void>();

  /** Starts this far ahead of the system's clock. */
  constructor(offsetMs = 0) {
    this.#offsetMs = offsetMs;
  }

  now(): EpochMs {
    return epochMs(systemClock.now() + this.#offsetMs + this.#skippedMs);
  }

  monotonicMs(): number {
    return systemClock.monotonicMs() + this.#skippedMs;
  }

  readonly later: Later = (ms, callback) => {
    const dueMs = this.monotonicMs() + ms;
    const fire = (): void => {
      this.#timers.delete(reset);
      callback();
    };
    let cancel = later(ms, fire);
    const reset = (): void => {
      cancel();
      cancel = later(Math.max(0, dueMs - this.monotonicMs()), fire);
    };
    this.#timers.add(reset);
    return () => {
      this.#timers.delete(reset);
      cancel();
    };
  };

  /** Skips time. The timers that become due fire next; wait for their effect with `until`. */
  advance(ms: number): void {
    this.#skippedMs += ms;
    for (const reset of this.#timers) reset();
  }
}
