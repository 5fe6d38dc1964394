// Which address a request came from when it passed through proxies.
import { z } from "zod";
import { parseAddressRange } from "../access/policy-address.ts";

const maxTrustedProxies = 256;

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
