// Keys as text, one character for each byte. That is how maps know them, and it sorts as LevelDB
// sorts the bytes: a row's key is a text from the command that changes it up to its batch.
import { latin1Text, textOf, writeLatin1 } from "../../base/bytes.ts";

/** No character of it is above 0xff. */
export type KeyText = string;

/** From `gte` up to, and without, `lt`. */
export interface KeyTextRange {
  readonly gte: KeyText;
  readonly lt: KeyText;
}

/** No UTF-8 holds this byte: it comes after every text that begins with what is before it. */
export const afterAllTexts: KeyText = "\xff";

const nothing = new Uint8Array();

export function keyText(key: Uint8Array): KeyText {
  return latin1Text(key, 0, key.length);
}

/** The bytes of a key, behind `prefix`. They share their memory with others. */
export function keyBytes(key: KeyText, prefix: Uint8Array = nothing): Uint8Array {
  const bytes = Buffer.allocUnsafe(prefix.length + key.length);
  bytes.set(prefix);
  writeLatin1(bytes, key, prefix.length);
  return bytes;
}

/** What `byteText` made this part of a key of; nothing when it is not UTF-8. */
export function textInKey(part: KeyText): string | undefined {
  return /[\x80-\xff]/.test(part) ? textOf(keyBytes(part)) : part;
}

/** Eight bytes, the highest first, of a whole number up to `Number.MAX_SAFE_INTEGER`. */
export function u64Text(value: number): KeyText {
  return u32Text(Math.floor(value / 2 ** 32)) + u32Text(value >>> 0);
}

function u32Text(value: number): KeyText {
  return String.fromCharCode(value >>> 24, (value >>> 16) & 255, (value >>> 8) & 255, value & 255);
}

/** The number that `u64Text` put at the end of a key. */
export function u64AtEnd(key: KeyText): number {
  let value = 0;
  for (let at = key.length - 8; at < key.length; at += 1) value = 256 * value + key.charCodeAt(at);
  return value;
}
