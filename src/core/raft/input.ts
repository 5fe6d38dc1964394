// The inputs of the Raft core and the messages between nodes. All are plain values: the core itself
// reads no clock, disk or socket.
import type { LogIndex, NodeId, Term } from "../../base/ids.ts";
import type { Configuration } from "./configuration.ts";
import type { LogPosition } from "./log-terms.ts";

export type Input =
  /**
   * Time has passed; the driver defines the length of a tick. `elapsedTicks` is the real elapsed
   * time. A leader counts all of it, to detect a lost quorum right after a pause. Other roles count
   * one tick, or every paused node would start an election when it resumes.
   */
  | { readonly kind: "tick"; readonly elapsedTicks: number }
  | { readonly kind: "message"; readonly from: NodeId; readonly message: Message }
  /** New entries from this node's clients. The driver passes them only to a leader. */
  | { readonly kind: "propose"; readonly payloads: readonly Uint8Array[] }
  /**
   * A membership change, which the state machine accepts or rejects at apply. The driver passes it
   * only when `mayChangeMembership` (membership.ts) is true.
   */
  | { readonly kind: "propose_membership"; readonly payload: Uint8Array }
  /**
   * The `membership` or `leave_joint` entry at `index` was applied and resulted in `configuration`,
   * which is unchanged if the state machine rejected the change. The driver reports each such
   * entry, in order, on every node.
   */
  | {
      readonly kind: "membership_applied";
      readonly index: LogIndex;
      readonly configuration: Configuration;
    }
  /** Every `persist` effect up to and including `sequence` is durable. */
  | { readonly kind: "persisted"; readonly sequence: number }
  /** The driver sent the entries of a `send_entries` effect up to `last`; more may remain. */
  | {
      readonly kind: "entries_sent";
      readonly to: NodeId;
      readonly term: Term;
      readonly last: LogIndex;
      readonly sizeBytes: number;
    }
  /** Entries up to `upTo` are durably applied and no longer needed in the log. */
  | { readonly kind: "compacted"; readonly upTo: LogIndex }
  /** A `send_snapshot` has succeeded or failed. */
  | {
      readonly kind: "snapshot_ended";
      readonly to: NodeId;
      readonly term: Term;
      readonly outcome:
          /** The follower durably holds every entry up to `index`. */
          { readonly kind: "installed"; readonly index: LogIndex } | { readonly kind: "failed" };
    }
  /**
   * A leader's snapshot has durably replaced this node's state and log. The driver reports this
   * only while no write is in flight.
   */
  | {
      readonly kind: "snapshot_installed";
      readonly position: LogPosition;
      readonly configuration: Configuration;
    }
  /** The connection to a peer failed, and messages in flight may be lost. */
  | { readonly kind: "peer_unreachable"; readonly peer: NodeId }
  /**
   * The peer's address refuses connections, which indicates that its process has exited. The driver
   * reports this after each tick for as long as it lasts.
   */
  | { readonly kind: "peer_gone"; readonly peer: NodeId }
  /**
   * A write has been in flight for more than two election timeouts. The driver reports this before
   * each tick for as long as it lasts: a node that cannot write neither leads nor campaigns.
   */
  | { readonly kind: "disk_stalled" }
  /** Transfer leadership to another voter once it has caught up. Passed only to a leader. */
  | { readonly kind: "transfer"; readonly to: NodeId }
  /**
   * Requests the read index for one batch of reads. The driver must never reuse a `readId`, even
   * across restarts: a leader's late response to a request from before the restart would release
   * the newer read too early (etcd-io/etcd#20418).
   */
  | { readonly kind: "read"; readonly readId: number };

/** One entry of the log. The core passes entries on and keeps none of them. */
export interface Entry {
  readonly index: LogIndex;
  readonly term: Term;
  /**
   * `empty`: the no-op entry that starts a leader's term (thesis 6.4). `membership`: a membership
   * change, which takes effect when it is applied. `leave_joint`: ends a joint configuration; the
   * leader appends it automatically, with no payload.
   */
  readonly kind: "empty" | "command" | "membership" | "leave_joint";
  readonly payload: Uint8Array;
}

export type Message =
  | PreVoteRequest
  | PreVoteResponse
  | VoteRequest
  | VoteResponse
  | AppendRequest
  | AppendResponse
  | Heartbeat
  | HeartbeatResponse
  | ReadIndexRequest
  | ReadIndexResponse
  | TimeoutNow;

/** Asks whether the sender could win an election. Changes no state in the receiver (thesis 9.6). */
export interface PreVoteRequest {
  readonly kind: "pre_vote_request";
  /** The term that the sender would campaign in: its current term plus one. */
  readonly term: Term;
  readonly lastLog: LogPosition;
}

export interface PreVoteResponse {
  readonly kind: "pre_vote_response";
  /** If granted, the term of the request. If rejected, the responder's current term. */
  readonly term: Term;
  readonly vote: "granted" | "refused";
  /** The last entry that the responder knows to be committed. */
  readonly committed: LogPosition;
}

export interface VoteRequest {
  readonly kind: "vote_request";
  readonly term: Term;
  readonly lastLog: LogPosition;
  /** `transfer`: the leader requested this election, so voters ignore recent leader contact. */
  readonly reason: "timeout" | "transfer";
}

export interface VoteResponse {
  readonly kind: "vote_response";
  readonly term: Term;
  readonly vote: "granted" | "refused";
}

export interface AppendRequest {
  readonly kind: "append_request";
  readonly term: Term;
  /** The entry just before the first of `entries`. */
  readonly prev: LogPosition;
  readonly entries: readonly Entry[];
  readonly commitIndex: LogIndex;
  readonly readRound: number;
}

export interface AppendResponse {
  readonly kind: "append_response";
  readonly term: Term;
  readonly readRound: number;
  readonly answer:
    /** The follower's log durably matches the leader's up to `index`. */
    | { readonly kind: "matched"; readonly index: LogIndex }
    /**
     * The follower's entry at `prevIndex` conflicts or is missing. The logs may match at `hint`.
     */
    | { readonly kind: "mismatched"; readonly prevIndex: LogIndex; readonly hint: LogPosition };
}

export interface Heartbeat {
  readonly kind: "heartbeat";
  readonly term: Term;
  /** At most the follower's `matchIndex`. */
  readonly commitIndex: LogIndex;
  readonly readRound: number;
}

export interface HeartbeatResponse {
  readonly kind: "heartbeat_response";
  readonly term: Term;
  readonly readRound: number;
}

/** A follower requests the index that it must apply before it serves a read (thesis 6.4). */
export interface ReadIndexRequest {
  readonly kind: "read_index_request";
  readonly term: Term;
  readonly readId: number;
}

export interface ReadIndexResponse {
  readonly kind: "read_index_response";
  readonly term: Term;
  readonly readId: number;
  readonly answer: { readonly kind: "at"; readonly index: LogIndex } | { readonly kind: "refused" };
}

/** Leadership transfer: the receiver must start an election immediately (thesis 3.10). */
export interface TimeoutNow {
  readonly kind: "timeout_now";
  readonly term: Term;
}
