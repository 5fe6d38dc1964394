// ReadIndex (thesis 6.4): linearizable reads without a log entry. The leader records its commit
// index and confirms that it still leads; the reader then waits until that index is applied.
//
// Leadership is confirmed in numbered rounds. Every heartbeat and append carries the newest round,
// and every response echoes it. A read is released once a quorum has acknowledged its round or a
// later one, so a late response to an earlier round never confirms a newer read.
//
// A follower's request in the leader's term is itself a confirmation: the follower knew of no later
// term after its read began. If the two form a quorum, as with three voters, no round is needed.
//
// Between two periodic heartbeats, rounds after the first go only to the followers that responded
// fastest in it, since other responses would arrive too late to count. If one of them stops
// responding, the next heartbeat carries the round to all followers.
import type { LogIndex, NodeId } from "../../base/ids.ts";
import type { Effect, StepResult } from "./effect.ts";
import { sendHeartbeats } from "./replicate.ts";
import type { ReadIndexRequest, ReadIndexResponse } from "./input.ts";
import { reachedByQuorum } from "./quorum.ts";
import type { PendingRead, Leader, ProvingRead, RaftState } from "./state.ts";
import { nextLeader, nextReads, nextState } from "./next-state.ts";

export function onRead(state: RaftState, read: PendingRead): StepResult {
  const { role } = state;
  switch (role.kind) {
    case "leader":
      return callAsLeader(state, role, [read]);
    case "follower":
      return role.leader === undefined ? refuse(state, read) : callLeader(state, role.leader, read);
    case "pre_candidate":
    case "candidate":
      return refuse(state, read);
  }
}

export function onReadIndexRequest(
  state: RaftState,
  from: NodeId,
  request: ReadIndexRequest,
): StepResult {
  const read = { readId: request.readId, origin: from };
  if (state.role.kind !== "leader") return refuse(state, read);
  const index = committedByLeader(state);
  if (index === undefined || !isQuorumWith(state, [from])) return onRead(state, read);
  return { state, effects: [responseTo(state, { index, ...read })] };
}

function isQuorumWith({ configuration, self }: RaftState, others: readonly NodeId[]): boolean {
  const counted = (node: NodeId): number => Number(node === self || others.includes(node));
  return reachedByQuorum(configuration, counted) === 1;
}

export function onReadIndexResponse(state: RaftState, response: ReadIndexResponse): StepResult {
  const { readId, answer } = response;
  const effect: Effect =
    answer.kind === "at"
      ? { kind: "read_ready", readId, index: answer.index }
      : { kind: "read_failed", readId };
  return { state, effects: [effect] };
}

/**
 * The leader's commit index, which covers every acknowledged write as long as this node still
 * leads; the caller must confirm that. Undefined unless the node is a leader that has committed an
 * entry of its own term.
 */
export function committedByLeader({ role, commitIndex }: RaftState): LogIndex | undefined {
  return role.kind === "leader" && commitIndex >= role.firstOwnIndex ? commitIndex : undefined;
}

/** Starts a round for the reads that arrived before the leader committed an entry of its term. */
export function proveWaitingReads(state: RaftState): StepResult {
  const { role } = state;
  if (role.kind !== "leader" || role.reads.waiting.length === 0) return { state, effects: [] };
  const { waiting } = role.reads;
  const emptied = nextLeader(role, { reads: nextReads(role.reads, { waiting: [] }) });
  return callAsLeader(nextState(state, { role: emptied }), emptied, waiting);
}

/** Releases every read for which a quorum has acknowledged its round or a later one. */
export function releaseReads(state: RaftState): StepResult {
  const { role } = state;
  if (role.kind !== "leader" || role.reads.proving.length === 0) return { state, effects: [] };
  const proven = reachedByQuorum(state.configuration, (node) =>
    node === state.self ? role.reads.round : (role.progress.get(node)?.ackedRound ?? 0),
  );
  const released = role.reads.proving.filter((read) => read.round <= proven);
  if (released.length === 0) return { state, effects: [] };
  const proving = role.reads.proving.slice(released.length);
  const quickest = [...role.progress]
    .filter(([, { ackedRound }]) => ackedRound >= proven)
    .map(([node]) => node);
  const reads = nextReads(role.reads, { proving, quickest });
  return {
    state: nextState(state, { role: nextLeader(role, { reads }) }),
    effects: released.map((read) => responseTo(state, read)),
  };
}

function callAsLeader(state: RaftState, role: Leader, pending: readonly PendingRead[]): StepResult {
  if (state.commitIndex < role.firstOwnIndex) {
    const reads = nextReads(role.reads, { waiting: [...role.reads.waiting, ...pending] });
    return { state: nextState(state, { role: nextLeader(role, { reads }) }), effects: [] };
  }
  const round = role.reads.round + 1;
  const proving = [
    ...role.reads.proving,
    ...pending.map(({ readId, origin }) => ({ readId, origin, round, index: state.commitIndex })),
  ];
  const reads = nextReads(role.reads, { round, proving });
  const only = isQuorumWith(state, reads.quickest) ? reads.quickest : undefined;
  const begun = sendHeartbeats(nextState(state, { role: nextLeader(role, { reads }) }), only);
  // A single voter is a quorum, so its reads are released immediately.
  const released = releaseReads(begun.state);
  return { state: released.state, effects: [...begun.effects, ...released.effects] };
}

function callLeader(state: RaftState, leader: NodeId, { readId }: PendingRead): StepResult {
  const message = { kind: "read_index_request", term: state.term, readId } as const;
  return { state, effects: [{ kind: "send", to: leader, message }] };
}

function responseTo(state: RaftState, read: Omit<ProvingRead, "round">): Effect {
  if (read.origin === state.self) {
    return { kind: "read_ready", readId: read.readId, index: read.index };
  }
  return {
    kind: "send",
    to: read.origin,
    message: {
      kind: "read_index_response",
      term: state.term,
      readId: read.readId,
      answer: { kind: "at", index: read.index },
    },
  };
}

function refuse(state: RaftState, read: PendingRead): StepResult {
  return { state, effects: [refusalOf(state, read)] };
}

/** The effect that notifies the read's origin node that it must retry. */
export function refusalOf(state: RaftState, { readId, origin }: PendingRead): Effect {
  if (origin === state.self) return { kind: "read_failed", readId };
  const response = { kind: "refused" } as const;
  const message = {
    kind: "read_index_response",
    term: state.term,
    readId,
    answer: response,
  } as const;
  return { kind: "send", to: origin, message };
}
