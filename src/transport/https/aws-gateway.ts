// The AWS-compatible endpoint: an HTTP request in, one of the operations called, an answer out.
// It knows headers and signatures, and nothing of secrets. Checks come cheapest first: size,
// headers, signature, what is in the body, and only then the operation.
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Principal } from "../../access/principal.ts";
import { InvariantViolation } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import type { Entropy } from "../../base/entropy.ts";
import { RefusedError, refuseCall } from "../../contract/errors/errors.ts";
import type { LogIndex } from "../../base/ids.ts";
import { callerOf, type Caller, type Origin } from "../../services/authorization/caller.ts";
import { withArnsIn } from "../../services/stand-in.ts";
import type { CredentialStore } from "../../api/auth/credential-store.ts";
import type { FailedSignIns } from "../../api/auth/failed-sign-ins.ts";
import { originOf } from "../../api/origin.ts";
import { decisionIn, type RefusedSignIns } from "../../api/auth/refused-sign-ins.ts";
import { noProxies, type TrustedProxies } from "../../api/auth/trusted-proxies.ts";
import { sendAnswer, type Answered, type AwsAnswer } from "./aws-answer.ts";
import {
  secretsManagerFace,
  type AskedOperation,
  type AwsFace,
  type FacedDraft,
  type FacedOperation,
} from "./aws-face.ts";
import { BodyBudget } from "./body-budget.ts";
import { withinDeadline } from "./deadline.ts";
import { hangUp } from "./hang-up.ts";
import { CallerGone, checkBodyLength, readBody, type Body } from "./request-body.ts";
import {
  admitSigned,
  forgetSigned,
  proveSigner,
  readSignatureClaim,
  type SignatureClaim,
} from "../../api/auth/sigv4.ts";
import { claimsOf, type RequestClaims } from "./request-claims.ts";
import { isForSts, stsFace } from "./sts-face.ts";
import { expectsContinue } from "./unrouted.ts";
import { malformedHead, readHeaders } from "../../api/auth/wire-headers.ts";

/**
 * Validates and does one operation, and resolves to its `ResponseOf`. Refusals are thrown as a
 * `RefusedError`.
 */
export type CallOperation = (
  operation: FacedOperation,
  caller: Caller,
  draft: FacedDraft,
) => Promise<object>;

export interface AwsGatewayParts {
  readonly call: CallOperation;
  readonly credentials: CredentialStore;
  readonly failedSignIns: Pick<FailedSignIns, "hold">;
  /** Keeps why somebody was not let in. */
  readonly refusedSignIns?: Pick<RefusedSignIns, "explained">;
  readonly region: string;
  /** Other regions that requests may be signed for. */
  readonly standsInFor?: () => readonly string[];
  /** The names this endpoint is called by, without a port. */
  readonly hostNames: readonly string[];
  /** Whose X-Forwarded-For names the client; by default the header is ignored. */
  readonly proxies?: TrustedProxies;
  /** Whether the node is without keys: it answers nobody then. */
  readonly isLocked?: () => boolean;
  readonly clock: Clock;
  readonly entropy: Pick<Entropy, "uuid">;
  /** Told of every failure that is not a refusal: the caller learns nothing of it. */
  readonly onInternalError: (error: unknown, failed: FailedRequest) => void;
  /** Told of every request that is not answered with what it asked for. */
  readonly onTurnedAway?: (error: unknown, turned: TurnedRequest) => void;
  /** From arrival to answer, and so for the body too; 10 seconds unless said otherwise. */
  readonly deadlineMs?: number;
  /**
   * For all bodies that are not checked yet together; 64 MiB unless said otherwise. Those of one
   * network have an eighth of it.
   */
  readonly bodiesBytes?: number;
}

export interface FailedRequest {
  readonly requestId: string;
}

export type TurnedRequest = FailedRequest &
  Origin &
  RequestClaims & {
    /** Nobody can name another here. */
    readonly deadline: "unnamed_deadline";
  };

/** A secret of 64 KiB with every byte written as a six-byte JSON escape, and room for the rest. */
export const bodyLimitBytes: number = 512 * 1024;
const defaultDeadlineMs = 10_000;
const defaultBodiesBytes = 64 * 1024 * 1024;
/** One network cannot take all the room there is. */
const networkShare = 8;

