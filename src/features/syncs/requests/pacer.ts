// Keeps the requests to one account of a destination within that destination's rate limits.
import type { Clock } from "../../../base/clock.ts";

export interface RateLimit {
  /** The HTTP methods that count. */
  readonly methods: readonly string[];
  readonly count: number;
  readonly windowMs: number;
}

export class Pacer {
  readonly #clock: Clock;
  /** Each limit has the times of its last `count` requests, oldest first. */
  readonly #sent: ReadonlyMap<RateLimit, number[]>;
  /** Maps the digest of a credential to the end of the pause that was demanded of it. */
  readonly #heldUntilMs = new Map<string, number>();

  constructor(clock: Clock, limits: readonly RateLimit[]) {
    this.#clock = clock;
    this.#sent = new Map(limits.map((limit) => [limit, []]));
  }

  /** Returns how long it takes until `count` requests with each of these methods may be sent. */
  delayMs(credentialId: string, methods: readonly string[], count = 1): number {
    const times = this.#concerning(methods).map(
      ([limit, sent]) =>
        (sent[sent.length - limit.count + count - 1] ?? -Infinity) + limit.windowMs,
    );
    const heldUntilMs = this.#heldUntilMs.get(credentialId) ?? 0;
    return Math.max(0, Math.max(heldUntilMs, ...times) - this.#clock.monotonicMs());
  }

  note(method: string): void {
    for (const [{ count }, sent] of this.#concerning([method])) {
      if (sent.push(this.#clock.monotonicMs()) > count) sent.shift();
    }
  }

  /** Whether it no longer knows anything that would delay a request. */
  isIdle(): boolean {
    const ends = Array.from(
      this.#sent,
      ([{ windowMs }, sent]) => (sent.at(-1) ?? -Infinity) + windowMs,
    );
    return Math.max(...this.#heldUntilMs.values(), ...ends) <= this.#clock.monotonicMs();
  }

  /**
   * The destination has demanded a pause, because other clients share its limits. GitHub counts
   * requests by user, so the pause does not hold up another credential.
   */
  hold(credentialId: string, ms: number): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [id, untilMs] of this.#heldUntilMs) {
      if (untilMs <= nowMs) this.#heldUntilMs.delete(id);
    }
    const earlierMs = this.#heldUntilMs.get(credentialId) ?? 0;
    this.#heldUntilMs.set(credentialId, Math.max(earlierMs, nowMs + ms));
  }

  #concerning(methods: readonly string[]): (readonly [RateLimit, number[]])[] {
    return [...this.#sent].filter(([limit]) =>
      methods.some((each) => limit.methods.includes(each)),
    );
  }
}
