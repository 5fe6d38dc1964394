// Key purposes and encryption contexts. Every label that enters a derivation, an encryption or a
// digest is listed here. A context is the label, a zero byte, then each field prefixed with its
// length; no field is optional, and DESIGN.md gives their order.
import { assert } from "../base/assert.ts";
import { setU32, byteText, shortLivedBytes, writeLatin1 } from "../base/bytes.ts";

/**
 * One key, one purpose, one algorithm, one label. A label is never reused for another meaning, not
 * even after its first meaning is gone: old bytes would come to mean something else.
 */
export const purposes = {
  /** The unseal key's check value: HKDF, then HMAC. */
  unsealCommitment: "seal-commit",
  /** A passphrase becomes an unseal key: scrypt. */
  passphrase: "passphrase",
  /** A share of an unseal key digests where it belongs, to be told from a wrong one: HMAC. */
  shareCheck: "share-check",
  /** The unseal key seals the root key. */
  rootKey: "root-key",
  /** The root key seals one version of a KMS key's material. */
  keyMaterial: "cmk",
  /** The root key seals the key that fingerprints are made with. */
  fingerprintKey: "fingerprint-key",
  /** The root key seals the key that page tokens are sealed with. */
  pageTokenKey: "page-token-key",
  /** Key material seals the data key of one secret version. */
  dataKey: "data-key",
  /** Key material sealed the secret of one access key, whoever has it: by earlier releases. */
  accessKey: "access-key",
  /** Key material seals the secret of one principal's access key. */
  principalAccessKey: "principal-access-key",
  /** Key material encrypts the private key of the region's CA. */
  authorityKey: "ca-key",
  /** Key material encrypts the URL and the signing key of one webhook. */
  webhook: "webhook",
  /** Key material seals what a session is, for whoever is in it to show. */
  sessionToken: "session-token",
  /** Key material wraps the key that regions share for their sessions. */
  sessionKey: "session-key",
  /** That key encrypts a session. */
  sharedSession: "shared-session",
  /** Key material encrypts a cookie, link or sign-on state of the web console. */
  consoleToken: "console-token",
  /** A data key seals one value. */
  secretValue: "secret-value",
  /** The fingerprint key digests one value: HMAC. */
  fingerprint: "fingerprint",
  /** The fingerprint key digests which secret it is: a word for those who have it. HMAC. */
  secretFamily: "secret-family",
  /** The page token key seals where a listing goes on. */
  pageToken: "page-token",
  /** The seed of a region's own keys gives the pair that agrees with other regions on keys. */
  regionAgreement: "region-agreement",
  /** The same seed gives the pair that signs for other regions. */
  regionSigning: "region-signing",
  /** The root key gives the pair that signs the audit trails of the region's nodes. */
  auditSigning: "audit-signing",
  /** A key that two regions have agreed on seals one parcel. */
  regionParcel: "region-parcel",
  /** Stands before the digest of a context that is too long for a derivation. */
  longContext: "long-context",
} as const;

export type Purpose = (typeof purposes)[keyof typeof purposes];

const domain = "holdfast/v1/";

/** The purpose as it enters a derivation. Nothing else is ever prefixed with our domain. */
export function labelOf(purpose: Purpose): string {
  return `${domain}${purpose}`;
}

const lengthBytes = 4;

/**
 * Lengths make the fields tell-apart: ("ab", "c") and ("a", "bc") are different contexts, which a
 * separator alone would not promise.
 */
export function contextOf(purpose: Purpose, fields: readonly string[]): Uint8Array {
  const label = labelOf(purpose);
  assert(!label.includes("\0"), "a label holds no zero byte");
  const texts = fields.map(byteText);
  const length = texts.reduce((sum, text) => sum + lengthBytes + text.length, label.length + 1);
  // A context is no secret.
  const context = shortLivedBytes(length);
  let at = writeLatin1(context, label, 0) + 1;
  for (const text of texts) {
    setU32(context, at, text.length);
    at = writeLatin1(context, text, at + lengthBytes);
  }
  return context;
}

/** Four bytes, most significant first. */
export function u32be(count: number): Uint8Array {
  assert(Number.isInteger(count) && count >= 0 && count <= 0xff_ff_ff_ff, "a length is a u32");
  return Uint8Array.of(count >>> 24, count >>> 16, count >>> 8, count);
}
