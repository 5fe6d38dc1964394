// Lets a few uncached reads run at a time, with principals taking turns. If all ran together, each
// would get a slice of the thread in turn, and all would miss their deadlines.
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Clock } from "../../base/clock.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { quotaKeyOf } from "../../core/access/principal.ts";
import type { Caller } from "../../core/services/authorization/caller.ts";

/** Listed in docs/reference/limits.md. One principal may fill half of the queue. */
export const admissionLimits = { running: 4, queueBytes: 32 * 1024 * 1024, bytesPerRead: 8 * 1024 };

interface Line {
  readonly waiting: Set<() => void>;
  bytes: number;
}

export class Admission {
  readonly #clock: Pick<Clock, "monotonicMs">;
  /** The lines of the principals, in the order of their turns. */
  readonly #lines = new Map<string, Line>();
  #bytes = 0;
  running = 0;
  waiting = 0;

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  /** Throws `overloaded` if the queue is full, and `timed_out` if the caller has gone. */
  async run<Result>(
    caller: Caller,
    requestBytes: number,
    read: () => Promise<Result>,
  ): Promise<Result> {
    const mustWait = this.running >= admissionLimits.running;
    if (mustWait) await this.#wait(caller, admissionLimits.bytesPerRead + requestBytes);
    else this.running += 1;
    try {
      // A long queue of reads that are now cached would otherwise run without a pause.
      if (mustWait) await nextTurn();
      if (caller.signal?.aborted === true || this.#clock.monotonicMs() >= caller.deadlineMs) {
        throw refuseCall("timed_out", {});
      }
      return await read();
    } finally {
      this.#handOver();
    }
  }

  #wait({ principal, signal }: Caller, bytes: number): Promise<void> {
    const [share, { queueBytes }] = [quotaKeyOf(principal), admissionLimits];
    const line = this.#lines.get(share) ?? { waiting: new Set(), bytes: 0 };
    if (this.#bytes + bytes > queueBytes || line.bytes + bytes > queueBytes / 2) {
      throw refuseCall("overloaded", { full: "environment_reads" });
    }
    const count = (sign: 1 | -1): void => {
      this.waiting += sign;
      this.#bytes += sign * bytes;
      line.bytes += sign * bytes;
    };
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        count(-1);
        signal?.removeEventListener("abort", abandon);
        line.waiting.delete(admit);
        if (line.waiting.size === 0) this.#lines.delete(share);
      };
      const admit = (): void => {
        leave();
        resolve();
      };
      const abandon = (): void => {
        leave();
        reject(refuseCall("timed_out", {}));
      };
      count(1);
      signal?.addEventListener("abort", abandon);
      line.waiting.add(admit);
      this.#lines.set(share, line);
    });
  }

  #handOver(): void {
    const [next] = this.#lines;
    if (next === undefined) {
      this.running -= 1;
      return;
    }
    const [share, line] = next;
    this.#lines.delete(share);
    this.#lines.set(share, line);
    const [admit] = line.waiting;
    admit?.();
  }
}
