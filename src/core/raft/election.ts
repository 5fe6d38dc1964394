// Leader election: PreVote, campaigning, voting and counting votes (thesis 3.4, 3.6.1, 4.2.3, 9.6).
//
// Two inputs shorten the wait for a failed leader. A refused connection shows that its process has
// ended. A leader whose disk stalls steps down, since its heartbeats would continue while nothing
// commits (hashicorp/raft#503, consul#22064); the stall is reported on every tick.
import { assert, unreachable } from "../../base/assert.ts";
import { term, type NodeId, type Term } from "../../base/ids.ts";
import { appendAndReplicate } from "./replicate.ts";
import { learnCommitted } from "./commit.ts";
import { members } from "./configuration.ts";
import type { Effect, StepResult } from "./effect.ts";
import type {
  Message,
  PreVoteRequest,
  PreVoteResponse,
  VoteRequest,
  VoteResponse,
} from "./input.ts";
import { isAtLeastAsComplete, lastPosition, positionAt } from "./log-terms.ts";
import {
  nextRandom,
  type Prng,
  type Electing,
  type ElectionTimer,
  type Follower,
  type Leader,
  type RaftState,
  type PreCandidate,
} from "./state.ts";
import { newProgress } from "./progress.ts";
import { countVotes } from "./quorum.ts";
import { nextFollower, nextState, withVote } from "./next-state.ts";
import { hasCommittedChange } from "./membership-change.ts";

const nothing = new Uint8Array();

/**
 * Becomes a follower. A newer term clears the vote. The election timer restarts only if `leader` is
 * given or this node was the leader (thesis 3.4): if a newer term alone restarted it, a candidate
 * that cannot win would keep delaying those that can.
 */
export function becomeFollower(
  state: RaftState,
  inTerm: Term,
  leader: NodeId | undefined,
): RaftState {
  assert(inTerm >= state.term, "a term never goes back");
  const votedFor = inTerm === state.term ? state.votedFor : undefined;
  const { role } = state;
  const { timer, prng } =
    leader !== undefined || role.kind === "leader"
      ? randomTimer(state)
      : { timer: role, prng: state.prng };
  const { elapsedTicks, timeoutTicks } = timer;
  const follower: Follower = { kind: "follower", leader, elapsedTicks, timeoutTicks };
  return withVote(nextState(state, { term: inTerm, role: follower, prng }), votedFor);
}

/** Postpones a follower's next election to at least one election timeout from now. */
function patientFromNow(state: RaftState): RaftState {
  const { role } = state;
  assert(role.kind === "follower", "only a follower waits");
  const { timer, prng } = randomTimer(state);
  const timeoutTicks = role.elapsedTicks + timer.timeoutTicks;
  return nextState(state, {
    role: { ...nextFollower(role, role.elapsedTicks), timeoutTicks },
    prng,
  });
}

/** Whether this node has heard from a leader within the shortest election timeout. */
export function hearsLeader(state: RaftState): boolean {
  const { role } = state;
  if (role.kind === "leader") return true;
  if (role.kind !== "follower" || role.leader === undefined) return false;
  return role.elapsedTicks < state.settings.electionTicks;
}

/** Starts PreVote, so that a node that cannot win does not raise the term and depose a leader. */
export function startPreVote(state: RaftState): StepResult {
  const { timer, prng } = randomTimer(state);
  const votes = new Map([[state.self, "granted"]] as const);
  const past = hasAbandoned(state) && ({ abandoned: "last_round" } as const);
  return settle(
    nextState(state, { role: { kind: "pre_candidate", votes, ...timer, ...past }, prng }),
    () => ({
      kind: "pre_vote_request",
      term: term(state.term + 1),
      lastLog: lastPosition(state.log),
    }),
  );
}

/** Starts an election in the next term, after a successful PreVote or for a leadership transfer. */
export function startElection(state: RaftState, reason: VoteRequest["reason"]): StepResult {
  const { timer, prng } = randomTimer(state);
  const votes = new Map([[state.self, "granted"]] as const);
  const role = { kind: "candidate", votes, ...timer } as const;
  const standing = nextState(state, { term: term(state.term + 1), role, prng });
  const candidate = withVote(standing, state.self);
  return settle(candidate, () => ({
    kind: "vote_request",
    term: candidate.term,
    lastLog: lastPosition(candidate.log),
    reason,
  }));
}

