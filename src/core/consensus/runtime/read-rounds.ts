// Linearizable reads. A reader is confirmed only by a round that began after it arrived (thesis
// 6.4). On a local network one round is in flight, and all who arrive meanwhile share the next.
// Between sites that would double the wait, so rounds overlap there.
import { refuseCall, type RefusedError } from "../../../contract/errors/errors.ts";
import { logIndex, type LogIndex } from "../../../base/ids.ts";
import { committedByLeader } from "../../raft/read-index.ts";
import { knownLeader, type RaftState } from "../../raft/state.ts";
import type { Proposals } from "./proposals.ts";
import type { BarrierOptions } from "../raft-group.ts";
import { later, type Clock } from "../../../base/clock.ts";
import type { Entropy } from "../../../base/entropy.ts";

// `Turnstile` releases callers in order and yields to the event loop after a fixed amount of work.
// Otherwise all callers behind one barrier would resume together and delay heartbeats.

/** The cost of a caller's next step, in reads. `turn` is the budget per turn: about 10 ms. */
const work = { read: 1, write: 8, page: 16, turn: 256 } as const;

type Passage = "read" | "write" | "page";

class Turnstile {
  readonly #atEndOfTurn: (callback: () => void) => void;
  /** Work released since this class last yielded, even if the loop has turned in between. */
  #spent = 0;
  readonly #waiting: { readonly passage: Passage; readonly goOn: () => void }[] = [];

  constructor(atEndOfTurn: (callback: () => void) => void) {
    this.#atEndOfTurn = atEndOfTurn;
  }

  get waitingCount(): number {
    return this.#waiting.length;
  }

  /** Calls `goOn` immediately, or after yielding to the event loop if the budget is spent. */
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

/** The most readers that may be waiting. Further readers are rejected, never queued. */
const waitingMax = 20_000;
/** The most rounds in flight. The response to an older one is ignored. */
const maxRounds = 64;
/** Rounds overlap from this round trip on. */
const distantMs = 10;
/** Overlapping rounds begin this fraction of the round trip apart, and at least `minMs`. */
const spacing = { fraction: 1 / 32, minMs: 2 };

/** The Raft state and applied index of the node that serves the reads. */
interface Progress {
  readonly state: RaftState;
  readonly applied: LogIndex;
}

/**
 * Whether a read barrier will wait for another node, and probably leave the state as it is: a
 * leader is known, and every entry that this node has is applied.
 */
export function isReadPredictable({ state, applied }: Progress): boolean {
  const isAlone = state.role.kind === "leader" && state.role.progress.size === 0;
  return !isAlone && knownLeader(state) !== undefined && applied === state.log.lastIndex;
}

interface PendingRead {
  readonly passage: Passage;
  readonly deadlineMs: number;
  readonly resolve: (applied: LogIndex) => void;
  readonly reject: (error: RefusedError) => void;
}

interface Round {
  readonly readId: number;
  readers: readonly PendingRead[];
  readonly startedMs: number;
}

interface ReadRoundsDeps {
  readonly monotonicMs: () => number;
  /** Starts a round in the core. `ready` or `failed` follows, unless a message is lost. */
  readonly ask: (readId: number) => void;
  /** Calls back once, at the end of this event loop turn. */
  readonly atEndOfTurn: (callback: () => void) => void;
  readonly later: (ms: number, callback: () => void) => unknown;
  /** A round is repeated after this long plus two round trips. Its late response still counts. */
  readonly lostAfterMs: number;
  /**
   * The first read ID of this process. IDs must not overlap those of an earlier incarnation: a
   * leader may still respond to one of its requests, and that must release no reader here.
   */
  readonly firstReadId: number;
}

export class ReadRounds {
  readonly #deps: ReadRoundsDeps;
  readonly #turnstile: Turnstile;
  #next: PendingRead[] = [];
  /** The rounds in flight, oldest first. */
  #rounds: Round[] = [];
  #nextId: number;
  #isScheduled = false;
  #isTimerSet = false;
  #roundTripMs = 0;
  #isClosed = false;
  /** The index last passed to `applied`. */
  #applied = 0;
  /** Confirmed rounds that wait for this node to apply up to their index. */
  #applying: { readonly index: LogIndex; readonly readers: readonly PendingRead[] }[] = [];

