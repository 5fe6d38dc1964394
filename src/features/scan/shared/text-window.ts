// The latest part of a stream, without the bytes that the search ignores, and each byte's line.
import { quoting } from "./values.ts";

/** The length of an excerpt, which is enough to recognize any token. */
export const tokenBytes = 80;
const stepBytes = 256 * 1024;

/** By byte: 1 for those that a window keeps. */
const keptOf = (dropped: RegExp): Uint8Array =>
  Uint8Array.from({ length: 256 }, (_, byte) =>
    Number(String.fromCharCode(byte).search(dropped) < 0),
  );
export const [inPlainText, inDecodedText] = [keptOf(/[^!-\xff]/), keptOf(quoting)];

export class TextWindow {
  readonly #bytes: Uint8Array;
  /** For each byte: twice its line, plus 1 if a blank other than zero precedes it. */
  readonly #marks: Uint32Array;
  readonly #overlap: number;
  readonly #search: (window: TextWindow) => void;
  readonly #kept: Uint8Array;
  #length = 0;
  #mark = 3;

  constructor(overlap: number, search: (window: TextWindow) => void, kept: Uint8Array) {
    this.#kept = kept;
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

  /** How many lines have ended. */
  get lines(): number {
    return (this.#mark >>> 1) - 1;
  }

  set lines(count: number) {
    this.#mark = 2 * count + 3;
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
    const kept = this.#kept;
    let length = this.#length;
    let mark = this.#mark;
    for (let at = from; at < to; at += 1) {
      const byte = chunk[at] ?? 0;
      if (kept[byte] === 1) {
        bytes[length] = byte;
        marks[length++] = mark;
        mark &= ~1;
      } else if (byte !== 0) mark = (byte === 0x0a ? mark + 2 : mark) | 1;
    }
    this.#length = length;
    this.#mark = mark;
  }
}
