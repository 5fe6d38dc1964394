// How a call fails, and whether it may be retried.
import { status, type ServiceError } from "@grpc/grpc-js";
import type { Denial } from "../contract/errors/access.ts";
import type { RefusalCode } from "../contract/errors/errors.ts";
import { google } from "../generated/rpc-status.js";

/** The server's error codes, and those that the client makes itself. */
export type CallErrorCode = RefusalCode | "unreachable" | "internal_error" | "server_too_old";

export interface CallErrorFacts {
  readonly code: CallErrorCode;
  /** The name of the AWS exception, such as `ResourceNotFoundException`. */
  readonly awsType: string;
  /** Undefined if no node responded. */
  readonly requestId: string | undefined;
  /** For a denial: the ID to pass to `holdfast access explain`. */
  readonly decisionId?: string | undefined;
  /** For `access_denied`: what was denied, and which grant would allow it. */
  readonly denial?: Denial | undefined;
  /** For a batch: the secret whose change failed. The server shortens a very long name. */
  readonly secretName?: string | undefined;
  /** For `environment_protected`: a stopped environment, unless the caller may see none of them. */
  readonly environment?: string | undefined;
  /** For a workload: an administrator's binding that matches it, so that no trust applies. */
  readonly binding?: string | undefined;
}

/** A failed call. Branch on `code` or `awsType`, never on the message. */
export class HoldfastError extends Error {
  override readonly name = "HoldfastError";
  readonly code: CallErrorCode;
  readonly awsType: string;
  readonly requestId: string | undefined;
  readonly decisionId: string | undefined;
  readonly denial: Denial | undefined;
  readonly environment: string | undefined;
  readonly secretName: string | undefined;
  readonly binding: string | undefined;

  constructor(message: string, facts: CallErrorFacts, options?: ErrorOptions) {
    super(message, options);
    this.code = facts.code;
    this.awsType = facts.awsType;
    this.requestId = facts.requestId;
    this.decisionId = facts.decisionId;
    this.denial = facts.denial;
    this.environment = facts.environment;
    this.secretName = facts.secretName;
    this.binding = facts.binding;
  }
}

/**
 * Whether a call is idempotent. `read`: yes. `token`: yes, because the server deduplicates by its
 * token. `once`: no, so it is retried only after a failure that guarantees no effect.
 */
export type Repeatability = "read" | "token" | "once";

export interface Failure {
  readonly error: HoldfastError;
  readonly again: "retry" | "give_up";
  /** `doubtful`: the next call should go to another node. */
  readonly node: "fine" | "doubtful";
  /** Present if the call was throttled. `leastMs` is the minimum delay that the server set. */
  readonly throttle?: { readonly leastMs: number };
}

/** Throttling errors: the request had no effect, and failed only because of load. */
const throttles: ReadonlySet<CallErrorCode> = new Set(["overloaded", "rate_exceeded"]);

const outages: ReadonlySet<CallErrorCode> = new Set([
  ...throttles,
  "audit_unavailable",
  "index_rebuilding",
  "internal_error",
  "low_space",
  "no_leader",
  "node_locked",
  "outcome_unknown",
  "records_changed",
  "timed_out",
  "unreachable",
  "upgrade_under_way",
]);

export function codeOf(error: unknown): CallErrorCode {
  return error instanceof HoldfastError ? error.code : "internal_error";
}

/** Whether the code means that the region could not serve, regardless of the request. */
export function isOutage(code: CallErrorCode): boolean {
  return outages.has(code);
}

/** Whether a write had no effect because another region is the one that accepts it. */
export function isMisdirected(code: CallErrorCode): boolean {
  return code === "replica_read_only" || code === "region_inactive";
}

/** Whether a move between regions misdirected the write. The server then names a retry delay. */
export function isDuringMove({ code, cause }: HoldfastError): boolean {
  if (!isMisdirected(code) || !(cause instanceof Error)) return false;
  return retryWishMs(cause as ServiceError) !== undefined;
}

/** Whether the caller's token is revoked, disabled, expired or unknown. */
export function isUnauthenticated(error: unknown): boolean {
  const codes = ["unrecognized_client", "credentials_expired", "missing_authentication"];
  return error instanceof HoldfastError && codes.includes(error.code);
}

/**
 * The error to report after the last attempt. An earlier `outcome_unknown` takes precedence over an
 * outage, which does not show whether that earlier attempt took effect.
 */
export function finalError(earlier: HoldfastError | undefined, last: HoldfastError): HoldfastError {
  return earlier?.code === "outcome_unknown" && isOutage(last.code) ? earlier : last;
}

/** Classifies the gRPC status of a call that reached a node or was interrupted in transit. */
export function failureOf(error: ServiceError, repeatability: Repeatability): Failure {
  const refusal = firstText(error, "holdfast-refusal") as RefusalCode | undefined;
  if (refusal === undefined) return failureWithoutRefusal(error, repeatability);

  if (throttles.has(refusal)) {
    const refused = new HoldfastError(error.details, detailsOf(error, refusal), { cause: error });
    const throttle = { leastMs: retryWishMs(error) ?? 0 };
    return { error: refused, again: "retry", node: "fine", throttle };
  }
  // Every node of the region would reject a misdirected write, so move-retries.ts repeats it.
  const isDefinite = error.code === status.UNAVAILABLE && !isMisdirected(refusal);
  const mayRepeat = refusal === "outcome_unknown" && repeatability !== "once";
  return {
    error: new HoldfastError(error.details, detailsOf(error, refusal), { cause: error }),
    again: isDefinite || mayRepeat ? "retry" : "give_up",
    node: isDefinite || refusal === "outcome_unknown" ? "doubtful" : "fine",
  };
}

