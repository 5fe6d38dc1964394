// Leadership transfer (thesis 3.10). The leader stops taking proposals, brings the successor's log
// up to date, and tells it to campaign immediately. Voters consider that request even though they
// are in contact with the leader.
import { assert } from "../../base/assert.ts";
import type { NodeId } from "../../base/ids.ts";
import { isVoter } from "./configuration.ts";
import type { StepResult } from "./effect.ts";
import { startElection } from "./election.ts";
import { mayStand } from "./membership.ts";
import { replicateTo } from "./replicate.ts";
import type { Leader, RaftState } from "./state.ts";
import { nextState } from "./next-state.ts";

/** Starts a transfer. Repeating it has no effect; a request for another successor replaces it. */
export function onTransfer(state: RaftState, to: NodeId): StepResult {
  const { role } = state;
  assert(role.kind === "leader", "only a leader hands the lead over");
  const isFit = to !== state.self && isVoter(state.configuration, to) && role.progress.has(to);
  if (!isFit || role.transfer?.to === to) return { state, effects: [] };
  const transfer = { to, ticksLeft: state.settings.electionTicks };
  return urgeSuccessor(nextState(state, { role: { ...role, transfer } }), to);
}

/** If `received` is the successor, sends it missing entries, or `timeout_now` once it has all. */
export function urgeSuccessor(state: RaftState, received: NodeId): StepResult {
  const { role } = state;
  if (role.kind !== "leader" || role.transfer?.to !== received) return { state, effects: [] };
  const hasEverything = role.progress.get(received)?.matchIndex === state.log.lastIndex;
  if (!hasEverything) return replicateTo(state, received);
  const message = { kind: "timeout_now", term: state.term } as const;
  return { state, effects: [{ kind: "send", to: received, message }] };
}

/** Abandons the transfer if the successor has not taken over within an election timeout. */
export function ageTransfer(role: Leader, elapsedTicks: number): Leader {
  const { transfer } = role;
  if (transfer === undefined) return role;
  const ticksLeft = transfer.ticksLeft - elapsedTicks;
  return { ...role, transfer: ticksLeft > 0 ? { ...transfer, ticksLeft } : undefined };
}

/** Campaigns without PreVote: the leader has already checked that this node's log can win. */
export function onTimeoutNow(state: RaftState, from: NodeId): StepResult {
  const { role } = state;
  const isFromLeader = role.kind === "follower" && role.leader === from;
  if (!isFromLeader || !mayStand(state)) return { state, effects: [] };
  return startElection(state, "transfer");
}
