// One real node, as `holdfast server dev` runs it, with a client.
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { findFreePorts } from "../../cluster/local/free-ports.ts";
import { variablesIn } from "../../src/base/env-file.ts";
import { HoldfastClient, optionsFromEnvironment } from "../../src/client/client.ts";
import { Server } from "../support/server-machine.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { baseEnvironment, holdfastProgram } from "./run-holdfast.ts";

export interface DevNode extends AsyncDisposable {
  /** For the test's own files too. */
  readonly folder: string;
  readonly environment: Readonly<Record<string, string>>;
  readonly client: HoldfastClient;
}

export async function startDevNode(): Promise<DevNode> {
  const folder = await temporaryFolder();
  const dataDir = join(folder.path, "node");
  const address = `127.0.0.1:${await fourFreePorts()}`;
  const args = ["server", "dev", "--data-dir", dataDir, "--advertise", address, "-o", "json"];
  const server = new Server(
    spawn(process.execPath, [holdfastProgram, ...args], { env: baseEnvironment }),
  );
  await server.printed(/^\{"Ready":true,/m);
  const environment = variablesIn(readFileSync(join(dataDir, "admin.env"), "utf8"));
  const client = new HoldfastClient(optionsFromEnvironment(environment));
  return {
    folder: folder.path,
    environment,
    client,
    async [Symbol.asyncDispose]() {
      client.close();
      await server.stop();
      await folder[Symbol.asyncDispose]();
    },
  };
}

/** The first of four consecutive ports. */
export async function fourFreePorts(): Promise<number> {
  for (;;) {
    const [first = 0, , , last] = await findFreePorts(4);
    if (last === first + 3) return first;
  }
}
