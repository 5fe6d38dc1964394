// Proposes commands and tracks their outcomes. The commands of one event loop turn enter the log
// together; a membership change enters alone. When an entry is applied at a proposal's index, the
// caller gets the result if it is the proposed entry, and a definite error if it is another
// leader's. At the deadline, the outcome is unknown.
import { refuseCall, type RefusedError } from "../../contract/errors/errors.ts";
import { logIndex, type LogIndex, type Term } from "../../base/ids.ts";
import type { CommandOutcome, Command, Envelope, ReplyTo } from "../../machine/command.ts";
import { knownLeader, type RaftState } from "../../raft/state.ts";
import type { Clock } from "../../base/clock.ts";
import type { ChangeMembership } from "../../machine/membership.ts";
import type { Input } from "../../raft/input.ts";
import { mayChangeMembership } from "../../raft/membership.ts";
import { encodeEnvelope } from "../../storage/codecs/command-codec.ts";
import type { AppliedOutcome, Leadership, ProposalOptions, WaitOptions } from "../raft-group.ts";

/** An entry has to fit into one message to another node, which takes 4 MiB. */
const entryBytesMost = 3 * 1024 * 1024;

/** What may wait for a quorum at once; more is refused, never queued. */
export interface ProposalLimits {
  readonly count: number;
  readonly sizeBytes: number;
}

/** Where the next entry of a leader goes. */
export interface Lead {
  readonly term: Term;
  readonly nextIndex: LogIndex;
}

/** Nothing while another node leads, or is about to. */
export function leadOf({ role, term, log }: RaftState): Lead | undefined {
  if (role.kind !== "leader" || role.transfer !== undefined) return undefined;
  return { term, nextIndex: logIndex(log.lastIndex + 1) };
}

/** As others are told it. */
export function leadershipOf(state: RaftState): Leadership {
  const { role, term } = state;
  if (role.kind !== "leader") return { kind: "follower", leader: knownLeader(state) };
  // A leader that hands its leadership over has no say any more: what comes in waits for its
  // successor.
  if (role.transfer !== undefined) return { kind: "follower", leader: undefined };
  return { kind: "leader", term };
}

export interface Proposal {
  readonly payload: Uint8Array;
  /** Not to be proposed in any other. */
  readonly inTerm?: Term | undefined;
  readonly deadlineMs: number;
  readonly resolve: (outcome: AppliedOutcome) => void;
  readonly reject: (error: RefusedError) => void;
}

interface Waiter extends Proposal {
  readonly term: Term;
  /**
   * It was told that its time is up. Its entry is in the log all the same, and counts until the log
   * has got past it: or a group that answers but does not write would pile up entries without end
   * (etcd-io/etcd#10167).
   */
  readonly isAnswered: boolean;
}

export class Proposals {
  readonly #limits: ProposalLimits;
  /** Not given to the core yet: all of one turn go together. */
  #queued: Proposal[] = [];
  /** Several at one index if this node lost the lead, and had it back before an entry got there. */
  readonly #waiting = new Map<LogIndex, Waiter[]>();
  /** The first place that was waited for when `expire` was last called. */
  #firstWaiting: LogIndex | undefined;
  #isStuck = false;
  #count = 0;
  #sizeBytes = 0;
  #isClosed = false;

  constructor(limits: ProposalLimits) {
    this.#limits = limits;
  }

  /**
   * Nothing has come of the oldest for a whole tick. This node may not lead any more, and whoever
   * can find out before it proposes anything is spared an unknown outcome.
   */
  get isStuck(): boolean {
    return this.#isStuck;
  }

  /** Throws as `admit`: nothing was proposed. */
  add(proposal: Proposal): void {
    this.admit(proposal);
    this.#queued.push(proposal);
  }

  /**
   * Counts a proposal that goes to the core at once. Throws `overloaded`, `no_leader`, and
   * `request_too_large` for what would reach no follower and hold up whatever comes after it.
   */
  admit(proposal: Proposal): void {
    // Nobody would ever answer it.
    if (this.#isClosed) throw refuseCall("no_leader", {});
    if (proposal.payload.length > entryBytesMost) {
      throw refuseCall("request_too_large", { limitBytes: entryBytesMost, of: "change_bytes" });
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
   * What the core is to put into its log now, from `lead.nextIndex` on. Refuses what does not hold
   * under this lead, and everything if this node has none: it has certainly not happened.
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

  /** The core puts the proposal at `index`. */
  await(index: LogIndex, term: Term, proposal: Proposal): void {
    const others = this.#waiting.get(index) ?? [];
    this.#waiting.set(index, [...others, { term, isAnswered: false, ...proposal }]);
  }

  /** The entry of `term` at `index` is applied. */
  settle(index: LogIndex, term: Term, outcome: CommandOutcome | undefined): void {
    // Emptied: tables that a long-lived map has outgrown would keep whole calls from dying young.
    const waiters = this.#waiting.get(index)?.splice(0) ?? [];
    this.#waiting.delete(index);
    for (const waiter of waiters) {
      this.#release(waiter);
      if (waiter.isAnswered) continue;
      if (waiter.term === term && outcome !== undefined) waiter.resolve({ index, ...outcome });
      // Another entry is committed where this one would have been: it never can be.
      else waiter.reject(refuseCall("no_leader", {}));
    }
  }

  /** A snapshot has brought what is applied up to `index`: who waits below cannot be told. */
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

  /** This node stops: nobody waits any longer. */
  close(): void {
    this.#isClosed = true;
    this.takeQueued(undefined);
    this.expire(Infinity);
  }

  /** Nobody can tell any more, or not in time. To be called with each tick. */
  expire(nowMs: number): void {
    const [first] = this.#waiting.keys();
    this.#isStuck = first !== undefined && first === this.#firstWaiting;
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
  /** Why this node takes no such command at the moment, if so. */
  readonly objectionTo: (command: Command) => RefusedError | undefined;
  /** Calls back once in this turn of the event loop, after what else it brings. */
  readonly atEndOfTurn: (callback: () => void) => void;
}

export class Proposer {
  readonly #deps: ProposerDeps;
  #isScheduled = false;

  constructor(deps: ProposerDeps) {
    this.#deps = deps;
  }

  /** As `RaftGroup.propose`. */
  propose<C extends Command>(
    command: C,
    { deadlineMs, inTerm }: ProposalOptions,
    stamp?: Pick<Envelope, "author" | "clockAt">,
  ): Promise<AppliedOutcome<ReplyTo<C>>> {
    return new Promise((resolve, reject) => {
      this.#needLead();
      const objection = this.#deps.objectionTo(command);
      if (objection !== undefined) throw objection;
      const payload = encodeEnvelope({ at: this.#deps.clock.now(), command, ...stamp });
      this.#deps.proposals.add({
        payload,
        inTerm,
        deadlineMs,
        // The state machine answers each command with the reply of its kind.
        resolve: resolve,
        reject,
      });
      this.#schedule();
    });
  }

  /** Goes into the log by itself, and at once: throws `membership_changing` where it may not. */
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
