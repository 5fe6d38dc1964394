// A region of one without wires: the production log, storage, consensus and state machine, and a
// way to propose.
import { systemClock, later } from "../../../src/base/clock.ts";
import type { CompactionLimits } from "../../../src/core/consensus/runtime/compaction.ts";
import { RaftDriver } from "../../../src/core/consensus/runtime/driver.ts";
import { Proposals, Proposer } from "../../../src/core/consensus/runtime/proposals.ts";
import type { AppliedOutcome } from "../../../src/core/consensus/raft-group.ts";
import { recoveredState } from "../../../src/core/consensus/runtime/recovered-state.ts";
import type { Command } from "../../../src/core/machine/command.ts";
import type { NodeStore } from "../../../src/core/storage/node-store.ts";
import type { StateStore } from "../../../src/core/storage/state/state-store.ts";
import { openData, self } from "./contents.ts";

/** Little, so that each start has little to read, and the log is cut in many lives. */
const compaction: CompactionLimits = {
  count: 300,
  sizeBytes: 2 ** 20,
  countMax: 600,
  sizeBytesMax: 2 ** 22,
  stepMin: 100,
  stepMax: 300,
};
const electionTicks = 10;
const tickMs = 2;
/** Far more often than a node does it: then a power cut finds a floor that is hardly behind. */
const floorSyncMs = 25;

export class SoloNode implements AsyncDisposable {
  readonly #store: NodeStore;
  readonly #driver: RaftDriver;
  readonly #proposer: Proposer;
  readonly #floorTimer: NodeJS.Timeout;

  private constructor(store: NodeStore, onFatal: (error: unknown) => void) {
    this.#store = store;
    const proposals = new Proposals({ count: 1_024, sizeBytes: 2 ** 24 });
    const nothing = (): undefined => undefined;
    this.#driver = new RaftDriver({
      store,
      initialState: recoveredState(store, { self, electionTicks, seed: Date.now() % 2 ** 32 }),
      atEndOfTurn: setImmediate,
      monotonicMs: () => systemClock.monotonicMs(),
      later,
      onApplied: (entry, outcome) => {
        proposals.settle(entry.index, entry.term, outcome);
      },
      compaction,
      onFatal,
      send: nothing,
      sendSnapshot: nothing,
      snapshotHeld: nothing,
      onReplaced: nothing,
      onAppliedUpTo: nothing,
      onRead: nothing,
      onLeadership: nothing,
    });
    this.#proposer = new Proposer({
      proposals,
      clock: systemClock,
      state: () => this.#driver.state,
      give: (input) => {
        this.#driver.give(input);
      },
      atEndOfTurn: setImmediate,
      objectionTo: nothing,
    });
    this.#floorTimer = setInterval(() => {
      store.syncFloor().catch(onFatal);
    }, floorSyncMs);
  }

  /** Resolves when it leads and has applied all that is in its log. */
  static async start(directory: string, onFatal: (error: unknown) => void): Promise<SoloNode> {
    const node = new SoloNode(await openData(directory), onFatal);
    await node.#lead();
    return node;
  }

  get state(): StateStore {
    return this.#store.state;
  }

  propose(command: Command): Promise<AppliedOutcome> {
    return this.#proposer.propose(command, { deadlineMs: Infinity });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#floorTimer);
    await this.#driver.stop();
    await this.#store[Symbol.asyncDispose]();
  }

  async #lead(): Promise<void> {
    const isReady = (): boolean =>
      this.#driver.state.role.kind === "leader" &&
      this.#driver.applied === this.#store.log.lastIndex;
    while (!isReady()) {
      if (this.#driver.state.role.kind !== "leader") {
        this.#driver.give({ kind: "tick", elapsedTicks: electionTicks });
      }
      await new Promise<void>((resolve) => {
        later(tickMs, resolve);
      });
    }
  }
}
