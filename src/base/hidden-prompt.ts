// A passphrase or a share from the one at the keyboard, without showing it; or from a pipe, a line
// each.
import { createInterface, type Interface } from "node:readline";
import { Writable } from "node:stream";

export class HiddenPrompt implements Disposable {
  readonly #reading: Interface;
  readonly #lines: AsyncIterator<string>;
  #isQuiet = false;

  constructor() {
    const isTerminal = process.stdin.isTTY;
    const output = new Writable({
      write: (chunk: Uint8Array, _encoding, done) => {
        if (!this.#isQuiet) process.stderr.write(chunk);
        done();
      },
    });
    this.#reading = createInterface({ input: process.stdin, output, terminal: isTerminal });
    this.#reading.on("SIGINT", () => {
      process.stderr.write("\n");
      process.exit(130);
    });
    this.#lines = this.#reading[Symbol.asyncIterator]();
  }

  /** What is typed is not shown. Empty when nothing comes. */
  async ask(question: string): Promise<string> {
    return (await this.askVerbatim(question)).trim();
  }

  /** The same, with the white space around it. */
  async askVerbatim(question: string): Promise<string> {
    process.stderr.write(question);
    this.#isQuiet = true;
    const typed = await this.#line();
    this.#isQuiet = false;
    if (process.stdin.isTTY) process.stderr.write("\n");
    return typed;
  }

  async confirm(question: string): Promise<boolean> {
    process.stderr.write(question);
    return (await this.#line()).trim() === "yes";
  }

  [Symbol.dispose](): void {
    this.#reading.close();
  }

  async #line(): Promise<string> {
    const next = await this.#lines.next();
    return next.done === true ? "" : next.value;
  }
}
