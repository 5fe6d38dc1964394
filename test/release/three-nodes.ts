// A region that is set up with `holdfast server init` and `join`, as the manual says. Each node
// can run any build of the command.
import { spawn } from "node:child_process";
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { readEnvFile } from "../../cluster/local/env-file.ts";
import { commandLine } from "../support/built-executable.ts";
import { Server } from "../support/server-machine.ts";
import { temporaryFolder, type TemporaryFolder } from "../support/temporary-folder.ts";
import { until } from "../support/waiting.ts";
import { ownHost } from "./initialized-node.ts";
import { primaryRegion, runCli } from "./observations.ts";

export class ThreeNodes implements AsyncDisposable {
  readonly #folder: TemporaryFolder;
  readonly #servers = new Map<number, Server>();

  private constructor(folder: TemporaryFolder) {
    this.#folder = folder;
  }

  /** Resolves when nodes 1, 2 and 3 are voters. */
  static async found(cli: string): Promise<ThreeNodes> {
    await using stack = new AsyncDisposableStack();
    const nodes = stack.use(new ThreeNodes(await temporaryFolder()));
    await nodes.start(1, cli).ready();
    const tokens = readFileSync(join(nodes.directory(1), "join-tokens"), "utf8").split("\n");
    await Promise.all([2, 3].map((index) => nodes.start(index, cli, tokens[index - 2]).ready()));
    await until("there are three voters", async () => {
      const members = await runCli(cli, ["cluster", "members"], nodes.environment([1]));
      return JSON.stringify(members).match(/"Standing":"voter"/g)?.length === 3;
    });
    stack.move();
    return nodes;
  }

  directory(index: number): string {
    return join(this.#folder.path, `n${index}`);
  }

  argumentsOf(index: number, token?: string): string[] {
    const start = index === 1 ? ["init", "--region", primaryRegion] : ["join", token ?? []].flat();
    return [...start, "--advertise", ownHost(30 + index), "--data-dir", this.directory(index)];
  }

  /** The administrator's variables, with these nodes as the endpoints. */
  environment(indexes: readonly number[]): Readonly<Record<string, string>> {
    const HOLDFAST_ENDPOINT = indexes.map((index) => `${ownHost(30 + index)}:7400`).join(",");
    return { ...readEnvFile(join(this.directory(1), "admin.env")), HOLDFAST_ENDPOINT };
  }

  start(index: number, cli: string, token?: string): Server {
    const args = ["server", ...this.argumentsOf(index, token)];
    const server = new Server(spawn(...commandLine(cli, args), { env: { HOLDFAST_DEV: "1" } }));
    this.#servers.set(index, server);
    return server;
  }

  server(index: number): Server {
    return this.#servers.get(index) ?? assert.fail(`node ${index} has not started`);
  }

  async stop(index: number): Promise<void> {
    await this.server(index).stop();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#servers.keys()].map((index) => this.stop(index)));
    await this.#folder[Symbol.asyncDispose]();
  }
}
