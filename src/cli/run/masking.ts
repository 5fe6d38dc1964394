// Replaces secret values in a stream of bytes, wherever the stream is cut into chunks.
import { spellingsOf } from "./spellings.ts";

const mask = Buffer.from("*****");
/** Masking shorter values, such as `true` or `5432`, would ruin the output and reveal them. */
const minBytes = 6;

/**
 * Each value as programs tend to print it: whole, by line, and encoded. A pattern has a character
 * for each byte, because strings sort and compare many times faster than buffers.
 */
export function patternsFor(values: Iterable<string>): readonly string[] {
  const texts = [...values].filter((text) => Buffer.byteLength(text) >= minBytes);
  // The round trip replaces lone surrogates, which cannot be percent-encoded.
  const forms = new Set(texts.flatMap((text) => spellingsOf(Buffer.from(text).toString())));
  return Array.from(forms, (form) =>
    /^[\n -~]*$/.test(form) ? form : Buffer.from(form).toString("latin1"),
  ).filter(({ length }) => length >= minBytes);
}

/** Where a masker is in its stream. */
interface Position {
  /** Bytes that could be the prefix of a pattern. */
  readonly held: Buffer;
  /** How many of them belong to a match that began earlier. */
  readonly covered: number;
  readonly isInMask: boolean;
}

export interface MaskerState extends Position {
  readonly patterns: readonly string[];
}

const start: Position = { held: Buffer.alloc(0), covered: 0, isInMask: false };
const hashBits = 24;

/**
 * Holds back only bytes that could be the prefix of a pattern. The time for a byte of output hardly
 * depends on the number of patterns: a rolling hash rules most positions out, and a binary search
 * decides the others.
 */
export class Masker {
  /** The patterns that this masker has replaced so far. */
  readonly matched = new Set<string>();
  /** Sorted. */
  readonly #patterns: readonly string[];
  /** For each pattern, the index of the longest other one that it starts with, or -1. */
  readonly #prefixes: number[] = [];
  readonly #maxLength: number;
  /** How many bytes the hash covers. No pattern is shorter. */
  readonly #window: number;
  /** A bit for the hash of each pattern's first bytes. */
  readonly #hashes = new Uint8Array(2 ** hashBits / 8);
  #position: Position;

  constructor(patterns: readonly string[], position = start) {
    this.#position = position;
    this.#patterns = patterns.toSorted();
    this.#maxLength = patterns.reduce((limit, { length }) => Math.max(limit, length), 0);
    this.#window = patterns.reduce((least, { length }) => Math.min(least, length), minBytes);
    const shift = Math.ceil(hashBits / this.#window);
    for (const [at, pattern] of this.#patterns.entries()) {
      this.#prefixes.push(this.#longestPrefix(pattern, at - 1));
      let hash = 0;
      for (let byte = 0; byte < this.#window; byte += 1) {
        hash = rolled(hash, shift, pattern.charCodeAt(byte));
      }
      this.#hashes[hash >> 3] = (this.#hashes[hash >> 3] ?? 0) | (1 << (hash & 7));
    }
  }

  get state(): MaskerState {
    return { ...this.#position, patterns: this.#patterns };
  }

  push(chunk: Buffer): Buffer {
    return this.#masked(Buffer.concat([this.#position.held, chunk]), this.#maxLength);
  }

  /** What was held back when the stream ended. */
  end(): Buffer {
    return this.#masked(this.#position.held, 0);
  }

  /** Holds back fewer than `maxHeld` bytes. */
  #masked(bytes: Buffer, maxHeld: number): Buffer {
    const parts: Buffer[] = [];
    let { covered, isInMask } = this.#position;
    let text: string | undefined;
    let [done, safe] = [0, bytes.length];
    const passUpTo = (end: number): void => {
      if (done < Math.min(covered, end)) {
        if (!isInMask) parts.push(mask);
        [done, isInMask] = [Math.min(covered, end), true];
      }
      if (done < end) {
        parts.push(bytes.subarray(done, end));
        [done, isInMask] = [end, false];
      }
    };
    for (let at = this.#candidate(bytes, 0); at < safe; at = this.#candidate(bytes, at + 1)) {
      const rest = (text ??= bytes.toString("latin1")).slice(at, at + this.#maxLength + 1);
      const above = this.#firstAbove(rest);
      const match = this.#patterns[this.#longestPrefix(rest, above - 1)];
      if (rest.length < maxHeld && this.#patterns[above]?.startsWith(rest) === true) safe = at;
      else if (match !== undefined) {
        this.matched.add(match);
        passUpTo(at);
        covered = Math.max(covered, at + match.length);
      }
    }
    passUpTo(safe);
    this.#position = { held: bytes.subarray(safe), covered: Math.max(covered - safe, 0), isInMask };
    return Buffer.concat(parts);
  }

  /** The first position from `from` on at which a pattern may begin. */
  #candidate(bytes: Buffer, from: number): number {
    const [window, hashes] = [this.#window, this.#hashes];
    const shift = Math.ceil(hashBits / window);
    for (let [at, hash] = [from, 0]; at < bytes.length; at += 1) {
      hash = rolled(hash, shift, bytes[at] ?? 0);
      const first = at - window + 1;
      if (((hashes[hash >> 3] ?? 0) & (1 << (hash & 7))) !== 0 && first >= from) return first;
    }
    return Math.max(from, bytes.length - window + 1);
  }

  /** The index of the first pattern that sorts after `bytes`. */
  #firstAbove(bytes: string): number {
    let [low, high] = [0, this.#patterns.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#patterns[middle] ?? "") > bytes) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  /** A pattern that `bytes` starts with is a prefix of the last one that does not sort after it. */
  #longestPrefix(bytes: string, last: number): number {
    let at = last;
    while (at >= 0 && !bytes.startsWith(this.#patterns[at] ?? "")) at = this.#prefixes[at] ?? -1;
    return at;
  }
}

/** Each byte shifts the earlier ones further out, so only the last few count. */
function rolled(hash: number, shift: number, byte: number): number {
  return ((hash << shift) ^ byte) & (2 ** hashBits - 1);
}
