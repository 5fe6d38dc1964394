// A peering token is one line that holds the addresses to call, the CA to trust and a credential.
import * as z from "zod";

const prefix = "hfr_";

const tokenSchema = z.strictObject({
  region: z.string(),
  clusterId: z.string(),
  authority: z.string(),
  addresses: z.array(z.string()).min(1),
  token: z.string(),
});

export type PeeringToken = z.infer<typeof tokenSchema>;

export function encodeToken(ticket: PeeringToken): string {
  return `${prefix}${Buffer.from(JSON.stringify(ticket)).toString("base64url")}`;
}

/** Undefined for a malformed token. */
export function decodeToken(text: string): PeeringToken | undefined {
  if (!text.startsWith(prefix)) return undefined;
  try {
    const content: unknown = JSON.parse(
      Buffer.from(text.slice(prefix.length), "base64url").toString("utf8"),
    );
    return tokenSchema.parse(content);
  } catch {
    // The parser's message would quote the token, which is a credential.
    return undefined;
  }
}

/**
 * Begins the credential of a standby's token. The issuer stores a digest of the whole credential,
 * so its holder can neither add nor remove this.
 */
export const standbyMark = "standby.";
