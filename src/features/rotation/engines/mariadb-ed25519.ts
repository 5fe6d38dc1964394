// MariaDB's ed25519 authentication: Ed25519 (RFC 8032, 5.1.5 and 5.1.6) with the password as the
// private key. It may have any length, so libraries that take 32 bytes cannot sign with it.
import { createHash } from "node:crypto";
import { Point } from "@noble/ed25519";

const order = Point.CURVE().n;

/** The hash that the server stores: the public key, in Base64 without padding. */
export function ed25519Hash(password: string): string {
  return keyOf(password).publicKey.toString("base64").replace(/=+$/, "");
}

export function ed25519Signature(password: string, message: Buffer): Buffer {
  const { scalar, prefix, publicKey } = keyOf(password);
  const nonce = scalarOf(sha512(prefix, message));
  const commitment = timesBase(nonce);
  const proof = (nonce + scalarOf(sha512(commitment, publicKey, message)) * scalar) % order;
  return Buffer.concat([
    commitment,
    Buffer.from(proof.toString(16).padStart(64, "0"), "hex").reverse(),
  ]);
}

function keyOf(password: string): { scalar: bigint; prefix: Buffer; publicKey: Buffer } {
  const digest = sha512(Buffer.from(password));
  digest.writeUInt8(digest.readUInt8(0) & 0xf8, 0);
  digest.writeUInt8((digest.readUInt8(31) & 0x3f) | 0x40, 31);
  const scalar = scalarOf(digest.subarray(0, 32));
  return { scalar, prefix: digest.subarray(32), publicKey: timesBase(scalar) };
}

function timesBase(scalar: bigint): Buffer {
  return Buffer.from(Point.BASE.multiply(scalar).toBytes());
}

function scalarOf(littleEndian: Buffer): bigint {
  return BigInt(`0x${Buffer.from(littleEndian).reverse().toString("hex")}`) % order;
}

function sha512(...pieces: readonly Buffer[]): Buffer {
  return createHash("sha512").update(Buffer.concat(pieces)).digest();
}
