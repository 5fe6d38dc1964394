// The status of a failed gRPC call, with a google.rpc.Status in `grpc-status-details-bin`, where
// every gRPC library looks. All trailers together stay under 4 KiB, which is what nginx
// buffers by default: beyond that the caller gets a 502 instead of the status.
import {
  status,
  Metadata,
  type ServerInterceptingCallInterface,
  type StatusObject,
} from "@grpc/grpc-js";
import { beginningOf, wellFormed } from "../../../base/bytes.ts";
import type { Refusal, RefusalCode } from "../../../contract/errors/errors.ts";
import { google } from "../../../generated/rpc-status.js";
import type { Entropy } from "../../../base/entropy.ts";
import { internalError, wireStatus } from "../../api/wire-status.ts";
import type { ApiRequest, RequestHead } from "../../api/api-request.ts";
import { ownFeatureLevel } from "../../machine/feature-level.ts";
import type { MoveHandling } from "../../api/misdirected-writes.ts";

const detailsTrailer = "grpc-status-details-bin";
/** With it, our library needs no call of Status to learn that this node is new enough. */
const levelTrailer: [string, string] = ["holdfast-feature-level", String(ownFeatureLevel)];

export interface FailedStatus {
  readonly code: status;
  readonly message: string;
  /** The name of the AWS exception. */
  readonly reason: string;
  readonly requestId: string;
  /** Undefined for an internal error, or one that gRPC raised itself. */
  readonly refusal: Refusal | undefined;
  /** Whether a move between regions caused the error, which is then worth retrying. */
  readonly isDuringMove?: boolean;
}

const domain = "holdfast";
/** Percent-encoded, as `grpc-message` carries it. */
const maxMessageLength = 1024;
/** 2,304 characters in base64. */
const maxDetailsBytes = 1728;
const factBytes = 256;
const fieldBytes = 128;
const maxViolations = 16;

/** The errors that a client may retry unchanged, and the delay. Others get no `RetryInfo`. */
const retryAfterMs: Partial<Record<RefusalCode, number>> = {
  overloaded: 500,
  rate_exceeded: 1_000,
  no_leader: 250,
  upgrade_under_way: 2_000,
  records_changed: 100,
  watch_ended: 100,
  watcher_too_slow: 1_000,
};

const moveRetryMs = 250;
/** gRPC's own retries make five attempts at most. With this delay, they outlast 16 seconds. */
const movePushbackMs = 4_000;

const { Status, ErrorInfo, BadRequest, RetryInfo } = google.rpc;

/**
 * The message for both `grpc-message` and the details: Python's `rpc_status` rejects a status in
 * which they differ. A long one loses its middle, which is the echoed input; the cause comes last.
 */
function statusMessage(message: string): string {
  // Percent-encoding throws on an unpaired surrogate.
  const whole = wellFormed(message);
  if (encodeURI(whole).length <= maxMessageLength) return whole;
  const half = (maxMessageLength - "...".length) / 2;
  const characters = Array.from(whole);
  const head = charactersWithin(characters, half);
  const tail = charactersWithin(characters.reverse(), half).reverse();
  return `${head.join("")}...${tail.join("")}`;
}

function charactersWithin(characters: readonly string[], encodedLength: number): string[] {
  let length = 0;
  const end = characters.findIndex((each) => (length += encodeURI(each).length) > encodedLength);
  return characters.slice(0, end);
}

/** Drops violations, and then shortens the attributes, until the details fit. */
export function statusDetails(failed: FailedStatus): Buffer {
  const shortened = { ...failed, message: statusMessage(failed.message) };
  let room = { violations: maxViolations, textBytes: factBytes };
  for (;;) {
    const bytes = encodeStatus(shortened, room);
    if (bytes.length <= maxDetailsBytes || room.textBytes === 0) return bytes;
    const { violations, textBytes } = room;
    room =
      violations > 1
        ? { violations: violations - 1, textBytes }
        : { violations, textBytes: textBytes >> 1 };
  }
}

function encodeStatus(
  failed: FailedStatus,
  { violations, textBytes }: { readonly violations: number; readonly textBytes: number },
): Buffer {
  const { code, message, refusal } = failed;
  const details = [packed("ErrorInfo", ErrorInfo.encode(errorInfo(failed, textBytes)).finish())];
  if (refusal?.code === "validation_failed") {
    const fieldViolations = refusal.facts.violations.slice(0, violations).map(fieldViolation);
    details.push(packed("BadRequest", BadRequest.encode({ fieldViolations }).finish()));
  }
  const retryMs = failed.isDuringMove ? moveRetryMs : refusal && retryAfterMs[refusal.code];
  if (retryMs !== undefined) {
    const retryDelay = { seconds: Math.floor(retryMs / 1000), nanos: (retryMs % 1000) * 1_000_000 };
    details.push(packed("RetryInfo", RetryInfo.encode({ retryDelay }).finish()));
  }
  return Buffer.from(Status.encode({ code, message, details }).finish());
}

function errorInfo(
  { reason, requestId, refusal }: FailedStatus,
  textBytes: number,
): google.rpc.ErrorInfo.$Properties {
  const facts = Object.entries(refusal?.facts ?? {}).flatMap(([name, fact]) =>
    isPlain(fact) ? [[name, fitting(String(fact), textBytes)] as const] : [],
  );
  const metadata = {
    ...Object.fromEntries(facts),
    ...(refusal === undefined ? {} : { refusal: refusal.code }),
    requestId,
  };
  return { reason, domain, metadata };
}

