// Which keys of a JSON Web Key Set (RFC 7517) can verify a token's signature.
import { createPublicKey } from "node:crypto";
import type { JWK } from "jose";

/** By curve or key type. Public keys only: a shared secret does not prove who signed. */
const algorithms: ReadonlyMap<string | undefined, readonly string[]> = new Map([
  ["RSA", ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"]],
  ["P-256", ["ES256"]],
  ["P-384", ["ES384"]],
  ["P-521", ["ES512"]],
  ["Ed25519", ["EdDSA", "Ed25519"]],
]);

export const jwtAlgorithms: readonly string[] = [...algorithms.values()].flat();

/** A SPIFFE bundle marks the keys that sign tokens with `jwt-svid`. */
const signingUses: readonly unknown[] = ["sig", "jwt-svid"];

export function hasSecretKey(key: JWK | null): boolean {
  return (key?.d ?? key?.k ?? null) !== null;
}

/**
 * Issuers also publish encryption keys and unknown key types; those are skipped (RFC 7517, 5). A
 * null field counts as absent. The result has only the public key, `kid` and `alg`, because
 * WebCrypto fails on other fields, such as `key_ops` with `sign`.
 */
export function signingKeysOf(keys: readonly (JWK | null)[]): JWK[] {
  return keys.filter(isForVerifying).flatMap((published) => {
    const key = strongPublicKey(published);
    if (key === undefined) return [];
    // Each key gets one algorithm: a curve implies it, and RS256 is the default of OpenID Connect.
    const alg = published.alg ?? (key.kty === "RSA" ? "RS256" : undefined);
    const fitting: readonly unknown[] | undefined = algorithms.get(key.crv ?? key.kty);
    const fits = fitting !== undefined && (alg === undefined || fitting.includes(alg));
    return fits ? [{ ...key, kid: published.kid, alg } as JWK] : [];
  });
}

function isForVerifying(key: JWK | null): key is JWK {
  if (key === null || hasSecretKey(key) || !signingUses.includes(key.use ?? "sig")) return false;
  const operations = key.key_ops ?? ["verify"];
  return Array.isArray(operations) && operations.includes("verify");
}

/** Only these fields go to `createPublicKey`, which would reject a key with `"d": null`. */
const publicFields: ReadonlySet<string> = new Set(["kty", "crv", "x", "y", "n", "e"]);

function strongPublicKey(published: JWK): JWK | undefined {
  const fields = Object.entries(published).filter(([name]) => publicFields.has(name));
  try {
    const key = createPublicKey({ key: Object.fromEntries(fields), format: "jwk" });
    const { modulusLength = Infinity } = key.asymmetricKeyDetails ?? {};
    return modulusLength >= 2_048 ? key.export({ format: "jwk" }) : undefined;
  } catch {
    return undefined;
  }
}
