// Validates a membership change and computes the resulting configuration. These are pure set
// operations: every node's state machine runs them at apply, and the core receives the result as
// `membership_applied`.
import { assert } from "../../base/assert.ts";
import { type NodeId, logIndex, type LogIndex } from "../../base/ids.ts";
import { isVoter, members, type Configuration } from "./configuration.ts";
import type { Entry } from "./input.ts";
import type { RaftState } from "./state.ts";

/** Applied atomically. Any change to the voters goes through a joint configuration. */
export interface MembershipChange {
  /** New members, which receive the log but do not count toward a quorum. */
  readonly addLearners: readonly NodeId[];
  /** Learners that become voters. */
  readonly promote: readonly NodeId[];
  /** Voters or learners that leave. A removed id is never used again. */
  readonly remove: readonly NodeId[];
}

/** Whether the configuration is joint, so that a `leave_joint` entry must follow (thesis 4.3). */
export function isJoint({ outgoingVoters }: Configuration): boolean {
  return outgoingVoters.size > 0;
}

/** A human-readable reason why the change is invalid, or `undefined` if it is valid. */
export function problemWith(
  configuration: Configuration,
  change: MembershipChange,
): string | undefined {
  if (isJoint(configuration)) return "an earlier change of the membership is not complete";
  return shapeProblem(change) ?? namesProblem(configuration, change);
}

/**
 * The configuration with the change made: joint if the voters differ, so that until `leaveJoint`
 * every decision needs a majority of the old voters and of the new (thesis 4.3).
 */
export function enterChange(configuration: Configuration, change: MembershipChange): Configuration {
  assert(
    problemWith(configuration, change) === undefined,
    "only a change that makes sense is made",
  );
  const { addLearners, promote, remove } = change;
  const gone = new Set(remove);
  const noLearner = new Set([...promote, ...remove]);
  const voters = new Set([...configuration.voters].filter((node) => !gone.has(node)));
  for (const node of promote) voters.add(node);
  const learners = new Set([...configuration.learners].filter((node) => !noLearner.has(node)));
  for (const node of addLearners) learners.add(node);
  const isSameVoters = hasSameMembers(voters, configuration.voters);
  return { voters, outgoingVoters: isSameVoters ? new Set() : configuration.voters, learners };
}

/** Completes a change of voters: from now on, only the new voters form quorums. */
export function leaveJoint(configuration: Configuration): Configuration {
  assert(isJoint(configuration), "only a joint configuration is left");
  return { ...configuration, outgoingVoters: new Set() };
}

function shapeProblem({ addLearners, promote, remove }: MembershipChange): string | undefined {
  const named = [...addLearners, ...promote, ...remove];
  if (named.length === 0) return "it changes nothing";
  const twice = named.find((node, at) => named.indexOf(node) !== at);
  return twice === undefined ? undefined : `node "${twice}" is named twice`;
}

function namesProblem(
  configuration: Configuration,
  { addLearners, promote, remove }: MembershipChange,
): string | undefined {
  const present = members(configuration);
  const added = addLearners.find((node) => present.has(node));
  if (added !== undefined) return `node "${added}" is a member already`;
  const unfit = promote.find((node) => !configuration.learners.has(node));
  if (unfit !== undefined) return `node "${unfit}" is not a learner`;
  const stranger = remove.find((node) => !present.has(node));
  if (stranger !== undefined) return `node "${stranger}" is not a member`;
  const leaving = remove.filter((node) => isVoter(configuration, node)).length;
  const isEmpty = configuration.voters.size - leaving + promote.length === 0;
  return isEmpty ? "no voter would be left" : undefined;
}

function hasSameMembers(one: ReadonlySet<NodeId>, other: ReadonlySet<NodeId>): boolean {
  return one.size === other.size && [...one].every((node) => other.has(node));
}

/** The unapplied membership indexes after `entries` replace the log from their first index on. */
export function unappliedAfter(
  unapplied: readonly LogIndex[],
  entries: readonly Entry[],
): readonly LogIndex[] {
  const first = entries[0]?.index ?? Infinity;
  const added = entries.filter(isMembershipEntry).map(({ index }) => index);
  const isSame = added.length === 0 && (unapplied.at(-1) ?? 0) < first;
  return isSame ? unapplied : [...unapplied.filter((index) => index < first), ...added];
}

/** Whether the entry changes the configuration when it is applied. */
export function isMembershipEntry({ kind }: Pick<Entry, "kind">): boolean {
  return kind === "membership" || kind === "leave_joint";
}

/**
 * A commit index that follows from the log alone: a change is proposed only after the previous one
 * is applied, so all but the last are committed. Without this, a node that lost its commit index
 * could campaign with a configuration two changes old, whose quorums need not intersect current
 * ones.
 */
export function provenCommitted(unapplied: readonly LogIndex[]): LogIndex {
  return unapplied.at(-2) ?? logIndex(0);
}

/** Whether a membership change is known to be committed but is not applied yet. */
export function hasCommittedChange({ unappliedMemberships, commitIndex }: RaftState): boolean {
  return (unappliedMemberships[0] ?? Infinity) <= commitIndex;
}