  constructor(deps: ReadRoundsDeps) {
    this.#deps = deps;
    this.#turnstile = new Turnstile(deps.atEndOfTurn);
    this.#nextId = deps.firstReadId;
  }

  /**
   * Resolves to the applied index once a read is safe. Rejects with `no_leader`, `timed_out`, or
   * `overloaded` if too many readers are waiting.
   */
  wait(deadlineMs: number, passage: Passage = "read"): Promise<LogIndex> {
    return new Promise((resolve, reject) => {
      if (this.#isClosed) throw refuseCall("no_leader", {});
      if (this.#isFull) throw refuseCall("overloaded", { full: "reads" });
      this.#next.push({ passage, deadlineMs, resolve, reject });
      this.#schedule();
    });
  }

  /** Implements `RaftGroup.readBarrier` for a node with the given progress. */
  barrier(
    node: Progress,
    proposals: Pick<Proposals, "isStuck">,
    { deadlineMs, isProvenLater, isForPage }: BarrierOptions,
  ): Promise<LogIndex> {
    const mayProveLater = isProvenLater === true && !proposals.isStuck && !this.#isClosed;
    const index = mayProveLater ? committedByLeader(node.state) : undefined;
    if (index === undefined) return this.wait(deadlineMs, isForPage === true ? "page" : "read");
    return new Promise((resolve, reject) => {
      if (this.#isFull) throw refuseCall("overloaded", { full: "reads" });
      const writer = { passage: "write", deadlineMs, resolve, reject } as const;
      if (node.applied >= index) this.#release(writer, node.applied);
      else this.#applying.push({ index, readers: [writer] });
    });
  }

  /** A round also confirms the readers of all earlier ones, who arrived before it began. */
  ready(readId: number, index: LogIndex, applied: LogIndex): void {
    const count = this.#rounds.findIndex((round) => round.readId === readId) + 1;
    if (count === 0) return;
    for (const round of this.#rounds.splice(0, count)) {
      this.#applying.push({ index, readers: round.readers });
    }
    this.#dropIdleRounds();
    this.applied(applied);
    this.#schedule();
  }

  /** The round failed, as after a leader change. All readers are retried at the next tick. */
  failed(readId: number): void {
    if (this.#rounds.some((round) => round.readId === readId)) this.#abandonRounds();
  }

  /** The leader changed: retries now, without waiting for the former leader or for a tick. */
  onLeadership(): void {
    this.#abandonRounds();
    this.#schedule();
  }

  applied(index: LogIndex): void {
    this.#applied = index;
    const done = this.#applying.filter((waiting) => waiting.index <= index);
    if (done.length === 0) return;
    this.#applying = this.#applying.filter((waiting) => waiting.index > index);
    for (const { readers } of done) for (const reader of readers) this.#release(reader, index);
  }

  /** Rejects readers past their deadline, and repeats a round that seems lost. */
  onTick(hasLeader: () => boolean, roundTripMs = 0): void {
    const nowMs = this.#deps.monotonicMs();
    this.#roundTripMs = roundTripMs;
    for (const round of this.#rounds) round.readers = this.#expire(round.readers, nowMs, hasLeader);
    this.#dropIdleRounds();
    this.#next = this.#expire(this.#next, nowMs, hasLeader);
    this.#applying = this.#applying
      .map(({ index, readers }) => ({ index, readers: this.#expire(readers, nowMs, hasLeader) }))
      .filter(({ readers }) => readers.length > 0);
    const silentMs = nowMs - (this.#rounds.at(-1)?.startedMs ?? nowMs);
    if (silentMs > this.#deps.lostAfterMs + 2 * roundTripMs) this.#begin();
    else this.#schedule();
  }

  /** Rejects all pending and future readers, for shutdown. */
  close(): void {
    this.#isClosed = true;
    const waiting = [...this.#applying, ...this.#rounds, { readers: this.#next }];
    this.#applying = [];
    this.#rounds = [];
    this.#next = [];
    for (const { readers } of waiting) {
      for (const reader of readers) reader.reject(refuseCall("no_leader", {}));
    }
  }

  get #isFull(): boolean {
    let count = this.#next.length + this.#turnstile.waitingCount;
    for (const { readers } of this.#rounds) count += readers.length;
    return count >= waitingMax;
  }

  #abandonRounds(): void {
    this.#next = [...this.#rounds.splice(0).flatMap(({ readers }) => readers), ...this.#next];
  }

  /** A round for which no reader waits must neither delay the next nor be repeated. */
  #dropIdleRounds(): void {
    while (this.#rounds[0]?.readers.length === 0) this.#rounds.shift();
  }

  #release({ passage, resolve, reject }: PendingRead, applied: LogIndex): void {
    this.#turnstile.pass(passage, () => {
      if (this.#isClosed) reject(refuseCall("no_leader", {}));
      else resolve(logIndex(Math.max(applied, this.#applied)));
    });
  }

  #expire(readers: readonly PendingRead[], nowMs: number, hasLeader: () => boolean): PendingRead[] {
    const late = readers.filter((reader) => reader.deadlineMs <= nowMs);
    if (late.length === 0) return [...readers];
    for (const reader of late) {
      reader.reject(refuseCall(hasLeader() ? "timed_out" : "no_leader", {}));
    }
    return readers.filter((reader) => reader.deadlineMs > nowMs);
  }

  #schedule(): void {
    if (this.#isScheduled || this.#next.length === 0) return;
    const newest = this.#rounds.at(-1);
    if (newest !== undefined) {
      if (this.#roundTripMs >= distantMs) this.#overlap(newest);
      return;
    }
    this.#isScheduled = true;
    this.#deps.atEndOfTurn(() => {
      this.#isScheduled = false;
      if (this.#next.length > 0) this.#begin();
    });
  }

  #overlap({ startedMs }: Round): void {
    if (this.#isTimerSet || this.#rounds.length >= maxRounds) return;
    this.#isTimerSet = true;
    const dueMs = startedMs + Math.max(spacing.minMs, spacing.fraction * this.#roundTripMs);
    this.#deps.later(Math.max(0, Math.ceil(dueMs - this.#deps.monotonicMs())), () => {
      this.#isTimerSet = false;
      if (this.#next.length > 0) this.#begin();
    });
  }

  #begin(): void {
    const readId = this.#nextId;
    this.#nextId += 1;
    const oldest = this.#rounds.length >= maxRounds ? this.#rounds.shift() : undefined;
    const readers = oldest === undefined ? this.#next : [...oldest.readers, ...this.#next];
    this.#rounds.push({ readId, readers, startedMs: this.#deps.monotonicMs() });
    this.#next = [];
    this.#deps.ask(readId);
  }
}

// Each incarnation of a node uses its own range of read IDs, so it ignores responses to another.

/** 2^32 read IDs per incarnation, in one of about two million ranges chosen at random. */
const readsOfALife = 2 ** 32;
const readLives = 2 ** 21 - 1;
/** A read round without a response for this many ticks is considered lost. */
const readLostTicks = 3;

interface NodeReadsDeps {
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly timing: { readonly tickMs: number };
}

export function readRoundsOfALife(
  { clock, entropy, timing }: NodeReadsDeps,
  send: (readId: number) => void,
): ReadRounds {
  return new ReadRounds({
    monotonicMs: () => clock.monotonicMs(),
    ask: send,
    atEndOfTurn: setImmediate,
    later,
    lostAfterMs: readLostTicks * timing.tickMs,
    firstReadId: entropy.below(readLives) * readsOfALife,
  });
}
