// One date for several processes, which a test moves while they run. It needs libfaketime, because
// TLS checks certificates against the system's clock.
import { execFile } from "node:child_process";
import { join } from "node:path";
import { writeWholeFile } from "../../../src/base/whole-file.ts";
import type { Finished } from "../../support/server-machine.ts";

export const dayMs = 86_400_000;

export class Calendar {
  /** A process with these variables follows the calendar. */
  readonly environment: Readonly<Record<string, string>>;
  readonly #file: string;
  #offsetDays = 0;

  constructor(folder: string, library: string) {
    this.#file = join(folder, "date");
    this.environment = {
      PATH: process.env["PATH"] ?? "",
      HOME: folder,
      LD_PRELOAD: library,
      FAKETIME_TIMESTAMP_FILE: this.#file,
      FAKETIME_NO_CACHE: "1",
      FAKETIME_DONT_FAKE_MONOTONIC: "1",
      FAKETIME_DISABLE_SHM: "1",
      NO_FAKE_STAT: "1",
    };
    this.advance(0);
  }

  now(): number {
    return Date.now() + this.#offsetDays * dayMs;
  }

  advance(days: number): void {
    this.#offsetDays += days;
    writeWholeFile(this.#file, `+${this.#offsetDays}d\n`, "everybody");
  }

  run([program = "", ...args]: readonly string[], variables = {}): Promise<Finished> {
    const options = { env: { ...this.environment, ...variables }, cwd: this.environment["HOME"] };
    return new Promise((resolve) => {
      execFile(program, args, options, (error, stdout, stderr) => {
        resolve({ code: error === null ? 0 : Number(error.code ?? -1), stdout, stderr });
      });
    });
  }
}
