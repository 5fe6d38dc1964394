// The AWS-compatible endpoint, `POST /`: turns an HTTP request into a pipeline call and back. The
// checks run cheapest first: size, headers, signature, and only then the contents of the body.
import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from "node:http";
import { originOf, type TrustedProxies } from "../../api/auth/client-address.ts";
import { malformedHead, readHeaders, type SignatureClaim } from "../../api/auth/sigv4.ts";
import type { PendingRequest, SignedRequest } from "../../api/api-request.ts";
import type { Pipeline } from "../../api/pipeline.ts";
import type { Clock } from "../../../base/clock.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import { operationKind, type OperationName } from "../../../contract/operations.ts";
import {
  secretsManagerProtocol,
  sendResponse,
  type AwsProtocol,
  type AwsResponse,
  type DecodedCall,
} from "./aws-json.ts";
import { signedService, unsupportedCall, unsupportedResponse } from "./aws-unsupported.ts";
import { iamProtocol } from "./iam.ts";
import { kmsProtocol } from "./kms.ts";
import { expectsContinue } from "./listen.ts";
import {
  BodyBudget,
  CallerGone,
  checkBodyLength,
  hangUp,
  readBody,
  type Body,
} from "./request-body.ts";
import { stsProtocol } from "./sts.ts";

export interface AwsGatewayDeps {
  readonly pipeline: Pipeline;
  /** The names of this endpoint, without a port. */
  readonly hostNames: readonly string[];
  readonly proxies: TrustedProxies;
  readonly clock: Clock;
  /** From arrival to response, including the body. Default: 10 seconds. */
  readonly deadlineMs?: number;
  /** For all unverified bodies together. Default: 64 MiB. */
  readonly bodiesBytes?: number;
}

/** The AWS APIs on this endpoint. The first that matches serves a request; the last matches all. */
const protocols = [iamProtocol, stsProtocol, kmsProtocol, secretsManagerProtocol];

function protocolFor(headers: IncomingHttpHeaders): AwsProtocol {
  // A target header identifies the API, which then rejects a signature for any other service.
  if (secretsManagerProtocol.operationOf(headers) !== undefined) return secretsManagerProtocol;
  const service = signedService(headers);
  if (kmsProtocol.matches(headers, service)) return kmsProtocol;
  if (service !== undefined && !protocols.some((each) => each.service === service)) {
    return unsupportedProtocol(service, headers);
  }
  return protocols.find((each) => each.matches(headers, service)) ?? secretsManagerProtocol;
}

/** Rejects a request before its signature is checked, so that the error names the real cause. */
function unsupportedProtocol(service: string, headers: IncomingHttpHeaders): AwsProtocol {
  return {
    service,
    matches: () => false,
    operationOf: () => undefined,
    decoderFor() {
      throw unsupportedCall(service);
    },
    encodeError: (_refusal, requestId) => unsupportedResponse(service, headers, requestId),
  };
}

/** A 64 KiB secret with every byte written as a six-byte JSON escape, and space for the rest. */
export const bodyLimitBytes: number = 512 * 1024;
/** For a call without a signature: the longest web identity token, and session policies. */
const unsignedLimitBytes = 32 * 1024;
const defaultDeadlineMs = 10_000;
const defaultBodiesBytes = 64 * 1024 * 1024;
/** One network may use an eighth of `bodiesBytes`. */
const networkShare = 8;

/** Anything else may be a secret that was pasted into the wrong field, and is never recorded. */
const accessKeyIdForm = /Credential=((?:HFKA|AKIA|ASIA)[A-Z0-9]{16})\//;

interface Exchange {
  readonly http: IncomingMessage;
  readonly response: ServerResponse;
  readonly protocol: AwsProtocol;
  readonly request: PendingRequest;
  readonly address: string | undefined;
}

export class AwsGateway {
  readonly #deps: AwsGatewayDeps;
  readonly #hosts: ReadonlySet<string>;
  readonly #budget: BodyBudget;
  #endOfTurn: Promise<void> | undefined;

  constructor(deps: AwsGatewayDeps) {
    const { hostNames, bodiesBytes: bytes = defaultBodiesBytes } = deps;
    this.#deps = deps;
    this.#hosts = new Set(hostNames.map((name) => bareHost(name.toLowerCase())));
    this.#budget = new BodyBudget({ bytes, networkBytes: bytes / networkShare });
  }

  /** Rejects only with an `InvariantViolation`, which stops the process. */
  readonly handle = async (http: IncomingMessage, response: ServerResponse): Promise<void> => {
    const { pipeline, proxies } = this.#deps;
    const { headers } = http;
    const protocol = protocolFor(headers);
    const origin = originOf(proxies.clientOf(http), headers["user-agent"], headers["traceparent"]);
    const request = pipeline.open({
      operation: protocol.operationOf(headers),
      origin,
      accessKeyId: accessKeyIdForm.exec(headers.authorization ?? "")?.[1],
      deadline: Infinity,
      duringMove: "wait",
      errors: protocol.errors,
    });
    await this.#withOthers();
    let result: AwsResponse;
    try {
      result = await this.#serve({ http, response, protocol, request, address: origin.sourceIp });
    } catch (error) {
      if (error instanceof CallerGone) return;
      result = protocol.encodeError(request.fail(error)?.refusal, request.requestId);
    }
    sendResponse(http, response, result, request);
  };

