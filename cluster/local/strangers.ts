// Checks whether a failed node is still a member of its region. It may have been removed while it
// was down, and then it must not be started again.
import { setTimeout as pause } from "node:timers/promises";
import { HoldfastError } from "../../src/client/call-errors.ts";
import type { ClusterRegion } from "./cluster-file.ts";
import { memberIds } from "./region-calls.ts";

export interface StrangerDeps {
  readonly home: string;
  /** The region's current state, or undefined while it has no leader. */
  readonly ledRegion: (name: string) => ClusterRegion | undefined;
  readonly isDown: (nodeId: string) => boolean;
  /** Called when the node is no longer a member. */
  readonly onStranger: (nodeId: string) => Promise<void>;
}

const untilLedMs = 150;
const retryMs = 2_000;

export class Strangers {
  readonly #parts: StrangerDeps;
  readonly #probed = new Set<string>();

  constructor(parts: StrangerDeps) {
    this.#parts = parts;
  }

  /** Polls the region's membership for as long as the node is down. */
  async ask(region: string, nodeId: string): Promise<void> {
    if (this.#probed.has(nodeId)) return;
    this.#probed.add(nodeId);
    while (this.#parts.isDown(nodeId)) {
      const led = this.#parts.ledRegion(region);
      if (led !== undefined) await this.#judge(led, nodeId);
      await pause(led === undefined ? untilLedMs : retryMs, undefined, { ref: false });
    }
    this.#probed.delete(nodeId);
  }

  async #judge(region: ClusterRegion, nodeId: string): Promise<void> {
    const { home, onStranger } = this.#parts;
    try {
      const members = await memberIds(home, region);
      if (!members.has(nodeId)) await onStranger(nodeId);
    } catch (error) {
      if (!(error instanceof HoldfastError)) throw error;
      console.error(`Cannot determine whether ${nodeId} is a member: ${error.message}`);
    }
  }
}
