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
  const known = metadata && found.get(metadata);
  if (known?.peer === peer) return known.origin;
  const [userAgent = ""] = metadata?.get("user-agent") ?? [];
  const { sourceIp, userAgent: cut } = originOf(peer.replace(/:\d+$/, ""), String(userAgent));
  const origin = { sourceIp, userAgent: cut, clientCertificate: shownBy?.(peer) };
  if (metadata !== undefined && shownBy !== undefined) found.set(metadata, { peer, origin });
  return origin;
}
