// Lets callers through in their order, and gives the event loop a turn after so much work. Those
// who have waited for one barrier would otherwise all go on at once, ahead of every heartbeat.

/** What a caller does next, in reads: some ten milliseconds for all of one turn. */
const work = { read: 1, write: 8, page: 16, turn: 256 } as const;

export type Passage = "read" | "write" | "page";

export class Turnstile {
  readonly #atEndOfTurn: (callback: () => void) => void;
  /** Since the loop was last given a turn here, however many it has had by itself. */
  #spent = 0;
  readonly #waiting: { readonly passage: Passage; readonly goOn: () => void }[] = [];

  constructor(atEndOfTurn: (callback: () => void) => void) {
    this.#atEndOfTurn = atEndOfTurn;
  }

  get waitingCount(): number {
    return this.#waiting.length;
  }

  /** Calls `goOn`: at once, unless it is the loop's turn. */
  pass(passage: Passage, goOn: () => void): void {
    if (this.#spent >= work.turn) {
      this.#waiting.push({ passage, goOn });
      return;
    }
    this.#spent += work[passage];
    if (this.#spent >= work.turn) this.#atEndOfTurn(this.#open);
    goOn();
  }

  readonly #open = (): void => {
    this.#spent = 0;
    while (this.#spent < work.turn) {
      const next = this.#waiting.shift();
      if (next === undefined) return;
      this.pass(next.passage, next.goOn);
    }
  };
}
