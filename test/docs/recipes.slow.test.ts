// The manual's recipes for other platforms. A local issuer stands in for each platform's.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { after, before, describe, it } from "mocha";
import { parse } from "yaml";
import { startDevNode, type DevNode } from "../cli/dev-node.ts";
import { holdfastProgram } from "../cli/run-holdfast.ts";
import { ScriptedProvider } from "../support/scripted-provider.ts";
import { eventually } from "../support/waiting.ts";
import { blocksOf } from "./code-blocks.ts";

describe("the recipe", () => {
  const providers: ScriptedProvider[] = [];
  let node: DevNode;
  let env: NodeJS.ProcessEnv;

  const program = (name: string, text: string) => {
    writeFileSync(join(node.folder, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  };
  const shell = async (script: string, more: NodeJS.ProcessEnv) => {
    const options = { cwd: node.folder, env: { ...env, ...more } };
    return (await promisify(execFile)("bash", ["--norc", "-ec", script], options)).stdout;
  };

  /** Runs an administrator's commands, with a new provider as their issuer. */
  async function setUp(script: string): Promise<ScriptedProvider> {
    const provider = await ScriptedProvider.start();
    providers.push(provider);
    await shell(script.replace(/--issuer \S+/, `--issuer ${provider.issuer}`), node.environment);
    return provider;
  }

  before(async () => {
    node = await startDevNode();
    mkdirSync(join(node.folder, "bin"));
    program("bin/holdfast", `exec '${process.execPath}' '${holdfastProgram}' "$@"`);
    const { HOLDFAST_ENDPOINT, HOLDFAST_CA_FILE } = node.environment;
    const PATH = `${node.folder}/bin:${process.env["PATH"]}`;
    env = { PATH, HOME: node.folder, HOLDFAST_ENDPOINT, HOLDFAST_CA_FILE };
    await node.holdfast("set -e shop/prod/ PORT=3000");
    await node.holdfast("set -e shop/shared/ API_KEY=key-of-production");
    await node.holdfast("env create shop/prod/ --include shop/shared/ --share");
    await node.holdfast("set -e shop/dev/ PORT=3001");
  });

  after(async () => {
    for (const each of [node, ...providers]) await each[Symbol.asyncDispose]();
  });

  it("for pods restarts the program with a new value", async () => {
    const [script = ""] = blocksOf("docs/guides/restart-pods.md", "sh");
    const [spec = ""] = blocksOf("docs/guides/restart-pods.md", "yaml");
    const register =
      "holdfast access provider put kubernetes --issuer URL --audience holdfast --for-owners";
    const cluster = await setUp(`${register}\n${script}`);
    const token = await cluster.jwt({ sub: "system:serviceaccount:shop:web" });
    writeFileSync(join(node.folder, "token"), token);
    program("server", 'echo "port $PORT"; exec sleep 600');
    const { containers } = parse(spec.replace("/run/holdfast", node.folder)) as {
      containers: [{ command: [string, ...string[]] }];
    };
    const [command, ...args] = containers[0].command;
    const pod = spawn(command, args, { cwd: node.folder, env });
    let log = "";
    pod.stdout.on("data", (chunk: Buffer) => (log += chunk.toString()));

    try {
      await eventually(() => log === "port 3000\n");
      await node.holdfast("set -e shop/prod/ PORT=4000");
      await eventually(() => log === "port 3000\nport 4000\n");
    } finally {
      if (pod.kill()) await once(pod, "close");
    }
  });

  it("for LDAP admits a member of the directory's group", async () => {
    writeFileSync(join(node.folder, "client-secret.txt"), "secret of the client");
    const dex = await setUp(blocksOf("docs/guides/ldap-saml.md", "sh")[0] ?? "");
    const token = { sub: "CgRkYW5h", groups: ["developers"] };

    const HOLDFAST_TOKEN = await dex.signIn(node.environment, { token });

    assert.match(await shell("holdfast get -e shop/dev/ PORT", { HOLDFAST_TOKEN }), /^3001$/m);
    await assert.rejects(shell("holdfast get -e shop/prod/ PORT", { HOLDFAST_TOKEN }));
  });
});
