// Decodes base64, quoted-printable and forms in a stream, for values that were escaped before that.
// Each keeps the input's newlines and writes no others, so that lines can still be counted.
import { hexDigits } from "./escapes.ts";

export interface Decoder {
  /** The result is valid until the next call. */
  push(chunk: Uint8Array): Uint8Array;
  end(): void;
}

const [equals, plus, newline, space] = [0x3d, 0x2b, 0x0a, 0x20];
const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
/** Maps the URL-safe alphabet of base64 to the standard one. */
export const folded = Uint8Array.from(
  { length: 256 },
  (_, byte) => ({ 45: 43, 95: 47 })[byte] ?? byte,
);
export const sextets = Int8Array.from(folded, (byte) =>
  alphabet.indexOf(String.fromCharCode(byte)),
);

/** A shorter run is a word. It could not hold a value, unless it ends a wrapped text. */
const minRun = 16;

/** Decodes each run of base64 characters from its first one, and drops all other text. */
export class Base64Decoder implements Decoder {
  #bytes = new Uint8Array(0);
  /** The result of a run that is still too short to count. */
  #held = new Uint8Array(0);
  #run = 0;
  #bits = 0;
  /** Whether only blanks have followed a run that a line's end may have cut. */
  #isWrapped = false;

  push(chunk: Uint8Array): Uint8Array {
    const bytes = this.#makeRoom(chunk.length);
    let [length, kept, run, bits] = [this.#held.length, 0, this.#run, this.#bits];
    for (let at = 0, end = chunk.length; at < end; at += 1) {
      const byte = chunk[at] ?? 0;
      const sextet = sextets[byte] ?? -1;
      if (sextet >= 0) {
        bits = (bits << 6) | sextet;
        const decoded = (bits >> (6 - 2 * (run & 3))) & 0xff;
        if ((run++ & 3) !== 0) bytes[length++] = withoutNewline(decoded);
        continue;
      }
      if (!this.#endRun(run, byte)) length = kept;
      if (byte === newline) bytes[length++] = newline;
      kept = length;
      run = 0;
    }
    return this.#release(run >= minRun || this.#isWrapped ? length : kept, length, [run, bits]);
  }

  #makeRoom(count: number): Uint8Array {
    if (count + minRun > this.#bytes.length) this.#bytes = new Uint8Array(count + minRun);
    this.#bytes.set(this.#held);
    return this.#bytes;
  }

  /** Returns whether the run counts. `next` is the byte after it. */
  #endRun(run: number, next: number): boolean {
    const counts = run >= minRun || this.#isWrapped;
    this.#isWrapped = next <= space && (run === 0 ? this.#isWrapped : run >= minRun);
    return counts;
  }

  #release(kept: number, length: number, state: readonly [number, number]): Uint8Array {
    [this.#run, this.#bits] = state;
    this.#held = this.#bytes.slice(kept, length);
    return this.#bytes.subarray(0, kept);
  }

  end(): void {
    [this.#held, this.#run, this.#isWrapped] = [new Uint8Array(0), 0, false];
  }
}

export class QuotedPrintableDecoder implements Decoder {
  /** How many bytes of an escape have been read, and the value of its first digit. */
  #read = 0;
  #high = 0;

  push(chunk: Uint8Array): Uint8Array {
    const bytes = new Uint8Array(chunk.length);
    let length = 0;
    for (const byte of chunk) {
      const decoded = this.#next(byte);
      if (decoded !== undefined) bytes[length++] = decoded;
    }
    return bytes.subarray(0, length);
  }

  /** An equals sign that begins no escape is dropped, with the end of its line. */
  #next(byte: number): number | undefined {
    const [read, digit] = [this.#read, hexDigits[byte] ?? -1];
    this.#read = Number(byte === equals);
    if (byte === equals) return undefined;
    if (read === 0 || digit < 0) {
      return read === 1 && byte <= space && byte !== newline ? undefined : byte;
    }
    if (read === 2) return withoutNewline(16 * this.#high + digit);
    [this.#read, this.#high] = [2, digit];
    return undefined;
  }

  end(): void {
    this.#read = 0;
  }
}

export const formDecoder: Decoder = {
  push: (chunk) => chunk.map((byte) => (byte === plus ? space : byte)),
  end: () => undefined,
};

function withoutNewline(byte: number): number {
  return byte === newline ? space : byte;
}
