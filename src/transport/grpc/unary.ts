// Between a gRPC call and an operation: who is asking, how long they wait, what went wrong.
// Knows no secret, no policy and no log; every unary method of every service goes through here.
import { Metadata, type handleUnaryCall, type StatusObject } from "@grpc/grpc-js";
import type { Principal } from "../../access/principal.ts";
import { InvariantViolation } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import type { Entropy } from "../../base/entropy.ts";
import { RefusedError, refuseCall } from "../../contract/errors/errors.ts";
import type { LogIndex } from "../../base/ids.ts";
import { fromWire, toWire, type Message } from "../../base/message-shape.ts";
import { messageShapes } from "../../generated/public-contract.ts";
import type { DeadlineLimit, OnLimit } from "../../observability/limit-names.ts";
import { callerOf, type Caller, type Origin } from "../../services/authorization/caller.ts";
import type { FailedSignIns } from "../../api/auth/failed-sign-ins.ts";
import { decisionIn, type RefusedSignIns } from "../../api/auth/refused-sign-ins.ts";
import type { TrustedProxies } from "../../api/auth/trusted-proxies.ts";
import { internalError, wireStatus } from "../../api/wire-status.ts";
import { bearerToken } from "./bearer-token.ts";
import { callOrigin } from "./call-origin.ts";
import { callerTime, endingOf, timeOf, type CallTime } from "./call-time.ts";
import { detailsTrailer, statusDetails } from "./status-details.ts";

/** What every call needs of the rest. Assembly hands in the real ones, tests their own. */
export interface UnaryParts {
  /** Whom a token stands for, if anybody. */
  readonly authenticate: (token: string) => Principal | undefined;
  /** To be waited for before `authenticate` can tell; nothing for tokens that were made here. */
  readonly prove?: (token: string) => Promise<void> | undefined;
  /** Whom the certificate stands for, if anybody, that came with the connection from there. */
  readonly certified?: (peer: string) => Principal | undefined;
  /** The fingerprint of that certificate, whoever has issued it. */
  readonly shownBy?: (peer: string) => string | undefined;
  /** Whose X-Forwarded-For names the client; by default the header is ignored. */
  readonly proxies?: TrustedProxies;
  /** Holds the answers to who failed too often; without it nobody waits. */
  readonly failedSignIns?: Pick<FailedSignIns, "hold">;
  /** Keeps why somebody was not let in. */
  readonly refusedSignIns?: Pick<RefusedSignIns, "explained">;
  /** Whether the node is without keys: it answers nothing then but how it is. */
  readonly isLocked?: () => boolean;
  readonly clock: Clock;
  readonly entropy: Pick<Entropy, "uuid">;
  /** Told of every failure that is not a refusal: the caller learns nothing of it. */
  readonly onInternalError: (error: unknown, failed: FailedCall) => void;
  /** Told of every call that is not answered with what it asked for. */
  readonly onTurnedAway?: (error: unknown, failed: FailedCall) => void;
  /** Told of the limits that gRPC keeps by itself. */
  readonly onLimit?: OnLimit;
}

export interface FailedCall extends Origin {
  /** Such as `/holdfast.v1.SecretsManager/GetSecretValue`. */
  readonly path: string;
  readonly requestId: string;
  /** Which one it is, if its time is over. */
  readonly deadline?: DeadlineLimit;
}

/** One method: what it does, and the names of its messages in the contract. */
export interface UnaryMethod {
  readonly request: string;
  readonly reply: string;
  readonly answer: (caller: Caller, request: Message) => Promise<object>;
}

/** Metadata may be this long in all; gRPC itself has no setting for it. */
const metadataLimitBytes = 8 * 1024;

/** A call as far as answering it needs one, whichever server it came to. */
export interface AskedCall extends CallTime {
  readonly path: string;
  /** The address and the port, with a colon between. */
  readonly peer: string;
  readonly metadata: Metadata;
  readonly request: Message;
}

export type Trailers = readonly (readonly [name: string, value: string])[];

