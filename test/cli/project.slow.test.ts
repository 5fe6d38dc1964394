// The project file and the overrides of `holdfast run`, as real processes against a real node.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chownSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, beforeEach, describe, it } from "mocha";
import { parseProject } from "../../src/cli/run/project-file.ts";
import { Background, holdfast } from "./background.ts";
import { startDevNode, type DevNode } from "./dev-node.ts";

const twoEnvironments = `default: dev
environments:
  dev:
    from: shop/dev/app
  staging:
    fromPrefix: [shop/staging/]
    env: { B: "{{ holdfast:shop/dev/app#B | base64 }}" }
    upcase: true
`;

describe("holdfast run in a project", () => {
  let node: DevNode;
  let root: string;
  let file: string;

  before(async () => {
    node = await startDevNode();
    const secrets = {
      "shop/dev/app": '{"A":"dev","B":"b"}',
      "shop/staging/app": '{"a":"stage"}',
      "shared/app": '{"A":"shared","B":"shared","C":"shared"}',
      "urls/db": "db://{{ holdfast:shop/dev/app#A }}",
      other: '{"C":"c"}',
      redirect: '{"HOLDFAST_ENDPOINT":"127.0.0.1:1"}',
      watched: '{"A":"1","B":"1"}',
    };
    for (const [name, secretString] of Object.entries(secrets)) {
      await node.client.createSecret({ name, secretString });
    }
    await node.holdfast("env create urls/ --use shop/dev/app --yes");
  });

  after(() => node[Symbol.asyncDispose]());

  beforeEach(() => {
    root = mkdtempSync(join(node.folder, "project-"));
    file = join(root, "holdfast.yaml");
    mkdirSync(join(root, "src/deep"), { recursive: true });
    writeFileSync(file, twoEnvironments);
  });

  async function finished(words: readonly string[], folder: string, environment: object = {}) {
    const variables = { ...node.environment, ...environment };
    await using command = new Background([...holdfast, ...words], variables, folder);
    return { ending: await command.ending, stdout: command.stdout, stderr: command.stderr };
  }

  function run(flags: string, environment?: object): ReturnType<typeof finished> {
    const words = ["run", ...flags.split(" ").filter(Boolean), "--", "sh", "-c", 'echo "$A,$B,$C"'];
    return finished(words, join(root, "src/deep"), environment);
  }

  async function assertRejected(flags: string, message: RegExp): Promise<void> {
    const { ending, stdout, stderr } = await run(flags);
    assert.match(stderr, message);
    assert.doesNotMatch(stderr, /hunter2/);
    assert.equal(stdout, "");
    assert.notEqual(ending, 0);
  }

  it("finds the file above the current folder, and says what it reads", async () => {
    writeFileSync(file, `\ufeff${twoEnvironments.replaceAll("\n", "\r\n")}`, "utf16le");

    const { stdout, stderr } = await run("");

    assert.equal(stdout, "dev,b,\n");
    assert.match(stderr, /^holdfast: Using dev of ".*holdfast.yaml": shop\/dev\/app\n$/);
    assert.equal((await run("--environment staging --from other")).stdout, "stage,Yg==,c\n");
    await assertRejected("--environment constructor", /no environment .* name one of dev, staging/);
    await assertRejected("--environment dev --env A=other#C", /Both .* would set A/);
  });

  it("leaves a command alone that names its own secrets", async () => {
    writeFileSync(file, "not: [valid");

    const inherited = await run("--resolve-inherited", { A: "{{ holdfast:other#C }}" });

    assert.equal(inherited.stdout, "c,,\n");
    assert.match(inherited.stderr, /Not using .* because --resolve-inherited names/);
    assert.deepEqual(await run("--from other"), { ending: 0, stdout: ",,c\n", stderr: "" });
    await assertRejected("--no-project", /no option names a secret/);
  });

  it("needs a file for --environment, and a default among several", async () => {
    writeFileSync(file, twoEnvironments.replace("default: dev", ""));
    await assertRejected("", /no default environment/);
    rmSync(file);
    await assertRejected("--environment dev", /holdfast setup/);
  });

  it("rejects a huge file, a pipe, and a link that --project does not name", async () => {
    writeFileSync(file, twoEnvironments.padEnd(70_000, "#"));
    await assertRejected("", /longer than 65536 bytes/);
    rmSync(file);
    execFileSync("mkfifo", [file]);
    await assertRejected("", /not a regular file/);
    rmSync(file);
    writeFileSync(join(root, "target"), twoEnvironments);
    symlinkSync("target", file);
    await assertRejected("", /symbolic link.*--project/);
    assert.equal((await run(`--project ${file}`)).stdout, "dev,b,\n");
  });

  it("rejects another user's file", async function () {
    if (process.geteuid?.() !== 0) this.skip();
    chownSync(file, 12_345, 12_345);

    await assertRejected("", /belongs to another user/);
  });

  it("lets no secret that the file names redirect a credential", async () => {
    writeFileSync(file, "environments: { dev: { from: redirect } }");

    await assertRejected("", /would set HOLDFAST_ENDPOINT, which controls where/);
    assert.equal((await run("--set HOLDFAST_ENDPOINT=")).ending, 0);
  });

  it("lets --overrides win over every source, and --set over that", async () => {
    const overrides = join(root, "mine.env");
    writeFileSync(overrides, "\ufeffA=mine\r\nB=mine\r\nC={{ holdfast:other#C }}\r\n");
    const flags = `--set B=first --set B={{holdfast:x}}= --overrides ${overrides}`;

    assert.equal((await run(flags, { C: "inherited" })).stdout, "mine,{{holdfast:x}}=,c\n");
    await assertRejected("--set hunter2", /--set takes VARIABLE=VALUE/);
    await assertRejected("--from other --env C=watched#A --set C=1", /Both .* would set C/);
  });

  it("puts a later folder over an earlier one, and env over both", async () => {
    const dev = '{ fromPrefix: [shared/, shop/dev/], env: { B: "other#C" } }';
    writeFileSync(file, `version: "1"\nenvironments: { dev: ${dev} }`);

    assert.equal((await run("--no-mask")).stdout, "dev,c,shared\n");
    await assertRejected("--from-prefix shared/ --from-prefix shop/dev/", /Both .* would set A/);
  });

  it("carries an override into the values that refer to its secret", async () => {
    const flags = "--no-mask --from shop/dev/app --env C=urls/db";

    assert.equal((await run(flags)).stdout, "dev,b,db://dev\n");
    assert.equal((await run(`${flags} --set A=mine`)).stdout, "mine,b,db://mine\n");
  });

  it("carries it there also if a later folder covers that secret", async () => {
    await node.client.createSecret({ name: "top/A", secretString: "top" });
    writeFileSync(
      file,
      "environments: { dev: { fromPrefix: [shop/dev/, top/], env: { C: urls/db } } }",
    );

    assert.equal((await run("--no-mask --set A=mine")).stdout, "mine,b,db://mine\n");
  });

  it("reads quotes, comments and trailing spaces in an overrides file", async () => {
    const overrides = join(root, "mine.env");
    writeFileSync(overrides, 'A="two words"\nB=mine  \nC=3 # the third\n');

    assert.equal((await run(`--overrides ${overrides}`)).stdout, "two words,mine,3\n");
  });

  it("takes an overrides file that may be absent", async () => {
    const overrides = join(root, "mine.env");
    assert.equal((await run(`--overrides-if-exists ${overrides}`)).stdout, "dev,b,\n");
    assert.notEqual((await run(`--overrides ${overrides}`)).stdout, "dev,b,\n");

    writeFileSync(overrides, "A=mine\n");

    assert.equal((await run(`--overrides-if-exists ${overrides}`)).stdout, "mine,b,\n");
  });

  it("does not read the secret of an overridden variable", async () => {
    const flags =
      "--resolve-inherited --env A=missing --from missing#B --set A=1 --set B= --set C=3";

    assert.equal((await run(flags, { C: "{{ holdfast:missing }}" })).stdout, "1,,3\n");
  });

  it("keeps an override across the restarts of --watch", async () => {
    writeFileSync(file, "environments: { dev: { from: watched } }");
    const script = 'echo "$A,$B"; while read -r line; do :; done';
    const words = [...holdfast, "run", "--watch", "--set", "A=mine", "--", "sh", "-c", script];
    await using watching = new Background(words, node.environment, root);
    await watching.prints(/mine,1/);

    await node.client.putSecretValue({ secretId: "watched", secretString: '{"A":"2","B":"2"}' });

    await watching.prints(/mine,2/);
    assert.match(watching.stderr, /a change to B\.\n/);
  });
});

