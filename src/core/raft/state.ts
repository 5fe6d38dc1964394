// The Raft state of one node. All values are immutable: a step replaces them.
import type { LogIndex, NodeId, Term } from "../../base/ids.ts";
import type { Configuration } from "./configuration.ts";
import { durableUpTo, type Durability } from "./durability.ts";
import type { HardState } from "./effect.ts";
import type { LogTerms } from "./log-terms.ts";
import type { FlowLimits, Progress } from "./progress.ts";
import { provenCommitted } from "./membership-change.ts";

export interface RaftState {
  readonly self: NodeId;
  /** As of the last applied entry that changed it (membership.ts). */
  readonly configuration: Configuration;
  readonly settings: RaftSettings;

  /** Hard state: step.ts persists it before any message that depends on it is sent. */
  readonly term: Term;
  readonly votedFor: NodeId | undefined;

  readonly log: LogTerms;
  readonly durability: Durability;

  /** Invariant: `commitIndex <= log.lastIndex`, and it never decreases. */
  readonly commitIndex: LogIndex;

  /**
   * Indexes of the unapplied `membership` and `leave_joint` entries, ascending. `configuration`
   * does not reflect them yet.
   */
  readonly unappliedMemberships: readonly LogIndex[];

  readonly role: Role;
  readonly prng: Prng;
}

export interface RaftSettings {
  /** The election timeout: ticks without leader contact after which an election may start. */
  readonly electionTicks: number;
  /** Ticks from one heartbeat of a leader to the next. */
  readonly heartbeatTicks: number;
  readonly flow: FlowLimits;
}

/** Role-specific state. The union prevents reading a field of another role. */
export type Role = Follower | PreCandidate | Candidate | Leader;
export type Electing = PreCandidate | Candidate;

export interface Follower extends ElectionTimer {
  readonly kind: "follower";
  readonly leader: NodeId | undefined;
}

/** Checks that it could win an election before it increments its term (PreVote, thesis 9.6). */
export interface PreCandidate extends ElectionTimer {
  readonly kind: "pre_candidate";
  readonly votes: Votes;
  /** The round that this node abandoned for a rival, if that was this one or the one before. */
  readonly abandoned?: "this_round" | "last_round";
}

export interface Candidate extends ElectionTimer {
  readonly kind: "candidate";
  readonly votes: Votes;
}

export type Votes = ReadonlyMap<NodeId, "granted" | "refused">;

export interface ElectionTimer {
  /** Ticks since this node last heard from the leader, granted a vote or started an election. */
  readonly elapsedTicks: number;
  /** Random at each reset, one to two election timeouts. Shortened if the leader is down. */
  readonly timeoutTicks: number;
}

export interface Leader {
  readonly kind: "leader";
  /** Replication progress of every other member, including learners. */
  readonly progress: ReadonlyMap<NodeId, Progress>;
  /** The first entry of this term. Earlier entries commit only indirectly (thesis 3.6.2). */
  readonly firstOwnIndex: LogIndex;
  readonly ticksToHeartbeat: number;
  readonly ticksSinceQuorumCheck: number;
  readonly reads: Reads;
  /** The leadership transfer in progress, if any. Nothing is proposed during it. */
  readonly transfer: Transfer | undefined;
}

export interface Transfer {
  readonly to: NodeId;
  /** Ticks until the leader abandons the transfer and continues to lead. */
  readonly ticksLeft: number;
}

/** The leader's pending ReadIndex requests (thesis 6.4). */
export interface Reads {
  /** The newest round. Every heartbeat and append carries it, and every response echoes it. */
  readonly round: number;
  /** Reads waiting for a quorum to acknowledge their round. Ascending in `round`. */
  readonly proving: readonly ProvingRead[];
  /** Reads received before the leader committed an entry of its own term. */
  readonly waiting: readonly PendingRead[];
  /** The followers that confirmed the last round. Cleared at each periodic heartbeat. */
  readonly quickest: readonly NodeId[];
}

export interface PendingRead {
  readonly readId: number;
  /** The node that received the read from a client. */
  readonly origin: NodeId;
}

export interface ProvingRead extends PendingRead {
  readonly round: number;
  /** The commit index when the round began. The read must see every entry up to it. */
  readonly index: LogIndex;
}

/** A node's identity and the state that it recovered from disk at startup. */
export interface Recovered {
  readonly self: NodeId;
  readonly configuration: Configuration;
  readonly settings: RaftSettings;
  readonly hardState: HardState;
  /** Every entry is durable. */
  readonly log: LogTerms;
  /** At least the applied index. */
  readonly commitIndex: LogIndex;
  /** Indexes of the unapplied `membership` and `leave_joint` entries in `log`, ascending. */
  readonly unappliedMemberships: readonly LogIndex[];
  readonly seed: Prng;
}

export function startAsFollower(recovered: Recovered): RaftState {
  const { self, configuration, settings, hardState, log, unappliedMemberships, seed } = recovered;
  const proven = provenCommitted(recovered.unappliedMemberships);
  const { value, prng } = nextRandom(seed, settings.electionTicks);
  return {
    self,
    configuration,
    settings,
    term: hardState.term,
    votedFor: hardState.votedFor,
    log,
    durability: durableUpTo(log.lastIndex),
    commitIndex: proven > recovered.commitIndex ? proven : recovered.commitIndex,
    unappliedMemberships,
    role: {
      kind: "follower",
      leader: undefined,
      elapsedTicks: 0,
      timeoutTicks: settings.electionTicks + value,
    },
    prng,
  };
}

/** The current leader, if this node knows one. */
export function knownLeader(state: RaftState): NodeId | undefined {
  if (state.role.kind === "leader") return state.self;
  return state.role.kind === "follower" ? state.role.leader : undefined;
}

export type Prng = number;

/** A pseudorandom integer in `[0, below)` and the next seed (mulberry32). */
export function nextRandom(
  seed: Prng,
  below: number,
): { readonly value: number; readonly prng: Prng } {
  const prng = (seed + 0x6d2b79f5) | 0;
  let mixed = Math.imul(prng ^ (prng >>> 15), 1 | prng);
  mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
  const fraction = ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  return { value: Math.floor(fraction * below), prng };
}
