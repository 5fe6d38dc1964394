// Sees to it that a new region takes up what it was given, as soon as a leader can do it.
import { RefusedError } from "../../contract/errors/errors.ts";
import type { WaitOptions } from "../../consensus/raft-group.ts";
import type { Caller } from "../authorization/caller.ts";
import type { ServiceParts } from "../parts.ts";
import { isTakenUp, takeUp, type FirstStart } from "./first-start.ts";

export interface FirstStartParts {
  readonly services: ServiceParts;
  /**
   * Asked when the region has taken up nothing yet. Absent: it begins with its administrator alone.
   */
  readonly firstStart: (() => FirstStart) | undefined;
  /** The node itself, for one call. */
  readonly caller: (options: WaitOptions) => Caller;
  readonly onFatal: (error: unknown) => void;
}

const patienceMs = 10_000;

export class FirstStartUpkeep {
  readonly #parts: FirstStartParts;
  #isOver: boolean;
  #underWay: Promise<void> | undefined;

  constructor(parts: FirstStartParts) {
    this.#parts = parts;
    this.#isOver = parts.firstStart === undefined;
  }

  /** Called when leadership may have changed, the keys were opened, or entries were applied. */
  poll(): void {
    const { services, firstStart } = this.#parts;
    if (this.#isOver || this.#underWay !== undefined || firstStart === undefined) return;
    const { group, keys } = services;
    this.#isOver = isTakenUp(group.view);
    if (this.#isOver || group.leadership().kind !== "leader") return;
    if (keys.keyring() === undefined) return;
    this.#underWay = this.#takeUp(firstStart).finally(() => {
      this.#underWay = undefined;
    });
  }

  /** Resolves when nothing is under way any more. */
  async close(): Promise<void> {
    this.#isOver = true;
    await this.#underWay;
  }

  async #takeUp(firstStart: () => FirstStart): Promise<void> {
    const { services, caller, onFatal } = this.#parts;
    const options = { deadlineMs: services.clock.monotonicMs() + patienceMs };
    try {
      await takeUp({ parts: services, caller: caller(options) }, firstStart());
    } catch (error) {
      // Such as the lead being lost, or not every member being announced yet: it is tried again.
      if (!(error instanceof RefusedError)) onFatal(error);
    }
  }
}