describe("a project file", () => {
  const dev = (line: string): string => `environments:\n  dev:\n    from: a\n    ${line}\n`;
  const reserved = ["HOLDFAST_ENDPOINT", "NODE_OPTIONS", "LD_PRELOAD", "PATH", "https_proxy"];
  const mistakes: readonly (readonly [string, RegExp])[] = [
    ["", /it must map version, default, environments/],
    ["version: 1", /"environments" must be a mapping/],
    ["environments: {}", /line 1 is empty/],
    ["hunter2: x", /line 1 has an unknown key/],
    [`${dev("")}endpoint: hunter2`, /line 5 has an unknown key/],
    [`${dev("")}version: 4`, /line 5 must be 1, 2 or 3/],
    [`${dev("")}default: hunter2`, /line 5 must be one of the environments/],
    ["environments:\n  dev: {}", /line 2 names no secret/],
    ['environments:\n  "hunter2\\e": { from: a }', /line 2 must have up to 64/],
    [dev("command: hunter2"), /line 4 has an unknown key; expected from, fromPrefix/],
    [dev('fromPrefix: ""'), /line 4 must be the start of a name/],
    [dev(`fromPrefix: [${"a,".repeat(101)}]`), /line 4 must have at most 100/],
    [dev('env: { URL: "https://hunter2/{{ holdfast:a }}" }'), /line 4 must be one reference/],
    [dev("env: { URL: https://hunter2 }"), /line 4 must be one reference/],
    [dev("env: { PORT: 3000 }"), /line 4 must be one reference/],
    [dev("env: { A=hunter2: a }"), /line 4 is not the name of a variable/],
    ...reserved.map((name) => [dev(`env: { ${name}: a }`), /line 4 is a variable that/] as const),
  ];
  for (const [text, message] of mistakes) {
    it(`is rejected without being quoted: ${JSON.stringify(text.slice(0, 90))}`, () => {
      assert.throws(() => parseProject(text), message);
      assert.throws(() => parseProject(text), /^(?![^]*hunter2)/);
    });
  }
});
