// The examples of docs/guides/grpc.md, against three real nodes behind one host name.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, describe, it } from "mocha";
import { ampleLimits } from "../../cluster/local/ample-limits.ts";
import type { HoldfastClient } from "../../src/client/client.ts";
import { storeAll } from "../support/defined-environment.ts";
import type { Machine, Server } from "../support/server-machine.ts";
import { eventually } from "../support/waiting.ts";
import { clientOf, init, useMachines } from "../system/server-machines.ts";
import {
  buildProject,
  Example,
  hostName,
  languages,
  requireTools,
  shell,
  type Project,
} from "./grpc-programs.ts";

interface Node {
  readonly on: Machine;
  readonly line: string;
  server: Server;
}

describe("the gRPC examples in Go, Python and Java", () => {
  const { machine, pathOf, region } = useMachines();
  let projects: Project[];

  before(async function () {
    requireTools(this);
    projects = await Promise.all(languages.map((each) => buildProject(each, pathOf(each))));
  });

  async function startNode(command: string): Promise<Node> {
    const on = machine();
    const line = `${command} --host-name ${hostName}`;
    await (await on.start(line).ready()).stop();
    const config = { ...(JSON.parse(on.read("config.json")) as object), limits: ampleLimits };
    writeFileSync(join(on.dataDir, "config.json"), JSON.stringify(config));
    return { on, line, server: await on.start(line).ready() };
  }

  async function startExamples(admin: Machine, machines: readonly Machine[]): Promise<Examples> {
    using client = clientOf(admin);
    await storeAll(client, { "common/PORT": "s3cret" });
    for (const language of languages) {
      await storeAll(client, { [`${language}/.environment`]: { include: ["common/"] } });
    }
    writeFileSync(pathOf("ca.pem"), admin.read("tls/ca.pem"));
    const variables = {
      HOLDFAST_TOKEN: admin.environment["HOLDFAST_TOKEN"],
      HOLDFAST_CA_FILE: pathOf("ca.pem"),
      HOLDFAST_ENDPOINT: `${hostName}:7400`,
    };
    return new Examples(projects.map((each) => new Example(each, machines.map(hostOf), variables)));
  }

  it("leave Python's own google.rpc importable", async () => {
    const project = projects.find(({ language }) => language === "Python");
    assert.ok(project !== undefined);
    await shell(
      project,
      "python -c 'import example; from google.rpc.error_details_pb2 import Help; import grpc_status.rpc_status'",
    );
  });

  it("fail no call, repeat no write and miss no change while leaders die or hang", async () => {
    const first = await startNode(init);
    const admin = first.on;
    const nodes = [first];
    for (const token of admin.read("join-tokens").trim().split("\n")) {
      nodes.push(await startNode(`holdfast server join ${token}`));
    }
    const machines = nodes.map(({ on }) => on);
    admin.loadAdminEnv();
    admin.environment["HOLDFAST_ENDPOINT"] = machines.map((on) => `${hostOf(on)}:7400`).join();
    using client = clientOf(admin);
    await using examples = await startExamples(admin, machines);
    await examples.until((each) => each.lines("read")[1] === "1 variables");
    const position = await currentPosition(client);
    const makeLeader = (at: number) =>
      eventually(
        async () => (await admin.run(`holdfast cluster transfer eu-west-1-n${at + 1}`)).code === 0,
      );
    // Only a voter can lead, so afterwards the region can lose a node.
    for (const at of [1, 2]) await makeLeader(at);

    // Each node dies once, so every Watch loses the node that serves it.
    for (const [at, node] of nodes.entries()) {
      await makeLeader(at);
      await examples.writeAcross(() => process.kill(pidOf(node.server), "SIGKILL"));
      await node.server.stop("SIGKILL");
      node.server = await node.on.start(node.line).ready();
    }
    await makeLeader(0);
    {
      using frozen = freezer(first.server);
      await examples.writeAcross(frozen.freeze);
    }

    for (const example of examples.all) {
      assert.notDeepEqual(example.lines("resuming"), []);
      assert.doesNotMatch(example.output, /^failed to read|s3cret/m);
      // A repeated write would be a version that the example does not know.
      const changes = await changesSince(client, example.folder, position);
      assert.deepEqual(
        example.lines("wrote"),
        changes.map(({ version }) => version),
      );
      assert.deepEqual(
        example.lines("changed"),
        changes.map(({ event }) => event),
      );
      example.child.stdin?.end();
      await example.exited;
      assert.equal(example.child.exitCode, 0, example.output);
    }
  });

  it("read once for a batch of changes, and once more at the next heartbeat", async () => {
    const { first } = await region(`--host-name ${hostName}`);
    await using examples = await startExamples(first, [first]);
    // An example reads at its start, and for each of its first two streams.
    await examples.until((each) => each.lines("read").length === 3);
    using client = clientOf(first);

    await storeAll(
      client,
      Object.fromEntries(Array.from("ABCDEFGHI", (key) => [`common/${key}`, "s3cret"])),
    );

    await examples.until(
      (each) => each.lines("changed").length === 9 && each.lines("read").length >= 5,
    );
    for (const each of examples.all) {
      assert.deepEqual(each.lines("read").slice(3), ["10 variables", "10 variables"]);
    }
  });

  it("leave a silent node, and start over when their position is lost", async () => {
    const { first, server } = await region(`--host-name ${hostName}`);
    await using examples = await startExamples(first, [first]);
    await examples.until((each) => each.lines("read")[1] === "1 variables");
    await first.output("holdfast backup create region.hfb");
    await first.output("printf s3cret | holdfast secret create common/HOST --value-stdin");
    await examples.until((each) => each.lines("read").at(-1) === "2 variables");

    {
      using frozen = freezer(server);
      frozen.freeze();
      await examples.until((each) => each.lines("resuming").length > 0);
    }
    // A position is too old only after 100,000 writes. A restore invalidates it at once.
    await server.stop("SIGKILL");
    const restore = "holdfast server restore region.hfb --key-file holdfast/unseal.key";
    await first.start(`${restore} --data-dir restored`).ready();

    await examples.until((each) => each.lines("read").at(-1) === "1 variables");
    for (const { output } of examples.all) assert.match(output, /after position_elsewhere/);

    const variables = {
      HOLDFAST_TOKEN: "wrong",
      HOLDFAST_CA_FILE: pathOf("ca.pem"),
      HOLDFAST_ENDPOINT: `${hostName}:7400`,
    };
    await using denied = new Examples(
      projects.map((each) => new Example(each, [hostOf(first)], variables)),
    );
    await Promise.all(denied.all.map(({ exited }) => exited));
    assert.deepEqual(
      denied.all.map(({ child }) => child.exitCode),
      [1, 1, 1],
    );
  });
});

