// Linearizable reads. All reads that arrive during a round share the next one, so any number of
// readers cost one exchange with a quorum at a time (thesis 6.4).
import { refuseCall, type RefusedError } from "../../../contract/errors/errors.ts";
import { logIndex, type LogIndex } from "../../../base/ids.ts";
import { committedByLeader } from "../../raft/read-index.ts";
import { knownLeader, type RaftState } from "../../raft/state.ts";
import type { Proposals } from "./proposals.ts";
import type { BarrierOptions } from "../raft-group.ts";
import type { Clock } from "../../../base/clock.ts";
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
/** The longest timeout of a round, as a multiple of `lostAfterMs`. */
const maxTimeout = 8;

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

interface Reader {
  readonly passage: Passage;
  readonly deadlineMs: number;
  readonly resolve: (applied: LogIndex) => void;
  readonly reject: (error: RefusedError) => void;
}

interface Round {
  readonly readId: number;
  readonly readers: readonly Reader[];
  readonly startedMs: number;
}

interface ReadRoundsDeps {
  readonly monotonicMs: () => number;
  /** Starts a round in the core. `ready` or `failed` follows, unless a message is lost. */
  readonly ask: (readId: number) => void;
  /** Calls back once, at the end of this event loop turn. */
  readonly atEndOfTurn: (callback: () => void) => void;
  /** A round is considered lost and retried after this long. Consecutive losses double it. */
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
  #next: Reader[] = [];
  #round: Round | undefined;
  #nextId: number;
  #isScheduled = false;
  #timeoutMs: number;
  #isClosed = false;
  /** The index last passed to `applied`. */
  #applied = 0;
  /** Confirmed rounds that wait for this node to apply up to their index. */
  #applying: { readonly index: LogIndex; readonly readers: readonly Reader[] }[] = [];

  constructor(deps: ReadRoundsDeps) {
    this.#deps = deps;
    this.#turnstile = new Turnstile(deps.atEndOfTurn);
    this.#nextId = deps.firstReadId;
    this.#timeoutMs = deps.lostAfterMs;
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

  ready(readId: number, index: LogIndex, applied: LogIndex): void {
    const round = this.#round;
    if (round?.readId !== readId) return;
    this.#round = undefined;
    this.#timeoutMs = this.#deps.lostAfterMs;
    this.#applying.push({ index, readers: round.readers });
    this.applied(applied);
    this.#schedule();
  }

  /** The round failed, as after a leader change. Its readers are retried at the next tick. */
  failed(readId: number): void {
    const round = this.#round;
    if (round?.readId !== readId) return;
    this.#round = undefined;
    this.#next = [...round.readers, ...this.#next];
  }

  /** The leader changed: retries now, without waiting for the former leader or for a tick. */
  onLeadership(): void {
    if (this.#round !== undefined) this.failed(this.#round.readId);
    this.#schedule();
  }

  applied(index: LogIndex): void {
    this.#applied = index;
    const done = this.#applying.filter((waiting) => waiting.index <= index);
    if (done.length === 0) return;
    this.#applying = this.#applying.filter((waiting) => waiting.index > index);
    for (const { readers } of done) for (const reader of readers) this.#release(reader, index);
  }

  /** Rejects readers past their deadline, and retries a round that seems lost. */
  onTick(hasLeader: () => boolean): void {
    const nowMs = this.#deps.monotonicMs();
    const round = this.#round;
    if (round !== undefined && nowMs - round.startedMs > this.#timeoutMs) {
      // Back off: if latency to the leader is high, a fixed timeout could expire on every round.
      this.#timeoutMs = Math.min(2 * this.#timeoutMs, maxTimeout * this.#deps.lostAfterMs);
      this.failed(round.readId);
    }
    this.#next = this.#expire(this.#next, nowMs, hasLeader);
    this.#applying = this.#applying
      .map(({ index, readers }) => ({ index, readers: this.#expire(readers, nowMs, hasLeader) }))
      .filter(({ readers }) => readers.length > 0);
    this.#schedule();
  }

  /** Rejects all pending and future readers, for shutdown. */
  close(): void {
    this.#isClosed = true;
    const waiting = [
      ...this.#applying,
      { readers: [...(this.#round?.readers ?? []), ...this.#next] },
    ];
    this.#applying = [];
    this.#round = undefined;
    this.#next = [];
    for (const { readers } of waiting) {
      for (const reader of readers) reader.reject(refuseCall("no_leader", {}));
    }
  }

  get #isFull(): boolean {
    return this.#next.length + this.#turnstile.waitingCount >= waitingMax;
  }

  #release({ passage, resolve, reject }: Reader, applied: LogIndex): void {
    this.#turnstile.pass(passage, () => {
      if (this.#isClosed) reject(refuseCall("no_leader", {}));
      else resolve(logIndex(Math.max(applied, this.#applied)));
    });
  }

  #expire(readers: readonly Reader[], nowMs: number, hasLeader: () => boolean): Reader[] {
    const late = readers.filter((reader) => reader.deadlineMs <= nowMs);
    if (late.length === 0) return [...readers];
    for (const reader of late) {
      reader.reject(refuseCall(hasLeader() ? "timed_out" : "no_leader", {}));
    }
    return readers.filter((reader) => reader.deadlineMs > nowMs);
  }

  #schedule(): void {
    if (this.#isScheduled || this.#round !== undefined || this.#next.length === 0) return;
    this.#isScheduled = true;
    this.#deps.atEndOfTurn(() => {
      this.#isScheduled = false;
      this.#begin();
    });
  }

  #begin(): void {
    if (this.#round !== undefined || this.#next.length === 0) return;
    const readId = this.#nextId;
    this.#nextId += 1;
    this.#round = { readId, readers: this.#next, startedMs: this.#deps.monotonicMs() };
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
    lostAfterMs: readLostTicks * timing.tickMs,
    firstReadId: entropy.below(readLives) * readsOfALife,
  });
}
