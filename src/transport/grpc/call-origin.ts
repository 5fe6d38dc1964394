// Where a gRPC call came from, as its connection and its metadata tell.
import type { Metadata } from "@grpc/grpc-js";
import type { Origin } from "../../services/authorization/caller.ts";
import { originOf } from "../../api/origin.ts";
import { forwardedForHeader, noProxies } from "../../api/auth/trusted-proxies.ts";
import type { UnaryParts } from "./unary.ts";

type OriginDeps = Pick<UnaryParts, "shownBy" | "proxies">;

/** The lean server gives many calls of one connection the same metadata. */
const found = new WeakMap<Metadata, { readonly peer: string; readonly origin: Origin }>();

/** `peer`: the address and the port, with a colon between. */
export function callOrigin(peer: string, metadata: Metadata | undefined, deps: OriginDeps): Origin {
  if (metadata === undefined) return readOrigin(peer, undefined, deps);
  const known = found.get(metadata);
  if (known?.peer === peer) return known.origin;
  const origin = readOrigin(peer, metadata, deps);
  found.set(metadata, { peer, origin });
  return origin;
}

function readOrigin(
  peer: string,
  metadata: Metadata | undefined,
  { shownBy, proxies = noProxies }: OriginDeps,
): Origin {
  const [agent = ""] = metadata?.get("user-agent") ?? [];
  const forwardedFor = metadata?.get(forwardedForHeader).join(",");
  const address = proxies.clientAddress(peer.replace(/:\d+$/, ""), forwardedFor);
  const { sourceIp, userAgent } = originOf(address, String(agent));
  return { sourceIp, userAgent, clientCertificate: shownBy?.(peer) };
}
