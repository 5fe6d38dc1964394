// A long-running program without a controlling terminal, as a service manager starts it.
import { spawn, type ChildProcessWithoutNullStreams } from "node:child_process";
import { once } from "node:events";
import { holdfastProgram } from "./run-holdfast.ts";
import { eventually } from "../support/waiting.ts";

export const holdfast = [process.execPath, holdfastProgram];

export class Background implements AsyncDisposable {
  stdout = "";
  stderr = "";
  readonly process: ChildProcessWithoutNullStreams;
  /** The exit code, or the signal that ended it. */
  readonly ending: Promise<unknown>;

  constructor([program = "", ...args]: readonly string[], environment: object, cwd: string) {
    const env = { PATH: process.env["PATH"], HOME: cwd, ...environment };
    this.process = spawn(program, args, { env, cwd, detached: true });
    this.process.stdout.setEncoding("utf8").on("data", (text: string) => (this.stdout += text));
    this.process.stderr.setEncoding("utf8").on("data", (text: string) => (this.stderr += text));
    this.ending = once(this.process, "close").then(([code, signal]: unknown[]) => code ?? signal);
  }

  async prints(pattern: RegExp): Promise<void> {
    await eventually(
      () => pattern.test(this.stdout) || pattern.test(this.stderr),
      () => `${pattern.source} in:\n${this.stdout}\n${this.stderr}`,
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.process.kill();
    const timer = setTimeout(() => this.process.kill("SIGKILL"), 10_000);
    await this.ending;
    clearTimeout(timer);
  }
}
