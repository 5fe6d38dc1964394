// A node that `holdfast server` runs from its own directory, with any build of the command.
import { spawn } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { readEnvFile } from "../../cluster/local/env-file.ts";
import { commandLine } from "../support/built-executable.ts";
import { Server } from "../support/server-machine.ts";

export interface InitializedNode extends AsyncDisposable {
  /** The variables of its admin.env. A node that joined has none. */
  environment(): Readonly<Record<string, string>>;
}

/** A loopback address that no other test process uses. */
export function ownHost(index = 1): string {
  return `127.${1 + (process.pid % 250)}.${Math.floor(process.pid / 250) % 250}.${200 + index}`;
}

/** Runs `holdfast server ARGS --data-dir DIRECTORY`, and resolves when the node is ready. */
export async function startNode(
  cli: string,
  directory: string,
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<InitializedNode> {
  const all = ["server", ...args, "--data-dir", directory];
  const server = new Server(
    spawn(...commandLine(cli, all), { env: { HOLDFAST_DEV: "1", ...env } }),
  );
  await server.ready().catch(async (error: unknown) => {
    await server.stop();
    throw error;
  });
  return {
    environment: () => readEnvFile(join(directory, "admin.env")),
    async [Symbol.asyncDispose]() {
      await server.stop();
    },
  };
}

/** As `startNode`, but the node may call an identity provider on loopback. */
export async function startNodeForProvider(
  ...start: Parameters<typeof startNode>
): Promise<InitializedNode> {
  const config = join(start[1], "config.json");
  if (!existsSync(config)) await (await startNode(...start))[Symbol.asyncDispose]();
  const stored = JSON.parse(readFileSync(config, "utf8")) as object;
  writeFileSync(config, JSON.stringify({ ...stored, rotation: { plainOnLoopback: true } }));
  return startNode(...start);
}
