// Finds known values and Holdfast's tokens in streams, for the command line and the console.
//
// Blanks are dropped before the search, so wrapping, indentation, CRLF and the zero bytes of UTF-16
// hide nothing. Each chunk is searched as it is, and again with its escapes decoded.
import { EscapeDecoder } from "./escapes.ts";
import { Patterns } from "./patterns.ts";
import type { KnownValues, Origin } from "./values.ts";

/** Never contains a value. */
export interface Finding extends Partial<Origin> {
  readonly line: number;
  /** In place of an origin: the kind of token, and its ID if it has one. */
  readonly token?: string;
}

/** Each is matched from the character before the token. Its group is the token's public ID. */
const tokenForms = Object.entries({
  "access token": /^.hft_([\dA-Za-z]{22})_[\dA-Za-z]{43}/,
  "session token": /^.hfs_(ASIA[A-Z2-7]{16})_[\w-]{40}_/,
  "sign-in token": /^[^\w-]hfc_[\w-]{60}/,
  "console link": /^[^\w-]hfl_[\w-]{60}/,
  "join token": /^[^\w-]hfj_[\w-]{43}[^\w-]/,
  "peering token": /^.hfr_eyJ[\w-]{60}/,
  "key share": /^.hfshare-[\w-]{64}/,
});
const tokenBytes = 80;
/** Beyond this many, only the first finding of each value is kept. */
export const maxFindings = 10_000;
const stepBytes = 256 * 1024;

/** The latest part of a stream, without blanks. */
class TextWindow {
  readonly #bytes: Uint8Array;
  /** For each byte: twice its line, plus 1 if a blank other than zero precedes it. */
  readonly #marks: Uint32Array;
  readonly #overlap: number;
  readonly #search: (window: TextWindow) => void;
  #length = 0;
  #mark = 3;

  constructor(overlap: number, search: (window: TextWindow) => void) {
    this.#bytes = new Uint8Array(overlap + 2 * stepBytes);
    this.#marks = new Uint32Array(this.#bytes.length);
    this.#overlap = overlap;
    this.#search = search;
  }

  get text(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  push(chunk: Uint8Array): void {
    for (let at = 0; at < chunk.length; at += stepBytes) {
      this.#append(chunk, at, Math.min(at + stepBytes, chunk.length));
      if (this.#length < this.#overlap + stepBytes) continue;
      this.#search(this);
      this.#bytes.copyWithin(0, this.#length - this.#overlap, this.#length);
      this.#marks.copyWithin(0, this.#length - this.#overlap, this.#length);
      this.#length = this.#overlap;
    }
  }

  end(): void {
    this.#search(this);
    [this.#length, this.#mark] = [0, 3];
  }

  lineAt(at: number): number {
    return (this.#marks[at] ?? 0) >>> 1;
  }

  /** From the character before `start`, with a space wherever blanks were dropped. */
  excerpt(start: number): string {
    const text = Array.from(this.text.subarray(start, start + tokenBytes), (byte, at) => {
      const isAfterBlank = (this.#marks[start + at] ?? 0) % 2 === 1;
      return `${isAfterBlank ? " " : ""}${String.fromCharCode(byte)}`;
    }).join("");
    const before = String.fromCharCode(this.#bytes[start - 1] ?? 0);
    return `${text.startsWith(" ") ? "" : before}${text} `;
  }

  #append(chunk: Uint8Array, from: number, to: number): void {
    const bytes = this.#bytes;
    const marks = this.#marks;
    let length = this.#length;
    let mark = this.#mark;
    for (let at = from; at < to; at += 1) {
      const byte = chunk[at] ?? 0;
      if (byte > 0x20) {
        bytes[length] = byte;
        marks[length++] = mark;
        mark &= ~1;
      } else if (byte !== 0) mark = (byte === 0x0a ? mark + 2 : mark) | 1;
    }
    this.#length = length;
    this.#mark = mark;
  }
}

/** Scans one stream after another. */
export class Scanner {
  /** Whether findings were left out because of `maxFindings`. */
  isTruncated = false;
  readonly #values: KnownValues;
  readonly #patterns: Patterns;
  readonly #plain: TextWindow;
  readonly #decoded: TextWindow;
  readonly #decoder = new EscapeDecoder();
  /** Of this stream, by their JSON: windows overlap, and both searches find most matches. */
  readonly #findings = new Map<string, Finding>();
  /** The values, and kinds of token, found in any stream. */
  readonly #seen = new Set<string>();
  #earlierFindings = 0;

  constructor(values: KnownValues) {
    this.#values = values;
    this.#patterns = new Patterns(values.origins.keys());
    const overlap = Math.max(this.#patterns.maxLength, tokenBytes);
    this.#plain = new TextWindow(overlap, this.#search.bind(this));
    this.#decoded = new TextWindow(overlap, this.#search.bind(this));
  }

  push(chunk: Uint8Array): void {
    this.#plain.push(chunk);
    this.#decoded.push(this.#decoder.push(chunk));
  }

  /** Ends a stream, and returns its findings by line. */
  end(): Finding[] {
    this.#decoded.push(this.#decoder.end());
    this.#plain.end();
    this.#decoded.end();
    const findings = [...this.#findings.values()].sort((one, other) => one.line - other.line);
    this.#earlierFindings += findings.length;
    this.#findings.clear();
    return findings;
  }

  /** Whether a short string, such as a file's name, would reveal a value. Records no finding. */
  reveals(name: string): boolean {
    const bytes = new TextEncoder().encode(name);
    const decoder = new EscapeDecoder();
    const both = Uint8Array.from([...bytes, ...decoder.push(bytes), ...decoder.end()]);
    let isFound = false;
    this.#patterns.search(
      both.filter((byte) => byte > 0x20),
      () => (isFound = true),
    );
    return isFound;
  }

  #search(window: TextWindow): void {
    const { text } = window;
    this.#patterns.search(text, (value, start) => {
      this.#record(value, window.lineAt(start), this.#values.origins.get(value) ?? []);
    });
    // Every token starts with "hf", and its fourth character is "_" or "h".
    for (let at = text.indexOf(0x68); at >= 0; at = text.indexOf(0x68, at + 1)) {
      if (text[at + 1] === 0x66 && (text[at + 3] === 0x5f || text[at + 3] === 0x68)) {
        this.#recordToken(window.excerpt(at), window.lineAt(at));
      }
    }
  }

  #recordToken(excerpt: string, line: number): void {
    for (const [kind, form] of tokenForms) {
      const [match, id = ""] = form.exec(excerpt) ?? [];
      if (match !== undefined) this.#record(kind, line, [{ token: `${kind} ${id}`.trim() }]);
    }
  }

  #record(key: string, line: number, subjects: readonly Omit<Finding, "line">[]): void {
    if (this.#earlierFindings + this.#findings.size >= maxFindings && this.#seen.has(key)) {
      this.isTruncated = true;
      return;
    }
    this.#seen.add(key);
    for (const subject of subjects) {
      const finding = { line, ...subject };
      this.#findings.set(JSON.stringify(finding), finding);
    }
  }
}
