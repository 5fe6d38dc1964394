// The manual's recipes for other platforms. A local issuer stands in for each platform's.
import assert from "node:assert/strict";
import { execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";
import { after, before, describe, it } from "mocha";
import { parse } from "yaml";
import { startDevNode, type DevNode } from "../cli/dev-node.ts";
import { holdfastProgram } from "../cli/run-holdfast.ts";
import { platformProgram } from "../support/kube-apiserver.ts";
import { ScriptedProvider } from "../support/scripted-provider.ts";
import { eventually } from "../support/waiting.ts";
import { blocksOf } from "./code-blocks.ts";

describe("the recipe", () => {
  const [workflow = "", pipeline = ""] = blocksOf("docs/guides/ci.md", "yaml");
  const [forGitHub = "", forGitLab = ""] = blocksOf("docs/guides/ci.md", "sh");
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
    program("deploy.sh", 'echo "deploys to $PORT with $API_KEY"');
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

  it("for GitHub Actions passes actionlint, which would find a misspelled permission", function () {
    const actionlint = platformProgram(this, "actionlint");
    const lint = (input: string) => spawnSync(actionlint, ["-"], { input, encoding: "utf8" });

    const { status, stdout } = lint(workflow);

    assert.deepEqual({ status, stdout }, { status: 0, stdout: "" });
    assert.match(lint(workflow.replace("id-token", "idtoken")).stdout, /unknown permission/);
  });

  it("for GitHub Actions serves the main branch, and no other", async () => {
    const github = await setUp(forGitHub);
    const { jobs } = parse(workflow) as { jobs: { deploy: { steps: { run?: string }[] } } };
    const runner = createServer((request, response) => {
      const query = new URL(request.url ?? "", "http://127.0.0.1").searchParams;
      const claims = {
        aud: query.get("audience"),
        ref: query.get("ref"),
        sub: query.get("sub") ?? "",
      };
      void github.jwt({ repository: "acme/shop", ...claims }).then((value) => {
        response.end(JSON.stringify({ value }));
      });
    });
    await once(runner.listen(0, "127.0.0.1").unref(), "listening");
    const { port } = runner.address() as AddressInfo;
    const job = (branch: string, context = `ref:refs/heads/${branch}`) =>
      shell(jobs.deploy.steps.at(-1)?.run ?? "", {
        ACTIONS_ID_TOKEN_REQUEST_URL: `http://127.0.0.1:${port}/?ref=refs/heads/${branch}&sub=repo:acme/shop:${context}`,
      });

    assert.equal(await job("main"), "deploys to 3000 with *****\n");
    await assert.rejects(job("feature"), /token/);
    // Under pull_request_target, "ref" is the base branch.
    await assert.rejects(job("main", "pull_request"), /token/);
    runner.close();
  });

  it("for GitHub Actions gets a warning if it binds no subject", async () => {
    await setUp(`holdfast access create role/other
      holdfast access provider put other --issuer URL --audience holdfast`);
    const bind = (claims: string) =>
      shell(
        `holdfast access provider bind other role/other --claim ${claims} 2>&1`,
        node.environment,
      );

    assert.match(await bind("repository=acme/shop --claim ref=refs/heads/main"), /pull request/);
    assert.doesNotMatch(await bind("repository=acme/shop --claim sub=job"), /pull request/);
    assert.doesNotMatch(await bind("groups=auditors"), /pull request/);
  });

  it("for GitLab CI serves the main branch, and not a tag of that name", async () => {
    const gitlab = await setUp(forGitLab);
    const { deploy } = parse(pipeline) as {
      deploy: { script: string; id_tokens: { HOLDFAST_TOKEN: object } };
    };
    const job = async (ref_path: string) => {
      const claims = { sub: "job", project_path: "acme/shop", ref_path };
      const HOLDFAST_TOKEN = await gitlab.jwt({ ...claims, ...deploy.id_tokens.HOLDFAST_TOKEN });
      return shell(deploy.script, { HOLDFAST_TOKEN });
    };

    assert.equal(await job("refs/heads/main"), "deploys to 3000 with *****\n");
    await assert.rejects(job("refs/tags/main"), /token/);
  });

  it("for pods restarts the program with a new value", async () => {
    const [script = ""] = blocksOf("docs/guides/restart-pods.md", "sh");
    const [spec = ""] = blocksOf("docs/guides/restart-pods.md", "yaml");
    const register = "holdfast access provider put kubernetes --issuer URL --audience holdfast";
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
