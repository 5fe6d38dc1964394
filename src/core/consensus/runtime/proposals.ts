// Proposes commands and tracks their outcomes. The commands of one event loop turn enter the log
// together; a membership change enters alone. When an entry is applied at a proposal's index, the
// caller gets the result if it is the proposed entry, and a definite error if it is another
// leader's. At the deadline, the outcome is unknown.
import { refuseCall, type RefusedError } from "../../../contract/errors/errors.ts";
import { logIndex, type LogIndex, type Term } from "../../../base/ids.ts";
import type { CommandOutcome, Command, Envelope, ReplyTo } from "../../machine/command.ts";
import { knownLeader, type RaftState } from "../../raft/state.ts";
import type { Clock } from "../../../base/clock.ts";
import type { ChangeMembership } from "../../machine/membership.ts";
import type { Input } from "../../raft/input.ts";
import { mayChangeMembership } from "../../raft/membership.ts";
import { encodeEnvelope } from "../../storage/codecs/command-codec.ts";
import type { AppliedOutcome, Leadership, ProposalOptions, WaitOptions } from "../raft-group.ts";

/** An entry must fit into one peer message, which is limited to 4 MiB. */
const maxEntryBytes = 3 * 1024 * 1024;

/** Limits on the proposals that await a quorum. Further proposals are rejected, never queued. */
export interface ProposalLimits {
  readonly count: number;
  readonly sizeBytes: number;
}

/** The term and index of a leader's next entry. */
export interface Lead {
  readonly term: Term;
  readonly nextIndex: LogIndex;
}

/** Undefined unless this node is the leader and is not transferring leadership. */
export function leadOf({ role, term, log }: RaftState): Lead | undefined {
  if (role.kind !== "leader" || role.transfer !== undefined) return undefined;
  return { term, nextIndex: logIndex(log.lastIndex + 1) };
}

/** This node's role as reported to the rest of the process. */
export function leadershipOf(state: RaftState): Leadership {
  const { role, term } = state;
  if (role.kind !== "leader") return { kind: "follower", leader: knownLeader(state) };
  // A leader that is transferring leadership reports no leader, so that new requests wait for its
  // successor.
  if (role.transfer !== undefined) return { kind: "follower", leader: undefined };
  return { kind: "leader", term };
}

export interface Proposal {
  readonly payload: Uint8Array;
  /** If set, the command is proposed only in this term. */
  readonly inTerm?: Term | undefined;
  readonly deadlineMs: number;
  readonly resolve: (outcome: AppliedOutcome) => void;
  readonly reject: (error: RefusedError) => void;
}

interface Waiter extends Proposal {
  readonly term: Term;
  /**
   * The caller has already received a timeout. The entry is still in the log and counts toward the
   * limits until its index is applied. Otherwise a group that responds but cannot write would
   * accumulate entries without bound (etcd-io/etcd#10167).
   */
  readonly isAnswered: boolean;
}

export class Proposals {
  readonly #limits: ProposalLimits;
  /** Not yet passed to the core: the proposals of one event loop turn are batched. */
  #queued: Proposal[] = [];
  /** An index has several waiters if this node lost and regained leadership before applying it. */
  readonly #waiting = new Map<LogIndex, Waiter[]>();
  /** The index of the oldest waiter when `expire` was last called. */
  #firstWaiting: LogIndex | undefined;
  #firstSeenMs = 0;
  #isStuck = false;
  #count = 0;
  #sizeBytes = 0;
  #isClosed = false;

  constructor(limits: ProposalLimits) {
    this.#limits = limits;
  }

  /**
   * The oldest proposal has been pending for a whole tick, and well over a round trip. This node
   * may have lost leadership, so a caller that confirms it before proposing avoids an unknown
   * outcome.
   */
  get isStuck(): boolean {
    return this.#isStuck;
  }

  /** Queues a proposal. Throws like `admit`, in which case nothing was proposed. */
  add(proposal: Proposal): void {
    this.admit(proposal);
    this.#queued.push(proposal);
  }

