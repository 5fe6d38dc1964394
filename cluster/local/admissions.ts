// Admits new nodes to their regions: waits for a leader, gets a join token for the node and has the
// node started with it.
import { setTimeout as pause } from "node:timers/promises";
import { HoldfastError } from "../../src/client/call-errors.ts";
import type { ClusterRegion } from "./cluster-file.ts";
import { writeStart } from "./node-config.ts";
import { nodePlaces } from "./places.ts";
import { inviteNode, type Becoming } from "./region-calls.ts";

export interface AdmissionParts {
  readonly home: string;
  /** The region's current state, or undefined while it has no leader. */
  readonly ledRegion: (name: string) => ClusterRegion | undefined;
  /** Called once the node's configuration has a join token, so that it can be started. */
  readonly onTicket: (nodeId: string) => void;
}

export interface Newcomer {
  readonly region: string;
  readonly nodeId: string;
  readonly becomes: Becoming;
}

const retryMs = 50;

export class Admissions {
  readonly #parts: AdmissionParts;
  readonly #waiting = new Map<string, AbortController>();

  constructor(parts: AdmissionParts) {
    this.#parts = parts;
  }

  /** Retries until the node has a join token or `giveUp` is called. */
  begin(newcomer: Newcomer): void {
    if (this.#waiting.has(newcomer.nodeId)) return;
    const waiting = new AbortController();
    this.#waiting.set(newcomer.nodeId, waiting);
    this.#admit(newcomer, waiting.signal).catch((error: unknown) => {
      // The node stays new, and the next start of it tries again.
      this.#waiting.delete(newcomer.nodeId);
      console.error(`Failed to create a join token for ${newcomer.nodeId}: ${String(error)}`);
    });
  }

  giveUp(nodeId: string): void {
    this.#waiting.get(nodeId)?.abort();
    this.#waiting.delete(nodeId);
  }

  async #admit({ region, nodeId, becomes }: Newcomer, signal: AbortSignal): Promise<void> {
    const { home, ledRegion, onTicket } = this.#parts;
    let complaint = "";
    const isGivenUp = (): boolean => signal.aborted;
    while (!isGivenUp()) {
      const led = ledRegion(region);
      if (led === undefined) {
        await pause(retryMs);
        continue;
      }
      try {
        const start = await inviteNode(home, led, { nodeId, becomes });
        if (isGivenUp()) return;
        writeStart(nodePlaces(home, region, nodeId).config, start);
        this.#waiting.delete(nodeId);
        onTicket(nodeId);
        return;
      } catch (error) {
        if (!(error instanceof HoldfastError)) throw error;
        if (error.message !== complaint) console.error(`${nodeId} waits: ${error.message}`);
        complaint = error.message;
        await pause(retryMs);
      }
    }
  }
}
