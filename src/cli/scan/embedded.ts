// Compressed data that does not begin at a file's first byte: gzip inside base64, as cloud-init and
// Helm write it, and the archive behind the script of an installer or an executable jar.
import { inflateRawSync } from "node:zlib";
import { TextError } from "../../base/text-file.ts";

/** For one file. Listed in docs/reference/limits.md. */
const limits = { encodedMiB: 16, expandedMiB: 64 };
/**
 * A gzip header in base64, and its `H4sI` in base64 again, as in a Helm release, at each of three
 * offsets. Lines may be wrapped, and characters escaped.
 */
const encodedGzip = /(H4sI[AC]|SDRzSU[E-HM-P]|g0c0l[BD]|INHNJQ[U-Zw-z])[\w+/\s\\%-]*/g;
const endOfRun = /[^\w+/\s\\%-]/;
/** By the first character of such a match: what completes its group of four. */
const leads: Readonly<Record<string, string>> = { g: "AE", I: "AAB" };
const escape = /(?:%|\\+u00)([\da-f]{2})/gi;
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
      if (this.#isFull) continue;
      const text = chunk.toString("latin1");
      // Searching an open run again with each chunk would take quadratic time.
      const continues = rest.length > 8 && rest.length <= limits.encodedMiB * 2 ** 20;
      rest = continues && !endOfRun.test(text) ? rest + text : this.#search(rest + text);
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
  #search(raw: string): string {
    this.#hasPayload ||= this.#isScript && payloads.some((start) => raw.includes(start));
    const isUtf16 = raw.includes("H\x004\0s\0I");
    const text = isUtf16 ? raw.replaceAll("\0", "") : raw;
    for (const { 0: run, index } of text.matchAll(encodedGzip)) {
      const isOpen = index + run.length === text.length;
      if (isOpen && run.length <= limits.encodedMiB * 2 ** 20) return run;
      this.#encodedBytes += run.length;
      for (const each of run.split(/\s(?=H4sI[AC])/)) this.#add(each);
    }
    return text.slice(-8);
  }

  #add(run: string): void {
    const text = run
      .replace(escape, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)))
      .replace(/\s|\\+[nr]?/g, "");
    const bytes = Buffer.from((leads[run.charAt(0)] ?? "") + text, "base64");
    if (run.startsWith("H")) this.#runs.push(bytes);
    else this.#search(`${bytes.toString("latin1")}.`);
  }
}

/** Raw inflation ignores the text that follows the data. */
function expanded(bytes: Buffer): Buffer {
  const start = bytes[3] === 0 ? 10 : bytes.indexOf(0, 10) + 1;
  try {
    return inflateRawSync(bytes.subarray(start), { maxOutputLength: limits.expandedMiB * 2 ** 20 });
  } catch (error) {
    // A chance match has other extra flags, and an example in a manual is short.
    if (bytes.length < 64 || ![0, 2, 4].includes(bytes[8] ?? 0)) return Buffer.alloc(0);
    const problem =
      error instanceof RangeError ? `expands to more than ${limits.expandedMiB} MiB` : "is damaged";
    throw new TextError(`gzip inside base64 ${problem}`);
  }
}
