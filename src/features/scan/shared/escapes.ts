// Decodes the escapes of URLs, markup and string literals in a stream, wherever it is cut.
//
// The end of the output is decoded again after each byte, so escapes inside escapes need no case of
// their own. A value goes through the same decoder, which makes its own escapes harmless. The
// search ignores the characters that encoders double or add, however many of them are left.

const [percent, ampersand, backslash] = [0x25, 0x26, 0x5c];
const [newline, carriageReturn, space] = [0x0a, 0x0d, 0x20];
/** Of `&#x0010ffff;`. */
const maxEscapeBytes = 12;
/** The output that may still turn out to be part of an escape, or of several nested ones. */
const heldBytes = 3 * maxEscapeBytes;
export const hexDigits = Int8Array.from({ length: 256 }, (_, byte) =>
  "0123456789abcdef".indexOf(String.fromCharCode(byte).toLowerCase()),
);
const isStart = Uint8Array.from({ length: 256 }, (_, byte) =>
  Number([percent, ampersand, backslash].includes(byte)),
);
const isPunctuation = Uint8Array.from({ length: 256 }, (_, byte) =>
  Number(/[!-/:-@[-`{-~]/.test(String.fromCharCode(byte))),
);
const entities = Object.entries({
  "amp;": "&",
  "lt;": "<",
  "gt;": ">",
  "quot;": '"',
  "apos;": "'",
});
const digitCounts: Readonly<Record<string, number>> = { x: 2, u: 4, U: 8 };
const encoder = new TextEncoder();

/** What the bytes from the start of an escape to the end of the output are, unless a number. */
const [incomplete, invalid] = [-1, -2];
/** Added to a number that stands for a character, and not for a byte. */
const character = 0x20_00_00;

/** `soft`: a newline may fall anywhere, also inside an escape. `hard`: only after a backslash. */
export type Newlines = "hard" | "soft";

/** An escaped newline becomes a space, so that line numbers stay those of the input. */
export class EscapeDecoder {
  #bytes = new Uint8Array(heldBytes);
  #length = 0;
  #released = 0;
  /** Where the escape begins that the output ends in, or -1. */
  #start = -1;

  /** Newlines that fell inside that escape, and are written after it. */
  #deferred = 0;
  /** Whether a backslash has ended the line, and only blanks have followed. */
  #isContinued = false;
  readonly #newlines: Newlines;

  constructor(newlines: Newlines = "hard") {
    this.#newlines = newlines;
  }

  /** The result is valid until the next call. */
  push(chunk: Uint8Array): Uint8Array {
    const bytes = this.#makeRoom(chunk.length + this.#deferred);
    let length = this.#length;
    let isPending = this.#start >= 0;
    for (let at = 0, end = chunk.length; at < end; at += 1) {
      const byte = chunk[at] ?? 0;
      // UTF-16 puts zeros between the characters of an escape.
      if (byte === 0) continue;
      if (isPending || isStart[byte] === 1) {
        length = this.#append(byte, length);
        isPending = this.#start >= 0;
      } else bytes[length++] = byte;
    }
    [this.#length, this.#released] = [length, Math.max(0, length - heldBytes)];
    return bytes.subarray(0, this.#released);
  }

  /** What was held back. The decoder is then ready for another stream. */
  end(): Uint8Array {
    const rest = this.#bytes.subarray(this.#released, this.#length);
    [this.#length, this.#released, this.#start, this.#deferred] = [0, 0, -1, 0];
    this.#isContinued = false;
    return rest;
  }

  /** For a byte that begins an escape, or follows the beginning of one. Returns the new end. */
  #append(byte: number, end: number): number {
    const last = this.#start >= 0 && this.#start === end - 1 ? this.#bytes[end - 1] : undefined;
    if (byte <= space) return this.#appendBlank(byte, end, last);
    this.#isContinued = false;
    const isQuoted =
      last === backslash ? isPunctuation[byte] === 1 : last === percent && byte === percent;
    return this.#appendAt(isQuoted ? this.#withoutLast(end) : end, byte);
  }

  #appendBlank(byte: number, end: number, last: number | undefined): number {
    const isLineEnd = byte === newline || byte === carriageReturn;
    const endsLine = isLineEnd && last === backslash && this.#newlines === "hard";
    const length = endsLine ? this.#withoutLast(end) : end;
    this.#isContinued ||= endsLine;
    const isInside = this.#isContinued || (isLineEnd && this.#newlines === "soft");
    if (this.#start < 0 || !isInside) return this.#appendAt(length, byte);
    this.#deferred += Number(byte === newline);
    return length;
  }

  #withoutLast(end: number): number {
    this.#start = this.#lastStart(end - 1);
    return this.#reduce(end - 1);
  }

  #appendAt(end: number, byte: number): number {
    this.#bytes[end] = byte;
    if (isStart[byte] === 1) this.#start = end;
    const length = this.#reduce(end + 1);
    if (this.#start >= 0) return length;
    const total = length + this.#deferred;
    this.#bytes.fill(newline, length, total);
    [this.#deferred, this.#isContinued] = [0, false];
    return total;
  }

  #makeRoom(count: number): Uint8Array {
    const held = this.#bytes.subarray(this.#released, this.#length);
    if (held.length + count > this.#bytes.length) this.#bytes = new Uint8Array(heldBytes + count);
    this.#bytes.set(held);
    [this.#length, this.#start] = [held.length, Math.max(-1, this.#start - this.#released)];
    return this.#bytes;
  }

  /** Decodes the escape that ends at `end`, and any that its result completes. Returns the end. */
  #reduce(end: number): number {
    let length = end;
    while (this.#start >= 0) {
      const code = length - this.#start > maxEscapeBytes ? invalid : this.#parse(length);
      if (code === incomplete) break;
      if (code === invalid) this.#start = -1;
      else {
        length = this.#write(this.#start, code);
        this.#start = this.#lastStart(length);
      }
    }
    return length;
  }

  #lastStart(length: number): number {
    for (let at = length - 1; at >= Math.max(0, length - maxEscapeBytes); at -= 1) {
      if (isStart[this.#bytes[at] ?? 0] === 1) return at;
    }
    return -1;
  }

  #parse(end: number): number {
    const from = this.#start + 1;
    const first = this.#bytes[this.#start];
    if (from === end) return incomplete;
    if (first === percent) return this.#digits(from, end, 2, 16);
    if (first !== ampersand) return this.#literal(from, end);
    const letter = String.fromCharCode(this.#bytes[from] ?? 0);
    return "#algq".includes(letter) ? this.#entity(from, end) : invalid;
  }

  #literal(from: number, end: number): number {
    const letter = String.fromCharCode(this.#bytes[from] ?? 0);
    if ("abeEfnrtv".includes(letter)) return from + 1 === end ? space : invalid;
    if ("0123".includes(letter)) return this.#digits(from, end, 3, 8);
    const count = digitCounts[letter];
    if (count === undefined) return invalid;
    const code = this.#digits(from + 1, end, count, 16);
    return code >= 0 && letter !== "x" ? asCharacter(code) : code;
  }

  #entity(from: number, end: number): number {
    const text = String.fromCharCode(...this.#bytes.subarray(from, end));
    if (!text.startsWith("#")) {
      const [name, meaning = ""] = entities.find(([each]) => each.startsWith(text)) ?? [];
      if (name === undefined) return invalid;
      return name === text ? meaning.charCodeAt(0) : incomplete;
    }
    if (/^#(\d*|x[\da-f]*)$/i.test(text)) return incomplete;
    const [, number] = /^#(\d+|x[\da-f]+);$/i.exec(text) ?? [];
    return number === undefined ? invalid : asCharacter(Number(`0${number}`));
  }

  #digits(from: number, end: number, count: number, base: number): number {
    let sum = 0;
    for (let at = from; at < end; at += 1) {
      const digit = hexDigits[this.#bytes[at] ?? 0] ?? -1;
      if (digit < 0 || digit >= base) return invalid;
      sum = sum * base + digit;
    }
    if (end - from === count) return sum;
    return end - from < count ? incomplete : invalid;
  }

  /** No escape is shorter than its result. Returns the new end. */
  #write(at: number, code: number): number {
    const bytes = this.#bytes;
    if (code < character) {
      bytes[at] = code === newline || code === 0 ? space : code;
      return at + 1;
    }
    return this.#writeCharacter(at, code - character);
  }

  #writeCharacter(at: number, unit: number): number {
    const bytes = this.#bytes;
    // The first half of a surrogate pair waits for the second, in the form that WTF-8 gives it.
    if (unit >> 10 === 0x36) {
      bytes.set([0xed, 0x80 | ((unit >> 6) & 0x3f), 0x80 | (unit & 0x3f)], at);
      return at + 3;
    }
    const [lead = 0, middle = 0, last = 0] = bytes.subarray(Math.max(0, at - 3), at);
    const isPair = unit >> 10 === 0x37 && lead === 0xed;
    const high = 0xd0_00 | ((middle & 0x3f) << 6) | (last & 0x3f);
    const text = isPair ? String.fromCharCode(high, unit) : String.fromCodePoint(unit);
    const from = isPair ? at - 3 : at;
    return from + encoder.encodeInto(text, bytes.subarray(from)).written;
  }
}

function asCharacter(code: number): number {
  if (code > 0x10_ff_ff) return invalid;
  return code < 0x80 ? code : character + code;
}

export function withoutEscapes(bytes: Uint8Array): Uint8Array {
  const decoder = new EscapeDecoder();
  return Uint8Array.from([...decoder.push(bytes), ...decoder.end()]);
}
