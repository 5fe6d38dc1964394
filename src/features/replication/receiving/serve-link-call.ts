// Serves one call from another region: authenticates it, decodes it and encodes the response.
import type { X509Certificate } from "node:crypto";
import type { EndSignal } from "../../../base/call-end.ts";
import type { EpochMs } from "../../../base/ids.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import { authoritiesIn, hasIssued } from "../../../core/crypto/certificate-text.ts";
import { maxLinkAuthorities } from "./take-bundle.ts";
import type { KnownRegion } from "../../../generated/record-types.ts";
import { knownRegions, type RegionServiceDeps } from "../known-regions.ts";
import { admitRegion, serveLinked } from "./link-handlers.ts";
import {
  decodeLinkRequest,
  encodeLinkResponse,
  linkCallNamed,
  type LinkCall,
} from "../region-wire.ts";
import { MalformedBytesError } from "../../../core/storage/codecs/internal-codec.ts";
import { textOr } from "../../../core/storage/codecs/message-fields.ts";
import { requireNotOnHold } from "../../../core/storage/recovery-hold.ts";

export interface LinkCallReceived {
  /** The call's name in the request. */
  readonly call: string;
  /**
   * Reads the body, which is wiped on disposal. Call it only after authentication, or with a limit
   * small enough for unauthenticated callers.
   */
  readonly readBody: (maxBytes?: number) => Promise<ReceivedBody>;
  /** The caller has proved that it holds the key; the issuer is not checked yet. */
  readonly certificate: X509Certificate | undefined;
  /** Aborts when the caller disconnects. */
  readonly signal?: EndSignal | undefined;
}

export interface ReceivedBody extends Disposable {
  readonly bytes: Uint8Array;
}

/** The size limit for an unauthenticated request: a peering token and the region's card. */
const maxJoinBytes = 65_536;

/** Throws `RefusedError`. */
export async function serveLinkCall(
  deps: RegionServiceDeps,
  { call: named, readBody, certificate, signal }: LinkCallReceived,
): Promise<Uint8Array> {
  const call = linkCallNamed(named);
  if (call === undefined) throw refuseCall("unknown_operation", {});
  if (certificate === undefined) throw refuseCall("region_unknown", { region: "the caller" });
  requireNotOnHold(deps.services.group.view);
  try {
    return await (call === "join"
      ? serveJoin(deps, readBody, certificate)
      : serveKnown({ ...deps, signal }, call, readBody, certificate));
  } catch (error) {
    if (!(error instanceof MalformedBytesError)) throw error;
    throw refuseCall("malformed_request", { reason: error.message });
  }
}

async function serveJoin(
  deps: RegionServiceDeps,
  readBody: LinkCallReceived["readBody"],
  certificate: X509Certificate,
): Promise<Uint8Array> {
  using body = await readBody(maxJoinBytes);
  const request = decodeLinkRequest("join", body.bytes);
  const { region, clusterId, authority } = request.card ?? {};
  const named = {
    region: textOr(region),
    clusterId: textOr(clusterId),
    authority: textOr(authority),
  };
  // A region must present a certificate from the CA that its own card names.
  if (!isCertificateOf(certificate, named, deps.services.clock.now())) {
    throw refuseCall("region_join_impossible", { reason: "not_authentic" });
  }
  return encodeLinkResponse("join", await admitRegion(deps, request));
}

async function serveKnown(
  deps: RegionServiceDeps,
  call: Exclude<LinkCall, "join">,
  readBody: LinkCallReceived["readBody"],
  certificate: X509Certificate,
): Promise<Uint8Array> {
  const { group, clock } = deps.services;
  const now = clock.now();
  const from = (await knownRegions(group.view)).find((known) =>
    isCertificateOf(certificate, known, now),
  );
  if (from === undefined) throw refuseCall("region_unknown", { region: "the caller" });
  using body = await readBody();
  return encodeLinkResponse(
    call,
    await serveLinked(deps, call, decodeLinkRequest(call, body.bytes), from),
  );
}

// A peer's certificate must be issued by a CA in its pinned bundle, be valid now, and name
// only that region and cluster.

export type RegionName = Pick<KnownRegion, "region" | "clusterId">;

/** Whether a subject alternative name is the one URI of a node of the region, and nothing else. */
export function namesRegion(
  subjectAltName: string | undefined,
  { region, clusterId }: RegionName,
): boolean {
  const prefix = `URI:spiffe://holdfast/cluster/${clusterId}/region/${region}/node/`;
  if (subjectAltName?.startsWith(prefix) !== true) return false;
  return /^[A-Za-z0-9._-]+$/.test(subjectAltName.slice(prefix.length));
}

export function isCertificateOf(
  certificate: X509Certificate,
  known: RegionName & Pick<KnownRegion, "authority">,
  now: EpochMs,
): boolean {
  if (!namesRegion(certificate.subjectAltName, known)) return false;
  const isValid =
    Date.parse(certificate.validFrom) <= now && now <= Date.parse(certificate.validTo);
  const authorities = authoritiesIn(known.authority).slice(0, maxLinkAuthorities);
  return isValid && authorities.some((authority) => hasIssued(authority, certificate));
}