export type GatewayHandler = (request: IncomingMessage, response: ServerResponse) => Promise<void>;

/**
 * Makes the handler of `POST /`.
 *
 * Its promise rejects with an InvariantViolation only: whoever runs it lets the process stop.
 */
export function awsGateway(parts: AwsGatewayParts): GatewayHandler {
  const hosts = new Set(parts.hostNames.map((name) => bareHost(name.toLowerCase())));
  const { bodiesBytes: bytes = defaultBodiesBytes, proxies = noProxies } = parts;
  const budget = new BodyBudget({ bytes, networkBytes: bytes / networkShare });
  return async (request, response) => {
    const requestId = parts.entropy.uuid();
    const endMs = parts.clock.monotonicMs() + (parts.deadlineMs ?? defaultDeadlineMs);
    const face = isForSts(request.headers) ? stsFace : secretsManagerFace;
    const origin = originOf(proxies.clientOf(request), request.headers["user-agent"]);
    const { sourceIp: address } = origin;
    try {
      if (parts.isLocked?.() === true) throw refuseCall("node_locked", {});
      const { read, claim } = readHead(request, parts, { hosts, face });
      if (expectsContinue(request)) response.writeContinue();
      const leftMs = endMs - parts.clock.monotonicMs();
      const body = await readBody(request, { limitBytes: bodyLimitBytes, budget, leftMs, address });
      const onDenied = denialsTold(response);
      const asked = { requestId, origin, signal: hangUp(response), onDenied };
      const answered = await answerCall(parts, { read, claim, face, body, asked, endMs });
      sendAnswer(request, response, answered);
    } catch (error) {
      const shown = await timely(error, parts, { address, response });
      if (!(shown instanceof CallerGone)) {
        parts.onTurnedAway?.(shown, {
          requestId,
          ...origin,
          ...claimsOf(request),
          deadline: "unnamed_deadline",
        });
      }
      const answer = failureAnswer(shown, { parts, face, requestId });
      if (answer !== undefined) sendAnswer(request, response, { answer, requestId });
    }
  };
}

/**
 * Several where an answer has some: one for each secret of a batch that the caller may not read.
 * AWS's sentences have no place for them, and its clients pass over headers they do not know.
 */
function denialsTold(response: ServerResponse): NonNullable<Caller["onDenied"]> {
  const denials: string[] = [];
  return (decision) => {
    denials.push(decision);
    if (!response.headersSent) response.setHeader("x-holdfast-decision-id", denials.join(", "));
  };
}

interface Head {
  readonly read: (body: Uint8Array) => AskedOperation;
  readonly claim: SignatureClaim;
}

interface Endpoint {
  readonly hosts: ReadonlySet<string>;
  readonly face: AwsFace;
}

function readHead(
  request: IncomingMessage,
  { region, standsInFor }: AwsGatewayParts,
  { hosts, face }: Endpoint,
): Head {
  checkBodyLength(request, bodyLimitBytes);
  const headers = readHeaders(request.rawHeaders);
  if (!hosts.has(bareHost(headers.values.get("host")?.toLowerCase() ?? ""))) {
    throw malformedHead("The Host header does not name this endpoint: add the name to hostNames.");
  }
  const read = face.open(headers);
  const claim = signingIn(undefined, () =>
    readSignatureClaim(headers, region, face.service, standsInFor?.()),
  );
  return { read, claim };
}

/** Somebody who has not proved to be anybody: the answer may have to wait. */
class FailedSignIn extends Error {
  override readonly name = "FailedSignIn";
  readonly refused: RefusedError;
  readonly accessKeyId: string | undefined;

  constructor(refused: RefusedError, accessKeyId: string | undefined) {
    super(refused.message);
    this.refused = refused;
    this.accessKeyId = accessKeyId;
  }
}

function signingIn<Proof>(accessKeyId: string | undefined, prove: () => Proof): Proof {
  try {
    return prove();
  } catch (error) {
    if (error instanceof RefusedError) throw new FailedSignIn(error, accessKeyId);
    throw error;
  }
}

interface Exchange {
  readonly address: string | undefined;
  readonly response: ServerResponse;
}

