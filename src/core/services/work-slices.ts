// Splits one request's long computation into time slices. It yields to the event loop between
// slices, and stops when the request's deadline has passed or its caller has gone.
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Clock } from "../../base/clock.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { EndSignal } from "../../base/call-end.ts";

/** The length of a slice, and so about how long other work is delayed. */
const sliceMs = 1.5;

export class WorkSlices {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #deadlineMs: number;
  readonly #signal: EndSignal | undefined;
  #begunMs: number;

  /** The deadline is on the monotonic clock. */
  constructor(clock: Pick<Clock, "monotonicMs">, deadlineMs: number, signal?: EndSignal) {
    this.#signal = signal;
    this.#clock = clock;
    this.#deadlineMs = deadlineMs;
    this.#begunMs = clock.monotonicMs();
  }

  /** Whether `rest` is due. Cheap enough to call after each small step. */
  isOver(): boolean {
    return this.#clock.monotonicMs() - this.#begunMs >= sliceMs;
  }

  /** Yields to the event loop. Throws `timed_out` if the deadline has passed. */
  async rest(): Promise<void> {
    if (this.#clock.monotonicMs() >= this.#deadlineMs || this.#signal?.aborted) {
      throw refuseCall("timed_out", {});
    }
    await nextTurn();
    this.#begunMs = this.#clock.monotonicMs();
  }
}
