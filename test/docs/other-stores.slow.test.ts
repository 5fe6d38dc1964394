// Runs the guide's code blocks with the real kubectl.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { after, before, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../cli/dev-node.ts";
import { holdfastProgram } from "../cli/run-holdfast.ts";
import {
  platformProgram,
  startKubeApiServer,
  type KubeApiServer,
} from "../support/kube-apiserver.ts";
import { requireProgram } from "../support/private-server.ts";
import { Server } from "../support/server-machine.ts";
import { hangMs } from "../support/waiting.ts";
import { blocksOf } from "./code-blocks.ts";

const page = "docs/guides/other-stores.md";

describe("the guide to other stores", () => {
  const [createInKubernetes = "", copyOnce = "", startAgent = ""] = blocksOf(page, "sh");
  // The word "canary" reveals a value in a command's arguments or in the log.
  const own = {
    QUOTES: ` 'canary' \\n \\ # é🔑 "quoted"`,
    DOLLARS: "canary $HOME ${HOME} $(echo a) `echo b` $$",
    LINES: "canary\n\n  second\r\nthird",
    NUMBER: "007",
  };
  const variables = { ...own, INHERITED: "canary-shared" };
  const started: AsyncDisposable[] = [];
  let node: DevNode;
  let kubernetes: KubeApiServer;
  let options: { cwd: string; env: NodeJS.ProcessEnv };

  const write = (name: string, content: string) => {
    writeFileSync(join(node.folder, name), content, { mode: 0o700 });
  };
  const shell = (script: string) =>
    promisify(execFile)("bash", ["--norc", "-ec", script], {
      ...options,
      timeout: hangMs,
    });
  const allArguments = () => readFileSync(join(node.folder, "arguments"), "utf8");

  async function stored() {
    const { body } = await kubernetes.call("GET", "/api/v1/namespaces/shop/secrets/web");
    const encoded = (body as Record<string, Record<string, string>>)["data"] ?? {};
    return Object.fromEntries(
      Object.entries(encoded).map(([name, value]) => [
        name,
        Buffer.from(value, "base64").toString(),
      ]),
    );
  }

  before(async function () {
    const programs = {
      holdfast: `${process.execPath}' '${holdfastProgram}`,
      jq: platformProgram(this, "jq"),
      // This one has the API server's version, which a kubectl on PATH may not.
      kubectl: requireProgram(this, {
        places: ["/opt/platform/bin/kubectl"],
        install: "micromamba install -y -p /opt/platform -c conda-forge kubernetes-client",
      }),
    };
    started.push((kubernetes = await startKubeApiServer(this, { apiGroups: [] })));
    started.push((node = await startDevNode()));

    mkdirSync(join(node.folder, "bin"));
    for (const [name, program] of Object.entries(programs)) {
      write(`bin/${name}`, `#!/bin/sh\necho ${name} "$@" >> arguments\nexec '${program}' "$@"\n`);
    }
    for (const script of blocksOf(page, "bash")) {
      write(script.slice("# ".length, script.indexOf("\n")), script);
    }
    write("agent.toml", blocksOf(page, "toml").join(""));
    const env = {
      ...node.environment,
      KUBECONFIG: kubernetes.kubeconfig,
      HOME: node.folder,
      PATH: `${node.folder}/bin:/usr/bin:/bin`,
    };
    options = { cwd: node.folder, env };

    for (const [name, value] of Object.entries(own)) {
      write("value", value);
      await node.holdfast(`secret create shop/prod/${name} --value-file ${node.folder}/value`);
    }
    await node.holdfast(`set -e shop/shared/ INHERITED=${variables.INHERITED}`);
    await node.holdfast("env create shop/prod/ --include shop/shared/ --share");
    await kubernetes.call("POST", "/api/v1/namespaces", { metadata: { name: "shop" } });
    await shell(`kubectl config rename-context test prod\n${createInKubernetes}`);
  });

  after(async () => {
    for (const each of started) await each[Symbol.asyncDispose]();
  });

  it("copies quotes, dollar signs and several lines once, with no value in an argument", async () => {
    await shell(copyOnce);

    assert.deepEqual(await stored(), variables);
    assert.match(allArguments(), /^kubectl .* replace/m);
    assert.doesNotMatch(allArguments(), /canary/);
  });

  it("follows a change and a removal with the agent", async () => {
    const old = { OLD_KEY: "canary-old" };
    const changed = { ...variables, INHERITED: "canary-changed" };
    await node.holdfast(`set -e shop/prod/ OLD_KEY=${old.OLD_KEY}`);
    const script = startAgent.replace("holdfast agent", "exec $&");
    const agent = new Server(spawn("bash", ["--norc", "-ec", script], options));
    const afterCopy = async (count: number) => {
      await agent.printed(RegExp(`(Ran the template's command.*?){${count}}`, "s"));
      return stored();
    };

    try {
      assert.deepEqual(await afterCopy(1), { ...variables, ...old });
      await node.holdfast(`set -e shop/shared/ INHERITED=${changed.INHERITED}`);
      assert.deepEqual(await afterCopy(2), { ...changed, ...old });
      await shell("holdfast unset -e shop/prod/ OLD_KEY");
      assert.deepEqual(await afterCopy(3), changed);
      assert.doesNotMatch(allArguments() + agent.output, /canary/);
    } finally {
      await agent.stop();
    }
  });

  it("copies a binary value to Kubernetes as its bytes", async () => {
    write("binary.json", JSON.stringify({ STORE: { $base64: "/v8=" } }));

    await shell("bash to-kubernetes.sh binary.json");

    const get = "kubectl --context prod --namespace shop get secret web -o jsonpath={.data.STORE}";
    assert.equal((await shell(get)).stdout, "/v8=");
  });

  it("fails if the file is missing", async () => {
    await assert.rejects(shell("bash to-kubernetes.sh missing.json"), /No such file/);
  });
});
