// The effects that the core asks the driver to perform. Their order, and the difference between
// `send` and `acknowledge`, are the entire durability contract:
//
//   persist      makes its contents durable, in `sequence` order
//   send         is sent as soon as every hard state listed before it, in this step or an earlier
//                one, is durable. The same holds for the message of a `send_entries`
//   acknowledge  is sent once every write listed before it is durable. An append response is
//                dropped if a newer term arrives first, since its entries may have been replaced
import type { LogIndex, NodeId, Term } from "../../base/ids.ts";
import type { Entry, Message } from "./input.ts";
import type { LogPosition } from "./log-terms.ts";
import type { RaftState } from "./state.ts";

export type Effect =
  | Persist
  | { readonly kind: "send"; readonly to: NodeId; readonly message: Message }
  | { readonly kind: "acknowledge"; readonly to: NodeId; readonly message: Message }
  | SendEntries
  /** The follower needs compacted entries. The driver reports the result as `snapshot_ended`. */
  | { readonly kind: "send_snapshot"; readonly to: NodeId; readonly term: Term }
  /** Entries up to `index` are committed. The driver may apply those that are locally durable. */
  | { readonly kind: "commit"; readonly index: LogIndex }
  /** The read may be served once every entry up to `index` is applied. */
  | { readonly kind: "read_ready"; readonly readId: number; readonly index: LogIndex }
  /** The read must be retried: leadership changed, or no leader is known. */
  | { readonly kind: "read_failed"; readonly readId: number }
  /** This node has lost entries that it acknowledged. It must stop and never vote again. */
  | { readonly kind: "halt"; readonly lastIndex: LogIndex; readonly expectedIndex: LogIndex };

export interface Persist {
  readonly kind: "persist";
  /** Increases by one with each write. The driver reports it back in `persisted`. */
  readonly sequence: number;
  readonly hardState: HardState | undefined;
  /** These replace the log from the first entry's index on. If empty, the log is unchanged. */
  readonly entries: readonly Entry[];
}

/**
 * Sends entries from the leader's log to one follower. The driver reads the entries and limits the
 * size of the message.
 *
 * The driver must drop this effect once the node is no longer the leader of `term`: the log may
 * then hold another leader's entries, which must not be sent under this term. The message may
 * include entries whose `persist` is listed after it in the same step.
 */
export interface SendEntries {
  readonly kind: "send_entries";
  readonly to: NodeId;
  readonly term: Term;
  readonly prev: LogPosition;
  /** The last index to send. If it equals `prev.index`, the message has no entries. */
  readonly upTo: LogIndex;
  readonly commitIndex: LogIndex;
  readonly readRound: number;
}

/** What a node must remember across a crash, besides its log (thesis 3.8). */
export interface HardState {
  readonly term: Term;
  readonly votedFor: NodeId | undefined;
}

/** The new state and the effects that the driver must perform. */
export interface StepResult {
  readonly state: RaftState;
  readonly effects: readonly Effect[];
}
