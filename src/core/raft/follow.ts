// The follower's side of log replication: appends entries that pass the consistency check, returns
// a conflict hint otherwise, and learns the commit index (thesis 3.5).
import { assert } from "../../base/assert.ts";
import { logIndex, type LogIndex, type NodeId } from "../../base/ids.ts";
import { learnCommit } from "./commit.ts";
import type { StepResult } from "./effect.ts";
import type { AppendRequest, AppendResponse, Entry, Heartbeat } from "./input.ts";
import { beforeLog, holds, lastAtMost, termAt, type LogTerms } from "./log-terms.ts";
import { appendToLog } from "./replicate.ts";
import type { RaftState } from "./state.ts";

/** Appends the entries if the log matches at `prev`; otherwise responds with a conflict hint. */
export function onAppendRequest(
  state: RaftState,
  from: NodeId,
  request: AppendRequest,
): StepResult {
  const { prev, entries, readRound } = request;
  if (isNewcomer(state)) return refuseEntries(state, from, request);
  assert(agreesOnCommitted(state, request), "a leader holds everything that is committed");
  if (prev.index < state.commitIndex) {
    return matchedResponse(state, from, state.commitIndex, readRound);
  }
  if (!holds(state.log, prev.index) || termAt(state.log, prev.index) !== prev.term) {
    const hint = lastAtMost(state.log, prev.index, prev.term);
    const response = { kind: "mismatched", prevIndex: prev.index, hint } as const;
    return respond(state, from, { answer: response, readRound });
  }
  const lastNew = logIndex(prev.index + entries.length);
  const write = appendToLog(state, entries.slice(countKnown(state.log, entries)));
  const learned = learnCommit(write.state, Math.min(request.commitIndex, lastNew));
  const reply = matchedResponse(learned.state, from, lastNew, readRound);
  return {
    state: reply.state,
    effects: [...write.effects, ...reply.effects, ...learned.effects],
  };
}

/**
 * A new member can learn the voters only from a snapshot, because the initial configuration is in
 * no log entry. It therefore reports that no entry matches. The leader has always compacted its
 * first entry, so it sends a snapshot.
 */
function refuseEntries(state: RaftState, to: NodeId, request: AppendRequest): StepResult {
  const response = { kind: "mismatched", prevIndex: request.prev.index, hint: beforeLog } as const;
  return respond(state, to, { answer: response, readRound: request.readRound });
}

function isNewcomer({ configuration }: RaftState): boolean {
  return configuration.voters.size === 0;
}

export function onHeartbeat(state: RaftState, from: NodeId, heartbeat: Heartbeat): StepResult {
  if (heartbeat.commitIndex > state.log.lastIndex) {
    // Our log lacks entries that we acknowledged as durable and that are now committed.
    const { commitIndex: expectedIndex } = heartbeat;
    return { state, effects: [{ kind: "halt", lastIndex: state.log.lastIndex, expectedIndex }] };
  }
  const { term } = state;
  const message = { kind: "heartbeat_response", term, readRound: heartbeat.readRound } as const;
  const learned = learnCommit(state, heartbeat.commitIndex);
  return {
    state: learned.state,
    effects: [{ kind: "send", to: from, message }, ...learned.effects],
  };
}

/** A conflict at a committed index means that acknowledged data was lost, so the node must stop. */
function agreesOnCommitted({ log, commitIndex }: RaftState, request: AppendRequest): boolean {
  return [request.prev, ...request.entries].every(
    ({ index, term }) => index > commitIndex || !holds(log, index) || termAt(log, index) === term,
  );
}

/**
 * How many of the entries the log already has. A matching prefix is left alone: a late, shorter
 * append must not shorten the log (thesis 3.5).
 */
function countKnown(log: LogTerms, entries: readonly Entry[]): number {
  const firstNew = entries.findIndex(
    (entry) => !holds(log, entry.index) || termAt(log, entry.index) !== entry.term,
  );
  return firstNew === -1 ? entries.length : firstNew;
}

function matchedResponse(
  state: RaftState,
  to: NodeId,
  index: LogIndex,
  readRound: number,
): StepResult {
  return respond(state, to, { answer: { kind: "matched", index }, readRound });
}

function respond(
  state: RaftState,
  to: NodeId,
  { answer, readRound }: Pick<AppendResponse, "answer" | "readRound">,
): StepResult {
  const message = { kind: "append_response", term: state.term, readRound, answer } as const;
  return { state, effects: [{ kind: "acknowledge", to, message }] };
}
