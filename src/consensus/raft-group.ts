// The interface of consensus to the rest of the node: propose, wait until a read is safe, forward a
// request to the leader. Each call ends in success, a definite error, or `outcome_unknown`.
import type { EndSignal } from "../base/call-end.ts";
import type { Refusal } from "../contract/errors/errors.ts";
import type { EpochMs, LogIndex, NodeId, Term } from "../base/ids.ts";
import type { Command, CommandOutcome, Reply, ReplyTo } from "../machine/command.ts";
import type { QueryView } from "../machine/state-view.ts";
import type { RaftState } from "../raft/state.ts";
import type { Space } from "../storage/disk-space.ts";
import type { Principal } from "../access/principal.ts";

export interface RaftGroup {
  /** The replicated state as this node has applied it. Read it only behind `readBarrier`. */
  readonly view: QueryView;

  /** The time that the state goes by: what is proposed is stamped with it. */
  stateTime(): EpochMs;

  leadership(): Leadership;

  /**
   * Proposes a command and waits until it is applied here; only a leader can.
   *
   * The refusal in the outcome is the state machine's. What keeps the command from being applied is
   * thrown as a `RefusedError`: `no_leader` and `overloaded` are definite, nothing was proposed;
   * `outcome_unknown` is not, the command may still be applied.
   */
  propose<C extends Command>(
    command: C,
    options: ProposalOptions,
  ): Promise<AppliedOutcome<ReplyTo<C>>>;

  /**
   * Resolves when `view` holds everything that was acknowledged before the call (thesis 6.4), to
   * the index up to which it is applied: what is read in the same turn is the state at that index.
   * Throws `no_leader` or `timed_out` as a `RefusedError`: a read is always safe to retry.
   */
  readBarrier(options: BarrierOptions): Promise<LogIndex>;

  /**
   * Forwards a client's request to the leader, which authorizes and plans it anew (never a
   * proposal). Throws `no_leader` if it could not be forwarded, `outcome_unknown` if the answer was
   * lost.
   */
  forward(request: ForwardedRequest): Promise<ForwardedAnswer>;

  /**
   * Calls back whenever `view` has moved on: entries were applied, or a snapshot took the place of
   * them. Called often: be quick. Returns how to stop it.
   */
  onApplied(listener: () => void): () => void;
}

/** What a command came to, and the entry of the log that it was. */
export type AppliedOutcome<R = Reply> = CommandOutcome<R> & { readonly index: LogIndex };

export interface WaitOptions {
  /** On the node's monotonic clock (`Clock.monotonicMs`). */
  readonly deadlineMs: number;
}

export interface ProposalOptions extends WaitOptions {
  /** Refused as `no_leader` if this node has lost the lead since, though it may have it again. */
  readonly inTerm?: Term | undefined;
  /** Who asked for the command, for the history of the secrets that it changes. */
  readonly principal?: Principal | undefined;
}

export interface BarrierOptions extends WaitOptions {
  /**
   * A leader need not ask whether it still is one: the caller answers nothing before an entry of
   * its own is committed, or another barrier is passed. Elsewhere it makes no difference.
   */
  readonly isProvenLater?: boolean;
  /** Many secrets will be read behind it: fewer of such callers go on in one turn. */
  readonly isForPage?: boolean;
}

export type Leadership =
  | { readonly kind: "leader"; readonly term: Term }
  | { readonly kind: "follower"; readonly leader: NodeId | undefined };

/** A client's request on its way from the node it reached to the leader. */
export interface ForwardedRequest {
  readonly operation: string;
  /** The request as services/ writes it down; opaque here. */
  readonly body: Uint8Array;
  /** The principal that the first node authenticated, as services/ writes it down. */
  readonly principal: Uint8Array;
  readonly requestId: string;
  /** On the sender's monotonic clock. What is left of it travels. */
  readonly deadlineMs: number;
  /** Aborts when nobody waits for the answer any more. The leader hears of it, too. */
  readonly signal?: EndSignal | undefined;
}

/** The same, where it has come to. */
export interface ReceivedRequest extends ForwardedRequest {
  /** The node that sent it, by its certificate; this one, if it sent it to itself. */
  readonly from: NodeId;
}

export type ForwardedAnswer = {
  /** What the leader found the request to be about, for the audit trail of the first node. */
  readonly subject?: {
    readonly secret?: string | undefined;
    readonly grantsAccessTo?: string | undefined;
  };
} & (
  | {
      readonly ok: true;
      readonly body: Uint8Array;
      /** The log index that the answer reflects; absent from a leader that does not tell. */
      readonly index?: LogIndex | undefined;
      /** What has allowed the caller to ask for it, for the audit trail of the first node. */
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
