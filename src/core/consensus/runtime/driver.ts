// Feeds the Raft core one input at a time, and performs its effects on the disk and the network.
//
//   inputs ─► step ─┬─ send ────────────────► peers (after any vote listed before is durable)
//                   ├─ persist ─► batch ─► disk ─► acknowledgements ─► peers
//                   │               ▲       └────► persisted ─► step
//                   └─ commit ─► apply ─► rows ─┘
//
// One batch is in flight at a time. Writes issued meanwhile join the next batch; applied rows join
// one of the next few.
import { unreachable } from "../../../base/assert.ts";
import { logIndex, type LogIndex, type NodeId, type Term } from "../../../base/ids.ts";
import type { CommandOutcome } from "../../machine/command.ts";
import type { Effect, SendEntries } from "../../raft/effect.ts";
import type { Entry, Input, Message } from "../../raft/input.ts";
import { knownLeader, type RaftState } from "../../raft/state.ts";
import { holdsUpTo } from "../../raft/snapshot.ts";
import { step } from "../../raft/step.ts";
import { LostEntriesError } from "../../storage/codecs/corruption.ts";
import { StorageWriteError, type NodeStore } from "../../storage/node-store.ts";
import type { SnapshotStage } from "../../storage/snapshots/snapshot-stage.ts";
import { Applier } from "./applier.ts";
import { CommitNotices, DurableOutbox, type OutgoingMessage } from "./durable-outbox.ts";
import { compactionTarget, type CompactionLimits } from "./compaction.ts";
import { DiskWatch } from "./disk-watch.ts";

export interface DriverDeps {
  readonly store: NodeStore;
  readonly initialState: RaftState;
  readonly send: (to: NodeId, message: Message, sizeBytes: number) => void;
  /** Calls back in a later phase of this event loop turn, so that inputs are batched. */
  readonly atEndOfTurn: (callback: () => void) => void;
  readonly monotonicMs: () => number;
  /** Calls back after `ms`. Returns a function that cancels the timer. */
  readonly later: (ms: number, callback: () => void) => () => void;
  readonly onApplied: (entry: Entry, outcome: CommandOutcome | undefined) => void;
  readonly onAppliedUpTo: (index: LogIndex) => void;
  /** A snapshot replaced the state; entries up to `index` were not applied individually. */
  readonly onReplaced: (index: LogIndex) => void;
  readonly onRead: (response: Extract<Effect, { kind: "read_ready" | "read_failed" }>) => void;
  readonly onLeadership: (state: RaftState) => void;
  /** The implementation must report the outcome with a `snapshot_ended` input. */
  readonly sendSnapshot: (to: NodeId, term: Term) => void;
  readonly compaction: CompactionLimits;
  /** Receives the duration of each batch's write to disk. */
  readonly onSynced?: ((ms: number) => void) | undefined;
  /** The maximum total size of the entries in one message. A single entry is always allowed. */
  readonly messageBytesMax?: number;
  /** The index of a snapshot that is being sent; the log after it is kept. */
  readonly snapshotHeld: (state: RaftState) => LogIndex | undefined;
  /** Every write has been slow for a while, so leadership should move to another node. */
  readonly onSlowDisk?: (() => void) | undefined;
  /** The node must stop: its data, its disk or its code cannot be trusted. */
  readonly onFatal: (error: unknown) => void;
}

const usualMessageBytesMax = 512 * 1024;
/** The approximate size of a message without entries. */
const smallMessageBytes = 64;
/** No response depends on applied rows, so their flush waits for this time or this many entries. */
const rowsWait = { ms: 50, entries: 32 };

function smallMessage({ to, message }: Pick<OutgoingMessage, "to" | "message">): OutgoingMessage {
  return { to, message, sizeBytes: smallMessageBytes };
}

/** A staged snapshot that awaits installation, with the callbacks of its promise. */
interface Install {
  readonly stage: SnapshotStage;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

export class RaftDriver {
  readonly #deps: DriverDeps;
  readonly #applier: Applier;
  readonly #disk: DiskWatch;
  readonly #outbox: DurableOutbox;
  readonly #notices: CommitNotices;
  #state: RaftState;
  readonly #inputs: Input[] = [];
  #isStepping = false;
  #isStopped = false;