/** Only scalars go into `ErrorInfo`: lists are reported separately, and unknown values omitted. */
function isPlain(fact: unknown): fact is string | number {
  return typeof fact === "string" || typeof fact === "number";
}

/** AWS's message starts with the caller's value, which may contain anything: match the last. */
const violationPattern = /^.* at '(?<field>[^']+)' failed to satisfy constraint: (?<what>.*)$/s;

function fieldViolation(sentence: string): google.rpc.BadRequest.FieldViolation.$Properties {
  const { field = "", what = sentence } = violationPattern.exec(sentence)?.groups ?? {};
  return { field: fitting(field, fieldBytes), description: fitting(what, factBytes) };
}

function packed(name: string, value: Uint8Array): google.protobuf.Any.$Properties {
  return { type_url: `type.googleapis.com/google.rpc.${name}`, value };
}

function fitting(text: string, bytes: number): string {
  return beginningOf(wellFormed(text), bytes);
}

/**
 * Our own library sends `unlessOnHold` when it has another region to try. Its other calls cannot be
 * told from those of any other client of grpc-js, and programs branch on their error codes.
 */
export function chooseMoveHandling({
  origin,
  unlessOnHold,
}: Pick<RequestHead, "origin" | "unlessOnHold">): MoveHandling {
  if (unlessOnHold === true) return "reroute";
  // A program's `grpc.primary_user_agent` comes before the name of its library.
  return /(?:^| )grpc-node-js\//.test(origin.userAgent ?? "") ? "retry" : "wait";
}

/** The trailers have no space for the denials of a whole batch. The last one ended the call. */
const maxDenialsOfError = 3;

/** Rethrows an `InvariantViolation`. */
export function failureStatus(request: ApiRequest, error: unknown): StatusObject {
  const { refusal, message = "internal error" } = request.fail(error) ?? {};
  const { grpc, awsType: reason } =
    refusal === undefined ? internalError : wireStatus[refusal.code];
  const { requestId, denials, moveHandling } = request;
  // gRPC's own retries look only at the status, and never repeat a FAILED_PRECONDITION.
  const code = moveHandling === "retry" ? status.UNAVAILABLE : grpc;
  const isDuringMove = moveHandling !== undefined;
  const metadata = failureTrailers({ code, message, reason, requestId, refusal, isDuringMove });
  if (moveHandling === "retry") metadata.set("grpc-retry-pushback-ms", String(movePushbackMs));
  if (denials !== undefined) {
    metadata.set("holdfast-decision-id", denials.slice(-maxDenialsOfError).join(", "));
  }
  return { code, details: message, metadata };
}

export type BareStatus = Parameters<ServerInterceptingCallInterface["sendStatus"]>[0];

/** The AWS exception for each code that grpc-js or the health service sends. */
const reasons: ReadonlyMap<status, string> = new Map([
  [status.UNIMPLEMENTED, wireStatus.unknown_operation.awsType],
  [status.RESOURCE_EXHAUSTED, wireStatus.request_too_large.awsType],
  [status.DEADLINE_EXCEEDED, wireStatus.timed_out.awsType],
  [status.NOT_FOUND, wireStatus.secret_not_found.awsType],
]);

/** Adds the usual details to an error that gRPC raised itself, such as an oversized message. */
export function withDetails(bare: BareStatus, entropy: Pick<Entropy, "uuid">): BareStatus {
  const { code } = bare;
  if (code === status.OK) return bare;
  const message = statusMessage(bare.details);
  const hasDetails = (bare.metadata?.get(detailsTrailer).length ?? 0) > 0;
  if (hasDetails) return { ...bare, details: message };
  const reason = reasons.get(code) ?? internalError.awsType;
  const failed = { code, message, reason, requestId: entropy.uuid(), refusal: undefined };
  return { ...bare, details: message, metadata: failureTrailers(failed) };
}

function failureTrailers(failed: FailedStatus): Metadata {
  const metadata = metadataOf([["holdfast-request-id", failed.requestId], levelTrailer]);
  metadata.set(detailsTrailer, statusDetails(failed));
  // The manual offers these two to clients that do not decode the details.
  if (failed.refusal !== undefined) metadata.set("holdfast-refusal", failed.refusal.code);
  metadata.set("holdfast-error", failed.reason);
  return metadata;
}

export type Trailers = readonly (readonly [name: string, value: string])[];

/** The trailers of a call that has succeeded. */
export function trailersOf(request: ApiRequest): Trailers {
  const { requestId, index, denials, isOnHold, isUnconfirmed, caDigest, tokenExpiresAt } = request;
  const trailers: [string, string][] = [["holdfast-request-id", requestId], levelTrailer];
  if (index !== undefined) trailers.push(["holdfast-index", String(index)]);
  if (caDigest !== undefined) trailers.push(["holdfast-ca-digest", caDigest]);
  if (denials !== undefined) trailers.push(["holdfast-decision-id", denials.join(", ")]);
  if (isOnHold) trailers.push(["holdfast-on-hold", "true"]);
  if (isUnconfirmed) trailers.push(["holdfast-unconfirmed", "true"]);
  if (tokenExpiresAt !== undefined) {
    trailers.push(["holdfast-token-expires", new Date(tokenExpiresAt).toISOString()]);
  }
  return trailers;
}

export function metadataOf(trailers: Trailers): Metadata {
  const metadata = new Metadata();
  for (const [name, value] of trailers) metadata.set(name, value);
  return metadata;
}
