// Reads that wait to be safe. All that come while a round is under way share the next one, so any
// number of readers cost one exchange with a quorum at a time (thesis 6.4).
import { refuseCall, type RefusedError } from "../../contract/errors/errors.ts";
import { logIndex, type LogIndex } from "../../base/ids.ts";
import { committedByLeader } from "../../raft/read-index.ts";
import type { RaftState } from "../../raft/state.ts";
import type { Proposals } from "./proposals.ts";
import type { BarrierOptions } from "../raft-group.ts";
import type { Clock } from "../../base/clock.ts";
import type { Entropy } from "../../base/entropy.ts";

// Lets callers through in their order, and gives the event loop a turn after so much work. Those
// who have waited for one barrier would otherwise all go on at once, ahead of every heartbeat.

/** What a caller does next, in reads: some ten milliseconds for all of one turn. */
const work = { read: 1, write: 8, page: 16, turn: 256 } as const;

type Passage = "read" | "write" | "page";

class Turnstile {
  readonly #atEndOfTurn: (callback: () => void) => void;
  /** Since the loop was last given a turn here, however many it has had by itself. */
  #spent = 0;
  readonly #waiting: { readonly passage: Passage; readonly goOn: () => void }[] = [];

  constructor(atEndOfTurn: (callback: () => void) => void) {
    this.#atEndOfTurn = atEndOfTurn;
  }

  get waitingCount(): number {
    return this.#waiting.length;
  }

  /** Calls `goOn`: at once, unless it is the loop's turn. */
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

/** Readers that may wait for the next round; more are refused, never queued. */
const waitingMax = 20_000;
/** How many times the usual wait for an answer becomes the longest. */
const patienceMost = 8;

/** How far the node is whose reads these are. */
interface Progress {
  readonly state: RaftState;
  readonly applied: LogIndex;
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

interface ReadRoundsParts {
  readonly monotonicMs: () => number;
  /** Asks the core; it answers with `ready` or `failed`, or not at all if a message was lost. */
  readonly ask: (readId: number) => void;
  /** Calls back once in this turn of the event loop, after what else it brings. */
  readonly atEndOfTurn: (callback: () => void) => void;
  /** After this long a round is taken for lost and asked again; after more, each time in a row. */
  readonly lostAfterMs: number;
  /**
   * Where this process begins to count. Never where another life of the node counted: a leader may
   * still answer what that one asked, and the answer must release nothing here.
   */
  readonly firstReadId: number;
}

export class ReadRounds {
  readonly #parts: ReadRoundsParts;
  readonly #turnstile: Turnstile;
  #next: Reader[] = [];
  #round: Round | undefined;
  #nextId: number;
  #isScheduled = false;
  #patienceMs: number;
  #isClosed = false;
  /** As it was told last. */
  #applied = 0;
  /** Rounds that are proven and wait until the node has applied up to their index. */
  #applying: { readonly index: LogIndex; readonly readers: readonly Reader[] }[] = [];

  constructor(parts: ReadRoundsParts) {
    this.#parts = parts;
    this.#turnstile = new Turnstile(parts.atEndOfTurn);
    this.#nextId = parts.firstReadId;
    this.#patienceMs = parts.lostAfterMs;
  }

  /**
   * Resolves to the index that is applied then. Rejects with `no_leader`, `timed_out`, or
   * `overloaded` when too many wait already.
   */
  wait(deadlineMs: number, passage: Passage = "read"): Promise<LogIndex> {
    return new Promise((resolve, reject) => {
      if (this.#isClosed) throw refuseCall("no_leader", {});
      if (this.#isFull) throw refuseCall("overloaded", { full: "reads" });
      this.#next.push({ passage, deadlineMs, resolve, reject });
      this.#schedule();
    });
  }

  /** As `RaftGroup.readBarrier`, on a node that is as far as this. */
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
    this.#patienceMs = this.#parts.lostAfterMs;
    this.#applying.push({ index, readers: round.readers });
    this.applied(applied);
    this.#schedule();
  }

  /** Leadership is not what it was: the readers go into another round, at the next tick. */
  failed(readId: number): void {
    const round = this.#round;
    if (round?.readId !== readId) return;
    this.#round = undefined;
    this.#next = [...round.readers, ...this.#next];
  }

  /** Who leads has changed: nobody waits for an answer of the former leader, or for a tick. */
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

  /** Lets go of readers whose time is up, and begins anew what seems lost. */
  onTick(hasLeader: () => boolean): void {
    const nowMs = this.#parts.monotonicMs();
    const round = this.#round;
    if (round !== undefined && nowMs - round.startedMs > this.#patienceMs) {
      // The way to the leader may just be long: whoever always gives up too early never hears.
      this.#patienceMs = Math.min(2 * this.#patienceMs, patienceMost * this.#parts.lostAfterMs);
      this.failed(round.readId);
    }
    this.#next = this.#expire(this.#next, nowMs, hasLeader);
    this.#applying = this.#applying
      .map(({ index, readers }) => ({ index, readers: this.#expire(readers, nowMs, hasLeader) }))
      .filter(({ readers }) => readers.length > 0);
    this.#schedule();
  }

  /** This node stops: nobody waits any longer. */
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
    this.#parts.atEndOfTurn(() => {
      this.#isScheduled = false;
      this.#begin();
    });
  }

  #begin(): void {
    if (this.#round !== undefined || this.#next.length === 0) return;
    const readId = this.#nextId;
    this.#nextId += 1;
    this.#round = { readId, readers: this.#next, startedMs: this.#parts.monotonicMs() };
    this.#next = [];
    this.#parts.ask(readId);
  }
}

// The read rounds of one life of a node: numbered so that no later one takes an answer for its own.

/** Room for 2^32 rounds in each life of a process, and for two million lives drawn at random. */
const readsOfALife = 2 ** 32;
const readLives = 2 ** 21 - 1;
/** A read round without an answer for this many ticks was lost on the way. */
const readLostTicks = 3;

interface NodeReadsParts {
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly timing: { readonly tickMs: number };
}

export function readRoundsOfALife(
  { clock, entropy, timing }: NodeReadsParts,
  ask: (readId: number) => void,
): ReadRounds {
  return new ReadRounds({
    monotonicMs: () => clock.monotonicMs(),
    ask,
    atEndOfTurn: setImmediate,
    lostAfterMs: readLostTicks * timing.tickMs,
    firstReadId: entropy.below(readLives) * readsOfALife,
  });
}
