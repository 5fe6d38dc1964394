// Replaces secret values in a stream of bytes, wherever the stream is cut into chunks.
import { jsonFields, plainValue } from "../../base/json-object.ts";
import { textFilters } from "../../client/references.ts";

const mask = Buffer.from("*****");
/** Masking shorter values, such as `true` or `5432`, would ruin the output and reveal them. */
const minBytes = 6;

/** Each value as programs tend to print it: whole, by line, by field, and encoded. */
export function patternsFor(values: Iterable<string>): readonly Buffer[] {
  const texts = [...values]
    .flatMap((value) => [value, ...Array.from(jsonFields(value)?.values() ?? [], plainValue)])
    .filter((text) => Buffer.byteLength(text) >= minBytes);
  const forms = texts.flatMap((text) => {
    // The round trip replaces lone surrogates, which cannot be percent-encoded.
    const bytes = Buffer.from(text);
    return [
      ...text.split("\n").map((line) => line.trim()),
      JSON.stringify(text).slice(1, -1),
      encodeURIComponent(bytes.toString()),
      textFilters.url(bytes.toString()),
      bytes.toString("base64"),
      text.trim(),
    ];
  });
  return [...new Set(forms)].map((form) => Buffer.from(form)).filter((f) => f.length >= minBytes);
}

/** Holds back only bytes that could be the beginning of a pattern. */
export class Masker {
  readonly #patterns: readonly Buffer[];
  #held: Buffer = Buffer.alloc(0);
  /** 1 for each held byte that is part of a complete match: matches may overlap. */
  #heldMatches: Uint8Array = new Uint8Array();
  #isInMask = false;

  constructor(patterns: readonly Buffer[]) {
    this.#patterns = patterns;
  }

  push(chunk: Buffer): Buffer {
    const bytes = Buffer.concat([this.#held, chunk]);
    const matches = new Uint8Array(bytes.length);
    matches.set(this.#heldMatches);
    let safe = bytes.length;
    for (const pattern of this.#patterns) {
      let marked = 0;
      for (let at = bytes.indexOf(pattern); at >= 0; at = bytes.indexOf(pattern, at + 1)) {
        matches.fill(1, Math.max(at, marked), at + pattern.length);
        marked = at + pattern.length;
      }
      safe = Math.min(safe, partialMatchAt(bytes, pattern));
    }
    this.#held = bytes.subarray(safe);
    this.#heldMatches = matches.subarray(safe);
    return this.#masked(bytes.subarray(0, safe), matches.subarray(0, safe));
  }

  /** What was held back when the stream ended. */
  end(): Buffer {
    return this.#masked(this.#held, this.#heldMatches);
  }

  #masked(bytes: Buffer, matches: Uint8Array): Buffer {
    const parts: Buffer[] = [];
    for (let at = 0; at < bytes.length;) {
      const isMatch = matches[at] === 1;
      const next = matches.indexOf(isMatch ? 0 : 1, at);
      const end = next < 0 ? bytes.length : next;
      if (!isMatch) parts.push(bytes.subarray(at, end));
      else if (!this.#isInMask) parts.push(mask);
      this.#isInMask = isMatch;
      at = end;
    }
    return Buffer.concat(parts);
  }
}

/** Where the longest end of `bytes` starts that the next chunk could complete to `pattern`. */
function partialMatchAt(bytes: Buffer, pattern: Buffer): number {
  const first = pattern.readUInt8(0);
  const from = Math.max(bytes.length - pattern.length + 1, 0);
  for (let at = bytes.indexOf(first, from); at >= 0; at = bytes.indexOf(first, at + 1)) {
    if (bytes.compare(pattern, 0, bytes.length - at, at) === 0) return at;
  }
  return bytes.length;
}
