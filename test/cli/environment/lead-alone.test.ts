// What a lead and a developer finish without an administrator.
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { storeAll } from "../../support/defined-environment.ts";
import { MovableClock } from "../../support/movable-clock.ts";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { Workspace } from "./workspace.ts";

describe("without an administrator", () => {
  const clock = new MovableClock();
  let node: DevNode;
  let lead: Workspace;
  let dev: Workspace;
  let app: string;

  async function run(by: Workspace, line: string, stdin = "") {
    const { exitCode, stdout, stderr } = await by.type(line, { cwd: undefined, stdin });
    return { exitCode, stdout: stdout.replaceAll(app, "APP"), stderr };
  }

  before(async () => {
    node = await startDevNode({ clock });
    const admin = Workspace.project(node);
    ({ app } = admin);
    await storeAll(node.client, {
      [`${app}/base/HOST`]: "db",
      [`${app}/dev/.environment`]: { include: [`${app}/base/`] },
      [`${app}/dev/KEY`]: "one",
      [`${app}/dev/ONLY_DEV`]: "two",
      [`${app}/prod/.environment`]: {},
      [`${app}/prod/KEY`]: "three",
      [`${app}/prod/URL`]: "key={{holdfast:./KEY}}",
      "other/prod/KEY": "four",
    });
    lead = await admin.as("lee", "own APP/");
    dev = await admin.as("dana", "write APP/dev/", "list APP/prod/");
    lead.write(".env.example", "KEY=\nMAIL_HOST=change me\n");
  });
  after(() => node[Symbol.asyncDispose]());

  it("an owner learns in one sentence why a developer is refused, and so does she", async () => {
    for (const asker of [lead, dev]) {
      const { stdout } = await run(asker, "access can dana-APP read APP/prod/");
      const why = "because they have only the grant of list on APP/prod/";
      assert.equal(stdout, `user/dana-APP may not read APP/prod/, ${why}.\n`);
    }
    const { stdout } = await run(lead, "access can dana-APP read APP/dev/");
    assert.match(stdout, /may not read APP\/dev\/, because it needs a source .* --share/);
  });

  it("nobody learns about others outside their own folders", async () => {
    for (const [asker, line] of [
      [dev, "access can user/lee-APP read APP/dev/"],
      [lead, "access can user/dana-APP read other/"],
      [lead, "access can user/dana-APP secretsmanager:GetSecretValue APP/prod/KEY"],
    ] as const) {
      const { exitCode, stderr } = await run(asker, line);
      assert.equal(exitCode, 1);
      assert.match(stderr, /You may ask about your own level/);
    }
  });

  it("a question about a level takes no conditions, which it would ignore", async () => {
    const line = "access can dana-APP read APP/prod/ --with aws:SourceIp=127.0.0.1";
    assert.match((await run(lead, line)).stderr, /not a level/);
  });

  it("an owner opens production to previews only with the override", async () => {
    await node.holdfast(`env create ${app}/production/ --yes`);
    const share = "access grant readers/APP/previews/ read APP/production";
    for (const line of [
      share,
      `${share}/ --force`,
      "env create APP/previews/1/ --include APP/production/ --share --yes",
    ]) {
      const { exitCode, stderr } = await run(lead, line);
      assert.match(stderr, /every pull request that has a preview could read/);
      assert.notEqual(exitCode, 0);
    }

    assert.equal((await run(lead, `${share}/ --override-protection`)).exitCode, 0);
    assert.equal(
      (await run(lead, "access grant readers/APP/previews/ read APP/base/")).exitCode,
      0,
    );
  });

  it("a script stores no credential as a variable's name, and does not repeat it", async () => {
    const pasted = "dGhpcy1pcy1hLXNlY3JldC10b2tlbjE";
    const { exitCode, stderr } = await run(lead, `set -e APP/dev/ ${pasted}= --yes`);
    assert.match(stderr, /The name that begins with dGhp looks like a credential/);
    assert.deepEqual([exitCode, stderr.includes(pasted)], [1, false]);

    for (const line of [`set -e APP/dev/ ${pasted}`, `set -e APP/dev/ q7-Zk2_xR9m-Vb4Tn_8wLc=`]) {
      assert.notEqual((await run(lead, line)).exitCode, 0);
    }
    const { stdout } = await run(lead, "audit search --action ChangeSecrets -o json");
    assert.match(stdout, /ChangeSecrets/);
    assert.doesNotMatch(stdout, new RegExp(`${pasted}|Zk2_xR9m`));

    const usual = ["s3SecretAccessKeyId", "OAUTH2CLIENTSECRET", "AzureAdB2CClientId"]
      .concat("OAuth2ClientSecretForS3BucketV2", "Logging__MicrosoftAspNetCoreHosting")
      .map((name) => `${name}=a`)
      .join(" ");
    assert.equal((await run(lead, `set -e APP/dev/ ${usual} --dry-run`)).exitCode, 0);
  });

  it("a script splits a plan at tabs", async () => {
    const { stdout } = await run(lead, "set -e APP/dev/ KEY=five PORT=80 --dry-run -o text");
    assert.equal(stdout, "update\tKEY\tsecret\ncreate\tPORT\tsetting\n");
  });

  it("an owner lists the unused variables of their own folders", async () => {
    clock.advance(3 * 86_400_000);
    const { stdout } = await run(lead, "usage --unused 1 -o text");
    assert.match(stdout, /^APP\/dev\/ONLY_DEV\t/m);
    assert.doesNotMatch(stdout, /other\//);
  });

  it("a developer who may only list production sees which names differ", async () => {
    const { exitCode, stdout } = await dev.type("diff dev prod");
    assert.equal(exitCode, 0);
    assert.match(stdout, /ONLY_DEV .* only in dev\n[^]*prod\/, so 1 was not compared\.\n$/);
    assert.doesNotMatch(stdout, /^KEY/m);
  });

  it("a build fails because production lacks a variable of .env.example", async () => {
    const { exitCode, stdout } = await run(dev, `diff APP/prod/ ${lead.root}/.env.example -o text`);
    assert.equal(exitCode, 1);
    assert.match(stdout, /^MAIL_HOST\tmissing in .*\nURL\tnot in /);
  });

  it("that build also fails if the file is missing, has another name, or comes first", async () => {
    lead.write("names.txt", "MAIL_HOST=\n");
    for (const [line, message] of [
      [`diff APP/prod/ ${lead.root}/config/.env.example`, /Cannot read/],
      [`diff APP/prod/ ${lead.root}/names.txt`, /lacks 1 of the 1/],
      [`diff ${lead.root}/.env.example APP/prod/`, /lacks 1 of the 2/],
    ] as const) {
      const { exitCode, stdout, stderr } = await run(dev, line);
      assert.notEqual(exitCode, 0);
      assert.match(stdout + stderr, message);
    }
  });

  it("an owner asks about one variable, and about a member of a group", async () => {
    await node.user("member");
    await node.holdfast("access create group/ops");
    await node.holdfast("access group add ops user/member");
    await node.holdfast(`access grant group/ops read ${app}/prod/KEY`);
    const { stdout } = await run(lead, "access can member read APP/prod/KEY");
    assert.match(stdout, /^user\/member may read APP\/prod\/KEY, through .* to group\/ops\.\n$/);
  });

  it("a template gets the variables of an environment", async () => {
    const template = "{{ holdfast:./URL }} {{ holdfast:KEY }}";
    assert.equal((await run(lead, "inject - -e APP/prod/", template)).stdout, "key=three three");
    const missing = await run(lead, "inject - -e APP/prod/", "{{ holdfast:NOPE }}");
    assert.match(missing.stderr, /variable.*NOPE|NOPE.*variable/);
  });

  it("a variable becomes a setting without its value being typed again", async () => {
    const marked = await run(lead, "set -e APP/dev/ ONLY_DEV --keep-value --plain");
    assert.equal(marked.exitCode, 0, marked.stderr);
    const { stdout } = await run(lead, "list -e APP/dev/ -o text");
    assert.match(stdout, /^KEY\t\*{5}\t.*\nONLY_DEV\ttwo\t/m);
    assert.equal((await run(lead, "set -e APP/dev/ HOST --keep-value --plain")).exitCode, 1);
  });

  it("the readers of an environment include those who read its past", async () => {
    const reader = await new Workspace(node, lead.root).as("rob", "read APP/prod/");
    await run(reader, "list -e APP/prod/ --show-values --at 0s");
    assert.match((await run(lead, "secret readers APP/prod/")).stdout, /user\/rob-APP/);
  });

  it("a user ends their own sessions, and nobody else's", async () => {
    assert.match(
      (await run(dev, "logout --everywhere")).stdout,
      /have ended.*\nA token stays valid/,
    );
    assert.equal((await run(dev, "access end-sessions user/lee-APP")).exitCode, 1);
  });
});
