// Decodes the escapes of URLs and string literals in a stream, wherever it is cut into chunks.

const [percent, backslash, newline, space, letterU] = [0x25, 0x5c, 0x0a, 0x20, 0x75];
/** Of a surrogate pair: `\ud83d\udd11`. */
const maxEscapeBytes = 12;
const digits = Int8Array.from({ length: 256 }, (_, byte) =>
  "0123456789abcdef".indexOf(String.fromCharCode(byte).toLowerCase()),
);
/** What a backslash and this byte stand for, or -1. The search treats all blanks alike. */
const escaped = Int8Array.from({ length: 256 }, (_, byte) => {
  const character = String.fromCharCode(byte);
  if ("bfnrt".includes(character)) return space;
  return /[ -/:-@[-`{-~]/.test(character) ? byte : -1;
});
const encoder = new TextEncoder();

/** An escaped newline becomes a space, so that line numbers stay those of the input. */
export class EscapeDecoder {
  #held = new Uint8Array(0);
  /** Decoded in place, which is safe because no escape is shorter than its result. */
  #bytes = new Uint8Array(0);
  #length = 0;

  /** The result is valid until the next call. */
  push(chunk: Uint8Array): Uint8Array {
    const size = this.#held.length + chunk.length;
    if (size > this.#bytes.length) this.#bytes = new Uint8Array(size + maxEscapeBytes);
    const bytes = this.#bytes;
    bytes.set(this.#held);
    bytes.set(chunk, this.#held.length);
    const end = chunk.includes(0) ? dropZeros(bytes.subarray(0, size)) : size;
    let at = 0;
    for (this.#length = 0; at < end - maxEscapeBytes;) {
      const byte = bytes[at] ?? 0;
      const used = byte === percent || byte === backslash ? this.#decode(at) : 0;
      if (used === 0) bytes[this.#length++] = byte;
      at += used || 1;
    }
    this.#held = bytes.slice(at, end);
    return bytes.subarray(0, this.#length);
  }

  /** What was held back. The decoder is then ready for another stream. */
  end(): Uint8Array {
    return this.push(new Uint8Array(maxEscapeBytes).fill(space));
  }

  /** Returns the length of the escape at `at`, or 0 if there is none. */
  #decode(at: number): number {
    if (this.#bytes[at] === percent) return this.#put(this.#hex(at + 1, 2), 3);
    const unit = this.#unit(at);
    if (unit < 0) return this.#put(escaped[this.#bytes[at + 1] ?? 0] ?? -1, 2);
    if (unit < 0x80) return this.#put(unit, 6);
    const second = this.#unit(at + 6);
    const isPair = unit >> 10 === 0x36 && second >> 10 === 0x37;
    const text = isPair ? String.fromCharCode(unit, second) : String.fromCharCode(unit);
    this.#length += encoder.encodeInto(text, this.#bytes.subarray(this.#length)).written;
    return 6 * text.length;
  }

  #put(byte: number, used: number): number {
    if (byte < 0) return 0;
    this.#bytes[this.#length++] = byte === newline ? space : byte;
    return used;
  }

  #unit(at: number): number {
    const isUnit = this.#bytes[at] === backslash && this.#bytes[at + 1] === letterU;
    return isUnit ? this.#hex(at + 2, 4) : -1;
  }

  /** Negative unless all are hexadecimal digits. */
  #hex(from: number, count: number): number {
    let sum = 0;
    for (let at = from; at < from + count; at += 1) {
      sum = (sum << 4) | (digits[this.#bytes[at] ?? 0] ?? -1);
    }
    return sum;
  }
}

/** UTF-16 puts zeros between the characters of an escape. Returns the new length. */
function dropZeros(bytes: Uint8Array): number {
  let length = 0;
  for (const byte of bytes) if (byte !== 0) bytes[length++] = byte;
  return length;
}
