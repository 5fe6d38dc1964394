// Limits how many uncached reads of environments run at a time. If a thousand programs started
// together and all their reads ran at once, each read would get a small part of the thread, and
// all would miss their deadlines.
//
// Reads beyond the limit wait in one queue for each principal, and the queues take turns. If role A
// has three waiting reads and role B then adds one, the reads start in the order A, B, A, A.
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Clock } from "../../base/clock.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { quotaKeyOf } from "../../core/access/principal.ts";
import type { Caller } from "../../core/services/authorization/caller.ts";

/** One principal may use half of `queueBytes`. See docs/reference/limits.md. */
export const admissionLimits = { running: 4, queueBytes: 32 * 1024 * 1024, bytesPerRead: 8 * 1024 };

interface Queue {
  /** Each function starts one waiting read. The oldest read comes first. */
  readonly waiting: Set<() => void>;
  bytes: number;
}

export class Admission {
  readonly #clock: Pick<Clock, "monotonicMs">;
  /** Holds the queue of each principal that has a waiting read, in the order of their turns. */
  readonly #queues = new Map<string, Queue>();
  #bytes = 0;
  running = 0;
  waiting = 0;

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  /**
   * Runs `read` when its turn comes. Throws `overloaded` if the queue is full, and `timed_out` if
   * the caller has cancelled or its deadline has passed by then.
   */
  async run<Result>(
    caller: Caller,
    requestBytes: number,
    read: () => Promise<Result>,
  ): Promise<Result> {
    const mustWait = this.running >= admissionLimits.running;
    if (mustWait) await this.#wait(caller, admissionLimits.bytesPerRead + requestBytes);
    else this.running += 1;
    try {
      // A read that has waited often finds its response in the cache, and finishes without any I/O.
      // Yield to the event loop first, or a long queue of such reads would block every other call.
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
    const quotaKey = quotaKeyOf(principal);
    const { queueBytes } = admissionLimits;
    const queue = this.#queues.get(quotaKey) ?? { waiting: new Set(), bytes: 0 };
    if (this.#bytes + bytes > queueBytes || queue.bytes + bytes > queueBytes / 2) {
      throw refuseCall("overloaded", { full: "environment_reads" });
    }
    const count = (sign: 1 | -1): void => {
      this.waiting += sign;
      this.#bytes += sign * bytes;
      queue.bytes += sign * bytes;
    };
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        count(-1);
        signal?.removeEventListener("abort", abandon);
        queue.waiting.delete(admit);
        if (queue.waiting.size === 0) this.#queues.delete(quotaKey);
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
      queue.waiting.add(admit);
      this.#queues.set(quotaKey, queue);
    });
  }

  /** Gives the slot of a finished read to the first queue, and moves that queue to the back. */
  #handOver(): void {
    const [next] = this.#queues;
    if (next === undefined) {
      this.running -= 1;
      return;
    }
    const [quotaKey, queue] = next;
    this.#queues.delete(quotaKey);
    this.#queues.set(quotaKey, queue);
    const [admit] = queue.waiting;
    admit?.();
  }
}
