// Carries out what the core decides: one input at a time in, effects out to the disk and the peers.
//
//   inputs ─► step ─┬─ send ────────────────► peers (after any vote listed before is durable)
//                   ├─ persist ─► batch ─► disk ─► acknowledgements ─► peers
//                   │               ▲       └────► persisted ─► step
//                   └─ commit ─► apply ─► rows ─┘
//
// One batch is under way at a time. What comes up meanwhile goes with the next one; applied rows
// go with one of the next few.
import { unreachable } from "../../base/assert.ts";
import { logIndex, type LogIndex, type NodeId, type Term } from "../../base/ids.ts";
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

export interface DriverParts {
  readonly store: NodeStore;
  readonly initialState: RaftState;
  readonly send: (to: NodeId, message: Message, sizeBytes: number) => void;
  /** Calls back in a later phase of this turn of the event loop, so that inputs gather. */
  readonly atEndOfTurn: (callback: () => void) => void;
  readonly monotonicMs: () => number;
  /** Calls back after a few milliseconds. Returns how to stop it. */
  readonly later: (ms: number, callback: () => void) => () => void;
  readonly onApplied: (entry: Entry, outcome: CommandOutcome | undefined) => void;
  readonly onAppliedUpTo: (index: LogIndex) => void;
  /** The state is that of a snapshot now; entries up to `index` were never applied one by one. */
  readonly onReplaced: (index: LogIndex) => void;
  readonly onRead: (answer: Extract<Effect, { kind: "read_ready" | "read_failed" }>) => void;
  readonly onLeadership: (state: RaftState) => void;
  /** Answered with `snapshot_ended`. */
  readonly sendSnapshot: (to: NodeId, term: Term) => void;
  readonly compaction: CompactionLimits;
  /** Told how long the disk took for each batch. */
  readonly onSynced?: ((ms: number) => void) | undefined;
  /** What the entries of one message may weigh together; one entry always fits. */
  readonly messageBytesMax?: number;
  /** A snapshot that is being sent: the log after it is kept. */
  readonly snapshotHeld: (state: RaftState) => LogIndex | undefined;
  /** Every write takes long, and has for a while: somebody else had better lead. */
  readonly onSlowDisk?: (() => void) | undefined;
  /** The node must stop: its data, its disk or its program cannot be trusted. */
  readonly onFatal: (error: unknown) => void;
}

const usualMessageBytesMax = 512 * 1024;
/** About what a message without entries weighs. */
const smallMessageBytes = 64;
/** No answer depends on applied rows: they wait so long, or until they are of so many entries. */
const rowsWait = { ms: 50, entries: 32 };

function smallMessage({ to, message }: Pick<OutgoingMessage, "to" | "message">): OutgoingMessage {
  return { to, message, sizeBytes: smallMessageBytes };
}

/** A snapshot that waits for its turn, and who waits for it. */
interface Install {
  readonly stage: SnapshotStage;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

export class RaftDriver {
  readonly #parts: DriverParts;
  readonly #applier: Applier;
  readonly #disk: DiskWatch;
  readonly #outbox: DurableOutbox;
  readonly #notices: CommitNotices;
  #state: RaftState;
  readonly #inputs: Input[] = [];
  #isStepping = false;
  #isStopped = false;

  #isFlushing = false;
  /** Up to where the state is on the disk, and will be once the batch under way has landed. */
  #flushedApplied: LogIndex;
  #flushingApplied = logIndex(0);
  #isPumpScheduled = false;
  #rowsTimer: (() => void) | undefined;
  #areRowsDue = false;
  readonly #idle: (() => void)[] = [];
  #installing: Install | undefined;
  #isReplacing = false;

