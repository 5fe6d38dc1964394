// How a command in a CI job gets its token and names its environment, and what a rejection says.
import assert from "node:assert/strict";
import { mkdtempSync, writeFileSync } from "node:fs";
import type { ServerResponse } from "node:http";
import { join } from "node:path";
import { after, before, beforeEach, describe, it } from "mocha";
import { JobLog } from "../support/github-runner.ts";
import { mainBranch, startJobBench, type JobBench } from "./job-bench.ts";
import { holdfastProgram, runHoldfast } from "./run-holdfast.ts";

describe("a command in a CI job", () => {
  const get = "get PORT -e shop/prod/";
  let bench: JobBench;

  before(async () => (bench = await startJobBench()));
  after(() => bench[Symbol.asyncDispose]());
  beforeEach(() => {
    bench.tokens.claims = { sub: mainBranch };
    bench.tokens.requests.length = 0;
  });

  const step = (line: string, more = {}, cwd?: string) =>
    runHoldfast(line.split(" "), { environment: { ...bench.job, ...more }, cwd });

  function checkOut(projectFile: string): string {
    const folder = mkdtempSync(join(bench.node.folder, "checkout"));
    writeFileSync(join(folder, "holdfast.yaml"), `version: 3\napplication: shop\n${projectFile}\n`);
    return folder;
  }

  it("fetches one token for the audience holdfast, or for that of HOLDFAST_AUDIENCE", async () => {
    assert.equal((await step(get)).stdout, "3000");
    assert.equal((await step(get, { HOLDFAST_AUDIENCE: "a&b" })).exitCode, 1);

    const queries = ["holdfast", "a%26b"].map((each) => `?api-version=2.0&audience=${each}`);
    assert.deepEqual(bench.tokens.requests, queries);
  });

  it("fetches nothing if it has a token or a login, or needs no server", async () => {
    const { HOLDFAST_TOKEN } = bench.node.environment;
    const home = { XDG_CONFIG_HOME: mkdtempSync(join(bench.node.folder, "home")) };

    assert.equal((await step("login", { ...home, HOLDFAST_TOKEN })).exitCode, 0);
    assert.equal((await step(get, home)).stdout, "3000");
    assert.equal((await step(get, { ...home, HOLDFAST_ENDPOINT: "" })).stdout, "3000");
    assert.equal((await step("profile list")).exitCode, 0);
    assert.deepEqual(bench.tokens.requests, []);
  });

  it("fetches nothing for a server that only the project file names", async () => {
    const checkout = checkOut("server: https://127.0.0.1:1");

    const { stderr } = await step(get, { HOLDFAST_ENDPOINT: "" }, checkout);

    assert.match(stderr, /only to a server that this variable or --endpoint names/);
    assert.deepEqual(bench.tokens.requests, []);
  });

  it("names the permission that the workflow lacks", async () => {
    const without = { ACTIONS_ID_TOKEN_REQUEST_URL: "", ACTIONS_ID_TOKEN_REQUEST_TOKEN: "" };

    assert.match((await step(get, without)).stderr, /id-token: write/);
  });

  it("names the key that a GitLab job lacks", async () => {
    const { HOLDFAST_ENDPOINT = "", HOLDFAST_CA_FILE = "" } = bench.node.environment;
    const XDG_CONFIG_HOME = mkdtempSync(join(bench.node.folder, "home"));
    const environment = { HOLDFAST_ENDPOINT, HOLDFAST_CA_FILE, XDG_CONFIG_HOME, GITLAB_CI: "true" };

    const { stderr } = await runHoldfast(get.split(" "), { environment });

    assert.match(stderr, /HOLDFAST_TOKEN is not set.*add "id_tokens: /);
  });

  it("retries a failure of the token service, up to a limit", async () => {
    const fail = (response: ServerResponse) => void response.writeHead(503).end();

    bench.tokens.faults.push(fail, (response) => response.destroy());
    assert.equal((await step(get)).stdout, "3000");
    bench.tokens.faults.push(fail, fail, fail, fail, fail);
    assert.match((await step(get)).stderr, /Cannot get the job's token .*: status 503/);
  });

  it("follows no redirect, and quotes no response", async () => {
    const location = bench.tokens.variables.ACTIONS_ID_TOKEN_REQUEST_URL;

    bench.tokens.faults.push((response) => response.writeHead(302, { location }).end());
    assert.match((await step(get)).stderr, /: status 302\./);
    bench.tokens.faults.push((response) => response.end('{"value":"no token"}'));
    assert.match((await step(get)).stderr, /: the response has no token\./);
    assert.equal(bench.tokens.requests.length, 2);
  });

  it("takes its folder from HOLDFAST_ENVIRONMENT or the project file, but -e wins", async () => {
    const read = "secret get shop/prod/PORT --value-only";

    assert.equal((await step(read, { HOLDFAST_ENVIRONMENT: "shop/prod/" })).stdout, "3000");
    assert.equal((await step(read, {}, checkOut("default: prod"))).stdout, "3000");
    assert.equal((await step(get, { HOLDFAST_ENVIRONMENT: "shop/dev/" })).stdout, "3000");
    assert.match((await step(read)).stderr, /It named no environment.*: set HOLDFAST_ENVIRONMENT/);
  });

  it("names each environment of a comparison for its own reads", async () => {
    await bench.node.client.createSecret({ name: "shop/staging/PORT", secretString: "3000" });
    await bench.trust("compare", mainBranch, "shop/staging/");

    const { stdout, stderr } = await step("promote shop/prod/ shop/staging/ --dry-run");

    assert.match(stdout, /nothing/i, stderr);
    assert.equal((await step("diff shop/prod/ shop/staging/")).stdout, "No differences.\n");
  });

  describe("that is rejected", () => {
    async function rejection(claims: Record<string, unknown>): Promise<JobLog> {
      bench.tokens.claims = claims;
      const { exitCode, stderr } = await step(get);
      assert.equal(exitCode, 1);
      return new JobLog().read(stderr);
    }

    it("learns its subject, and a command that trusts it beside the existing token", async () => {
      const sub = "repo:acme/shop:ref:refs/heads/main";
      const { text } = await rejection({ sub });
      assert.ok(text.includes(`subject is "${sub}"`), text);
      assert.doesNotMatch(text, /holdfast login/);

      await bench.node.holdfast(
        /"holdfast (token create .*?)"/.exec(text)?.[1] ?? assert.fail(text),
      );

      assert.equal((await step(get)).stdout, "3000");
    });

    it("learns that it has named only the project's default", async () => {
      const checkout = checkOut("default: dev");

      assert.match((await step("get PORT", {}, checkout)).stderr, /project's default.*, add -e\./);
      assert.match((await step("whoami", {}, checkout)).stderr, /default.*set HOLDFAST_ENVIR/);
      assert.doesNotMatch((await step("get PORT -e dev", {}, checkout)).stderr, /default/);
    });

    it("learns that its audience is an unusual one", async () => {
      assert.match((await step(get, { HOLDFAST_AUDIENCE: "sts" })).stderr, /audience is "sts"/);
      assert.doesNotMatch((await rejection({ sub: "repo:a/b:ref:x" })).text, /audience/);
    });

    for (const claims of [
      { sub: "repo:acme/shop:pull_request" },
      { sub: "repo:acme/shop:environment:production", event_name: "pull_request_target" },
      {
        sub: "project_path:acme/shop:ref_type:branch:ref:fix",
        pipeline_source: "merge_request_event",
      },
    ]) {
      it(`gets no command for the pull request with ${claims.sub}`, async () => {
        const { text } = await rejection(claims);

        assert.ok(text.includes(claims.sub), text);
        assert.doesNotMatch(text, /token create/);
      });
    }

    it("gets no command if an administrator's binding keeps every trust away", async () => {
      const sub = "repo:acme/shop:ref:refs/heads/bound";
      await bench.node.holdfast("access create role/bound");
      await bench.node.holdfast(`access provider bind github role/bound --claim sub=${sub}`);
      await bench.node.client.updatePrincipal({ principal: "role/bound", disabled: true });

      const { text } = await rejection({ sub });

      assert.match(text, /an administrator's binding.*subject is/);
      assert.doesNotMatch(text, /token create/);
    });

    it("keeps its subject as text, in the log and in the command", async () => {
      const broken = await rejection({ sub: "repo:a/b:environment:x\n::error::y ##[error]z" });
      const quoted = await rejection({ sub: "repo:a/b:ref:refs/heads/$(id)" });

      assert.deepEqual(broken.commands, []);
      assert.doesNotMatch(broken.text, /token create/);
      assert.ok(quoted.text.includes("--subject 'repo:a/b:ref:refs/heads/$(id)'"), quoted.text);
    });
  });

  describe("under run", () => {
    const nested = (more = {}) => {
      const script = `const { status } = child_process.spawnSync(process.execPath, process.argv.slice(1));
        console.log(status, process.env.ACTIONS_ID_TOKEN_REQUEST_TOKEN)`;
      const program = [process.execPath, "-e", script, holdfastProgram, ...get.split(" ")];
      const environment = { ...bench.job, ...more };
      return runHoldfast(["run", "-e", "shop/prod/", "--", ...program], { environment });
    };

    it("cannot fetch the token that run has used", async () => {
      assert.equal((await nested()).stdout, "2 \n");
      assert.equal(bench.tokens.requests.length, 1);
    });

    it("keeps GitHub's variables for other services if run was given its token", async () => {
      const HOLDFAST_TOKEN = await bench.issuer.jwt({ sub: mainBranch });

      assert.equal((await nested({ HOLDFAST_TOKEN })).stdout, "2 bearer-of-this-job\n");
      assert.deepEqual(bench.tokens.requests, []);
    });
  });
});
