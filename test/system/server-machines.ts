// Machines with the installed package, for the tests of `holdfast server`.
import assert from "node:assert/strict";
import { chmodSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach, before } from "mocha";
import { HoldfastClient } from "../../src/client/client.ts";
import { optionsFromEnvironment } from "../../src/client/environment.ts";
import { installedFromTarball } from "../support/installed-package.ts";
import { Machine, type Server } from "../support/server-machine.ts";
import { temporaryFolder, type TemporaryFolder } from "../support/temporary-folder.ts";
import { eventually } from "../support/waiting.ts";

interface JoinedNode {
  readonly machine: Machine;
  readonly server: Server;
}

export const init = "holdfast server init --region eu-west-1";
export const store = "printf s3cret | holdfast secret create kept --value-stdin";
export const clientOf = (on: Machine) => new HoldfastClient(optionsFromEnvironment(on.environment));

export async function fails(
  on: Machine,
  line: string,
  sentence: RegExp,
  exitCode = 78,
): Promise<void> {
  const { code, stdout, stderr } = await on.run(line);
  assert.match(stderr, sentence);
  assert.match(stderr, /^[^\n]+\n$/);
  assert.deepEqual([code, stdout], [exitCode, ""]);
}

/** Call it in a `describe`. Its machines stop after each test. */
export function useMachines() {
  let bin: string;
  let folder: TemporaryFolder;
  let machines: Machine[] = [];
  let hosts = 0;

  before(async () => {
    ({ bin } = await installedFromTarball());
    folder = await temporaryFolder();
    chmodSync(folder.path, 0o755);
  });

  afterEach(async () => {
    for (const each of machines) await each[Symbol.asyncDispose]();
    machines = [];
  });

  after(() => folder[Symbol.asyncDispose]());

  /** A loopback address that no other test process uses. */
  function newHost(): string {
    hosts += 1;
    return `127.${1 + (process.pid % 250)}.${Math.floor(process.pid / 250) % 250}.${hosts}`;
  }

  function machine(commands = bin): Machine {
    const host = newHost();
    const created = new Machine(join(folder.path, host), commands);
    Object.assign(created.environment, { HOLDFAST_ADVERTISE: host, HOLDFAST_DATA_DIR: "holdfast" });
    machines.push(created);
    return created;
  }

  async function region(flags = ""): Promise<{ first: Machine; server: Server }> {
    const first = machine();
    const server = await first.start(`${init} ${flags}`).ready();
    first.loadAdminEnv();
    await first.output(store);
    return { first, server };
  }

  /** Adds n2 and n3 to the region of `first`, and waits until they vote. */
  async function joinTwo(first: Machine): Promise<[JoinedNode, JoinedNode]> {
    const tokens = first.read("join-tokens").split("\n");
    const joinWith = async (token: string | undefined): Promise<JoinedNode> => {
      const joining = machine();
      const server = await joining.start(`holdfast server join ${String(token)}`).ready();
      return { machine: joining, server };
    };
    const joined = await Promise.all([joinWith(tokens[0]), joinWith(tokens[1])]);
    using client = clientOf(first);
    await eventually(async () => {
      const { members } = await client.listMembers();
      return members.every(({ standing }) => standing === "voter");
    });
    return joined;
  }

  return { machine, newHost, region, joinTwo, pathOf: (name: string) => join(folder.path, name) };
}