  /**
   * Resumes all requests that arrive in one turn of the event loop together. They then take each
   * step one after another, while its code is in the CPU's caches, and most bodies are complete.
   */
  #withOthers(): Promise<void> {
    return (this.#endOfTurn ??= new Promise((resolve) => {
      setImmediate(() => {
        this.#endOfTurn = undefined;
        resolve();
      });
    }));
  }

  async #serve(exchange: Exchange): Promise<AwsResponse> {
    const { http, response, protocol, request } = exchange;
    const { clock, deadlineMs: timeoutMs = defaultDeadlineMs } = this.#deps;
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    request.requireUnsealed();
    checkBodyLength(http, bodyLimitBytes);
    const headers = readHeaders(http.rawHeaders);
    if (!this.#hosts.has(bareHost(headers.values.get("host")?.toLowerCase() ?? ""))) {
      throw malformedHead(
        "The Host header does not name this endpoint: add the name to hostNames.",
      );
    }
    const decode = protocol.decoderFor(http.headers);
    const { decodeUnsigned } = protocol;
    let verified: VerifiedCall | Promise<VerifiedCall> | undefined;
    if (decodeUnsigned !== undefined && http.headers.authorization === undefined) {
      using body = await this.#readBody(exchange, unsignedLimitBytes);
      verified = withWebIdentity(request, decodeUnsigned(body.bytes));
    }
    if (verified === undefined) {
      const claim = request.readSignature(headers, protocol.service);
      if (claim instanceof Promise) return claim;
      verified = verify(request, claim, await this.#readBody(exchange, bodyLimitBytes), decode);
    }

    const { signed, operation, draft, encode } =
      verified instanceof Promise ? await verified : verified;
    const signal = hangUp(response);
    const result = await withinDeadline(signed.call(operation, draft, { deadlineMs, signal }), {
      operation,
      leftMs: deadlineMs - clock.monotonicMs(),
      onLateError: (error) => request.fail(error),
    });
    return encode(result, request.requestId);
  }

  #readBody({ http, response, address }: Exchange, limitBytes: number): Promise<Body> {
    const { deadlineMs: leftMs = defaultDeadlineMs } = this.#deps;
    checkBodyLength(http, limitBytes);
    if (expectsContinue(http)) response.writeContinue();
    return readBody(http, { limitBytes, budget: this.#budget, leftMs, address });
  }
}

type VerifiedCall = DecodedCall & { readonly signed: SignedRequest };

/** Authenticates the call by its web identity token; undefined if it has none. */
function withWebIdentity(
  request: PendingRequest,
  call: DecodedCall | undefined,
): Promise<VerifiedCall> | undefined {
  if (call?.webIdentityToken === undefined) return undefined;
  const authenticated = request.authenticateWebIdentity(call.webIdentityToken);
  return Promise.resolve(authenticated).then((signed) => ({ ...call, signed }));
}

/** Wipes the body and frees its budget before the call or the throttling delay begins. */
function verify(
  request: PendingRequest,
  claim: SignatureClaim,
  body: Body,
  decode: ReturnType<AwsProtocol["decoderFor"]>,
): VerifiedCall | Promise<VerifiedCall> {
  using held = body;
  const signed = request.verifySignature(claim, held.bytes);
  if (signed instanceof Promise) return signed;
  const call = decode(held.bytes, signed.principal.arn);
  const { operation, draft, encode } = call;
  return withWebIdentity(request, call) ?? { signed, operation, draft, encode };
}

/** The name without its port, brackets and final dot: `[::1]:8443` is `::1`. */
function bareHost(text: string): string {
  const inside = /^\[(.*)\](?::\d{1,5})?$/.exec(text)?.[1] ?? text;
  return /^([^:]*?)\.?(?::\d{1,5})?$/.exec(inside)?.[1] ?? inside;
}

export interface Wait {
  readonly operation: OperationName;
  readonly leftMs: number;
  /** Receives a failure that comes after the timeout. */
  readonly onLateError: (error: unknown) => void;
}

const graceMs = 500;

/**
 * A backstop for a handler that misses its deadline. Rejects with `timed_out`, or with
 * `outcome_unknown` if the work may still change something.
 */
export function withinDeadline<Result>(
  work: Promise<Result>,
  { operation, leftMs, onLateError }: Wait,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => {
      // A broken invariant must stop the process, even if it comes late.
      work.catch(onLateError);
      reject(
        operationKind(operation) === "write"
          ? refuseCall("outcome_unknown", { reason: "timed_out" })
          : refuseCall("timed_out", {}),
      );
    }, leftMs + graceMs);
    work.then(
      (result) => {
        clearTimeout(timer);
        resolve(result);
      },
      () => {
        clearTimeout(timer);
        resolve(work);
      },
    );
  });
}
