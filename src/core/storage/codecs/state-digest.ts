// The state digest: the sum of SHA-256(key, value) over all rows, modulo 2^256. With a sum, a row
// change costs one subtraction and one addition, and row order does not matter. Unlike a row
// checksum, it also detects a missing row.
import { hash } from "node:crypto";
import { setU32, writeLatin1 } from "../../../base/bytes.ts";
import type { KeyText } from "./keys.ts";

export type StateDigest = bigint;

export const emptyDigest: StateDigest = 0n;

/** In bytes. */
export const digestLength = 32;
const digestBits = 8 * digestLength;

export function withRow(digest: StateDigest, key: Uint8Array, value: Uint8Array): StateDigest {
  return BigInt.asUintN(digestBits, digest + rowNumber(key, value));
}

export function withoutRow(digest: StateDigest, key: Uint8Array, value: Uint8Array): StateDigest {
  return BigInt.asUintN(digestBits, digest - rowNumber(key, value));
}

/** Replaces a row's contribution `before` with `after`. An absent row contributes 0. */
export function withChange(
  digest: StateDigest,
  { before, after }: { readonly before: StateDigest; readonly after: StateDigest },
): StateDigest {
  return BigInt.asUintN(digestBits, digest - before + after);
}

export function digestBytes(digest: StateDigest): Uint8Array {
  return new Uint8Array(Buffer.from(digest.toString(16).padStart(2 * digestLength, "0"), "hex"));
}

export function digestOf(bytes: Uint8Array): StateDigest {
  return BigInt(`0x${Buffer.from(bytes).toString("hex")}`);
}

/** A row's contribution to the digest. */
export function rowNumber(key: Uint8Array | KeyText, value: Uint8Array): StateDigest {
  const keyLength = new Uint8Array(4);
  setU32(keyLength, 0, key.length);
  return BigInt(`0x${hashParts([keyLength, key, value])}`);
}

/** Longer inputs get a buffer of their own. */
const roomBytes = 64 * 1024;
/** A reused buffer, because rows and entries are hashed constantly. */
const room = new ArrayBuffer(roomBytes);

/** SHA-256 of the concatenated parts: 64 lower-case hex digits, or one character for each byte. */
export function hashParts(
  parts: readonly (Uint8Array | KeyText)[],
  as: "hex" | "binary" = "hex",
): string {
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  const whole = length <= roomBytes ? new Uint8Array(room, 0, length) : new Uint8Array(length);
  let at = 0;
  for (const part of parts) {
    if (typeof part === "string") writeLatin1(whole, part, at);
    else whole.set(part, at);
    at += part.length;
  }
  return hash("sha256", whole, as);
}
