// A leader whose process has ended. Its machine says so at once by refusing connections, and nobody
// need wait for a whole election timeout to believe it.
import type { NodeId } from "../base/ids.ts";
import type { StepResult } from "./effect.ts";
import { nextState } from "./next-state.ts";
import { countVotes } from "./quorum.ts";
import type { Follower, PreCandidate, RaftState } from "./state.ts";

/** From one voter's turn to the next: a tick by which clocks differ, and one to be elected. */
const turnTicks = 2;

/**
 * Gives a leader up that has missed a heartbeat and whose address refuses connections: each of the
 * two alone may be a mistake. Whether there is an election is still for a quorum to say, by
 * PreVote: those who hear the leader refuse.
 *
 * Whoever has asked before the others gave it up, and cannot win without the one that is gone, asks
 * again soon. It may have the only log that can win.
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
 * Followers learn of it together, so they stand in the order of their names: waits drawn from a
 * short range would too often be the same. The first waits for a tick, until the others know it
 * too. Should votes be split all the same, the next timeouts are drawn as ever (thesis 3.4).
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