class Examples implements AsyncDisposable {
  readonly all: readonly Example[];

  constructor(all: readonly Example[]) {
    this.all = all;
  }

  async until(holds: (example: Example) => boolean): Promise<void> {
    const outputs = () =>
      this.all.map((each) => `${each.folder}\n${each.output.slice(-1_500)}`).join("\n");
    await eventually(() => {
      assert.ok(
        this.all.every(({ child }) => child.exitCode === null),
        outputs(),
      );
      return this.all.every(holds);
    }, outputs);
  }

  /** Every example writes without a pause from before the fault until after it. */
  async writeAcross(fault: () => void): Promise<void> {
    for (const each of this.all) each.keepWriting();
    const goals = new Map(this.all.map((each) => [each, each.sent]));
    await this.until((each) => each.lines("wrote").length >= (goals.get(each) ?? 0));
    fault();
    for (const each of this.all) {
      each.stopWriting();
      // Round robin would send one of these to each node.
      for (let more = 0; more < 3; more += 1) each.write();
    }
    await this.until((each) =>
      ["wrote", "changed"].every((word) => each.lines(word).length >= each.sent),
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.all.map((each) => each.stop("SIGKILL")));
  }
}

function hostOf(on: Machine): string {
  return on.environment["HOLDFAST_ADVERTISE"] ?? "";
}

/** The node's own process, which may be a child of the command's. */
function pidOf({ child: { pid } }: Server): number {
  assert.ok(pid !== undefined);
  return Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8")) || pid;
}

function freezer(server: Server): Disposable & { readonly freeze: () => void } {
  const pid = pidOf(server);
  return {
    freeze: () => process.kill(pid, "SIGSTOP"),
    [Symbol.dispose]: () => process.kill(pid, "SIGCONT"),
  };
}

async function currentPosition(client: HoldfastClient): Promise<string | undefined> {
  for await (const { heartbeat } of client.watch()) {
    if (heartbeat !== undefined) return heartbeat.position;
  }
  throw new Error("The Watch ended without a heartbeat.");
}

/** What the region itself has recorded, in the words of the examples. */
async function changesSince(client: HoldfastClient, folder: string, position: string | undefined) {
  const changes: { event: string; version: string }[] = [];
  for await (const { event, heartbeat } of client.watch({ namePrefixes: [folder], position })) {
    if (heartbeat?.staleMs !== undefined) break;
    if (event === undefined) continue;
    const [current] =
      Object.entries(event.versionIdsToStages).find(([, stages]) =>
        JSON.stringify(stages).includes("AWSCURRENT"),
      ) ?? [];
    changes.push({ event: `${event.name} ${event.position}`, version: `${event.name} ${current}` });
  }
  return changes;
}
