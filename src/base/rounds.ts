// The timer of all recurring work: one round runs at a time, and each says when the next is due.
// A `BackgroundJob` adds conditions, retries and a status to it.
import type { Later } from "./clock.ts";

export class Rounds {
  readonly #later: Later;
  readonly #round: () => Promise<number>;
  #isClosed = false;
  #isWoken = false;
  /** Counts the calls of `runIn`. */
  #requests = 0;
  #cancelTimer: () => void = () => undefined;
  #running: Promise<void> | undefined;

  /**
   * `round` never rejects. It resolves to the delay of the next; Infinity: until it is asked for.
   */
  constructor(later: Later, round: () => Promise<number>) {
    this.#later = later;
    this.#round = round;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Requests a round in `ms`. Further requests before it begins share that round. */
  wake(ms: number): void {
    if (!this.#isWoken) this.runIn(ms);
    this.#isWoken = true;
  }

  /** Sets the time of the next round, which also waits for the end of a round in progress. */
  runIn(ms: number): void {
    this.#requests += 1;
    this.#cancelTimer();
    if (this.#isClosed || ms === Infinity) return;
    this.#cancelTimer = this.#later(ms, () => {
      this.#begin();
    });
  }

  /** Begins a round in this turn of the event loop, unless one is in progress. */
  runNow(): void {
    if (this.#running !== undefined || this.#isClosed) return;
    this.#cancelTimer();
    this.#begin();
  }

  /** Resolves when no round is in progress. None starts afterwards. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#cancelTimer();
    await this.#running;
  }

  #begin(): void {
    const running = this.#running?.then(() => this.#run()) ?? this.#run();
    this.#running = running;
    void running.then(() => {
      if (this.#running === running) this.#running = undefined;
    });
  }

  async #run(): Promise<void> {
    if (this.#isClosed) return;
    const before = this.#requests;
    this.#isWoken = false;
    const nextMs = await this.#round();
    // The round may have missed what a request during it was about.
    if (this.#requests === before) this.runIn(nextMs);
  }
}
