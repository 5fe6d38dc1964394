// What time does to a connection of HTTP/2: it falls silent, it grows too old, and when it is over
// the far end is given a while to hang up.

export interface KeepAlive {
  /** A far end that has said nothing for so long is asked whether it is there. */
  readonly silentMs: number;
  /** It is gone when it then says nothing for so long. */
  readonly answerMs: number;
  /** Each of the two may be noticed so much later. */
  readonly lookEveryMs: number;
}

/** For calls under way when the connection has become too old. */
const graceMs = 30_000;
/** For the far end to read the last of what was said, and to hang up. */
const farewellMs = { whenSaid: 2_000, most: 30_000 } as const;

export class ConnectionTime {
  readonly #keepAlive: KeepAlive;
  readonly #ageMs: number;
  readonly #bornMs = performance.now();
  #hasSpoken = false;
  #heardMs = this.#bornMs;
  #pingedMs: number | undefined;
  #lookedMs = this.#bornMs;
  #agedMs: number | undefined;
  #overMs: number | undefined;

  /** `ageMs`: when it is too old. */
  constructor(keepAlive: KeepAlive, ageMs: number) {
    this.#keepAlive = keepAlive;
    this.#ageMs = ageMs;
  }

  /** Nothing is listened to any more. */
  get isOver(): boolean {
    return this.#overMs !== undefined;
  }

  end(): void {
    this.#overMs = performance.now();
  }

  /** Something came from the far end. */
  hear(): void {
    this.#hasSpoken = true;
  }

  /** Whether a connection that is over has waited for long enough to be hung up on. */
  hasTakenLeave(nowMs: number, unsaidBytes: number): boolean {
    return nowMs - (this.#overMs ?? nowMs) >= farewellMs[unsaidBytes === 0 ? "whenSaid" : "most"];
  }

  /** `aged`: it takes no more calls. `outlived`: those under way have had their time, too. */
  ageAt(nowMs: number): "young" | "aged" | "outlived" {
    if (nowMs - this.#bornMs < this.#ageMs) return "young";
    this.#agedMs ??= nowMs;
    return nowMs - this.#agedMs >= graceMs ? "outlived" : "aged";
  }

  /** `silent`: it is time to ask whether anybody is there. `gone`: nobody has answered. */
  silenceAt(nowMs: number): "none" | "silent" | "gone" {
    const { silentMs, answerMs, lookEveryMs } = this.#keepAlive;
    // Time in which this process stood still does not count yet: the answer may wait to be read.
    const listenedMs = Math.min(nowMs, this.#lookedMs + lookEveryMs);
    this.#lookedMs = nowMs;
    if (this.#hasSpoken) {
      this.#hasSpoken = false;
      this.#heardMs = nowMs;
      this.#pingedMs = undefined;
    }
    if (this.#pingedMs !== undefined) {
      return listenedMs - this.#pingedMs >= answerMs ? "gone" : "none";
    }
    if (nowMs - this.#heardMs < silentMs) return "none";
    this.#pingedMs = nowMs;
    return "silent";
  }
}
