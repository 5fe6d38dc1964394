// Which keys of a JSON Web Key Set (RFC 7517) can verify a token's signature.
import { createPublicKey, type JsonWebKey } from "node:crypto";

/** Signatures by a public key only: a secret that both sides know does not prove who signed. */
export const jwtAlgorithms: readonly string[] = [
  ...["RS", "PS", "ES"].flatMap((family) => ["256", "384", "512"].map((bits) => family + bits)),
  "EdDSA",
  "Ed25519",
];

const curves = ["prime256v1", "secp384r1", "secp521r1"];

export function hasSecretKey(key: JsonWebKey | null): boolean {
  return key?.d !== undefined || key?.k !== undefined;
}

/**
 * Issuers also publish encryption keys and key types that we do not know; those are skipped (RFC
 * 7517, 5). Each key gets one algorithm: an RSA key that names none is for RS256.
 */
export function signingKeysOf(keys: readonly (JsonWebKey | null)[]): JsonWebKey[] {
  return keys
    .filter((key): key is JsonWebKey => key !== null && isForSigning(key) && isStrong(key))
    .map((key) => (key.kty === "RSA" ? { alg: "RS256", ...key } : key));
}

function isForSigning(key: JsonWebKey): boolean {
  const { use = "sig", alg = "RS256" } = key;
  return !hasSecretKey(key) && use === "sig" && jwtAlgorithms.includes(alg as string);
}

function isStrong(key: JsonWebKey): boolean {
  try {
    const { asymmetricKeyType: type, asymmetricKeyDetails: details } = createPublicKey({
      key,
      format: "jwk",
    });
    if (type === "rsa") return (details?.modulusLength ?? 0) >= 2_048;
    return type === "ed25519" || curves.includes(details?.namedCurve ?? "");
  } catch {
    return false;
  }
}
