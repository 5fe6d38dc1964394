// What regions say to each other as bytes and back. Whatever cannot be read is refused as
// malformed; nothing of a message is trusted to have its proper length or range.
import {
  decodeAs,
  encodeAs,
  internal,
  type Codec,
  type Fields,
} from "../storage/codecs/internal-codec.ts";

/** Each call of one region to another: what is asked, and what is answered. */
const calls = {
  join: [internal.RegionJoin, internal.RegionCard],
  offer: [internal.RegionOffer, internal.RegionOfferAnswer],
  deliver: [internal.RegionParcel, internal.RegionParcelAnswer],
  compare: [internal.RegionDigests, internal.RegionDigestsAnswer],
  reads: [internal.RegionReads, internal.RegionReadsAnswer],
  readiness: [internal.RegionReadiness, internal.RegionReadinessAnswer],
} as const;

export type LinkCall = keyof typeof calls;

export interface LinkMessages {
  readonly join: [Fields<"RegionJoin">, Fields<"RegionCard">];
  readonly offer: [Fields<"RegionOffer">, Fields<"RegionOfferAnswer">];
  readonly deliver: [Fields<"RegionParcel">, Fields<"RegionParcelAnswer">];
  readonly compare: [Fields<"RegionDigests">, Fields<"RegionDigestsAnswer">];
  readonly reads: [Fields<"RegionReads">, Fields<"RegionReadsAnswer">];
  readonly readiness: [Fields<"RegionReadiness">, Fields<"RegionReadinessAnswer">];
}

export type LinkRequest<Call extends LinkCall> = LinkMessages[Call][0];
export type LinkAnswer<Call extends LinkCall> = LinkMessages[Call][1];

export function linkCallNamed(text: string): LinkCall | undefined {
  return Object.hasOwn(calls, text) ? (text as LinkCall) : undefined;
}

export function encodeLinkRequest<Call extends LinkCall>(
  call: Call,
  request: LinkRequest<Call>,
): Uint8Array {
  const [codec]: readonly [Codec<object>, Codec<object>] = calls[call];
  return encodeAs(codec, request);
}

/** Throws `MalformedBytesError`, as `decodeLinkAnswer` does. */
export function decodeLinkRequest<Call extends LinkCall>(
  call: Call,
  bytes: Uint8Array,
): LinkRequest<Call> {
  return decodeAs(calls[call][0] as Codec<object>, bytes, "another region's request");
}

export function encodeLinkAnswer<Call extends LinkCall>(
  call: Call,
  answer: LinkAnswer<Call>,
): Uint8Array {
  const [, codec]: readonly [Codec<object>, Codec<object>] = calls[call];
  return encodeAs(codec, answer);
}

export function decodeLinkAnswer<Call extends LinkCall>(
  call: Call,
  bytes: Uint8Array,
): LinkAnswer<Call> {
  return decodeAs(calls[call][1] as Codec<object>, bytes, "another region's answer");
}

export type ItemAnswer = Fields<"ItemAnswer">;

export const outcomes = internal.ItemOutcome;
