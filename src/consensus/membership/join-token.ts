// What a new node shows to be let in. It names the authorities of the region's nodes, so that the
// node shows it to nobody else, whomever its own files would trust.
import { hash } from "node:crypto";
import type { Entropy } from "../../base/entropy.ts";
import { certificatesIn } from "../../crypto/certificate-text.ts";

const secretBytes = 32;
const separator = ".";

/** `hfj_<secret>`, then the SHA-256 of each authority; all in base64url. */
export function mintJoinToken(entropy: Pick<Entropy, "bytes">, authorities: string): string {
  // The beginning lets scanners find what somebody has left lying about.
  const secret = `hfj_${Buffer.from(entropy.bytes(secretBytes)).toString("base64url")}`;
  return [secret, ...certificatesIn(authorities).map(fingerprintOf)].join(separator);
}

/**
 * The CAs that the token names, as PEM; undefined if it names only others. A token that names none
 * is left for the region to reject.
 */
export function namedAuthorities(token: string, authorities: string): string | undefined {
  const named = token.split(separator).slice(1);
  if (named.length === 0) return authorities;
  const found = certificatesIn(authorities).filter((each) => named.includes(fingerprintOf(each)));
  return found.length === 0 ? undefined : found.join("");
}

function fingerprintOf({ raw }: { readonly raw: Uint8Array }): string {
  return hash("sha256", raw, "base64url");
}
