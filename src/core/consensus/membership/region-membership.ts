// The interface of membership to the rest of the node (`RaftNode.membership`). One change runs at a
// time, and a change of voters goes through a joint configuration (thesis 4.3).
import type { ClusterId, EpochMs, LogIndex, NodeId } from "../../../base/ids.ts";
import type { IntendedRole, MemberAddresses } from "../../machine/member-record.ts";
import type { WaitOptions } from "../raft-group.ts";

export type { IntendedRole, MemberAddresses };

/**
 * `joining` and `leaving`: a voter in only the new or only the old half of a joint configuration. A
 * learner receives the log but never counts toward a quorum.
 */
export type MemberStanding = "voter" | "joining" | "leaving" | "learner";

export interface Member {
  readonly nodeId: NodeId;
  readonly standing: MemberStanding;
  /** Absent for an initial member that has not announced itself yet. */
  readonly addresses: MemberAddresses | undefined;
  readonly site?: string | undefined;
  /** The round trip to the leader, if the member is a follower that is reachable. */
  readonly roundTripMs?: number | undefined;
  readonly isPreferredLeader?: true;
  /** Every node knows its own progress; only the leader knows that of other members. */
  readonly progress:
    | { readonly matchIndex: LogIndex; readonly isActive: boolean; readonly mode: string }
    | undefined;
}

export interface MembersView {
  readonly clusterId: ClusterId;
  readonly leader: NodeId | undefined;
  readonly lastIndex: LogIndex;
  readonly isChanging: boolean;
  readonly members: readonly Member[];
}

/** Returned once, to the caller of `invite`. The state stores only the token's digest. */
export interface JoinTicket {
  readonly token: string;
  readonly expiresAt: EpochMs;
}

/**
 * Every method but `members` throws `no_leader` on a node that is not the leader, so that the
 * caller forwards the request. Errors are thrown as `RefusedError`; any method that proposes an
 * entry can throw `outcome_unknown`.
 */
export interface RegionMembership {
  /** This node's local view, which may be stale. */
  members(): MembersView;

  /**
   * Creates a single-use join token for one new node. Throws `node_id_used` for the ID of a current
   * or former member, and `too_many_join_tokens`. `becomes`: a `voter` (the default) is promoted
   * automatically once it has caught up; a `learner` stays one until `promote` is called.
   */
  invite(
    node: NodeId,
    options: WaitOptions & {
      readonly lifetimeMs: number;
      readonly becomes?: IntendedRole | undefined;
    },
  ): Promise<JoinTicket>;

  /**
   * Promotes a learner that has caught up; with `replacing`, removes that member in the same joint
   * change. Resolves when the joint configuration has ended. Throws `not_a_learner`,
   * `learner_behind`, `membership_changing`, `quorum_at_risk`.
   */
  promote(
    node: NodeId,
    options: WaitOptions & { readonly replacing: NodeId | undefined },
  ): Promise<void>;

  /**
   * Removes a member; its ID can never be reused. A leader transfers leadership before its own
   * removal. Throws `unknown_node`, `membership_changing`, and `quorum_at_risk`: always if the
   * remaining active voters would be no quorum, since the change could never complete; and, unless
   * forced, if fewer than three voters would remain.
   */
  remove(
    node: NodeId,
    options: WaitOptions & { readonly safety: "kept" | "forced" },
  ): Promise<void>;

  /**
   * Transfers leadership to a voter, which does not pass it on to a preferred leader. Throws
   * `unknown_node`, `not_a_voter`, `transfer_failed`.
   */
  transfer(node: NodeId, options: WaitOptions): Promise<void>;
}

/**
 * The node was removed from its region and its ID can never be reused. It must stop, and gets the
 * same error if it is restarted. Its data can be deleted.
 */
export class NodeRemovedError extends Error {
  override readonly name = "NodeRemovedError";

  constructor(node: string) {
    super(
      `Node "${node}" was removed from its region and has stopped permanently. To reuse this machine, ` +
        "save its audit directory, delete its data directory and join it as a new node with a new ID",
    );
  }
}
