// Membership changes (thesis chapter 4). A change takes effect when it is applied, as in etcd. Any
// change to the voters uses joint consensus, and the leader appends `leave_joint` as soon as it
// may.
//
// Quorums are guaranteed to intersect only between consecutive configurations, so no node may win
// an election while two changes behind. Three rules ensure this: a leader proposes a change only
// after it has applied the previous one, and only after it has committed an entry of its own term;
// and a node does not campaign while it knows of a committed change that it has not applied.
import { assert } from "../../base/assert.ts";
import { logIndex, type LogIndex } from "../../base/ids.ts";
import { advanceCommit } from "./commit.ts";
import { isVoter, members, type Configuration } from "./configuration.ts";
import type { StepResult } from "./effect.ts";
import { becomeFollower } from "./election.ts";
import { isJoint, hasCommittedChange } from "./membership-change.ts";
import { newProgress } from "./progress.ts";
import { releaseReads } from "./read-index.ts";
import { appendAndReplicate, replicateToAll } from "./replicate.ts";
import type { Leader, RaftState } from "./state.ts";
import { nextState } from "./next-state.ts";

const nothing = new Uint8Array();

/**
 * Whether the driver may pass `propose_membership`: this node is the leader, no transfer or earlier
 * change is in progress, and it has committed an entry of its own term. Without the last condition,
 * two leaders could append changes with disjoint majorities (Ongaro, raft-dev, July 2015).
 */
export function mayChangeMembership(state: RaftState): boolean {
  return mayAppendChange(state) && !isJoint(state.configuration);
}

/** Whether this node may campaign, on an election timeout or on `timeout_now`. */
export function mayStand(state: RaftState): boolean {
  return isVoter(state.configuration, state.self) && !hasCommittedChange(state);
}

export function onProposeMembership(state: RaftState, payload: Uint8Array): StepResult {
  assert(mayChangeMembership(state), "one change of the membership at a time, by a settled leader");
  return appendAndReplicate(state, [{ kind: "membership", payload }]);
}

/** Appends `leave_joint` once a joint configuration is applied. A later leader may be the one. */
export function leaveIfDue(state: RaftState): StepResult {
  if (!isJoint(state.configuration) || !mayAppendChange(state)) return { state, effects: [] };
  return appendAndReplicate(state, [{ kind: "leave_joint", payload: nothing }]);
}

/** Switches to the configuration that resulted from the applied entry. */
export function onMembershipApplied(
  state: RaftState,
  report: { readonly index: LogIndex; readonly configuration: Configuration },
): StepResult {
  const [first, ...unappliedMemberships] = state.unappliedMemberships;
  assert(first === report.index, "changes of the membership are applied in order");
  assert(first <= state.commitIndex, "only what is committed is applied");
  return adopt(nextState(state, { unappliedMemberships }), report.configuration);
}

/** A leader continues with the new members, or steps down if it is no longer a voter. */
function adopt(state: RaftState, configuration: Configuration): StepResult {
  const { role } = state;
  const adopted = nextState(state, { configuration });
  assert(role.kind === "leader" || role.kind === "follower", "nobody stands with one to apply");
  if (role.kind === "follower") return { state: adopted, effects: [] };
  if (!isVoter(configuration, state.self)) {
    return { state: becomeFollower(adopted, state.term, undefined), effects: [] };
  }
  // The new quorum may be smaller, and the responses already received may satisfy it.
  const committed = advanceCommit(nextState(adopted, { role: leadingAmong(adopted, role) }));
  const released = releaseReads(committed.state);
  const sent = replicateToAll(released.state);
  return {
    state: sent.state,
    effects: [...committed.effects, ...released.effects, ...sent.effects],
  };
}

/**
 * Tracks progress for exactly the current members, and cancels a transfer to a non-voter. A new
 * member is probed with the last entry, because a probe needs an entry to send and the next write
 * may be a long time away.
 */
function leadingAmong({ self, configuration, log }: RaftState, role: Leader): Leader {
  const others = [...members(configuration)].filter((node) => node !== self);
  const beforeLast = logIndex(log.lastIndex - 1);
  const { transfer } = role;
  const isFit = transfer !== undefined && isVoter(configuration, transfer.to);
  return {
    ...role,
    progress: new Map(
      others.map((peer) => [peer, role.progress.get(peer) ?? newProgress(beforeLast)]),
    ),
    transfer: isFit ? transfer : undefined,
  };
}

function mayAppendChange({ role, commitIndex, unappliedMemberships }: RaftState): boolean {
  if (role.kind !== "leader" || role.transfer !== undefined) return false;
  return commitIndex >= role.firstOwnIndex && unappliedMemberships.length === 0;
}
