// Key pairs on the two curves that we have, made from 32 bytes and told by 32 bytes.
import { createPrivateKey, createPublicKey, hkdfSync, verify, type KeyObject } from "node:crypto";
import { concat } from "../base/bytes.ts";
import { contextOf } from "./context.ts";
import type { Purpose } from "./purpose.ts";
import { keyBytes, type SecretKey } from "./secret-key.ts";

const signatureBytes = 64;

/** What stands before the 32 bytes of a key in DER (RFC 8410): the two differ in one byte. */
const curves = { x25519: 0x6e, ed25519: 0x70 } as const;
type Curve = keyof typeof curves;

export function isSignedBy(
  signing: Uint8Array,
  message: Uint8Array,
  signature: Uint8Array,
): boolean {
  if (signing.length !== keyBytes || signature.length !== signatureBytes) return false;
  return verify(null, message, publicKey("ed25519", signing), signature);
}

/** A seed for one purpose. The key that it comes from stays the caller's. */
export function derivedSeed(seed: SecretKey, purpose: Purpose): Uint8Array {
  const context = contextOf(purpose, []);
  return new Uint8Array(hkdfSync("sha256", seed.reveal(), new Uint8Array(0), context, keyBytes));
}

/** The seed is wiped. */
export function privateKey(curve: Curve, seed: Uint8Array): KeyObject {
  const prefix = [0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, curves[curve], 4, 0x22, 4, 0x20];
  const der = concat([Uint8Array.from(prefix), seed]);
  // A view: a copy would lie in the pool that all short buffers share, and stay there.
  const key = createPrivateKey({ key: Buffer.from(der.buffer), format: "der", type: "pkcs8" });
  der.fill(0);
  seed.fill(0);
  return key;
}

export function publicKey(curve: Curve, bytes: Uint8Array): KeyObject {
  // RFC 8037. OpenSSL takes ten times as long to read the same from DER, and each parcel has three.
  const crv = curve === "x25519" ? "X25519" : "Ed25519";
  const x = Buffer.from(bytes).toString("base64url");
  return createPublicKey({ key: { kty: "OKP", crv, x }, format: "jwk" });
}

export function publicBytes(pair: KeyObject): Uint8Array {
  const der = createPublicKey(pair).export({ format: "der", type: "spki" });
  return Uint8Array.from(der.subarray(-keyBytes));
}
