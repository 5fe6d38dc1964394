// SHA-256 over several byte strings, as if they were one.
import { hash } from "node:crypto";
import { writeLatin1 } from "../../base/bytes.ts";
import type { KeyText } from "./key-text.ts";

/** Longer ones are put together in memory of their own. */
const roomBytes = 64 * 1024;
/** Used again for each: rows and entries are hashed all the time. */
const room = new ArrayBuffer(roomBytes);

/** 64 lower-case hexadecimal digits, or a character for each byte. */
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