  #isFlushing = false;
  /** The applied index on disk now, and (below) once the batch in flight is durable. */
  #flushedApplied: LogIndex;
  #flushingApplied = logIndex(0);
  #isPumpScheduled = false;
  #rowsTimer: (() => void) | undefined;
  #areRowsDue = false;
  readonly #idle: (() => void)[] = [];
  #installing: Install | undefined;
  #isReplacing = false;

  constructor(deps: DriverDeps) {
    this.#deps = deps;
    this.#state = deps.initialState;
    this.#applier = new Applier({
      ...deps,
      onMembership: (index, configuration) => {
        // Flush soon: after a restart without it, the node might await a removed node's vote.
        this.#areRowsDue = true;
        this.give({ kind: "membership_applied", index, configuration });
      },
      onRegionChanged: () => {
        this.#notices.release();
      },
    });
    this.#notices = new CommitNotices({
      later: deps.later,
      send: ({ to, message, sizeBytes }) => {
        deps.send(to, message, sizeBytes);
      },
    });
    this.#outbox = new DurableOutbox((outgoing) => {
      this.#notices.send(outgoing);
    });
    this.#disk = new DiskWatch(2 * deps.initialState.settings.electionTicks);
    this.#flushedApplied = deps.store.state.appliedIndex;
    // Apply entries already known to be committed without waiting for a message: the node may not
    // campaign until they are applied (raft/membership.ts).
    if (deps.initialState.commitIndex > this.applied) this.#schedulePump();
  }

  get state(): RaftState {
    return this.#state;
  }

  get applied(): LogIndex {
    return this.#applier.applied;
  }

  /** The applied index that a restart would recover. */
  get appliedDurably(): LogIndex {
    return this.#flushedApplied;
  }

  give(input: Input): void {
    if (input.kind === "tick" && !this.#isStopped) this.#watchDisk();
    if (this.#isStopped) return;
    this.#inputs.push(input);
    // Inputs are queued while a snapshot is replacing the state.
    if (this.#isStepping || this.#isReplacing) return;
    this.#drainInputs();
  }

  /**
   * Installs a staged snapshot between two batches, unless the log has reached its position in the
   * meantime. Either way, everything up to that position is durable on resolution. Rejects if a
   * newer snapshot arrives or this node leads. Never settles after a failed write: the node stops.
   */
  install(stage: SnapshotStage): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#installing?.reject(new Error("Cannot install a snapshot: a newer one replaced it"));
      this.#installing = { stage, resolve, reject };
      this.#schedulePump();
    });
  }

  /** Schedules a flush of rows derived from the state, which no log entry would trigger. */
  writeRows(): void {
    this.#areRowsDue = true;
    this.#schedulePump();
  }

  /** Drops entries up to `purged`, which may hold purged values, if no follower needs them. */
  dropPurged(purged: LogIndex): void {
    if (this.#isStopped || this.#isReplacing) return;
    this.#compact(purged);
    const { log, startOnDisk } = this.#deps.store;
    if (log.start.index > startOnDisk) this.#flushRowsSoon();
  }

  /** Stops accepting inputs; resolves when the batch in flight has ended. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#rowsTimer?.();
    this.#notices.clear();
    if (!this.#isFlushing) return;
    await new Promise<void>((resolve) => {
      this.#idle.push(resolve);
    });
  }

  /** A node with a stalled disk neither leads nor campaigns, and stops if the disk stays hung. */
  #watchDisk(): void {
    const disk = this.#disk.onTick(this.#deps.monotonicMs());
    if (disk === "stalled") this.#inputs.push({ kind: "disk_stalled" });
    if (disk === "slow") this.#deps.onSlowDisk?.();
    if (disk === "hung") {
      this.#fail(
        new StorageWriteError(
          "Cannot write to the data directory: the disk has not responded for 30 seconds. Check the disk and restart the node",
        ),
      );
    }
  }

  #drainInputs(): void {
    this.#isStepping = true;
    try {
      for (let next = this.#inputs.shift(); next !== undefined; next = this.#inputs.shift()) {
        this.#step(next);
      }
    } catch (error) {
      this.#fail(error);
    } finally {
      this.#isStepping = false;
    }
  }

  #step(input: Input): void {
    const before = this.#state;
    const { state, effects } = step(before, input);
    this.#state = state;
    // Append in memory first: a leader may send entries before it has written them to disk.
    for (const effect of effects) {
      if (effect.kind === "persist") this.#deps.store.log.append(effect.entries);
    }
    for (const effect of effects) this.#perform(effect);
    const isSame =
      before.role.kind === state.role.kind &&
      before.term === state.term &&
      knownLeader(before) === knownLeader(state);
    if (!isSame) this.#deps.onLeadership(state);
  }

  #perform(effect: Effect): void {
    switch (effect.kind) {
      case "persist":
        this.#outbox.issue(effect);
        this.#schedulePump();
        return;
      case "send":
        this.#outbox.sendAfterHardState(smallMessage(effect));
        return;
      case "acknowledge":
        this.#outbox.sendAfterAll(smallMessage(effect));
        return;
      case "send_entries":
        this.#sendEntries(effect);
        return;
      case "commit":
        this.#schedulePump();
        return;
      case "send_snapshot":
        this.#deps.sendSnapshot(effect.to, effect.term);
        return;
      case "read_ready":
      case "read_failed":
        this.#deps.onRead(effect);
        return;
      case "halt":
        throw new LostEntriesError(
          "the log",
          `this node acknowledged entries up to ${effect.expectedIndex} but has them only up to ` +
            `${effect.lastIndex}`,
        );
      default:
        unreachable(effect, "raft effect");
    }
  }

  #sendEntries(effect: SendEntries): void {
    const { to, prev, upTo, term, commitIndex, readRound } = effect;
    const first = logIndex(prev.index + 1);
    const maxBytes = this.#deps.messageBytesMax ?? usualMessageBytesMax;
    const entries = upTo < first ? [] : this.#deps.store.log.slice(first, upTo, maxBytes);
    const last = logIndex(prev.index + entries.length);
    const sizeBytes = entries.reduce((sum, entry) => sum + entry.bytes.length, smallMessageBytes);
    const message = {
      kind: "append_request",
      term,
      prev,
      entries,
      commitIndex,
      readRound,
    } as const;
    // Never delay a commit that is already applied here: its client may call the follower next.
    if (upTo < first && commitIndex > this.applied) this.#notices.hold({ to, message, sizeBytes });
    else this.#outbox.sendAfterHardState({ to, message, sizeBytes });
    this.give({ kind: "entries_sent", to, term, last, sizeBytes });
  }

  #schedulePump(): void {
    if (this.#isPumpScheduled || this.#isStopped) return;
    this.#isPumpScheduled = true;
    this.#deps.atEndOfTurn(() => {
      this.#isPumpScheduled = false;
      try {
        this.#pump();
      } catch (error) {
        this.#fail(error);
      }
    });
  }

  #pump(): void {
    // During a snapshot install, the log may be gone from disk but still present in memory.
    if (this.#isStopped || this.#isReplacing) return;
    // Flush first, so that the disk works while entries are applied.
    if (!this.#isFlushing && !this.#outbox.hasAllLanded) this.#startFlush();
    const { commitIndex, durability } = this.#state;
    const upTo = logIndex(Math.min(commitIndex, durability.index));
    if (this.#applier.applyUpTo(upTo) === "more") this.#schedulePump();
    if (this.#hasRows()) this.#flushRowsSoon();
    if (!this.#isFlushing) this.#useIdleDisk();
  }

  #useIdleDisk(): void {
    if (!this.#outbox.hasAllLanded) this.#startFlush();
    else if (this.#installing !== undefined) this.#startInstall(this.#installing);
    else if (this.#areRowsDue) this.#startFlush();
  }

  #hasRows(): boolean {
    if (this.#isFlushing) return this.applied > this.#flushingApplied;
    return this.applied > this.#flushedApplied || this.#deps.store.state.unflushedCount > 0;
  }

  #flushRowsSoon(): void {
    this.#rowsTimer ??= this.#deps.later(rowsWait.ms, () => {
      this.#areRowsDue = true;
      this.#schedulePump();
    });
  }

  #startFlush(): void {
    // Flush the first applied entry immediately, to allow the first compaction (compaction.ts).
    const entries = this.#flushedApplied === 0 ? 1 : rowsWait.entries;
    const hasState = this.#areRowsDue || this.applied - this.#flushedApplied >= entries;
    if (hasState) {
      this.#rowsTimer?.();
      this.#rowsTimer = undefined;
      this.#areRowsDue = false;
    }
    this.#isFlushing = true;
    const beganMs = this.#deps.monotonicMs();
    this.#disk.begin(beganMs);
    const sequence = this.#outbox.issued;
    const applied = hasState ? this.applied : this.#flushedApplied;
    this.#flushingApplied = applied;
    const { term, votedFor, commitIndex } = this.#state;
    this.#deps.store.flush({ hardState: { term, votedFor }, commitIndex, hasState }).then(
      () => {
        this.#deps.onSynced?.(this.#deps.monotonicMs() - beganMs);
        this.#afterFlush(() => {
          this.#onDurable(sequence, term, applied);
        });
      },
      (error: unknown) => {
        this.#afterFlush(() => {
          this.#fail(error);
        });
      },
    );
  }

  #startInstall(install: Install): void {
    this.#installing = undefined;
    const { position, configuration } = install.stage.meta;
    if (install.stage.isRetired || this.#state.role.kind === "leader") {
      install.reject(
        new Error(
          "Cannot install a snapshot: a newer one replaced it, or this node is now the leader",
        ),
      );
      this.#schedulePump();
      return;
    }
    if (holdsUpTo(this.#state, position)) {
      install.stage.discard().then(install.resolve, this.#fail.bind(this));
      this.#schedulePump();
      return;
    }
    this.#isFlushing = true;
    this.#isReplacing = true;
    this.#disk.begin(this.#deps.monotonicMs());
    const { term, votedFor } = this.#state;
    this.#deps.store.install(install.stage, { term, votedFor }).then(
      () => {
        this.#isReplacing = false;
        this.#afterFlush(() => {
          this.#flushedApplied = position.index;
          install.resolve();
          if (this.#isStopped) return;
          this.#step({ kind: "snapshot_installed", position, configuration });
          this.#deps.onReplaced(position.index);
          this.#drainInputs();
          this.#schedulePump();
        });
      },
      (error: unknown) => {
        this.#afterFlush(() => {
          this.#fail(error);
        });
      },
    );
  }

  /** Drops the entries that `compactionTarget` allows; the next batch deletes them on disk. */
  #compact(purged = logIndex(0)): void {
    const { log } = this.#deps.store;
    const upTo = compactionTarget(
      {
        log,
        appliedDurably: this.#flushedApplied,
        state: this.#state,
        snapshotHeld: this.#deps.snapshotHeld(this.#state),
        purged,
      },
      this.#deps.compaction,
    );
    if (upTo === undefined) return;
    log.compactTo(upTo);
    this.give({ kind: "compacted", upTo });
  }

  /** Ends a batch, successful or not, and releases the callers that wait in `stop`. */
  #afterFlush(carryOn: () => void): void {
    this.#isFlushing = false;
    this.#disk.end(this.#deps.monotonicMs());
    for (const resolve of this.#idle.splice(0)) resolve();
    try {
      carryOn();
    } catch (error) {
      this.#fail(error);
    }
  }

  #onDurable(sequence: number, inTerm: Term, applied: LogIndex): void {
    this.#flushedApplied = applied;
    if (this.#isStopped) return;
    this.#outbox.land(sequence, inTerm);
    this.give({ kind: "persisted", sequence });
    this.#compact();
    this.#schedulePump();
  }

  #fail(error: unknown): void {
    this.#isStopped = true;
    this.#notices.clear();
    this.#deps.onFatal(error);
  }
}
