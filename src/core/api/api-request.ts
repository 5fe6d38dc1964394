// A request as a transport sees it, at each stage of pipeline.ts. Only authentication returns the
// type that has `call` and `stream`.
import type { EndSignal } from "../../base/call-end.ts";
import type { LogIndex } from "../../base/ids.ts";
import type { Refusal, RefusedError } from "../../contract/errors/errors.ts";
import type { CallName, StreamName } from "../../contract/operations.ts";
import type { Principal } from "../access/principal.ts";
import type { AuditFields } from "../audit/audit-event.ts";
import type { Origin } from "../services/authorization/caller.ts";
import type { Credential } from "./auth/authenticator.ts";
import type { RequestHeaders, SignatureClaim } from "./auth/sigv4.ts";
import type { MoveHandling } from "./misdirected-writes.ts";

export type UnaryName = Exclude<CallName, StreamName>;

/** What a transport knows before it reads the body. None of it is verified. */
export interface RequestHead {
  /** Only a name from the contract: it becomes a metric label and an audit event name. */
  readonly operation: string | undefined;
  readonly origin: Origin;
  /** For the audit record of a rejection; only if it has the form of an access key ID. */
  readonly accessKeyId: string | undefined;
  /** The caller's deadline in epoch milliseconds, or `Infinity`. It does not end a stream. */
  readonly deadline: number | undefined;
  /** The caller has another region to try, and wants no response from a region on hold. */
  readonly unlessOnHold?: boolean;
  /** Absent if the caller's errors are the same during a move as at other times. */
  readonly duringMove?: MoveHandling;
  readonly errors?: ApiErrors | undefined;
}

/**
 * Describes the errors of an API that differs from `wireStatus`, as KMS does. The pipeline needs
 * them because an audit record must have the exception that the client got.
 */
export interface ApiErrors {
  /** An undefined `refusal` means an internal error. */
  describe(refusal: Refusal | undefined): { readonly exception: string; readonly message: string };
  /** Throws `RefusedError` if the API reports this response of a read as an error. */
  checkResponse(response: object): void;
}

export interface CallTime {
  /** On the monotonic clock. */
  readonly deadlineMs: number;
  /** Aborts when the request is over, however it ended. */
  readonly signal: EndSignal;
}

/** What a transport needs to build a response. */
export interface ApiRequest {
  readonly requestId: string;
  /** The log index that the response reflects. */
  readonly index: LogIndex | undefined;
  /** Whether the response comes from a region on hold, whose state may be out of date. */
  readonly isOnHold: boolean;
  /** Whether it comes from a region that its standby may have replaced. */
  readonly isUnconfirmed: boolean;
  /** When the caller's token expires, in epoch milliseconds, if that is within a week. */
  readonly tokenExpiresAt: number | undefined;
  /** Whether the caller should reconnect, so that a load balancer chooses the active region. */
  readonly isMisdirected?: boolean;
  /** Present if a move between regions is the reason why the write was rejected. */
  readonly moveHandling?: MoveHandling | undefined;
  /** The decision ID of each denial. A successful batch has one for each secret it withholds. */
  readonly denials: readonly string[] | undefined;
  /** Changes with the CAs of the regions that share identities. */
  readonly caDigest: string | undefined;
  /**
   * Returns what the caller may learn of an error: nothing, if it is internal. An error of the
   * transport's own is audited and counted here; the pipeline's errors already are. Rethrows an
   * `InvariantViolation`, which must stop the process.
   */
  fail(error: unknown): RefusedError | undefined;
}

/**
 * The methods return a promise only when they must wait: for an identity provider's keys, or for
 * the throttling delay before they reject. A new kind of credential is a new `Credential`.
 */
export interface PendingRequest extends ApiRequest {
  /** Throws `node_locked`. Authentication checks this too; call it to fail before parsing. */
  requireUnsealed(): void;
  authenticate(credential: Credential): AuthenticatedRequest | Promise<AuthenticatedRequest>;
  /** For AssumeRoleWithWebIdentity, the only operation that the result may call. */
  authenticateWebIdentity(token: string): SignedRequest | Promise<SignedRequest>;
  /** The half of SigV4 that needs no body. */
  readSignature(headers: RequestHeaders, service: string): SignatureClaim | Promise<never>;
  /** A signature covers one request and cannot be checked again, so it opens no stream. */
  verifySignature(claim: SignatureClaim, body: Uint8Array): SignedRequest | Promise<never>;
}

export interface AuthenticatedRequest extends ApiRequest {
  readonly principal: Principal;
  /** The entry for calls. Takes ownership of a binary value in `draft`, and wipes it. */
  call(operation: UnaryName, draft: object, time: CallTime): Promise<object>;
  /** Audits a sign-in to the web console. Rejects if the session must not be issued. */
  recordLogin(parameters: AuditFields, time: CallTime): Promise<void>;
  /** The entry for streams. Checks the seal and the credential again before each message. */
  stream(name: StreamName, request: object, time: CallTime): AsyncIterable<object>;
}

export type SignedRequest = Omit<AuthenticatedRequest, "stream">;
