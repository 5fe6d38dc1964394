// A machine on which an ordinary user runs `holdfast` in a shell: one loopback address, one home.
import { execFile, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { chownSync, mkdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { variablesIn } from "../../src/base/env-file.ts";
import { accountFor } from "./private-server.ts";
import { eventually, hangMs } from "./waiting.ts";

export interface Finished {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

export class Server {
  readonly child: ChildProcess;
  readonly exited: Promise<unknown>;
  output = "";

  constructor(child: ChildProcess) {
    this.child = child;
    // Its pipes close only when the node, which shares them, has ended too.
    this.exited = once(child, "close");
    for (const stream of [child.stdout, child.stderr]) {
      stream?.setEncoding("utf8").on("data", (text: string) => (this.output += text));
    }
  }

  async printed(pattern: RegExp): Promise<this> {
    await eventually(
      () => {
        if (pattern.test(this.output)) return true;
        if (this.child.exitCode === null) return false;
        throw new Error(`The server exited with ${this.child.exitCode}:\n${this.output}`);
      },
      () => this.output,
    );
    return this;
  }

  ready(): Promise<this> {
    return this.printed(/Holdfast is ready/);
  }

  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<number | null> {
    this.child.kill(signal);
    await eventually(
      () => (this.child.exitCode ?? this.child.signalCode) !== null,
      () => `it stops:\n${this.output}`,
    );
    await this.exited;
    return this.child.exitCode;
  }
}

export class Machine implements AsyncDisposable {
  readonly home: string;
  readonly dataDir: string;
  /** What its shell has exported. */
  readonly environment: Record<string, string>;
  readonly #account = accountFor("nobody");
  readonly #servers: Server[] = [];

  /** Others must be able to enter the folder above `home`, and to read `bin`. */
  constructor(home: string, bin: string) {
    this.home = home;
    this.dataDir = join(home, "holdfast");
    mkdirSync(home);
    if (this.#account !== undefined) chownSync(home, this.#account.uid, this.#account.gid);
    this.environment = {
      HOME: home,
      PATH: [bin, dirname(process.execPath), "/usr/bin", "/bin"].join(":"),
      AWS_EC2_METADATA_DISABLED: "true",
      HOLDFAST_DEV: "1",
    };
  }

  /** Starts a command line that keeps running. */
  start(line: string): Server {
    const server = new Server(
      spawn("sh", ["-c", `exec ${this.#localize(line)}`], { ...this.#options, stdio: "pipe" }),
    );
    this.#servers.push(server);
    return server;
  }

  run(line: string): Promise<Finished> {
    return new Promise((resolve) => {
      execFile(
        "sh",
        ["-c", this.#localize(line)],
        { ...this.#options, timeout: hangMs },
        (error, stdout, stderr) => {
          resolve({ code: error === null ? 0 : Number(error.code ?? -1), stdout, stderr });
        },
      );
    });
  }

  /** The standard output of a command line that must succeed. */
  async output(line: string): Promise<string> {
    const { code, stdout, stderr } = await this.run(line);
    if (code !== 0) throw new Error(`${line} exited with ${code}: ${stderr}`);
    return stdout;
  }

  /** This stands for the manual's /etc/holdfast/keys. With HOLDFAST_DEV, it is the data's. */
  get keyFolder(): string {
    return this.environment["HOLDFAST_DEV"] ? this.dataDir : join(this.home, "keys");
  }

  read(name: string): string {
    const isOfKeys = ["unseal.key", "admin.env", "join-tokens"].includes(name);
    return readFileSync(join(isOfKeys ? this.keyFolder : this.dataDir, name), "utf8");
  }

  /** As `. DIR/admin.env` does. */
  loadAdminEnv(from: Machine = this): void {
    Object.assign(this.environment, variablesIn(from.read("admin.env")));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#servers.map((server) => server.stop("SIGKILL")));
  }

  #localize(line: string): string {
    return line.replaceAll("/etc/holdfast/keys", this.keyFolder);
  }

  get #options() {
    return { ...this.#account, cwd: this.home, env: this.environment };
  }
}