/** Responds to a pre-vote without changing this node's term, vote or election timer. */
export function onPreVoteRequest(
  state: RaftState,
  from: NodeId,
  request: PreVoteRequest,
): StepResult {
  const isComplete = isAtLeastAsComplete(request.lastLog, lastPosition(state.log));
  const isGranted = request.term > state.term && isComplete && !hearsLeader(state);
  return acknowledge(isGranted ? yieldTo(state, from, request) : state, from, {
    kind: "pre_vote_response",
    // A rejection carries our term, so that a node with a stale term learns it (openraft#1796).
    term: isGranted ? request.term : state.term,
    vote: isGranted ? "granted" : "refused",
    committed: positionAt(state.log, state.commitIndex),
  });
}

/**
 * Two pre-candidates that grant each other's request would both campaign, and split the vote. So
 * the lesser, by log and then by ID, abandons its round. It never does so twice running, because
 * the rival may be unable to win, as when it receives nothing.
 */
function yieldTo(state: RaftState, rival: NodeId, { lastLog }: PreVoteRequest): RaftState {
  const { role } = state;
  if (role.kind !== "pre_candidate" || role.abandoned !== undefined) return state;
  const isLesser = !isAtLeastAsComplete(lastPosition(state.log), lastLog) || state.self < rival;
  return isLesser ? nextState(state, { role: { ...role, abandoned: "this_round" } }) : state;
}

function hasAbandoned({ role }: RaftState): boolean {
  return role.kind === "pre_candidate" && role.abandoned === "this_round";
}

export function onPreVoteResponse(
  state: RaftState,
  from: NodeId,
  response: PreVoteResponse,
): StepResult {
  if (state.role.kind !== "pre_candidate") return countPreVote(state, from, response);
  const learned = learnCommitted(state, response.committed);
  // A node whose configuration is outdated stops campaigning until it has applied the change.
  const isOutdated = hasCommittedChange(learned.state);
  const counted = isOutdated
    ? { state: becomeFollower(learned.state, state.term, undefined), effects: [] }
    : countPreVote(learned.state, from, response);
  return { state: counted.state, effects: [...learned.effects, ...counted.effects] };
}

function countPreVote(state: RaftState, from: NodeId, response: PreVoteResponse): StepResult {
  if (response.vote === "refused" && response.term > state.term) {
    return { state: becomeFollower(state, response.term, undefined), effects: [] };
  }
  const { role } = state;
  if (role.kind !== "pre_candidate" || hasAbandoned(state)) return { state, effects: [] };
  // A grant carries the term of its request. Ignore grants for any other term.
  if (response.vote === "granted" && response.term !== state.term + 1) {
    return { state, effects: [] };
  }
  const votes = new Map(role.votes).set(from, response.vote);
  return settle(nextState(state, { role: { ...role, votes } }));
}

/** Grants at most one vote per term, and only if the candidate's log is at least as up to date. */
export function onVoteRequest(state: RaftState, from: NodeId, request: VoteRequest): StepResult {
  const isFree = state.votedFor === undefined || state.votedFor === from;
  const isComplete = isAtLeastAsComplete(request.lastLog, lastPosition(state.log));
  // A candidate or leader has voted for itself. A follower with a leader knows the term's winner.
  const isFollowing = state.role.kind === "follower" && state.role.leader !== undefined;
  if (!isFree || !isComplete || isFollowing) {
    return acknowledge(state, from, { kind: "vote_response", term: state.term, vote: "refused" });
  }
  const { timer, prng } = randomTimer(state);
  const { elapsedTicks, timeoutTicks } = timer;
  const role: Follower = { kind: "follower", leader: undefined, elapsedTicks, timeoutTicks };
  const voter = withVote(nextState(state, { role, prng }), from);
  return acknowledge(voter, from, { kind: "vote_response", term: state.term, vote: "granted" });
}

export function onVoteResponse(state: RaftState, from: NodeId, response: VoteResponse): StepResult {
  const { role } = state;
  if (role.kind !== "candidate") return { state, effects: [] };
  const votes = new Map(role.votes).set(from, response.vote);
  return settle(nextState(state, { role: { ...role, votes } }));
}

