// The cluster configuration: voters and learners. A joint configuration has two sets of voters, and
// every decision needs a majority of each (thesis 4.3).
import type { NodeId } from "../../base/ids.ts";

export interface Configuration {
  readonly voters: ReadonlySet<NodeId>;
  /** The old voters of a joint configuration; otherwise empty. */
  readonly outgoingVoters: ReadonlySet<NodeId>;
  /** Members that receive the log but never count toward a quorum. */
  readonly learners: ReadonlySet<NodeId>;
}

export function votersOnly(voters: Iterable<NodeId>): Configuration {
  return { voters: new Set(voters), outgoingVoters: new Set(), learners: new Set() };
}

export function isVoter({ voters, outgoingVoters }: Configuration, node: NodeId): boolean {
  return voters.has(node) || outgoingVoters.has(node);
}

/** All voters, outgoing voters and learners: the nodes that receive the log. */
export function members(configuration: Configuration): ReadonlySet<NodeId> {
  const { voters, outgoingVoters, learners } = configuration;
  return new Set([...voters, ...outgoingVoters, ...learners]);
}
