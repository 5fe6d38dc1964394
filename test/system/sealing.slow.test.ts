// One node whose region's keys are opened by people, from its founding to a power cycle: a process
// of its own, and the command line as they use it.
import assert from "node:assert/strict";
import { spawn, type ChildProcess } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { status } from "@grpc/grpc-js";
import { after, before, describe, it } from "mocha";
import { packageFolder } from "../../src/base/package-folder.ts";
import { administratorOf, mintCredentials } from "../../cluster/local/credentials.ts";
import { findFreePorts } from "../../cluster/local/free-ports.ts";
import { nodeSocketOf } from "../../src/contract/local/node-order.ts";
import { runHoldfast, type Run } from "../cli/run-holdfast.ts";
import { writeConfiguration } from "../conformance/one-node-region.ts";
import { folderInMemory, type TemporaryFolder } from "../support/temporary-folder.ts";
import { loopbackCertificate } from "../support/test-certificates.ts";
import { httpsCall } from "./https-status.ts";
import { PlainClient, type Reply } from "./plain-client.ts";
import { until } from "../support/waiting.ts";

/** Everything in the files of a folder. */
function textIn(directory: string): string {
  const names = readdirSync(directory).filter((name) => statSync(join(directory, name)).isFile());
  return names.map((name) => readFileSync(join(directory, name), "utf8")).join("\n");
}

const program = join(packageFolder(), "dist/src/server/main.js");
const secretId = "db";
const secretString = "hunter2-hunter2";

describe("a region whose keys people open", () => {
  let folder: TemporaryFolder;
  let config: string;
  let node: ChildProcess | undefined;
  let client: PlainClient;
  let stranger: PlainClient;
  let https: { readonly port: number; readonly ca: string };
  let shares: readonly string[] = [];

  before(async () => {
    folder = await folderInMemory();
    const [grpc, web, peer] = (await findFreePorts(3)).map((port) => `127.0.0.1:${String(port)}`);
    assert.ok(grpc !== undefined && web !== undefined && peer !== undefined);
    const credentials = mintCredentials("administrator");
    const tls = await loopbackCertificate();
    config = await writeConfiguration(folder.path, {
      listen: { grpc, https: web, peer },
      tls,
      administrator: administratorOf(credentials),
      unseal: [{ kind: "by_hand" }],
    });
    client = new PlainClient(grpc, { ca: tls.cert, token: credentials.token });
    stranger = new PlainClient(grpc, { ca: tls.cert, token: "hft_nobody" });
    https = { port: Number(web.split(":")[1]), ca: tls.cert };
    await start();
  });

  after(async () => {
    client[Symbol.dispose]();
    stranger[Symbol.dispose]();
    await kill();
    await folder[Symbol.asyncDispose]();
  });

  async function start(): Promise<void> {
    node = spawn(process.execPath, [program, "--config", config], {
      stdio: "inherit",
      env: { PATH: process.env["PATH"] },
    });
    await until("the node leads", async () => {
      const answer = await client.call("Status", {}, 1_000).catch((): Reply => ({}));
      return answer["role"] === "leader";
    });
  }

  async function kill(): Promise<void> {
    if (node?.exitCode !== null || node.signalCode !== null) return;
    const ended = once(node, "exit");
    node.kill("SIGKILL");
    await ended;
  }

  async function holdfast(words: readonly string[], stdin?: string): Promise<Run> {
    return runHoldfast([...words, "--config", config, "--output", "json"], { stdin });
  }

  function read(): Promise<Reply> {
    return client.call("GetSecretValue", { secretId });
  }

  async function assertSealed(): Promise<void> {
    for (const [method, request] of [
      ["GetSecretValue", { secretId }],
      ["ListSecrets", {}],
      ["ListMembers", {}],
    ] as const) {
      await assert.rejects(client.call(method, request), {
        code: status.UNAVAILABLE,
        details: "This node is sealed. Unseal it, or send the request to another node.",
      });
    }
    // Who asks is not even looked at.
    await assert.rejects(stranger.call("GetSecretValue", { secretId }), {
      code: status.UNAVAILABLE,
    });
    assert.deepEqual(
      await Promise.all(["/", "/healthz", "/readyz"].map((path) => httpsCall(https, path))),
      [503, 200, 503],
    );
  }

  async function unseal(): Promise<void> {
    const run = await holdfast(
      ["unseal", "--file", "-"],
      `${shares[2] ?? ""}\n${shares[0] ?? ""}\n`,
    );
    assert.equal(run.exitCode, 0, run.stderr);
    assert.match(run.stdout, /"Sealed": false/);
  }

  it("answers nobody before it has keys, and shows once what opens them", async () => {
    await assertSealed();
    assert.equal(statSync(nodeSocketOf(join(folder.path, "rows"))).mode & 0o777, 0o600);

    const run = await holdfast(["cluster", "init", "--shares", "3", "--threshold", "2", "--yes"]);

    assert.equal(run.exitCode, 0, run.stderr);
    shares = (JSON.parse(run.stdout) as { readonly Shares: readonly string[] }).Shares;
    assert.equal(shares.length, 3);
    const clientRequestToken = randomUUID();
    await client.call("CreateSecret", { name: secretId, secretString, clientRequestToken });
    assert.equal((await read())["secretString"], secretString);
  });

  it("reads nothing any more once it is sealed, and is opened again by two of three", async () => {
    const { exitCode, stdout } = await holdfast(["seal"]);
    await assert.rejects(read(), { code: status.UNAVAILABLE });
    assert.equal(exitCode, 0);
    assert.match(stdout, /"Sealed": true/);
    await assertSealed();

    await unseal();

    assert.equal((await read())["secretString"], secretString);
  });

  it("comes back from a power cycle sealed, and has everything once it is opened", async () => {
    await kill();
    await start();
    await assertSealed();
    const one = await holdfast(["unseal", "--file", "-"], `${shares[1] ?? ""}\n`);
    assert.match(one.stdout, /"SharesGiven": 1/);
    await assertSealed();

    await unseal();

    assert.equal((await read())["secretString"], secretString);
    const trail = textIn(join(folder.path, "rows-audit"));
    assert.ok(trail.includes('"OperateNode"') && trail.includes('"prepare_seal"'));
    assert.ok(shares.every((share) => !trail.includes(share)));
  });

  it("needs no hands any more once its keys are under a key file", async () => {
    const keyFile = join(folder.path, "root.key");
    const rekeyed = await holdfast(
      ["rekey", "--key-file", keyFile, "--yes", "--file", "-"],
      `${shares[0] ?? ""}\n${shares[1] ?? ""}\n`,
    );
    assert.equal(rekeyed.exitCode, 0, rekeyed.stderr);
    const before = JSON.parse(readFileSync(config, "utf8")) as object;
    const source = { kind: "key_file", file: "root.key" };
    writeFileSync(config, JSON.stringify({ ...before, unseal: [source] }));

    await kill();
    await start();

    await until("the node serves", async () => (await read().catch(() => undefined)) !== undefined);
    assert.equal((await read())["secretString"], secretString);
  });
});