export type UnaryOutcome =
  | { readonly ok: true; readonly reply: Message; readonly trailers: Trailers }
  | { readonly ok: false; readonly status: StatusObject };

export function unary(method: UnaryMethod, parts: UnaryParts): handleUnaryCall<Message, Message> {
  const handle: handleUnaryCall<Message, Message> = (call, callback) => {
    const { metadata, request } = call;
    const asked = { path: call.getPath(), peer: call.getPeer(), metadata, request };
    answerUnary({ ...asked, ...timeOf(call) }, { method, parts }, (outcome) => {
      if (outcome.ok) callback(null, outcome.reply, metadataOf(outcome.trailers));
      else callback(outcome.status);
    });
  };
  served.set(handle, { method, parts });
  return handle;
}

export interface ServedUnary {
  readonly method: UnaryMethod;
  readonly parts: UnaryParts;
}

const served = new WeakMap<object, ServedUnary>();

/** What a handler that `unary` made does, for a server that needs nothing around it. */
export function servedUnary(handler: object): ServedUnary | undefined {
  return served.get(handler);
}

/** Calls `settle` once. What that throws is told to whoever looks after the node. */
export function answerUnary(
  call: AskedCall,
  unaryMethod: ServedUnary,
  settle: (outcome: UnaryOutcome) => void,
): void {
  void new UnaryExchange(call, unaryMethod).answer(settle);
}

const decisionTrailer = "holdfast-decision-id";
const maxDenialsOfError = 3;

/** One call, and what is learnt of it on the way that its caller is told at the end. */
class UnaryExchange {
  readonly #call: AskedCall;
  readonly #method: UnaryMethod;
  readonly #parts: UnaryParts;
  readonly #requestId: string;
  readonly #origin: Origin;
  #index: LogIndex | undefined;
  /** An answer may have some too: one for each secret of a batch that the caller may not read. */
  #denials: string | undefined;

  constructor(call: AskedCall, { method, parts }: ServedUnary) {
    this.#call = call;
    this.#method = method;
    this.#parts = parts;
    this.#requestId = parts.entropy.uuid();
    this.#origin = callOrigin(call.peer, call.metadata, parts);
  }

