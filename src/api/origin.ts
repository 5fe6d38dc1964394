// Where a request came from, cut to what is worth keeping.
import type { Origin } from "../services/authorization/caller.ts";

/** What a program calls itself may be of any length. */
const userAgentLength = 512;

export function originOf(address: string | undefined, userAgent: string | undefined): Origin {
  return {
    // A socket that takes both kinds of addresses writes those of IPv4 as one of IPv6.
    sourceIp: address?.replace(/^::ffff:(?=\d+\.)/i, ""),
    userAgent: userAgent?.slice(0, userAgentLength).replace(/[^ -~]/g, "?"),
  };
}
