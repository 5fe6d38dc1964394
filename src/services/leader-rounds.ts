// What a leader does by itself from time to time: one round after the other, each of which says
// when the next is due. Another node takes over with the lead, and begins soon. No round runs
// while the cluster is on hold.
import { RefusedError } from "../contract/errors/errors.ts";
import type { ServiceDeps } from "./deps.ts";
import { isOnHold } from "./recovery-hold.ts";

export interface LeaderRoundsParts {
  readonly services: Pick<ServiceDeps, "group">;
  /** One round. Gives the milliseconds until the next. */
  readonly round: () => Promise<number>;
  /** Calls back after so many milliseconds; returns how to stop it. */
  readonly later: (ms: number, callback: () => void) => () => void;
  /** Told what is neither a success nor a refusal. */
  readonly onFatal: (error: unknown) => void;
}

/** Between two rounds at most: clocks are set, and leaders change. */
export const lookMs = 60_000;
/** Between two rounds at least, and before the first of a new leader. */
export const restMs = 1_000;

export class LeaderRounds {
  readonly #parts: LeaderRoundsParts;
  #isClosed = false;
  #wasLeading = false;
  #stopWaiting: () => void = () => undefined;
  #underWay: Promise<void> | undefined;

  constructor(parts: LeaderRoundsParts) {
    this.#parts = parts;
    this.#wait(restMs);
  }

  /** Whether a round that is under way may go on. */
  mayGoOn(): boolean {
    return !this.#isClosed && this.#isLeading();
  }

  /** Called when leadership may have changed: a new leader looks soon. Cheap. */
  poll(): void {
    const isLeading = this.#isLeading();
    if (isLeading && !this.#wasLeading && this.#underWay === undefined) this.#wait(restMs);
    this.#wasLeading = isLeading;
  }

  /** Resolves when nothing is under way any more. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#stopWaiting();
    await this.#underWay;
  }

  #wait(ms: number): void {
    this.#stopWaiting();
    if (this.#isClosed) return;
    this.#stopWaiting = this.#parts.later(ms, () => {
      this.#underWay = this.#look().then((nextMs) => {
        this.#underWay = undefined;
        this.#wait(nextMs);
      });
    });
  }

  async #look(): Promise<number> {
    try {
      return this.#isLeading() ? await this.#parts.round() : lookMs;
    } catch (error) {
      // Such as the lead being lost, or an upgrade under way: there is time.
      if (!(error instanceof RefusedError)) this.#parts.onFatal(error);
      return lookMs;
    }
  }

  #isLeading(): boolean {
    const { group } = this.#parts.services;
    return group.leadership().kind === "leader" && !isOnHold(group.view);
  }
}
