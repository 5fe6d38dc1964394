// Conversions between bytes and strings, byte comparisons, and fitting strings to a size or to
// JSON.

const encoder = new TextEncoder();
const keyLengthMax = 128;
// A byte order mark is a character like any other: a value that begins with one keeps it.
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export function utf8(text: string): Uint8Array {
  return encoder.encode(text);
}

/**
 * The same for names and keys: short and plain mostly, and then in a fifth of the time. Not for
 * secrets: short arrays are moved about in memory, and leave copies behind that nobody can wipe.
 */
export function utf8Key(text: string): Uint8Array {
  if (text.length > keyLengthMax) return encoder.encode(text);
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at += 1) {
    const code = text.charCodeAt(at);
    if (code > 0x7f) return encoder.encode(text);
    bytes[at] = code;
  }
  return bytes;
}

/** The UTF-8 of a text, as a text with one character for each byte. Not for secrets. */
export function byteText(text: string): string {
  return /[\u0080-\uffff]/.test(text) ? Buffer.from(text).toString("latin1") : text;
}

/** The text that `bytes` spell, or nothing when they are not UTF-8. */
export function textOf(bytes: Uint8Array): string | undefined {
  try {
    return decoder.decode(bytes);
  } catch {
    return undefined;
  }
}

// What the methods of a Buffer call, without making one first or looking the encoding up.
const { latin1Slice, latin1Write } = Buffer.prototype as unknown as {
  readonly latin1Slice: (this: Uint8Array, start: number, end: number) => string;
  readonly latin1Write: (this: Uint8Array, text: string, at: number, most: number) => number;
};

/** One character for each byte. */
export function latin1Text(bytes: Uint8Array, start: number, end: number): string {
  return latin1Slice.call(bytes, start, end);
}

/** One byte for each character, from `at` on. Gives the place behind them. */
export function writeLatin1(bytes: Uint8Array, text: string, at: number): number {
  return at + latin1Write.call(bytes, text, at, text.length);
}

export function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("hex");
}

/** Whether two values are the same bytes. Not for secrets: it stops at the first difference. */
export function hasSameBytes(one: Uint8Array, other: Uint8Array): boolean {
  return Buffer.compare(one, other) === 0;
}

/** Not for secrets: it stops at the first difference. */
export function beginsWith(bytes: Uint8Array, beginning: Uint8Array): boolean {
  for (let at = 0; at < beginning.length; at += 1) if (bytes[at] !== beginning[at]) return false;
  return true;
}

/** The same bytes, for whoever keeps them: not a window into memory that others share. */
export function ownBytes(bytes: Uint8Array): Uint8Array {
  if (bytes.length === bytes.buffer.byteLength) return bytes;
  const own = Buffer.allocUnsafeSlow(bytes.length);
  own.set(bytes);
  return own;
}

const slabBytes = 64 * 1024;

/**
 * Gives zeros, as pieces of slabs: those are had in a tenth of the time that memory of their own
 * takes, and leave the collector nothing to free one by one. No piece is given twice. Whoever keeps
 * one keeps 64 KiB.
 */
export function slabAllocator(): (length: number) => Uint8Array {
  let slab = new ArrayBuffer(0);
  let used = slabBytes;
  return (length) => {
    if (4 * length > slabBytes) return new Uint8Array(length);
    if (used + length >= slabBytes) {
      slab = new ArrayBuffer(slabBytes);
      used = 0;
    }
    used += length;
    return new Uint8Array(slab, used - length, length);
  };
}

/** Zeros that are let go of soon, in memory that others share. Not for secrets. */
export const shortLivedBytes: (length: number) => Uint8Array = slabAllocator();

export function concat(parts: readonly Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(parts.reduce((length, part) => length + part.length, 0));
  let offset = 0;
  for (const part of parts) {
    whole.set(part, offset);
    offset += part.length;
  }
  return whole;
}

/** The same text with U+FFFD for every half of a surrogate pair: what has a UTF-8 form. */
export function wellFormed(text: string): string {
  return text.toWellFormed();
}

/** The longest prefix of `text` whose UTF-8 has at most `limitBytes`; cuts no character. */
export function beginningOf(text: string, limitBytes: number): string {
  // No character takes more than three bytes for each of its code units.
  if (text.length * 3 <= limitBytes) return text;
  const { read } = encoder.encodeInto(text, new Uint8Array(limitBytes));
  return text.slice(0, read);
}

/** Anything but printable ASCII, and the two of it that JSON escapes (RFC 8259 section 7). */
const unusual = /[^ !#-[\]-~]/;

/** What `JSON.stringify` gives; for a text with nothing to escape, in a third of the time. */
export function jsonText(text: string): string {
  return unusual.test(text) ? JSON.stringify(text) : `"${text}"`;
}

// Big-endian integers, byte by byte: every row's key and frame has some, and creating a DataView
// would take longer than the rest of the frame.

/** `value` is a whole number below 2^32. */
export function setU32(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value >>> 24;
  bytes[at + 1] = value >>> 16;
  bytes[at + 2] = value >>> 8;
  bytes[at + 3] = value;
}

/** `value` is a whole number, no larger than `Number.MAX_SAFE_INTEGER`. */
export function setU64(bytes: Uint8Array, at: number, value: number): void {
  setU32(bytes, at, Math.floor(value / 2 ** 32));
  setU32(bytes, at + 4, value >>> 0);
}

/** The four bytes must be there. */
export function u32At(bytes: Uint8Array, at: number): number {
  const high = ((bytes[at] ?? 0) << 8) | (bytes[at + 1] ?? 0);
  const low = ((bytes[at + 2] ?? 0) << 8) | (bytes[at + 3] ?? 0);
  return high * 2 ** 16 + low;
}
