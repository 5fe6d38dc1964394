// Copies of the core's records with some fields replaced. This is the core's hot path, so every
// field is written out: a literal is faster than a spread. Rare paths may use a spread.
import type { Durability } from "./durability.ts";
import type { Progress } from "./progress.ts";
import type { Follower, Leader, RaftState, Reads } from "./state.ts";

type Replaced<Whole> = { readonly [Field in keyof Whole]?: Whole[Field] };

export function nextState(
  state: RaftState,
  change: Replaced<Omit<RaftState, "self" | "settings" | "votedFor">>,
): RaftState {
  return {
    self: state.self,
    configuration: change.configuration ?? state.configuration,
    settings: state.settings,
    term: change.term ?? state.term,
    votedFor: state.votedFor,
    log: change.log ?? state.log,
    durability: change.durability ?? state.durability,
    commitIndex: change.commitIndex ?? state.commitIndex,
    unappliedMemberships: change.unappliedMemberships ?? state.unappliedMemberships,
    role: change.role ?? state.role,
    prng: change.prng ?? state.prng,
  };
}

/** Sets or clears the vote. `nextState` cannot, since it treats `undefined` as unchanged. */
export function withVote(state: RaftState, votedFor: RaftState["votedFor"]): RaftState {
  const { self, configuration, settings, term, log } = state;
  const { durability, commitIndex, unappliedMemberships, role, prng } = state;
  return {
    self,
    configuration,
    settings,
    term,
    votedFor,
    log,
    durability,
    commitIndex,
    unappliedMemberships,
    role,
    prng,
  };
}

export function nextLeader(
  role: Leader,
  change: Replaced<Omit<Leader, "kind" | "firstOwnIndex" | "transfer">>,
): Leader {
  return {
    kind: "leader",
    progress: change.progress ?? role.progress,
    firstOwnIndex: role.firstOwnIndex,
    ticksToHeartbeat: change.ticksToHeartbeat ?? role.ticksToHeartbeat,
    ticksSinceQuorumCheck: change.ticksSinceQuorumCheck ?? role.ticksSinceQuorumCheck,
    reads: change.reads ?? role.reads,
    transfer: role.transfer,
  };
}

export function nextReads(reads: Reads, change: Replaced<Reads>): Reads {
  return {
    round: change.round ?? reads.round,
    proving: change.proving ?? reads.proving,
    waiting: change.waiting ?? reads.waiting,
    quickest: change.quickest ?? reads.quickest,
  };
}

export function nextFollower({ leader, timeoutTicks }: Follower, elapsedTicks: number): Follower {
  return { kind: "follower", leader, elapsedTicks, timeoutTicks };
}

export function nextProgress(progress: Progress, change: Replaced<Progress>): Progress {
  return {
    matchIndex: change.matchIndex ?? progress.matchIndex,
    nextIndex: change.nextIndex ?? progress.nextIndex,
    mode: change.mode ?? progress.mode,
    isProbeOut: change.isProbeOut ?? progress.isProbeOut,
    isSending: change.isSending ?? progress.isSending,
    inFlight: change.inFlight ?? progress.inFlight,
    sentCommit: change.sentCommit ?? progress.sentCommit,
    isActive: change.isActive ?? progress.isActive,
    ackedRound: change.ackedRound ?? progress.ackedRound,
  };
}

export function nextDurability(durability: Durability, change: Replaced<Durability>): Durability {
  return {
    index: change.index ?? durability.index,
    pending: change.pending ?? durability.pending,
    nextSequence: change.nextSequence ?? durability.nextSequence,
  };
}
