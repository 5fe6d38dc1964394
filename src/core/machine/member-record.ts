// Replicated data about the region's nodes, besides the Raft configuration: member addresses, join
// tokens, and the IDs of removed nodes.
import type { EpochMs, NodeId } from "../../base/ids.ts";

/** A node's addresses, each as `host:port`. */
export interface MemberAddresses {
  readonly peer: string;
  readonly grpc: string;
  readonly https: string;
}

/** The role of a new member once it has caught up. Promotion to voter is automatic. */
export type IntendedRole = "voter" | "learner";

/** Written when a node joins. An initial member announces itself once there is a leader. */
export interface MemberRecord {
  readonly nodeId: NodeId;
  readonly addresses: MemberAddresses;
  readonly joinedAt: EpochMs;
  readonly intendedRole: IntendedRole;
  /** Digest of its join token, to recognize a retried join. Undefined for initial members. */
  readonly joinedWith: Uint8Array | undefined;
  /** The feature level that the member announced. Without one, it counts at the data's level. */
  readonly featureLevel?: number;
  readonly site?: string;
}

/** Kept permanently, so that the ID of a removed node is never reused. */
export interface RemovedNode {
  readonly nodeId: NodeId;
  readonly removedAt: EpochMs;
}

/** A single-use token for one node to join. Only its digest is stored. */
export interface JoinTokenRecord {
  /** SHA-256 of the token. */
  readonly digest: Uint8Array;
  readonly nodeId: NodeId;
  readonly expiresAt: EpochMs;
  readonly intendedRole: IntendedRole;
}

/** The maximum number of unused, unexpired join tokens. Each node has at most one. */
export const joinTokensMax = 100;
