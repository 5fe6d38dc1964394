// Where a gRPC call came from, as its connection and its metadata tell.
import type { Metadata } from "@grpc/grpc-js";
import type { Origin } from "../../services/caller.ts";
import { originOf } from "../origin.ts";
import type { UnaryParts } from "./unary.ts";

/** The lean server gives many calls of one connection the same metadata. */
const found = new WeakMap<Metadata, { readonly peer: string; readonly origin: Origin }>();

/** `peer`: the address and the port, with a colon between. */
export function callOrigin(
  peer: string,
  metadata: Metadata | undefined,
  { shownBy }: Pick<UnaryParts, "shownBy"> = {},
): Origin {
  if (metadata === undefined) return readOrigin(peer, "", shownBy?.(peer));
  const known = found.get(metadata);
  if (known?.peer === peer) return known.origin;
  const [userAgent = ""] = metadata.get("user-agent");
  const origin = readOrigin(peer, String(userAgent), shownBy?.(peer));
  if (shownBy !== undefined) found.set(metadata, { peer, origin });
  return origin;
}

function readOrigin(peer: string, agent: string, clientCertificate: string | undefined): Origin {
  const { sourceIp, userAgent } = originOf(peer.replace(/:\d+$/, ""), agent);
  return { sourceIp, userAgent, clientCertificate };
}
