// Finds many values in text without blanks. Each form of a value is indexed by eight of its bytes,
// its anchor, so the time for a byte of text hardly depends on the number of values. The index has
// the hashes of the anchor's first and last seven bytes, so the search can skip every second byte.
// If a value has only six or seven bytes, all anchors are that short.
import { withoutEscapes } from "./escapes.ts";
import { folded, sextets } from "./transfer-encodings.ts";
import {
  bytesOf,
  byteString,
  minBytes,
  quoting,
  textOf,
  withoutBlanks,
  type ByteString,
} from "./values.ts";

interface Pattern {
  readonly value: ByteString;
  /** What the text must equal, or decode to. */
  readonly bytes: ByteString;
  /** For base64: how many bits of the first character precede the value. */
  readonly skippedBits: number | undefined;
  /** From the start of a match to the last byte that was hashed. */
  readonly offset: number;
  /** Another pattern with the same hash. */
  readonly next: Pattern | undefined;
}

const maxAnchorBytes = 8;

export class Patterns {
  /** No match is longer. */
  maxLength = 0;
  readonly #byHash = new Map<number, Pattern>();
  /** Two bits for each hash. It fits the CPU's cache, and rules most positions out. */
  readonly #filter = new Int32Array(2 ** 17);
  readonly #anchorBytes: number;
  /** Selects the bytes of a hash that precede its last four. */
  readonly #highMask: number;

  /** Each value must be searchable. */
  constructor(values: readonly ByteString[]) {
    const spelled = values.map((value) => ({
      value,
      spellings: new Set(spellingsOf(value).filter(({ length }) => length >= minBytes)),
    }));
    this.#anchorBytes = spelled
      .flatMap(({ spellings }) => [...spellings])
      .reduce((least, { length }) => Math.min(least, length), maxAnchorBytes);
    this.#highMask = 256 ** (this.#anchorBytes - 5) - 1;
    for (const { value, spellings } of spelled) {
      for (const bytes of spellings) this.#add(value, bytes, bytes);
      const lines = value.split(/\r?\n/);
      for (const bytes of new Set([value, lines.join("\n"), lines.join("\r\n")])) {
        for (const lead of [0, 1, 2]) {
          const encoded = btoa(" ".repeat(lead) + bytes);
          const end = Math.floor(((lead + bytes.length) * 4) / 3);
          this.#add(value, bytes, encoded.slice(lead, end), 2 * lead);
        }
      }
    }
  }

  search(text: Uint8Array, onMatch: (value: ByteString, start: number) => void): void {
    const filter = this.#filter;
    const highMask = this.#highMask;
    for (let at = 1, high = 0, low = 0; at < text.length; at += 2) {
      high = (high << 16) | (low >>> 16);
      low = (low << 16) | ((folded[text[at - 1] ?? 0] ?? 0) << 8) | (folded[text[at] ?? 0] ?? 0);
      const hash = hashOf(high & highMask, low);
      if ((~(filter[hash >> 13] ?? 0) & bitsOf(hash)) !== 0) continue;
      for (let each = this.#byHash.get(hash); each !== undefined; each = each.next) {
        if (matches(each, text, at - each.offset)) onMatch(each.value, at - each.offset);
      }
    }
  }

  /** Prefers an unused anchor, because many values share a prefix such as `postgres://`. */
  #add(value: ByteString, bytes: ByteString, text: ByteString, skippedBits?: number): void {
    // The first character of base64 may depend on the byte before the value.
    const minOffset = skippedBits === undefined ? this.#anchorBytes - 1 : this.#anchorBytes;
    let [offset, high, low, before, hash] = [-1, 0, 0, 0, 0];
    const isUsed = (): boolean => this.#byHash.has(before) || this.#byHash.has(hash);
    while (offset < minOffset || (isUsed() && offset < text.length - 1)) {
      offset += 1;
      high = (high << 8) | (low >>> 24);
      low = (low << 8) | (folded[text.charCodeAt(offset)] ?? 0);
      [before, hash] = [hash, hashOf(high & this.#highMask, low)];
    }
    for (const [key, last] of [
      [before, offset - 1],
      [hash, offset],
    ] as const) {
      this.#byHash.set(key, {
        value,
        bytes,
        skippedBits,
        offset: last,
        next: this.#byHash.get(key),
      });
      this.#filter[key >> 13] = (this.#filter[key >> 13] ?? 0) | bitsOf(key);
    }
    this.maxLength = Math.max(this.maxLength, text.length + 1);
  }
}

/** The hash has 30 bits, which V8 stores without allocating. */
function hashOf(high: number, low: number): number {
  const sum = Math.imul(high, 0x9e37_79b1) ^ low;
  return Math.imul(sum ^ (sum >>> 15), 0x85eb_ca6b) >>> 2;
}

function bitsOf(hash: number): number {
  return (1 << (hash >> 3)) | (1 << (hash >> 8));
}

function matches({ bytes, skippedBits }: Pattern, text: Uint8Array, start: number): boolean {
  for (let at = 0; at < bytes.length; at += 1) {
    const byte =
      skippedBits === undefined
        ? text[start + at]
        : decodedByte(text, 6 * start + skippedBits + 8 * at);
    if (byte !== bytes.charCodeAt(at)) return false;
  }
  return true;
}

/** The byte that starts at an even bit of base64 text, or -1. */
function decodedByte(text: Uint8Array, bit: number): number {
  const at = Math.floor(bit / 6);
  const pair = ((sextets[text[at] ?? 0] ?? -1) << 6) | (sextets[text[at + 1] ?? 0] ?? -1);
  return pair < 0 ? -1 : (pair >> (4 - (bit % 6))) & 0xff;
}

/** The value as it appears in plain text, and in text whose escapes the scanner has decoded. */
function spellingsOf(value: ByteString): ByteString[] {
  if (/^[\w./:@+=-]*$/.test(value)) return [value];
  // An HTML form writes a plus for a space.
  const forms = [...new Set([value, value.replaceAll(" ", "+")])].flatMap(encodingsOf);
  return forms.flatMap((each) => [
    withoutBlanks(each),
    ...[each, byteString(withoutEscapes(bytesOf(each)))].map((form) => form.replace(quoting, "")),
  ]);
}

/**
 * UTF-8, and UTF-16 in both byte orders. Without its zero bytes, UTF-16 is also Latin-1. YAML and
 * Python write `\xe9` for a character of Latin-1, which decodes to one byte amid UTF-8.
 */
function encodingsOf(value: ByteString): ByteString[] {
  if (!/[\x80-\xff]/.test(value)) return [value];
  const text = textOf(value);
  if (text.includes("\ufffd")) return [value];
  const units = text.split("").map((unit) => unit.charCodeAt(0));
  return [
    value,
    text.replace(/[^\0-\xff]+/gu, byteString),
    units.map((unit) => String.fromCharCode(unit & 0xff, unit >> 8)).join(""),
    units.map((unit) => String.fromCharCode(unit >> 8, unit & 0xff)).join(""),
  ];
}
