// A shell in which a test types commands, as a user would.
import assert from "node:assert/strict";
import { homedir } from "node:os";
import { delimiter } from "node:path";
import { Background } from "../cli/background.ts";

/** Without the folders that `npm test` adds, which would supply what a fresh clone lacks. */
export const usersPath = (process.env["PATH"] ?? "")
  .split(delimiter)
  .filter((folder) => !folder.includes("node_modules"))
  .join(delimiter);

/** npm's registry and proxy settings stay. Variables that name a project or a cluster do not. */
const inherited = Object.entries(process.env).filter(
  ([name]) =>
    !/^(?:AWS_|HOLDFAST_|INIT_CWD|NODE_V8_COVERAGE|npm_(?!config_)|npm_config_.*(?:prefix|loglevel))/.test(
      name,
    ),
);

export class Terminal {
  readonly #folder: string;
  readonly #environment: object;
  readonly #running = new Set<Background>();

  constructor(folder: string, variables: object = {}) {
    this.#folder = folder;
    this.#environment = {
      ...Object.fromEntries(inherited),
      HOME: homedir(),
      PATH: usersPath,
      AWS_EC2_METADATA_DISABLED: "true",
      ...variables,
    };
  }

  /** Returns all that the command printed. Fails unless it exits with 0. */
  async type(command: string): Promise<string> {
    const shell = this.#spawn(command);
    assert.equal(await shell.ending, 0, `$ ${command}\n${shell.stdout}`);
    return shell.stdout;
  }

  /** For a command that keeps running. Returns once it has printed `ready`. */
  async start(command: string, ready: string): Promise<Background> {
    const shell = this.#spawn(command);
    await new Promise((resolve) => {
      shell.process.stdout.on("data", () => {
        if (shell.stdout.includes(ready)) resolve(undefined);
      });
      void shell.ending.then(resolve);
    });
    assert.ok(shell.stdout.includes(ready), `$ ${command}\n${shell.stdout}`);
    return shell;
  }

  /** Presses Ctrl-C, which signals every process of a command, and waits until they have ended. */
  async interrupt(): Promise<void> {
    for (const shell of this.#running) {
      if (shell.process.pid !== undefined) process.kill(-shell.process.pid, "SIGINT");
      await shell.ending;
    }
  }

  #spawn(command: string): Background {
    const words = ["bash", "-eo", "pipefail", "-c", `exec 2>&1 </dev/null\n${command}`];
    const shell = new Background(words, this.#environment, this.#folder);
    this.#running.add(shell);
    shell.process.once("exit", () => this.#running.delete(shell));
    return shell;
  }
}
