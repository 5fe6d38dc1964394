// Compressed data that does not begin at a file's first byte: gzip inside base64, as cloud-init and
// Helm write it, and the archive behind the script of an installer or an executable jar.
import { inflateRawSync } from "node:zlib";
import { TextError } from "../../base/text-file.ts";

/** For one file. Listed in docs/limits.md. */
const limits = { encodedMiB: 16, expandedMiB: 64 };
/** A gzip header without flags, or with a file's name. Lines may be wrapped, also as `\n`. */
const encodedGzip = /H4sI[AC][\w+/\s\\-]*/g;
/** The starts of gzip, zip, xz, Zstandard and bzip2. */
const payloads = ["1f8b08", "504b0304", "fd377a585a", "28b52ffd", "425a6839314159265359"].map(
  (hex) => Buffer.from(hex, "hex").toString("latin1"),
);

export class Embedded {
  readonly #isScript: boolean;
  readonly #runs: Buffer[] = [];
  #encodedBytes = 0;
  #hasPayload = false;

  constructor(head: Buffer) {
    this.#isScript = head.toString("latin1", 0, 2) === "#!";
  }

  /** Passes the file on. */
  async *watch(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    let rest = "";
    for await (const chunk of chunks) {
      yield chunk;
      if (!this.#isFull) rest = this.#search(rest + chunk.toString("latin1"));
    }
    this.#search(`${rest}.`);
  }

  /** After the file's end. Throws `TextError` for what it cannot expand. */
  *contents(): Generator<Buffer> {
    for (const run of this.#runs) yield expanded(run);
    if (this.#hasPayload) {
      throw new TextError("a script with an archive; unpack it, or use --exclude");
    }
    if (this.#isFull) throw new TextError(`over ${limits.encodedMiB} MiB of gzip inside base64`);
  }

  get #isFull(): boolean {
    return this.#encodedBytes > limits.encodedMiB * 2 ** 20;
  }

  /** Returns the end of the text that the next chunk may continue. */
  #search(text: string): string {
    this.#hasPayload ||= this.#isScript && payloads.some((start) => text.includes(start));
    for (const { 0: run, index } of text.matchAll(encodedGzip)) {
      if (index + run.length === text.length && run.length <= limits.encodedMiB * 2 ** 20) {
        return run;
      }
      this.#encodedBytes += run.length;
      this.#runs.push(Buffer.from(run.replace(/\s|\\+[nr]?/g, ""), "base64"));
    }
    return text.slice(-5);
  }
}

/** Raw inflation ignores the text that follows the data. Empty for a chance match. */
function expanded(bytes: Buffer): Buffer {
  const start = bytes[3] === 0 ? 10 : bytes.indexOf(0, 10) + 1;
  try {
    return inflateRawSync(bytes.subarray(start), { maxOutputLength: limits.expandedMiB * 2 ** 20 });
  } catch (error) {
    if (!(error instanceof RangeError)) return Buffer.alloc(0);
    throw new TextError(`gzip inside base64 expands to more than ${limits.expandedMiB} MiB`);
  }
}
