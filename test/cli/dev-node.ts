// A whole node in the test's process, set up as `holdfast server dev` does it, with a client.
// It shares the event loop, so a test must not call it from `spawnSync`.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { findFreePorts } from "../../cluster/local/free-ports.ts";
import { variablesIn } from "../../src/base/env-file.ts";
import { HoldfastClient, optionsFromEnvironment } from "../../src/client/client.ts";
// Its library defines globals, which mocha would report as a leak if it loaded during a test.
import "../../src/core/crypto/certificate-authority.ts";
import { startNode, type RunningNode } from "../../src/node/assembly.ts";
import { loadConfiguration } from "../../src/node/config/config.ts";
import { nodeDirectory } from "../../src/node/config/node-directory.ts";
import { bringUp } from "../../src/node/launch/bring-up.ts";
import { prepareDirectory } from "../../src/node/launch/prepare.ts";
import type { NodeHost } from "../../src/node/node-context.ts";
import type { MovableClock } from "../support/movable-clock.ts";
import { quietHost } from "../support/node-host.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { runHoldfast } from "./run-holdfast.ts";
import { hangMs } from "../support/waiting.ts";
import type { RestoreOrder } from "../../src/contract/local/launch-order.ts";

export interface DevNode extends AsyncDisposable {
  /** For the test's own files too. */
  readonly folder: string;
  readonly environment: Readonly<Record<string, string>>;
  readonly client: HoldfastClient;
  readonly services: RunningNode["services"];
  /** Runs a command that must succeed, as the administrator, and returns its output. */
  holdfast(line: string): Promise<string>;
  /** Like `holdfast`, for a check that may have findings, but must be complete. */
  checked(line: string): Promise<string>;
  /** Creates a user, and returns a client with its token, which is closed with the node. */
  user(name: string): Promise<HoldfastClient>;
}

interface Choices {
  readonly clock?: MovableClock;
  readonly log?: NodeHost["log"];
  readonly region?: string;
  readonly host?: string;
  readonly settings?: object;
  /** The first of its four ports. */
  readonly port?: number;
  readonly features?: Parameters<typeof startNode>[2];
  /** Starts as `holdfast server restore` does. */
  readonly restore?: Pick<RestoreOrder, "file" | "unsealFile" | "newKeys">;
}

/** At the default rate, a file whose every test stores a batch would spend its time waiting. */
const limits = { requestsPerSecond: { batchChange: 1_000 } };

export async function startDevNode({
  clock,
  log = quietHost.log,
  region,
  host = "127.0.0.1",
  port,
  settings,
  features,
  restore,
}: Choices = {}): Promise<DevNode> {
  const folder = await temporaryFolder();
  const dataDir = join(folder.path, "node");
  const advertise = { host, port: port ?? (await fourFreePorts()) };
  const flags = { dataDir, region, advertise, dev: true };
  const order = restore
    ? ({ kind: "restore", ...flags, ...restore } as const)
    : ({ kind: "dev", ...flags } as const);
  const directory = nodeDirectory(dataDir);
  const report = () => undefined;
  await prepareDirectory(order, directory, report);
  const written = JSON.parse(readFileSync(directory.config, "utf8")) as object;
  writeFileSync(directory.config, JSON.stringify({ ...written, limits, ...settings }));
  const configuration = loadConfiguration(directory.config);
  const node = await startNode(
    configuration,
    {
      ...quietHost,
      log,
      ...(clock && { clock, later: clock.later }),
    },
    features,
  );
  await bringUp({ order, directory, configuration, node, report });
  const environment = variablesIn(readFileSync(join(dataDir, "admin.env"), "utf8"));
  const options = { ...optionsFromEnvironment(environment), deadlineMs: hangMs };
  const client = new HoldfastClient(options);
  const clients = [client];
  let closing: Promise<void> | undefined;
  return {
    folder: folder.path,
    environment,
    client,
    services: node.services,
    async holdfast(line) {
      const { exitCode, stdout, stderr } = await runHoldfast(line.split(" "), { environment });
      assert.equal(exitCode, 0, stdout + stderr);
      return stdout;
    },
    async checked(line) {
      const { stdout, stderr } = await runHoldfast(line.split(" "), { environment });
      assert.notEqual(stdout, "", stderr);
      assert.doesNotMatch(stdout + stderr, /incomplete/i);
      return stdout;
    },
    async user(name) {
      const principal = `user/${name}`;
      await client.createPrincipal({ principal });
      const { token = "" } = await client.createToken({ principal });
      const own = new HoldfastClient({ ...options, token });
      clients.push(own);
      return own;
    },
    async [Symbol.asyncDispose]() {
      for (const each of clients) each.close();
      await (closing ??= node.close(0));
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
