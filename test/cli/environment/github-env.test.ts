// `holdfast export --github-env`, judged by the rules of GitHub's runner.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { hostileValues, JobLog, readEnvFile } from "../../support/github-runner.ts";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { baseEnvironment, holdfastProgram, runHoldfast } from "../run-holdfast.ts";

describe("export --github-env", () => {
  let node: DevNode;
  let file: string;
  let environment: Record<string, string>;

  before(async () => {
    node = await startDevNode();
    file = join(node.folder, "github-env");
    environment = { ...node.environment, GITHUB_ACTIONS: "true", GITHUB_ENV: file };
  });
  after(() => node[Symbol.asyncDispose]());

  async function store(folder: string, values: Record<string, string>): Promise<void> {
    const changes = Object.entries(values).map(([name, secretString]) => ({
      name: folder + name,
      action: "put",
      versions: [{ secretString }],
    }));
    await node.client.changeSecrets({ changes });
  }

  async function step(line: string, earlier = "", more = {}) {
    writeFileSync(file, earlier);
    const words = `export --github-env ${line}`.split(" ");
    const result = await runHoldfast(words, { environment: { ...environment, ...more } });
    const log = new JobLog().read(result.stdout).read(result.stderr);
    return { ...result, log, written: readFileSync(file, "utf8") };
  }

  it("gives each hostile value unchanged, masks its lines, and runs no command", async () => {
    await store("hostile/", hostileValues);

    const { exitCode, log, written } = await step("-e hostile/", "EARLIER=without a line feed");

    assert.equal(exitCode, 0, log.text);
    assert.deepEqual(readEnvFile(written), { EARLIER: "without a line feed", ...hostileValues });
    assert.deepEqual(log.commands, []);
    assert.equal(log.text, "The later steps of this job get 10 variables of hostile/.\n");
    for (const value of Object.values(hostileValues)) {
      for (const line of value.split(/[\r\n]/)) assert.match(log.hide(line), /^[\s*]*$/);
    }
  });

  it("masks the password inside a URL, and a setting only if it contains a secret", async () => {
    await store("mixed/", { DB: "postgres://app:inner-password@localhost/shop", PIN: "4711" });
    await node.holdfast("set -e mixed/ --plain PORT=3000 AT=:{{holdfast:./PORT}}");
    await node.holdfast("set -e mixed/ --plain DIAL=tel:{{holdfast:./PIN}}");

    const { log } = await step("-e mixed/");

    assert.equal(log.hide("inner-password tel:4711 :3000"), "*** *** :3000");
  });

  it("masks no punctuation, switch or small number, and the strings inside JSON", async () => {
    const ACCOUNT = '{\n  "type": "service_account",\n  "n": [1],\n  "private_key": "k7\\nk8"\n}';
    await store("short/", { ACCOUNT, PASSWORD_MIN: "8", HOOKS: "true", LIST: "first-line\n---" });
    await store("short/", { RATE: "0.1", LIMIT: "-1", PHP: '{\n "key": "wJalr\\/K7MD"\n}' });

    const { log } = await step("-e short/");

    const usual = "{ 8 true 0.1 -1 --- service_account }";
    assert.equal(log.hide(usual), usual);
    assert.equal(log.hide('first-line k7 k8 "key": "wJalr\\/K7MD"'), "*** *** *** ***");
  });

  it("writes nothing if a name is refused, and lists every such name", async () => {
    const names = [
      "ACTIONS_ID_TOKEN_REQUEST_URL",
      "GITHUB_SHA",
      "GITHUB_TOKEN",
      "HOLDFAST_ENDPOINT",
    ];
    names.push("NODE_OPTIONS", "Node_Options", "RUNNER_TEMP", "SSL_CERT_FILE");
    await store("names/", Object.fromEntries(["FINE", ...names].map((name) => [name, "value"])));

    const { exitCode, stdout, stderr, written } = await step("-e names/");

    assert.deepEqual({ exitCode, stdout, written }, { exitCode: 1, stdout: "", written: "" });
    assert.deepEqual(stderr.match(/\w+(?= belongs| could)/g), names);
    const without = await step(`-e names/ --except ${names.join()}`);
    assert.deepEqual(readEnvFile(without.written), { FINE: "value" });
  });

  it("gives ordinary names that begin with GITHUB_, and only those of --only", async () => {
    const usual = { GITHUB_CLIENT_ID: "c1e5", HTTPS_PROXY: "http://localhost", RUNNER_COUNT: "2" };
    Object.assign(usual, { GITHUB_ACTIONS_DEPLOY_KEY: "k3y" });
    await store("usual/", usual);

    assert.deepEqual(readEnvFile((await step("-e usual/")).written), usual);
    const { written } = await step("-e usual/ --only RUNNER_COUNT");
    assert.deepEqual(readEnvFile(written), { RUNNER_COUNT: "2" });
    assert.match((await step("-e usual/ --only RUNNERS")).stderr, /no variable RUNNERS/);
    assert.match((await step("-e usual/ --except RUNNERS")).stderr, /no variable RUNNERS/);
  });

  it("gives no variable that loads code, unless the environment allows it", async () => {
    await store("loading/", { BASH_ENV: "/tmp/script" });

    const { exitCode, written } = await step("-e loading/");

    assert.deepEqual({ exitCode, written }, { exitCode: 1, written: "" });
  });

  const long = "x".repeat(50_000);
  for (const [problem, values, message] of [
    ["has a zero byte", { B: "a\0b" }, /set B .* is binary/],
    [
      "is too long for a process",
      { B: "{{holdfast:./C}}".repeat(3), C: long },
      /set B .* is longer than/,
    ],
    ["has a broken reference with a command", { B: "{{holdfast:./A##[error]x}}" }, /error\]x/],
  ] as const) {
    it(`writes nothing if a value ${problem}`, async () => {
      const folder = `${problem.replaceAll(" ", "-")}/`;
      await store(folder, { A: "fine", ...values });

      const { exitCode, log, written } = await step(`-e ${folder}`);

      assert.deepEqual({ exitCode, written }, { exitCode: 1, written: "" });
      assert.match(log.text, message);
      assert.deepEqual(log.commands, []);
    });
  }

  it("writes nothing for a caller who may read only a part", async () => {
    await store("part/", { A: "readable", B: "hidden" });
    await node.client.createPrincipal({ principal: "user/part" });
    const { token } = await node.client.createToken({ principal: "user/part" });
    await node.holdfast("access grant user/part read part/A");

    const { exitCode, written } = await step("-e part/", "", { HOLDFAST_TOKEN: token });

    assert.deepEqual({ exitCode, written }, { exitCode: 1, written: "" });
  });

  for (const [line, more, message] of [
    ["-e mixed/", { GITHUB_ENV: "" }, /only in GitHub Actions/],
    ["-e mixed/ out.env", {}, /either a destination or --github-env/],
    ["-e mixed/ --skip-invalid", {}, /cannot be used with/],
  ] as const) {
    it(`prints no value for the mistake ${message.source}`, async () => {
      const { exitCode, stdout, stderr } = await step(line, "", more);

      assert.deepEqual({ exitCode, stdout }, { exitCode: 2, stdout: "" });
      assert.match(stderr, message);
    });
  }

  async function spawnStep(stdout: number | "pipe") {
    const words = [holdfastProgram, "export", "--github-env", "-e", "redirected/"];
    await store("redirected/", { KEY: "a-secret" });
    writeFileSync(file, "");
    const env = { ...baseEnvironment, ...environment };
    const child = spawn(process.execPath, words, { env, stdio: ["ignore", stdout, "ignore"] });
    child.stdout?.destroy();
    await once(child, "close");
    return { exitCode: child.exitCode, written: readFileSync(file, "utf8") };
  }

  it("refuses to have its masks redirected into GITHUB_ENV", async () => {
    const descriptor = openSync(file, "a");

    assert.deepEqual(await spawnStep(descriptor), { exitCode: 2, written: "" });
    closeSync(descriptor);
  });

  it("writes nothing if its masks reach no reader", async () => {
    assert.deepEqual(await spawnStep("pipe"), { exitCode: 1, written: "" });
  });
});