/** False for an error of gRPC itself, or of a proxy. */
export function isFromHoldfast(error: ServiceError): boolean {
  return (
    (firstText(error, "holdfast-refusal") ?? firstText(error, "holdfast-request-id")) !== undefined
  );
}

/** Throws for a token that is invalid in a header: grpc-js's own error would leak it. */
export function requireSendable(token: string): void {
  if (/^[ -~]*$/.test(token)) return;
  throw new HoldfastError(
    "The token has more than one line, or a character that no token has. Nothing was sent.",
    { code: "unrecognized_client", awsType: "UnrecognizedClientException", requestId: undefined },
  );
}

/** No node could be reached, so the call had no effect. */
export function unreachable(endpoint: string, reason: string): HoldfastError {
  const facts = { code: "unreachable", awsType: "ServiceUnavailable", requestId: undefined };
  return new HoldfastError(`Cannot reach ${endpoint}: ${reason}`, facts as CallErrorFacts);
}

/** For a status from gRPC itself: a broken connection, a missed deadline, an oversized message. */
function failureWithoutRefusal(error: ServiceError, repeatability: Repeatability): Failure {
  const isCutOff =
    error.code === status.UNAVAILABLE || error.code === status.CANCELLED || isWithoutStatus(error);
  const isLate = error.code === status.DEADLINE_EXCEEDED;
  if (!isCutOff && !isLate) {
    return { error: foreign(error), again: "give_up", node: "fine" };
  }
  // The request was sent, so a write may have been applied although no response arrived.
  const code = repeatability === "read" ? "timed_out" : "outcome_unknown";
  const reason = isLate ? "No answer came in time" : "The connection to the node was lost";
  const sentence =
    code === "timed_out"
      ? `${reason}. Nothing was changed; try again.`
      : "The outcome is not known: no answer came back. Look before you try again.";
  return {
    error: new HoldfastError(sentence, detailsOf(error, code), { cause: error }),
    again: repeatability === "once" ? "give_up" : "retry",
    node: "doubtful",
  };
}

/** Recognizes the INTERNAL error that grpc-js raises when a stream ends without a status. */
function isWithoutStatus({ code, details }: ServiceError): boolean {
  return code === status.INTERNAL && details.startsWith("Received RST_STREAM with code ");
}

function foreign(error: ServiceError): HoldfastError {
  const codes: Partial<Record<status, CallErrorCode>> = {
    [status.RESOURCE_EXHAUSTED]: "request_too_large",
    [status.UNIMPLEMENTED]: "unknown_operation",
  };
  const code = codes[error.code] ?? "internal_error";
  return new HoldfastError(error.details, detailsOf(error, code), { cause: error });
}

function detailsOf(error: ServiceError, code: CallErrorCode): CallErrorFacts {
  const facts = detailOf(error, "ErrorInfo", factsIn);
  return {
    code,
    awsType: firstText(error, "holdfast-error") ?? "InternalServiceError",
    requestId: firstText(error, "holdfast-request-id"),
    // A call can continue after one denial and fail on another, so the last ID is the cause.
    decisionId: firstText(error, "holdfast-decision-id")?.split(", ").at(-1),
    denial: code === "access_denied" ? facts : undefined,
    secretName: facts?.secretName,
    binding: facts?.binding,
    environment: code === "environment_protected" ? facts?.environment : undefined,
  };
}

function factsIn(bytes: Uint8Array): Denial & Pick<CallErrorFacts, "secretName" | "environment"> {
  const fields: object = google.rpc.ErrorInfo.decode(bytes).metadata;
  return fields as Denial;
}

function firstText(error: ServiceError, name: string): string | undefined {
  const value = firstValue(error, name);
  return typeof value === "string" ? value : undefined;
}

function firstValue(error: ServiceError, name: string): unknown {
  // An error that grpc-js creates itself may lack metadata, despite its type.
  return (error.metadata as ServiceError["metadata"] | undefined)?.get(name)[0];
}

/** The longest delay that a server can impose. */
const longestMs = 60_000;

/** The delay in the status's `google.rpc.RetryInfo`, in milliseconds, if it is readable. */
export function retryWishMs(error: ServiceError): number | undefined {
  return detailOf(error, "RetryInfo", wishIn);
}

function detailOf<Detail>(
  error: ServiceError,
  type: string,
  decode: (bytes: Uint8Array) => Detail,
): Detail | undefined {
  const bytes = firstValue(error, "grpc-status-details-bin");
  if (!(bytes instanceof Uint8Array)) return undefined;
  try {
    const { details } = google.rpc.Status.decode(bytes);
    const detail = details.find((each) => each.type_url?.endsWith(`/google.rpc.${type}`));
    return detail && decode(detail.value ?? new Uint8Array());
  } catch {
    // Details are optional, so malformed ones are ignored.
    return undefined;
  }
}

function wishIn(bytes: Uint8Array): number | undefined {
  const { retryDelay } = google.rpc.RetryInfo.decode(bytes);
  if (retryDelay === null || retryDelay === undefined) return undefined;
  const ms = (retryDelay.seconds ?? 0) * 1_000 + (retryDelay.nanos ?? 0) / 1_000_000;
  return Math.min(Math.max(Math.ceil(ms), 0), longestMs);
}
