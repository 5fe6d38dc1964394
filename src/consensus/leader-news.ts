// Who waits for another leader goes on the moment there is one, not at its next look.
import type { NodeId } from "../base/ids.ts";

export class LeaderNews {
  readonly #waiting = new Set<() => void>();
  readonly #leader: () => NodeId | undefined;

  constructor(leader: () => NodeId | undefined) {
    this.#leader = leader;
  }

  /** Who leads may have changed. */
  tell(): void {
    if (this.#leader() !== undefined) for (const wake of this.#waiting) wake();
  }

  /** As `ForwardParts.pause`. */
  pause(ms: number, tried: NodeId | undefined): Promise<void> {
    const leader = this.#leader();
    // The news may have overtaken the old leader's refusal.
    if (leader !== undefined && leader !== tried) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = (): void => {
        clearTimeout(timer);
        this.#waiting.delete(wake);
        resolve();
      };
      const timer = setTimeout(wake, ms);
      this.#waiting.add(wake);
    });
  }
}
