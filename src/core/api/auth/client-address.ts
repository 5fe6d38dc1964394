// The client's address: through trusted proxies, grouped into networks for limits, and as recorded.
import type { IncomingMessage } from "node:http";
import { isIP, isIPv6 } from "node:net";
import * as z from "zod";
import { isInRange, parseAddressRange, type AddressRange } from "../../access/policy-address.ts";
import type { Origin } from "../../services/authorization/caller.ts";

const maxTrustedProxies = 256;
/** Entries of X-Forwarded-For that are read, from the right. */
const maxHops = 16;

export const trustedProxiesSection = z
  .array(
    z.string().refine((range) => parseAddressRange(range) !== undefined, {
      error: "must be an IP address or a CIDR range, such as 10.0.0.5 or 10.0.0.0/24",
    }),
  )
  .max(maxTrustedProxies, { error: `must have at most ${maxTrustedProxies} entries` })
  .default([])
  .describe(
    "IP addresses or CIDR ranges of reverse proxies whose X-Forwarded-For header names the client. The header is ignored from any other address.",
  );

export const forwardedForHeader = "x-forwarded-for";

export class TrustedProxies {
  readonly #ranges: readonly AddressRange[];

  constructor(ranges: readonly string[]) {
    this.#ranges = ranges.flatMap((range) => parseAddressRange(unmapped(range)) ?? []);
  }

  has(address: string | undefined): boolean {
    if (this.#ranges.length === 0 || address === undefined) return false;
    const parsed = parseAddressRange(unmapped(address));
    return parsed !== undefined && this.#ranges.some((range) => isInRange(range, parsed));
  }

  /**
   * Each proxy appends the address it was called from, so the header is read from the right and
   * the first address that is not a trusted proxy is the client. Anything to its left was written
   * by that client. An entry that is not an address ends the search at the proxy that wrote it.
   */
  clientAddress(peer: string | undefined, forwardedFor: string | undefined): string | undefined {
    if (forwardedFor === undefined || !this.has(peer)) return peer;
    let client = peer;
    for (const entry of forwardedFor.split(",").slice(-maxHops).reverse()) {
      const address = addressIn(entry.trim());
      if (address === undefined) break;
      client = address;
      if (!this.has(address)) break;
    }
    return client;
  }

  clientOf({ socket, headers }: Pick<IncomingMessage, "socket" | "headers">): string | undefined {
    // Node.js joins repeated X-Forwarded-For fields with commas, in order.
    return this.clientAddress(socket.remoteAddress, headers[forwardedForHeader]?.toString());
  }
}

/** Some load balancers add the client's port: `192.0.2.1:4711`, `[2001:db8::1]:4711`. */
function addressIn(entry: string): string | undefined {
  const [, ipv6, ipv4] = /^(?:\[([^\]]+)\](?::\d{1,5})?|([\d.]+):\d{1,5})$/.exec(entry) ?? [];
  const address = ipv6 ?? ipv4 ?? entry;
  return isIP(address) === 0 || address.includes("%") ? undefined : unmapped(address).toLowerCase();
}

/** A dual-stack socket reports an IPv4 peer as `::ffff:192.0.2.1`. */
function unmapped(address: string): string {
  return address.replace(/^::ffff:(?=[\d.]+\.\d+$)/i, "");
}

/**
 * The network that limits count by: an IPv4 address alone (also if IPv4-mapped), or the /64 prefix
 * of an IPv6 address, because one caller controls that whole prefix (RFC 4291 2.5.4).
 */
export function callerNetwork(address: string | undefined): string {
  if (address === undefined) return "";
  if (!address.includes(":")) return address;
  const mapped = /^::ffff:(\d+\.\d+\.\d+\.\d+)$/i.exec(address)?.[1];
  if (mapped !== undefined) return mapped;
  if (!isIPv6(address)) return address;
  return firstGroups(address.replace(/%.*$/, "").toLowerCase());
}

/** The first four 16-bit groups, with `::` expanded. */
function firstGroups(address: string): string {
  const [before = "", after] = address.split("::");
  const front = before.split(":").filter((group) => group !== "");
  const back = (after ?? "").split(":").filter((group) => group !== "");
  const zeros = after === undefined ? 0 : Math.max(0, 8 - front.length - back.length);
  const groups = [...front, ...Array<string>(zeros).fill("0"), ...back];
  return `${groups.slice(0, 4).join(":")}::/64`;
}

/** A User-Agent may be arbitrarily long, so it is truncated to this length. */
const userAgentLength = 512;

/** W3C Trace Context. Only a version after 00 may have further fields, which are not kept. */
const traceparentPattern =
  /^(?!ff|00.{54})[\da-f]{2}-(?!0{32})[\da-f]{32}-(?!0{16})[\da-f]{16}-[\da-f]{2}(?=$|-)/;

export function originOf(
  address: string | undefined,
  userAgent: string | undefined,
  traceparent: unknown,
): Origin {
  return {
    // A dual-stack socket reports IPv4 peers as IPv4-mapped IPv6 addresses.
    sourceIp: address?.replace(/^::ffff:(?=\d+\.)/i, ""),
    userAgent: userAgent?.slice(0, userAgentLength).replace(/[^ -~]/g, "?"),
    traceparent:
      typeof traceparent === "string" ? traceparentPattern.exec(traceparent)?.[0] : undefined,
  };
}