/** Changes role if the vote is decided. Otherwise sends `question`, if given, to the voters. */
function settle(state: RaftState, question?: () => Message): StepResult {
  const { role } = state;
  assert(role.kind === "pre_candidate" || role.kind === "candidate", "votes are for an election");
  const count = countVotes(state.configuration, role.votes);
  switch (count) {
    case "pending":
      return { state, effects: question === undefined ? [] : requestVotes(state, question()) };
    case "lost":
      return { state: becomeFollower(state, state.term, undefined), effects: [] };
    case "won":
      return afterWinning(state, role);
    default:
      return unreachable(count, "vote count");
  }
}

function afterWinning(state: RaftState, role: Electing): StepResult {
  return role.kind === "pre_candidate" ? startElection(state, "timeout") : becomeLeader(state);
}

/**
 * A new leader immediately appends an empty entry: it can commit only entries of its own term by
 * counting replicas, and no read is safe until it has committed one (thesis 3.6.2, 6.4).
 */
function becomeLeader(state: RaftState): StepResult {
  const { lastIndex } = state.log;
  const others = [...members(state.configuration)].filter((node) => node !== state.self);
  const role: Leader = {
    kind: "leader",
    progress: new Map(others.map((peer) => [peer, newProgress(lastIndex)])),
    firstOwnIndex: newProgress(lastIndex).nextIndex,
    ticksToHeartbeat: state.settings.heartbeatTicks,
    ticksSinceQuorumCheck: 0,
    reads: { round: 0, proving: [], waiting: [], quickest: [] },
    transfer: undefined,
  };
  return appendAndReplicate(nextState(state, { role }), [{ kind: "empty", payload: nothing }]);
}

function requestVotes(state: RaftState, question: Message): readonly Effect[] {
  const { voters, outgoingVoters } = state.configuration;
  return [...new Set([...voters, ...outgoingVoters])]
    .filter((voter) => voter !== state.self)
    .map((to) => ({ kind: "send", to, message: question }));
}

function acknowledge(state: RaftState, to: NodeId, message: Message): StepResult {
  return { state, effects: [{ kind: "acknowledge", to, message }] };
}

/** A random timeout of one to two election timeouts, so that nodes rarely campaign together. */
function randomTimer(state: RaftState): { readonly timer: ElectionTimer; readonly prng: Prng } {
  const { electionTicks } = state.settings;
  const { value, prng } = nextRandom(state.prng, electionTicks);
  return { timer: { elapsedTicks: 0, timeoutTicks: electionTicks + value }, prng };
}

/** Ticks between two voters' campaigns: one for the offset between clocks, one for the election. */
const turnTicks = 2;

/**
 * A follower treats its leader as down once the leader has both missed a heartbeat and refused a
 * connection; either alone may be a false alarm. PreVote still requires a quorum for an election,
 * and nodes in contact with the leader reject it.
 *
 * A pre-candidate that cannot win without `peer` retries soon. It may have asked before the other
 * voters detected the failure, and it may have the only log that can win.
 */
export function onPeerGone(state: RaftState, peer: NodeId): StepResult {
  const { role, settings } = state;
  if (role.kind === "follower" && role.leader === peer) {
    if (role.elapsedTicks <= settings.heartbeatTicks) return { state, effects: [] };
    return awaitTurn(state, { ...role, leader: undefined }, peer);
  }
  if (role.kind === "pre_candidate") {
    const votes = new Map([[peer, "refused"], ...role.votes] as const);
    if (countVotes(state.configuration, votes) === "lost") return awaitTurn(state, role, peer);
  }
  return { state, effects: [] };
}

/**
 * Followers detect a dead leader at the same time, so they campaign in the order of their IDs:
 * random delays in so short a range would collide too often. The first waits one tick for the
 * others to detect it too. If the vote still splits, the next timeouts are random as usual (thesis
 * 3.4).
 */
function awaitTurn(state: RaftState, role: Follower | PreCandidate, gone: NodeId): StepResult {
  const ahead = [...state.configuration.voters].filter(
    (voter) => voter < state.self && voter !== gone,
  );
  const timeoutTicks = Math.min(
    role.timeoutTicks,
    role.elapsedTicks + 1 + turnTicks * ahead.length,
  );
  return { state: nextState(state, { role: { ...role, timeoutTicks } }), effects: [] };
}

/** Steps down and delays campaigning by an election timeout. A follower keeps `hearsLeader`. */
export function onDiskStalled(state: RaftState): StepResult {
  const isFollower = state.role.kind === "follower";
  const follower = isFollower ? state : becomeFollower(state, state.term, undefined);
  return { state: patientFromNow(follower), effects: [] };
}
