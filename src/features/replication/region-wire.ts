// Calls between regions, and their encoding. A node sends them over the network, tests in process.
import { messageOf } from "../../base/errors.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { refuseCall, RefusedError } from "../../contract/errors/errors.ts";
import { OpenError } from "../../core/crypto/open-error.ts";
import type { JobDeps } from "../../core/services/background-job.ts";
import type { KnownRegion } from "../../generated/record-types.ts";
import {
  MalformedBytesError,
  decodeAs,
  encodeAs,
  internal,
  type Codec,
  type Fields,
} from "../../core/storage/codecs/internal-codec.ts";

export interface RegionWire {
  /**
   * Calls the region's leader. Throws `RegionUnreachable` without a response, and `RefusedError`
   * for a rejection. In both cases the call may have taken effect.
   */
  ask<Call extends Exclude<LinkCall, "join">>(
    region: KnownRegion,
    call: Call,
    request: LinkRequest<Call>,
  ): Promise<LinkResponse<Call>>;
}

/**
 * The version of the identity protocol. An increase makes followers receive every record again.
 * Increase it when a table is added to linked-tables.ts, unless the source rewrites its records.
 */
export const identityFormat = 8;

/** Sends an empty offer. It claims a backlog, so that the peer keeps its last announcement. */
export function probe(wire: RegionWire, region: KnownRegion): Promise<LinkResponse<"offer">> {
  return wire.ask(region, "offer", { secrets: [], owed: 1, identityFormat });
}

/** No node of the region responded; the message says why. */
export class RegionUnreachable extends Error {
  override readonly name = "RegionUnreachable";
}

/** Turns `RegionUnreachable` into `region_unreachable`, for a caller's request. */
export async function reached<Reply>(send: () => Promise<Reply>): Promise<Reply> {
  try {
    return await send();
  } catch (error) {
    if (!(error instanceof RegionUnreachable)) throw error;
    const reason = `${error.message}. ${quotedCommand("region status")} says how to link it again.`;
    throw refuseCall("region_unreachable", { reason });
  }
}

/** Throws `error`, unless a batch only conflicted with a concurrent batch or write. */
export function ifOvertaken(error: unknown): undefined {
  const code = error instanceof RefusedError ? error.refusal.code : undefined;
  if (code !== "region_parcel_refused" && code !== "records_changed") throw error;
}

/** Conflicts are normal during a handover, so only one that persists is an error of the link. */
export async function retryConflicts<Reply extends object>(
  send: () => Promise<Reply>,
  left = 4,
): Promise<Reply> {
  if (left === 0) return send();
  return (await send().catch(ifOvertaken)) ?? retryConflicts(send, left - 1);
}

/**
 * Whether an error concerns only one link. A malformed response or an invalid key from another
 * region does, because treating it as fatal would stop every leader in turn. Unreadable local data
 * is a `CorruptionError`.
 */
export function isLinkError(error: unknown): boolean {
  return [RefusedError, RegionUnreachable, MalformedBytesError, OpenError].some(
    (kind) => error instanceof kind,
  );
}

/** Says why a link's work failed. An unexpected error may quote a value, so it is only logged. */
export function explainLinkFailure(error: unknown, onJobError: JobDeps["onJobError"]): string {
  if (isLinkError(error)) return messageOf(error);
  onJobError(error, "replication");
  return "an internal error, which the leader's log names";
}

// Undecodable input is rejected as malformed. No field is trusted to have a valid length or range.

/** The request and the response of each call. */
const calls = {
  join: ["RegionJoin", "RegionCard"],
  trust: ["RegionTrust", "RegionTrustAnswer"],
  offer: ["RegionOffer", "RegionOfferAnswer"],
  deliver: ["RegionParcel", "RegionParcelAnswer"],
  compare: ["RegionDigests", "RegionDigestsAnswer"],
  relay: ["RelayedCall", "RelayedResponse"],
  reads: ["RegionReads", "RegionReadsAnswer"],
  readiness: ["RegionReadiness", "RegionReadinessAnswer"],
  rules: ["RegionRules", "RegionRulesAnswer"],
  survey: ["RegionSurvey", "RegionSurveyAnswer"],
  fetch: ["RegionFetch", "RegionFetchAnswer"],
} as const;

export type LinkCall = keyof typeof calls;

export type LinkRequest<Call extends LinkCall> = Fields<(typeof calls)[Call][0]>;
export type LinkResponse<Call extends LinkCall> = Fields<(typeof calls)[Call][1]>;

function codecOf(call: LinkCall, part: 0 | 1): Codec<object> {
  return internal[calls[call][part]];
}

export function linkCallNamed(text: string): LinkCall | undefined {
  return Object.hasOwn(calls, text) ? (text as LinkCall) : undefined;
}

export function encodeLinkRequest<Call extends LinkCall>(
  call: Call,
  request: LinkRequest<Call>,
): Uint8Array {
  return encodeAs(codecOf(call, 0), request);
}

/** Throws `MalformedBytesError`, as `decodeLinkResponse` does. */
export function decodeLinkRequest<Call extends LinkCall>(
  call: Call,
  bytes: Uint8Array,
): LinkRequest<Call> {
  return decodeAs(codecOf(call, 0), bytes, "another region's request") as LinkRequest<Call>;
}

export function encodeLinkResponse<Call extends LinkCall>(
  call: Call,
  response: LinkResponse<Call>,
): Uint8Array {
  return encodeAs(codecOf(call, 1), response);
}

export function decodeLinkResponse<Call extends LinkCall>(
  call: Call,
  bytes: Uint8Array,
): LinkResponse<Call> {
  return decodeAs(codecOf(call, 1), bytes, "another region's answer") as LinkResponse<Call>;
}

export type ItemAnswer = Fields<"ItemAnswer">;

export const outcomes = internal.ItemOutcome;