  /** Rejects with an `InvariantViolation` only, which ends the process. */
  async answer(settle: (outcome: UnaryOutcome) => void): Promise<void> {
    let reply: Message | undefined;
    let failure: unknown;
    try {
      reply = toWire(messageShapes, this.#method.reply, await this.#asked());
    } catch (error) {
      failure = error;
    }
    try {
      settle(reply === undefined ? this.#refused(failure) : this.#replied(reply));
    } catch (error) {
      leaveUnanswered(error, this.#failed(), this.#parts);
    }
  }

  #asked(): Promise<object> {
    const call = this.#call;
    const parts = this.#parts;
    const principal = signedIn.get(call.metadata) ?? signIn(call.metadata, call.peer, parts);
    const { deadlineMs, signal } = callerTime(call, parts.clock);
    const request = fromWire(messageShapes, this.#method.request, call.request);
    const onReflected = (index: LogIndex): void => {
      this.#index = index;
    };
    const onDenied = (decision: string): void => {
      this.#denials = this.#denials === undefined ? decision : `${this.#denials}, ${decision}`;
    };
    const requestId = this.#requestId;
    const facts = { principal, requestId, deadlineMs, signal, onReflected, onDenied };
    return this.#method.answer(callerOf(facts, this.#origin), request);
  }

  #replied(reply: Message): UnaryOutcome {
    const trailers: [string, string][] = [["holdfast-request-id", this.#requestId]];
    if (this.#index !== undefined) trailers.push(["holdfast-index", String(this.#index)]);
    if (this.#denials !== undefined) trailers.push([decisionTrailer, this.#denials]);
    return { ok: true, reply, trailers };
  }

  #refused(error: unknown): UnaryOutcome {
    const status = toStatus(error, this.#failed(), this.#parts);
    // The last denial is the one that ended the call; the trailers have no room for a whole batch.
    const denials = this.#denials?.split(", ").slice(-maxDenialsOfError).join(", ");
    if (denials !== undefined) status.metadata.set(decisionTrailer, denials);
    return { ok: false, status };
  }

  #failed(): FailedCall {
    const { path, deadline } = this.#call;
    const ending = endingOf(deadline, this.#parts.clock);
    return { path, requestId: this.#requestId, ...this.#origin, deadline: ending };
  }
}

/** Metadata that are known to be short enough: the lean server gives many calls the same. */
const small = new WeakSet<Metadata>();

/** Throws `request_too_large`. */
export function requireSmall(metadata: Metadata): void {
  if (small.has(metadata)) return;
  if (metadataBytes(metadata) > metadataLimitBytes) {
    throw refuseCall("request_too_large", { limitBytes: metadataLimitBytes, of: "metadata_bytes" });
  }
  small.add(metadata);
}

const statusPath = "/holdfast.v1.Cluster/Status";

/** Asked before anything else of a call: throws `node_locked`. */
export function requireKeys(path: string, { isLocked }: UnaryParts): void {
  if (path !== statusPath && isLocked?.() === true) throw refuseCall("node_locked", {});
}

/** Who calls: by token, or without one by certificate. Refuses what `bearerToken` does. */
export function signIn(metadata: Metadata, peer: string, parts: UnaryParts): Principal {
  const hasToken = metadata.get("authorization").length > 0;
  const certified = hasToken ? undefined : parts.certified?.(peer);
  const principal = certified ?? parts.authenticate(bearerToken(metadata));
  if (principal === undefined) throw refuseCall("unrecognized_client", {});
  signedIn.set(metadata, principal);
  return principal;
}

/** Who has just signed in with it: a call does so once, before its body is read. */
const signedIn = new WeakMap<Metadata, Principal>();

/** What a call that failed is answered with. */
export function toStatus(error: unknown, failed: FailedCall, parts: UnaryParts): StatusObject {
  // A program that contradicts itself must not answer another call.
  if (error instanceof InvariantViolation) throw error;

  parts.onTurnedAway?.(error, failed);
  if (!(error instanceof RefusedError)) parts.onInternalError(error, failed);
  const refusal = error instanceof RefusedError ? error.refusal : undefined;
  const { grpc: code, awsType } = refusal === undefined ? internalError : wireStatus[refusal.code];
  const message = error instanceof RefusedError ? error.message : "internal error";
  const { requestId } = failed;

  const metadata = trailer(requestId);
  metadata.set(
    detailsTrailer,
    statusDetails({ code, message, reason: awsType, requestId, refusal }),
  );
  // The same in plain words, for callers of the first release.
  if (refusal !== undefined) metadata.set("holdfast-refusal", refusal.code);
  const decision = decisionIn(error);
  if (decision !== undefined) metadata.set(decisionTrailer, decision);
  metadata.set("holdfast-error", awsType);
  return { code, details: message, metadata };
}

/** For what fails while the answer is sent: the one call is lost, and the node goes on. */
export function leaveUnanswered(error: unknown, failed: FailedCall, parts: UnaryParts): void {
  if (error instanceof InvariantViolation) throw error;
  parts.onInternalError(error, failed);
}

export function trailer(requestId: string): Metadata {
  return metadataOf([["holdfast-request-id", requestId]]);
}

function metadataOf(trailers: Trailers): Metadata {
  const metadata = new Metadata();
  for (const [name, value] of trailers) metadata.set(name, value);
  return metadata;
}

/** As HTTP/2 counts it: name, value and 32 bytes a field (RFC 9113 6.5.2). */
function metadataBytes(metadata: Metadata): number {
  const values = Object.entries(metadata.toHttp2Headers()).flatMap(([name, value]) =>
    [value ?? ""].flat().map((item) => name.length + String(item).length + 32),
  );
  return values.reduce((total, length) => total + length, 0);
}
