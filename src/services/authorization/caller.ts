// What every operation is told of the call it answers, whichever wire it came by.
import type { Principal } from "../../access/principal.ts";
import type { EndSignal } from "../../base/call-end.ts";
import type { LogIndex } from "../../base/ids.ts";

/** What is known of a request besides who sent it. Whoever does something by itself has neither. */
export interface Origin {
  /** The address the request came from, as the socket of the first node has it, without a port. */
  readonly sourceIp?: string | undefined;
  /** What the caller's program calls itself. Nobody has checked it. */
  readonly userAgent?: string | undefined;
  /** The public id of the key that the request was signed with, if it was. */
  readonly accessKeyId?: string | undefined;
  /** The SHA-256 fingerprint of the client certificate that the connection came with, if any. */
  readonly clientCertificate?: string | undefined;
}

export interface Caller extends Origin {
  readonly principal: Principal;
  /** A UUID, minted where the request came in; the same on the node it is forwarded to. */
  readonly requestId: string;
  /** On the node's monotonic clock (`Clock.monotonicMs`): after it nobody waits for the answer. */
  readonly deadlineMs: number;
  /** Aborts when the caller has hung up, or has its answer: who waits on its behalf may stop. */
  readonly signal?: EndSignal | undefined;
  /**
   * Told, before a successful answer, of the log index that it reflects: where a write was applied,
   * or how far the state had come that was read. Not called for an answer that reflects no state.
   */
  readonly onReflected?: ((index: LogIndex) => void) | undefined;
  /** Told of each action that policies have allowed the caller, and by which statement. */
  readonly onAllowed?: ((action: string, by: string) => void) | undefined;
  /** Told of each denial that the caller may learn of, by the id that it can be explained by. */
  readonly onDenied?: ((decision: string) => void) | undefined;
  /** Filled in as the request's requirements are evaluated, for its audit record. */
  readonly subject?: RequestSubject | undefined;
}

/** What a request's requirements are about. */
export interface RequestSubject {
  /** The ARN of the first existing secret that they name. */
  secret?: string | undefined;
  /** Whose permissions the request may increase: an entity's ID, or `*` for the whole region. */
  grantsAccessTo?: string | undefined;
}

/** What a wire knows of a call besides its origin. */
type CallFacts = Omit<Caller, keyof Origin | "onAllowed" | "subject">;

/**
 * A caller with every member, always in one order: all that read it then meet one hidden class,
 * where a spread that is added to makes a new one each time (Node.js 20).
 */
export function callerOf(
  { principal, requestId, deadlineMs, signal, onReflected, onDenied }: CallFacts,
  { sourceIp, userAgent, accessKeyId, clientCertificate }: Origin,
  onAllowed?: Caller["onAllowed"],
  subject?: RequestSubject,
): Caller {
  return {
    principal,
    requestId,
    deadlineMs,
    signal,
    sourceIp,
    userAgent,
    accessKeyId,
    clientCertificate,
    onReflected,
    onAllowed,
    onDenied,
    subject,
  } satisfies Record<keyof Caller, unknown>;
}
