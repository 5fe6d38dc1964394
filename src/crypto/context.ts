// What a sealed blob is bound to, as unambiguous bytes: the label, a zero byte, then every field
// behind its length. No field is optional, and their order is that of the table in DESIGN.md.
import { assert } from "../base/assert.ts";
import { labelOf, type Purpose } from "./purpose.ts";

/**
 * Lengths make the fields tell-apart: ("ab", "c") and ("a", "bc") are different contexts, which a
 * separator alone would not promise.
 */
export function contextOf(purpose: Purpose, fields: readonly string[]): Uint8Array {
  const label = labelOf(purpose);
  assert(!label.includes("\0"), "a label holds no zero byte");
  const lengths = fields.map((field) => Buffer.byteLength(field));
  const whole = lengths.reduce((sum, length) => sum + 4 + length, label.length + 1);
  // A context is no secret, and each byte of it is written here.
  const context = Buffer.allocUnsafe(whole);
  let at = context.writeUInt8(0, context.write(label, "latin1"));
  for (const [index, field] of fields.entries()) {
    at = context.writeUInt32BE(lengths[index] ?? 0, at);
    at += context.write(field, at, "utf8");
  }
  assert(at === whole, "a context is as long as its fields");
  return context;
}

/** Four bytes, most significant first. */
export function u32be(count: number): Uint8Array {
  assert(Number.isInteger(count) && count >= 0 && count <= 0xff_ff_ff_ff, "a length is a u32");
  return Uint8Array.of(count >>> 24, count >>> 16, count >>> 8, count);
}
