// One call by another region, from its bytes to those of the answer.
import type { X509Certificate } from "node:crypto";
import type { EndSignal } from "../../base/call-end.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { requireNotOnHold } from "../../services/recovery-hold.ts";
import { MalformedBytesError } from "../../storage/codecs/internal-codec.ts";
import { textOr } from "../../storage/codecs/message-fields.ts";
import { knownRegions } from "../known-regions.ts";
import {
  decodeLinkRequest,
  encodeLinkAnswer,
  linkCallNamed,
  type LinkCall,
} from "../link-codec.ts";
import { isCertificateOf } from "./region-certificate.ts";
import { linkHandlers, welcomeRegion, type LinkHandler } from "./link-handlers.ts";
import type { RegionServiceParts } from "../region-card.ts";

export interface LinkCallReceived {
  /** As it was named on the wire. */
  readonly call: string;
  /**
   * Reads the body, which is wiped when it is disposed of: not before it is known whose it is, but
   * for one of so few bytes that anybody may send it.
   */
  readonly readBody: (bytesMost?: number) => Promise<ReceivedBody>;
  /** What the caller has proved to hold the key of; who issued it is not checked yet. */
  readonly certificate: X509Certificate | undefined;
  /** Aborts when the caller has hung up. */
  readonly signal?: EndSignal | undefined;
}

export interface ReceivedBody extends Disposable {
  readonly bytes: Uint8Array;
}

/** What a stranger may send: a ticket, and who it is. */
const joinBytesMost = 65_536;

/** Throws `RefusedError`. */
export async function answerLink(
  parts: RegionServiceParts,
  { call: named, readBody, certificate, signal }: LinkCallReceived,
): Promise<Uint8Array> {
  const call = linkCallNamed(named);
  if (call === undefined) throw refuseCall("unknown_operation", {});
  if (certificate === undefined) throw refuseCall("region_unknown", { region: "the caller" });
  requireNotOnHold(parts.services.group.view);
  try {
    return await (call === "join"
      ? answerJoin(parts, readBody, certificate)
      : answerKnown({ ...parts, signal }, call, { readBody, certificate }));
  } catch (error) {
    if (!(error instanceof MalformedBytesError)) throw error;
    throw refuseCall("malformed_request", { reason: error.message });
  }
}

async function answerJoin(
  parts: RegionServiceParts,
  readBody: LinkCallReceived["readBody"],
  certificate: X509Certificate,
): Promise<Uint8Array> {
  using body = await readBody(joinBytesMost);
  const request = decodeLinkRequest("join", body.bytes);
  const { region, clusterId, authority } = request.card ?? {};
  const named = {
    region: textOr(region),
    clusterId: textOr(clusterId),
    authority: textOr(authority),
  };
  // Nobody is known by the authority of somebody else.
  if (!isCertificateOf(certificate, named, parts.services.clock.now())) {
    throw refuseCall("region_join_impossible", { reason: "not_authentic" });
  }
  return encodeLinkAnswer("join", await welcomeRegion(parts, request));
}

async function answerKnown(
  parts: RegionServiceParts,
  call: Exclude<LinkCall, "join">,
  {
    readBody,
    certificate,
  }: Pick<LinkCallReceived, "readBody"> & { readonly certificate: X509Certificate },
): Promise<Uint8Array> {
  const { group, clock } = parts.services;
  const now = clock.now();
  const from = (await knownRegions(group.view)).find((known) =>
    isCertificateOf(certificate, known, now),
  );
  if (from === undefined) throw refuseCall("region_unknown", { region: "the caller" });
  using body = await readBody();
  // Each call has the handler of its name, which reads its request and writes its answer.
  const handler = linkHandlers[call] as LinkHandler<typeof call>;
  return encodeLinkAnswer(call, await handler(parts, decodeLinkRequest(call, body.bytes), from));
}
