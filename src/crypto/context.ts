// What a sealed blob is bound to, as unambiguous bytes: the label, a zero byte, then every field
// behind its length. No field is optional, and their order is that of the table in DESIGN.md.
import { assert } from "../base/assert.ts";
import { setU32, byteText, shortLivedBytes, writeLatin1 } from "../base/bytes.ts";
import { labelOf, type Purpose } from "./purpose.ts";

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