  /**
   * Counts a proposal toward the limits without queuing it. Throws `overloaded`, `no_leader`, or
   * `request_too_large` for an entry that could reach no follower and would block all later ones.
   */
  admit(proposal: Proposal): void {
    // After `close`, nothing would ever settle the proposal.
    if (this.#isClosed) throw refuseCall("no_leader", {});
    if (proposal.payload.length > maxEntryBytes) {
      throw refuseCall("request_too_large", { limitBytes: maxEntryBytes, of: "change_bytes" });
    }
    const sizeBytes = this.#sizeBytes + proposal.payload.length;
    if (this.#count >= this.#limits.count) throw refuseCall("overloaded", { full: "proposals" });
    if (sizeBytes > this.#limits.sizeBytes) {
      throw refuseCall("overloaded", { full: "proposal_bytes" });
    }
    this.#count += 1;
    this.#sizeBytes = sizeBytes;
  }

  /**
   * Returns the payloads for the core to append now, from `lead.nextIndex` on. Rejects with the
   * definite `no_leader` any proposal bound to another term, and all if this node is not leader.
   */
  takeQueued(lead: Lead | undefined): readonly Uint8Array[] {
    const queued = this.#queued;
    this.#queued = [];
    const payloads: Uint8Array[] = [];
    for (const proposal of queued) {
      const term = proposal.inTerm ?? lead?.term;
      if (lead === undefined || term !== lead.term) {
        this.#release(proposal);
        proposal.reject(refuseCall("no_leader", {}));
        continue;
      }
      this.await(logIndex(lead.nextIndex + payloads.length), lead.term, proposal);
      payloads.push(proposal.payload);
    }
    return payloads;
  }

  /** Tracks a proposal that the core appends at `index`. */
  await(index: LogIndex, term: Term, proposal: Proposal): void {
    const others = this.#waiting.get(index) ?? [];
    this.#waiting.set(index, [...others, { term, isAnswered: false, ...proposal }]);
  }

  /** Settles the proposals at `index`, where an entry of `term` was applied. */
  settle(index: LogIndex, term: Term, outcome: CommandOutcome | undefined): void {
    // Empty the array: a long-lived Map's outgrown tables would keep calls alive past young GC.
    const waiters = this.#waiting.get(index)?.splice(0) ?? [];
    this.#waiting.delete(index);
    for (const waiter of waiters) {
      this.#release(waiter);
      if (waiter.isAnswered) continue;
      if (waiter.term === term && outcome !== undefined) waiter.resolve({ index, ...outcome });
      // Another entry was committed at this index, so the proposal can never commit.
      else waiter.reject(refuseCall("no_leader", {}));
    }
  }

  /** A snapshot replaced the entries up to `index`: their proposals get `outcome_unknown`. */
  forget(index: LogIndex): void {
    for (const [waiting, waiters] of this.#waiting) {
      if (waiting > index) continue;
      this.#waiting.delete(waiting);
      for (const waiter of waiters) {
        this.#release(waiter);
        if (waiter.isAnswered) continue;
        waiter.reject(refuseCall("outcome_unknown", { reason: "leadership_lost" }));
      }
    }
  }

  /** Rejects all pending and future proposals, for shutdown. */
  close(): void {
    this.#isClosed = true;
    this.takeQueued(undefined);
    this.expire(Infinity);
  }

  /** Rejects overdue proposals with `outcome_unknown` and updates `isStuck`. Call on each tick. */
  expire(nowMs: number, roundTripMs = 0): void {
    const [first] = this.#waiting.keys();
    const isSame = first !== undefined && first === this.#firstWaiting;
    if (!isSame) this.#firstSeenMs = nowMs;
    this.#isStuck = isSame && nowMs - this.#firstSeenMs >= 1.5 * roundTripMs;
    this.#firstWaiting = first;
    for (const [index, waiters] of this.#waiting) {
      const isLate = (waiter: Waiter): boolean => !waiter.isAnswered && waiter.deadlineMs <= nowMs;
      const late = waiters.filter(isLate);
      if (late.length === 0) continue;
      const after = waiters.map((each) => (isLate(each) ? { ...each, isAnswered: true } : each));
      this.#waiting.set(index, after);
      for (const { reject } of late) reject(refuseCall("outcome_unknown", { reason: "timed_out" }));
    }
  }

  #release({ payload }: Proposal): void {
    this.#count -= 1;
    this.#sizeBytes -= payload.length;
  }
}

export interface ProposerDeps {
  readonly proposals: Proposals;
  readonly clock: Clock;
  readonly state: () => RaftState;
  readonly give: (input: Input) => void;
  /** The error with which this node currently rejects the command, if any. */
  readonly objectionTo: (command: Command) => RefusedError | undefined;
  /** Calls back once, at the end of this event loop turn. */
  readonly atEndOfTurn: (callback: () => void) => void;
}

export class Proposer {
  readonly #deps: ProposerDeps;
  #isScheduled = false;

  constructor(deps: ProposerDeps) {
    this.#deps = deps;
  }

  /** See `RaftGroup.propose`. */
  propose<C extends Command>(
    command: C,
    { deadlineMs, inTerm }: ProposalOptions,
    stamp?: Pick<Envelope, "author" | "clockAt">,
  ): Promise<AppliedOutcome<ReplyTo<C>>> {
    return new Promise((resolve, reject) => {
      this.#needLead();
      const problem = this.#deps.objectionTo(command);
      if (problem !== undefined) throw problem;
      const payload = encodeEnvelope({ at: this.#deps.clock.now(), command, ...stamp });
      this.#deps.proposals.add({
        payload,
        inTerm,
        deadlineMs,
        // The state machine returns the reply type that matches the command's kind.
        resolve,
        reject,
      });
      this.#schedule();
    });
  }

  /** Appends the change immediately, unbatched. Throws `membership_changing` if none is allowed. */
  proposeChange(command: ChangeMembership, { deadlineMs }: WaitOptions): Promise<AppliedOutcome> {
    return new Promise((resolve, reject) => {
      const { term, nextIndex } = this.#needLead();
      const { proposals, clock, state, give } = this.#deps;
      if (!mayChangeMembership(state())) throw refuseCall("membership_changing", {});
      const payload = encodeEnvelope({ at: clock.now(), command });
      const proposal = { payload, deadlineMs, resolve, reject };
      proposals.admit(proposal);
      proposals.await(nextIndex, term, proposal);
      give({ kind: "propose_membership", payload });
    });
  }

  #needLead(): Lead {
    const lead = leadOf(this.#deps.state());
    if (lead === undefined) throw refuseCall("no_leader", {});
    return lead;
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#deps.atEndOfTurn(() => {
      this.#isScheduled = false;
      this.#proposeQueued();
    });
  }

  #proposeQueued(): void {
    const { proposals, state, give } = this.#deps;
    const payloads = proposals.takeQueued(leadOf(state()));
    if (payloads.length > 0) give({ kind: "propose", payloads });
  }
}
