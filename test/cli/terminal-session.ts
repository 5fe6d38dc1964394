// A program in a real pseudo-terminal, which a test types into and watches.
import { spawn, type ChildProcessWithoutNullStreams } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { stripVTControlCharacters } from "node:util";
import { baseEnvironment, holdfastProgram, inTerminal } from "./run-holdfast.ts";
import { eventually } from "../support/waiting.ts";

type Environment = Readonly<Record<string, string>>;

export class TerminalSession implements AsyncDisposable {
  /** Everything that the terminal received, escape sequences included. */
  raw = "";
  readonly exitCode: Promise<unknown>;
  readonly #child: ChildProcessWithoutNullStreams;
  #seen = 0;

  constructor(command: readonly string[], environment: Environment, cwd?: string) {
    const sized = ["sh", "-c", 'stty cols 200 rows 50; exec "$@"', "sh", ...command];
    this.#child = spawn("python3", ["-c", inTerminal, ...sized], {
      env: { ...baseEnvironment, TERM: "xterm", ...environment },
      cwd,
    });
    this.#child.stdout.setEncoding("utf8").on("data", (text: string) => (this.raw += text));
    this.exitCode = once(this.#child, "close").then(([code]: unknown[]) => code);
  }

  static holdfast(line: string, environment: Environment): TerminalSession {
    const command = [process.execPath, holdfastProgram, ...line.split(" ")];
    return new TerminalSession(command, environment);
  }

  get text(): string {
    return stripVTControlCharacters(this.raw).replaceAll("\r", "");
  }

  /** The program's arguments, as the process list shows them. */
  get commandLine(): string {
    const { pid = 0 } = this.#child;
    const program = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim();
    return readFileSync(`/proc/${program}/cmdline`, "utf8");
  }

  type(keys: string): void {
    this.#child.stdin.write(keys);
  }

  /** Waits for a match after the previous one. */
  async shows(pattern: RegExp): Promise<void> {
    const find = (): boolean => {
      const match = pattern.exec(this.text.slice(this.#seen));
      if (match !== null) this.#seen += match.index + match[0].length;
      return match !== null;
    };
    await eventually(find, () => `${pattern.source} in:\n${this.text.slice(this.#seen)}`);
  }

  /** Closing the terminal hangs up on the program. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill();
    await this.exitCode;
  }
}
