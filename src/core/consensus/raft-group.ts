// The interface of consensus to the rest of the node: propose, wait until a read is safe, forward a
// request to the leader. Each call ends in success, a definite error, or `outcome_unknown`.
import type { EndSignal } from "../../base/call-end.ts";
import type { Refusal } from "../../contract/errors/errors.ts";
import type { EpochMs, LogIndex, NodeId, Term } from "../../base/ids.ts";
import type { Command, CommandOutcome, Reply, ReplyTo } from "../machine/command.ts";
import type { QueryView } from "../machine/state-view.ts";
import type { RaftState } from "../raft/state.ts";
import type { Space } from "../storage/disk-space.ts";
import type { Authors } from "../machine/history.ts";

export interface RaftGroup {
  /** The replicated state as this node has applied it. Read it only behind `readBarrier`. */
  readonly view: QueryView;

  /** The clock of the replicated state, which timestamps proposed commands. */
  stateTime(): EpochMs;

  leadership(): Leadership;

  /**
   * Proposes a command and waits until this node has applied it. Only the leader can propose.
   *
   * An error in the outcome comes from the state machine. Any other failure is thrown as a
   * `RefusedError`: `no_leader` and `overloaded` are definite (the command will not be applied);
   * after `outcome_unknown`, it may still be applied.
   */
  propose<C extends Command>(
    command: C,
    options: ProposalOptions,
  ): Promise<AppliedOutcome<ReplyTo<C>>>;

  /**
   * Resolves to the applied index once `view` holds every write acknowledged before the call
   * (thesis 6.4). Reads in the same event loop turn see the state at that index. Throws
   * `no_leader`, `timed_out` or `overloaded` as a `RefusedError`; a read is always safe to retry.
   */
  readBarrier(options: BarrierOptions): Promise<LogIndex>;

  /**
   * Forwards a client's request (never a proposal) to the leader, which authorizes and plans it
   * again. Throws `no_leader` if it could not be forwarded, `outcome_unknown` if the response was
   * lost.
   */
  forward(request: ForwardedRequest): Promise<ForwardedResponse>;

  /**
   * Calls `listener` whenever `view` advances, by applied entries or by a snapshot. Called often,
   * so keep it fast. Returns an unsubscribe function.
   */
  onApplied(listener: () => void): () => void;
}

/** A command's outcome, with the index of its log entry. */
export type AppliedOutcome<R = Reply> = CommandOutcome<R> & { readonly index: LogIndex };

export interface WaitOptions {
  /** On the node's monotonic clock (`Clock.monotonicMs`). */
  readonly deadlineMs: number;
}

export interface ProposalOptions extends WaitOptions, Authors {
  /** Rejects with `no_leader` if this node lost leadership after this term, even if regained. */
  readonly inTerm?: Term | undefined;
}

export interface BarrierOptions extends WaitOptions {
  /**
   * Lets a leader skip confirming its leadership. The caller must not respond until its own entry
   * is committed or it has passed another barrier. Has no effect on other nodes.
   */
  readonly isProvenLater?: boolean;
  /** The caller will read many secrets, so fewer such callers resume per event loop turn. */
  readonly isForPage?: boolean;
}

export type Leadership =
  | { readonly kind: "leader"; readonly term: Term }
  | { readonly kind: "follower"; readonly leader: NodeId | undefined };

/** A client's request that the receiving node forwards to the leader. */
export interface ForwardedRequest {
  readonly operation: string;
  /** The request as encoded by services/; opaque here. */
  readonly body: Uint8Array;
  /** The principal that the forwarding node authenticated, as encoded by services/. */
  readonly principal: Uint8Array;
  readonly requestId: string;
  /** On the sender's monotonic clock. Only the remaining time is transmitted. */
  readonly deadlineMs: number;
  /** Aborts when the caller stops waiting. The cancellation propagates to the leader. */
  readonly signal?: EndSignal | undefined;
}

/** A forwarded request at the node that serves it. */
export interface ReceivedRequest extends ForwardedRequest {
  /** The sender, as identified by its certificate; this node for a local request. */
  readonly from: NodeId;
}

/**
 * These fields of a write's audit record say how it got past the check of protected environments.
 */
export interface ProtectionOutcome {
  readonly overriddenEnvironments?: readonly string[] | undefined;
  readonly isProtectionUnchecked?: true | undefined;
  /** An owner has passed a required review for this reason. */
  readonly overrideReason?: string | undefined;
}

export type ForwardedResponse = {
  /** The request's subject as resolved by the leader, for the forwarding node's audit trail. */
  readonly subject?: {
    readonly secret?: string | undefined;
    readonly key?: { readonly arn: string } | undefined;
    readonly secondKey?: { readonly arn: string } | undefined;
    readonly grantsAccessTo?: string | undefined;
    readonly protection?: ProtectionOutcome | undefined;
    readonly reads?: readonly Readonly<Record<"arn" | "versionId", string>>[] | undefined;
  };
} & (
  | {
      readonly ok: true;
      readonly body: Uint8Array;
      /** The log index that the response reflects; absent if the leader does not report it. */
      readonly index?: LogIndex | undefined;
      /** What authorized the request, for the forwarding node's audit trail. */
      readonly allowedBy?: string | undefined;
    }
  | { readonly ok: false; readonly refusal: Refusal }
);

export interface NodeStatus {
  readonly role: RaftState["role"]["kind"];
  readonly term: number;
  readonly leader: NodeId | undefined;
  readonly commitIndex: number;
  readonly applied: number;
  readonly space: Space;
}
