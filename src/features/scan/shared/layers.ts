// The ways in which a stream is decoded for the search. Each layer decodes escapes, and passes on
// what it finds in base64, quoted-printable or a form's fields to a layer of its own.
import { EscapeDecoder, type Newlines } from "./escapes.ts";
import { inDecodedText, TextWindow } from "./text-window.ts";
import {
  Base64Decoder,
  formDecoder,
  QuotedPrintableDecoder,
  type Decoder,
} from "./transfer-encodings.ts";

export interface Search {
  /** No match is longer. */
  readonly overlap: number;
  readonly inWindow: (window: TextWindow, depth: number) => void;
}

interface Inner {
  readonly decoder: Decoder;
  readonly layer: Layer;
  readonly input: "raw" | "decoded";
}

const maxDepth = 2;
/** Mail and forms with several lines are rare, so their layers begin only at a sign of them. */
const rareSigns = [/quoted-printable/i, /%0A\+/i];
/** How much of the text before that sign they get. */
const tailBytes = 1_024;
const latin1 = new TextDecoder("latin1");

export class Layer {
  readonly #search: Search;
  readonly #depth: number;
  readonly #decoder: EscapeDecoder;
  readonly #window: TextWindow;
  #common: readonly Inner[] | undefined;
  #rare: readonly Inner[] | undefined;
  /** The end of the stream, until it has shown the sign. */
  #tail: Uint8Array | undefined = new Uint8Array(0);

  constructor(search: Search, depth = 0) {
    const newlines: Newlines = depth === 0 ? "hard" : "soft";
    [this.#search, this.#depth, this.#decoder] = [search, depth, new EscapeDecoder(newlines)];
    const inWindow = (window: TextWindow): void => {
      search.inWindow(window, depth);
    };
    this.#window = new TextWindow(search.overlap, inWindow, inDecodedText);
  }

  push(chunk: Uint8Array): void {
    if (chunk.length === 0) return;
    if (this.#tail !== undefined && this.#depth < maxDepth) this.#watch(this.#tail, chunk);
    this.#pass(chunk, this.#decoder.push(chunk));
  }

  /** The layer is then ready for another stream. */
  end(): void {
    this.#pass(new Uint8Array(0), this.#decoder.end());
    this.#window.end();
    for (const { decoder, layer } of this.#inner()) {
      decoder.end();
      layer.end();
    }
    this.#tail = new Uint8Array(0);
  }

  #pass(raw: Uint8Array, decoded: Uint8Array): void {
    this.#window.push(decoded);
    for (const { decoder, layer, input } of this.#inner()) {
      layer.push(decoder.push(input === "raw" ? raw : decoded));
    }
  }

  #inner(): readonly Inner[] {
    if (this.#depth === maxDepth) return [];
    this.#common ??= [this.#innerOf(new Base64Decoder(), "decoded")];
    return this.#tail === undefined ? [...this.#common, ...(this.#rare ?? [])] : this.#common;
  }

  #innerOf(decoder: Decoder, input: Inner["input"]): Inner {
    return { decoder, input, layer: new Layer(this.#search, this.#depth + 1) };
  }

  #watch(tail: Uint8Array, chunk: Uint8Array): void {
    const seam = Uint8Array.of(...tail.subarray(-16), ...chunk.subarray(0, 16));
    const texts = [latin1.decode(seam), latin1.decode(chunk)];
    if (!rareSigns.some((sign) => texts.some((text) => sign.test(text)))) {
      const latest = chunk.length < tailBytes ? Uint8Array.of(...tail, ...chunk) : chunk;
      this.#tail = Uint8Array.from(latest.subarray(-tailBytes));
      return;
    }
    this.#tail = undefined;
    // The mail may be around an escape, or inside one.
    this.#rare ??= [
      this.#innerOf(new QuotedPrintableDecoder(), "raw"),
      this.#innerOf(new QuotedPrintableDecoder(), "decoded"),
      this.#innerOf(formDecoder, "raw"),
    ];
    const lines = Math.max(0, this.#window.lines - tail.filter((byte) => byte === 0x0a).length);
    for (const { decoder, layer, input } of this.#rare) {
      layer.#beginAt(lines);
      if (input === "raw") layer.push(decoder.push(tail));
    }
  }

  #beginAt(lines: number): void {
    this.#window.lines = lines;
    for (const { layer } of this.#inner()) layer.#beginAt(lines);
  }
}