/** Resolves with what is to be answered, when it is. */
async function timely(
  error: unknown,
  { failedSignIns, refusedSignIns }: Pick<AwsGatewayParts, "failedSignIns" | "refusedSignIns">,
  { address, response }: Exchange,
): Promise<unknown> {
  if (!(error instanceof FailedSignIn)) return error;
  const { refused, accessKeyId } = error;
  const held = await failedSignIns.hold({ address, accessKeyId, refused });
  const shown = refusedSignIns?.explained(held, { accessKeyId }) ?? held;
  const decision = decisionIn(shown);
  if (decision !== undefined) denialsTold(response)(decision);
  return shown;
}

/** The name without its port, brackets and final dot: `[::1]:8443` is `::1`. */
function bareHost(text: string): string {
  const inside = /^\[(.*)\](?::\d{1,5})?$/.exec(text)?.[1] ?? text;
  return /^([^:]*?)\.?(?::\d{1,5})?$/.exec(inside)?.[1] ?? inside;
}

interface Received extends Head {
  readonly face: AwsFace;
  readonly body: Body;
  readonly asked: Pick<Caller, "onDenied" | "requestId" | "signal"> & { readonly origin: Origin };
  readonly endMs: number;
}

async function answerCall(parts: AwsGatewayParts, received: Received): Promise<Answered> {
  const { clock } = parts;
  const { face, asked, endMs } = received;
  const { requestId, signal, onDenied } = asked;
  const { sourceIp, userAgent } = asked.origin;
  const { accessKeyId } = received.claim.authorization;
  const { principal, operation, draft } = openCall(parts, received);
  let index: LogIndex | undefined;
  const onReflected = (reflected: LogIndex): void => {
    index = reflected;
  };
  const caller = callerOf(
    { principal, requestId, deadlineMs: endMs, signal, onReflected, onDenied },
    { sourceIp, userAgent, accessKeyId },
  );
  const response = await withinDeadline(
    callInScope(parts, received.claim, { operation, caller, draft }),
    {
      operation,
      leftMs: endMs - clock.monotonicMs(),
      onLateError: (error) => failureAnswer(error, { parts, face, requestId }),
    },
  ).catch((error: unknown) => {
    if (hasChangedNothing(error)) forgetSigned(received.claim, parts.credentials);
    throw error;
  });
  return { answer: face.answer(operation, response, requestId), requestId, index };
}

/** A request that is signed for another region speaks, and is answered, in that region's ARNs. */
function callInScope(
  { call, region }: AwsGatewayParts,
  { scope: { region: signedFor } }: SignatureClaim,
  { operation, caller, draft }: AskedOperation & { readonly caller: Caller },
): Promise<object> {
  if (signedFor === region) return call(operation, caller, draft);
  const principal = { ...caller.principal, signedFor };
  return call(operation, { ...caller, principal }, withArnsIn(draft, signedFor, region)).then(
    (response) => withArnsIn(response, region, signedFor),
  );
}

/** Of all refusals one alone leaves open whether something was done. */
function hasChangedNothing(error: unknown): boolean {
  return error instanceof RefusedError && error.refusal.code !== "outcome_unknown";
}

interface OpenedCall extends AskedOperation {
  readonly principal: Principal;
}

/** The body is wiped and its room given back before the operation begins, which may take long. */
function openCall(
  { credentials, clock }: AwsGatewayParts,
  { read, claim, body }: Received,
): OpenedCall {
  using received = body;
  const { bytes } = received;
  const { accessKeyId } = claim.authorization;
  const principal = signingIn(accessKeyId, () => proveSigner(claim, bytes, credentials));
  admitSigned(claim, bytes, { credentials, now: clock.now() });
  const { operation, draft } = read(bytes);
  return { principal, operation, draft };
}

function failureAnswer(
  error: unknown,
  { parts, face, requestId }: { readonly parts: AwsGatewayParts; face: AwsFace; requestId: string },
): AwsAnswer | undefined {
  // A program that contradicts itself must not answer another call.
  if (error instanceof InvariantViolation) throw error;
  if (error instanceof CallerGone) return undefined;
  if (error instanceof RefusedError) return face.refuse(error.refusal, requestId);
  parts.onInternalError(error, { requestId });
  return face.fail(requestId);
}