  constructor(parts: DriverParts) {
    this.#parts = parts;
    this.#state = parts.initialState;
    this.#applier = new Applier({
      ...parts,
      onMembership: (index, configuration) => {
        // Started again without it, the node might wait for the vote of one that has left.
        this.#areRowsDue = true;
        this.give({ kind: "membership_applied", index, configuration });
      },
      onRegionChanged: () => {
        this.#notices.release();
      },
    });
    this.#notices = new CommitNotices({
      later: parts.later,
      send: ({ to, message, sizeBytes }) => {
        parts.send(to, message, sizeBytes);
      },
    });
    this.#outbox = new DurableOutbox((outgoing) => {
      this.#notices.send(outgoing);
    });
    this.#disk = new DiskWatch(2 * parts.initialState.settings.electionTicks);
    this.#flushedApplied = parts.store.state.appliedIndex;
    // What is known to be committed from the start is applied without waiting for news: until then
    // the node may not stand (raft/membership.ts).
    if (parts.initialState.commitIndex > this.applied) this.#schedulePump();
  }

  get state(): RaftState {
    return this.#state;
  }

  get applied(): LogIndex {
    return this.#applier.applied;
  }

  /** Up to where a start would find the state. */
  get appliedDurably(): LogIndex {
    return this.#flushedApplied;
  }

  give(input: Input): void {
    if (input.kind === "tick" && !this.#isStopped) this.#watchDisk();
    if (this.#isStopped) return;
    this.#inputs.push(input);
    // While the state is being replaced, what comes in waits.
    if (this.#isStepping || this.#isReplacing) return;
    this.#drainInputs();
  }

  /**
   * Makes a staged snapshot this node's state, between two batches, unless the log has brought the
   * same meanwhile: either way everything up to its position is durably here when it resolves.
   * Rejects when another snapshot has come; after a failing write it never ends, for the node does.
   */
  install(stage: SnapshotStage): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#installing?.reject(new Error("Cannot install a snapshot: a newer one replaced it"));
      this.#installing = { stage, resolve, reject };
      this.#schedulePump();
    });
  }

  /** Something was derived of the state, which no entry brings to the disk: it is written soon. */
  writeRows(): void {
    this.#areRowsDue = true;
    this.#schedulePump();
  }

  /** Entries up to `purged` may hold what was purged: they go if nobody near needs them. */
  dropPurged(purged: LogIndex): void {
    if (this.#isStopped || this.#isReplacing) return;
    this.#compact(purged);
    const { log, startOnDisk } = this.#parts.store;
    if (log.start.index > startOnDisk) this.#flushRowsSoon();
  }

  /** Takes no more inputs; resolves when the batch under way has ended. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#rowsTimer?.();
    this.#notices.clear();
    if (!this.#isFlushing) return;
    await new Promise<void>((resolve) => {
      this.#idle.push(resolve);
    });
  }

  /** A node whose disk hangs neither leads nor stands, and does not wait for it for ever. */
  #watchDisk(): void {
    const disk = this.#disk.onTick(this.#parts.monotonicMs());
    if (disk === "stalled") this.#inputs.push({ kind: "disk_stalled" });
    if (disk === "slow") this.#parts.onSlowDisk?.();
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
    // In memory first: a leader's entries may be sent ahead of their own write.
    for (const effect of effects) {
      if (effect.kind === "persist") this.#parts.store.log.append(effect.entries);
    }
    for (const effect of effects) this.#perform(effect);
    const isSame =
      before.role.kind === state.role.kind &&
      before.term === state.term &&
      knownLeader(before) === knownLeader(state);
    if (!isSame) this.#parts.onLeadership(state);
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
        this.#parts.sendSnapshot(effect.to, effect.term);
        return;
      case "read_ready":
      case "read_failed":
        this.#parts.onRead(effect);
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
    const maxBytes = this.#parts.messageBytesMax ?? usualMessageBytesMax;
    const entries = upTo < first ? [] : this.#parts.store.log.slice(first, upTo, maxBytes);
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
    // News of what is applied here does not wait: its caller may be on the way to the follower.
    if (upTo < first && commitIndex > this.applied) this.#notices.hold({ to, message, sizeBytes });
    else this.#outbox.sendAfterHardState({ to, message, sizeBytes });
    this.give({ kind: "entries_sent", to, term, last, sizeBytes });
  }

  #schedulePump(): void {
    if (this.#isPumpScheduled || this.#isStopped) return;
    this.#isPumpScheduled = true;
    this.#parts.atEndOfTurn(() => {
      this.#isPumpScheduled = false;
      try {
        this.#pump();
      } catch (error) {
        this.#fail(error);
      }
    });
  }

  #pump(): void {
    // The log may be gone from the disk by now, and still be here in memory.
    if (this.#isStopped || this.#isReplacing) return;
    // First, so that the disk works while entries are applied.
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
    return this.applied > this.#flushedApplied || this.#parts.store.state.unlandedCount > 0;
  }

  #flushRowsSoon(): void {
    this.#rowsTimer ??= this.#parts.later(rowsWait.ms, () => {
      this.#areRowsDue = true;
      this.#schedulePump();
    });
  }

  #startFlush(): void {
    // A log is compacted for the first time as soon as may be: see compaction.ts.
    const entries = this.#flushedApplied === 0 ? 1 : rowsWait.entries;
    const hasState = this.#areRowsDue || this.applied - this.#flushedApplied >= entries;
    if (hasState) {
      this.#rowsTimer?.();
      this.#rowsTimer = undefined;
      this.#areRowsDue = false;
    }
    this.#isFlushing = true;
    const beganMs = this.#parts.monotonicMs();
    this.#disk.begin(beganMs);
    const sequence = this.#outbox.issued;
    const applied = hasState ? this.applied : this.#flushedApplied;
    this.#flushingApplied = applied;
    const { term, votedFor, commitIndex } = this.#state;
    this.#parts.store.flush({ hardState: { term, votedFor }, commitIndex, hasState }).then(
      () => {
        this.#parts.onSynced?.(this.#parts.monotonicMs() - beganMs);
        this.#afterFlush(() => {
          this.#onLanded(sequence, term, applied);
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
    this.#disk.begin(this.#parts.monotonicMs());
    const { term, votedFor } = this.#state;
    this.#parts.store.install(install.stage, { term, votedFor }).then(
      () => {
        this.#isReplacing = false;
        this.#afterFlush(() => {
          this.#flushedApplied = position.index;
          install.resolve();
          if (this.#isStopped) return;
          this.#step({ kind: "snapshot_installed", position, configuration });
          this.#parts.onReplaced(position.index);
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

  /** Drops what nobody near needs any more; it goes with the next batch. */
  #compact(purged = logIndex(0)): void {
    const { log } = this.#parts.store;
    const upTo = compactionTarget(
      {
        log,
        appliedDurably: this.#flushedApplied,
        state: this.#state,
        snapshotHeld: this.#parts.snapshotHeld(this.#state),
        purged,
      },
      this.#parts.compaction,
    );
    if (upTo === undefined) return;
    log.compactTo(upTo);
    this.give({ kind: "compacted", upTo });
  }

  /** However a batch ends, whoever waits to close the data may go on. */
  #afterFlush(carryOn: () => void): void {
    this.#isFlushing = false;
    this.#disk.end(this.#parts.monotonicMs());
    for (const resolve of this.#idle.splice(0)) resolve();
    try {
      carryOn();
    } catch (error) {
      this.#fail(error);
    }
  }

  #onLanded(sequence: number, inTerm: Term, applied: LogIndex): void {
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
    this.#parts.onFatal(error);
  }
}
