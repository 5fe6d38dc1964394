// How requests to another store are spread out. Its rate limits are shared with its production
// traffic, so a throttled request slows all of ours down.
import { setTimeout as sleep } from "node:timers/promises";
import { backoffMs } from "../../base/backoff.ts";

/** How to treat a failed request. Undefined: it is not repeated. */
export type Retry = { readonly isThrottled: boolean; readonly afterMs?: number } | undefined;

export const requestTimeoutMs = 30_000;
const concurrency = 32;
const backoff = { firstMs: 200, mostMs: 10_000 };
const maxAttempts = { throttled: 30, failed: 5 };
const maxPauseMs = 60_000;
/** A timer cannot wait for less than a millisecond, so short waits are saved up. */
const burstMs = 20;

export class Pacer {
  readonly #maxRate: number;
  readonly #retryOf: (error: unknown) => Retry;
  #rate: number;
  #nextAt = 0;
  #pausedUntil = 0;

  constructor(perSecond: number, retryOf: (error: unknown) => Retry) {
    this.#maxRate = perSecond;
    this.#rate = perSecond;
    this.#retryOf = retryOf;
  }

  async send<Response>(request: () => Promise<Response>): Promise<Response> {
    for (let attempt = 1; ; attempt += 1) {
      await this.#turn();
      try {
        const response = await request();
        this.#rate = Math.min(this.#maxRate, this.#rate + 0.1);
        return response;
      } catch (error) {
        const retry = this.#retryOf(error);
        const max = retry?.isThrottled === true ? maxAttempts.throttled : maxAttempts.failed;
        if (retry === undefined || attempt >= max) throw error;
        const waitMs = backoffMs(backoff, attempt, Math.random());
        if (retry.isThrottled) this.#slowDown(Math.max(waitMs, retry.afterMs ?? 0));
        else await sleep(waitMs);
      }
    }
  }

  async #turn(): Promise<void> {
    for (;;) {
      const now = performance.now();
      const waitMs = Math.max(this.#nextAt - burstMs, this.#pausedUntil) - now;
      if (waitMs <= 0) {
        this.#nextAt = Math.max(this.#nextAt, now) + 1_000 / this.#rate;
        return;
      }
      await sleep(waitMs + 1);
    }
  }

  /** The requests that were in flight together halve the rate once. */
  #slowDown(pauseMs: number): void {
    const now = performance.now();
    if (now >= this.#pausedUntil) this.#rate = Math.max(1, this.#rate / 2);
    this.#pausedUntil = Math.max(this.#pausedUntil, now + Math.min(pauseMs, maxPauseMs));
  }
}

/** A few at a time. After a failure it starts no more, and waits for those that have started. */
export async function forEach<Item>(
  items: readonly Item[],
  work: (item: Item) => Promise<void>,
): Promise<void> {
  const failures: unknown[] = [];
  const queue = items.values();
  const worker = async (): Promise<void> => {
    for (const item of queue) {
      if (failures.length > 0) return;
      await work(item).catch((error: unknown) => failures.push(error));
    }
  };
  await Promise.all(Array.from({ length: Math.min(concurrency, items.length) }, worker));
  if (failures.length > 0) throw failures[0];
}
