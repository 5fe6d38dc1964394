// What a sealed blob is bound to, as unambiguous bytes: the label, a zero byte, then every field
// behind its length. No field is optional, and their order is that of the table in DESIGN.md.
import { assert } from "../base/assert.ts";
import { byteText } from "../base/bytes.ts";
import { labelOf, type Purpose } from "./purpose.ts";

/**
 * Lengths make the fields tell-apart: ("ab", "c") and ("a", "bc") are different contexts, which a
 * separator alone would not promise.
 */
export function contextOf(purpose: Purpose, fields: readonly string[]): Uint8Array {
  const label = labelOf(purpose);
  assert(!label.includes("\0"), "a label holds no zero byte");
  // One character for each byte: it is written at once.
  let text = `${label}\0`;
  for (const field of fields) {
    const bytes = byteText(field);
    const { length } = bytes;
    text += String.fromCharCode(
      length >>> 24,
      (length >>> 16) & 255,
      (length >>> 8) & 255,
      length & 255,
    );
    text += bytes;
  }
  // A context is no secret.
  return Buffer.from(text, "latin1");
}

/** Four bytes, most significant first. */
export function u32be(count: number): Uint8Array {
  assert(Number.isInteger(count) && count >= 0 && count <= 0xff_ff_ff_ff, "a length is a u32");
  return Uint8Array.of(count >>> 24, count >>> 16, count >>> 8, count);
}
