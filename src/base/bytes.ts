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
 * Like `utf8`, but five times as fast for short ASCII strings such as names and row keys. Not for
 * secrets: the garbage collector moves short arrays, which leaves copies that cannot be wiped.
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

/** The UTF-8 encoding of `text`, as a string with one character per byte. Not for secrets. */
export function byteText(text: string): string {
  return /[\u0080-\uffff]/.test(text) ? Buffer.from(text).toString("latin1") : text;
}

/** Decodes UTF-8. Undefined if `bytes` is not valid UTF-8. */
export function textOf(bytes: Uint8Array): string | undefined {
  try {
    return decoder.decode(bytes);
  } catch {
    return undefined;
  }
}

// Buffer's internal methods. Direct calls avoid creating a Buffer and looking up the encoding.
const { latin1Slice, latin1Write } = Buffer.prototype as unknown as {
  readonly latin1Slice: (this: Uint8Array, start: number, end: number) => string;
  readonly latin1Write: (this: Uint8Array, text: string, at: number, limit: number) => number;
};

/** One character for each byte. */
export function latin1Text(bytes: Uint8Array, start: number, end: number): string {
  return latin1Slice.call(bytes, start, end);
}

/** Writes one byte per character, starting at `at`. Returns the offset after the last byte. */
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

/** Copies `bytes` if it is a view of a larger buffer, so that the result is safe to retain. */
export function ownBytes(bytes: Uint8Array): Uint8Array {
  if (bytes.length === bytes.buffer.byteLength) return bytes;
  const own = Buffer.allocUnsafeSlow(bytes.length);
  own.set(bytes);
  return own;
}

const slabBytes = 64 * 1024;

/**
 * Returns an allocator of zeroed slices of shared slabs. That is ten times as fast as separate
 * buffers, which the garbage collector must also free one by one. No slice is handed out twice.
 * Retaining a slice retains its whole 64 KiB slab.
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

/** Allocates zeroed bytes from a shared slab, for short-lived data. Not for secrets. */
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

/** Replaces each lone surrogate with U+FFFD, so that the string has a UTF-8 encoding. */
export function wellFormed(text: string): string {
  return text.toWellFormed();
}

/** Counts code points without allocating, so it is cheap for oversized input too. */
export function characterCount(text: string): number {
  if (!/[\ud800-\udbff]/.test(text)) return text.length;
  let count = 0;
  for (let at = 0; at < text.length; count += 1) at += (text.codePointAt(at) ?? 0) > 0xffff ? 2 : 1;
  return count;
}

/** The longest prefix of `text` whose UTF-8 has at most `limitBytes`; cuts no character. */
export function beginningOf(text: string, limitBytes: number): string {
  // No character takes more than three bytes for each of its code units.
  if (text.length * 3 <= limitBytes) return text;
  const { read } = encoder.encodeInto(text, new Uint8Array(limitBytes));
  return text.slice(0, read);
}

/** Matches all but printable ASCII, and the `"` and `\` that JSON escapes (RFC 8259 section 7). */
const unusual = /[^ !#-[\]-~]/;

/** Equals `JSON.stringify`, but three times as fast for a string with nothing to escape. */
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

/** The caller must ensure that all four bytes are in bounds. */
export function u32At(bytes: Uint8Array, at: number): number {
  const high = ((bytes[at] ?? 0) << 8) | (bytes[at + 1] ?? 0);
  const low = ((bytes[at + 2] ?? 0) << 8) | (bytes[at + 3] ?? 0);
  return high * 2 ** 16 + low;
}
