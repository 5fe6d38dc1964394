// Advances the commit index, on leaders and on followers (thesis 3.5, 3.6.2).
import { logIndex } from "../../base/ids.ts";
import type { StepResult } from "./effect.ts";
import { holds, termAt, type LogPosition } from "./log-terms.ts";
import { reachedByQuorum } from "./quorum.ts";
import { proveWaitingReads } from "./read-index.ts";
import { replicateToAll } from "./replicate.ts";
import type { RaftState } from "./state.ts";
import { nextState } from "./next-state.ts";

/** Raises the commit index to `upTo`. The log must match the leader's up to there. */
export function learnCommit(state: RaftState, upTo: number): StepResult {
  if (upTo <= state.commitIndex) return { state, effects: [] };
  const commitIndex = logIndex(upTo);
  return {
    state: nextState(state, { commitIndex }),
    effects: [{ kind: "commit", index: commitIndex }],
  };
}

/**
 * Adopts another node's commit position without a leader, if our log has the same entry. A node
 * that campaigns in a joint configuration may need voters that were permanently removed; this is
 * how it learns that the joint configuration has ended (tikv/raft-rs, `commit` in votes).
 */
export function learnCommitted(state: RaftState, committed: LogPosition): StepResult {
  const { index, term } = committed;
  const isOurs = holds(state.log, index) && termAt(state.log, index) === term;
  return isOurs ? learnCommit(state, index) : { state, effects: [] };
}

/**
 * Commits the highest index that is durable on a quorum, if that entry is of the leader's term
 * (thesis 3.6.2, figure 3.7). The leader's own copy also counts only once it is durable.
 */
export function advanceCommit(state: RaftState): StepResult {
  const { role } = state;
  if (role.kind !== "leader") return { state, effects: [] };
  const reached = logIndex(
    reachedByQuorum(state.configuration, (node) =>
      node === state.self ? state.durability.index : (role.progress.get(node)?.matchIndex ?? 0),
    ),
  );
  if (reached <= state.commitIndex || termAt(state.log, reached) !== state.term) {
    return { state, effects: [] };
  }
  const committed = learnCommit(state, reached);
  const proving = proveWaitingReads(committed.state);
  const sent = replicateToAll(proving.state);
  return {
    state: sent.state,
    effects: [...committed.effects, ...proving.effects, ...sent.effects],
  };
}
