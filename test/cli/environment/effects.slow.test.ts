// What the commands show of a change's effect, and when they ask, against a whole node.
import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "mocha";
import { holdfast } from "../background.ts";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { runInProcess } from "../in-process.ts";
import { baseEnvironment } from "../run-holdfast.ts";
import { TerminalSession } from "../terminal-session.ts";
import { Workspace } from "./workspace.ts";

describe("the effect in a command's plan", () => {
  let node: DevNode;
  let admin: Workspace;
  const include = "env update APP/prod/ --include APP/keys/";
  const refer = "K={{holdfast:APP/keys/KEY}}";

  /** Returns both streams and the exit code. With `typed`, the command runs on a terminal. */
  async function run(line: string, by = admin, typed?: string): Promise<string> {
    const { stderr, stdout, exitCode } = await runInProcess(
      by.named(line).split(" "),
      { ...baseEnvironment, ...by.environment },
      `${typed ?? ""}\n`,
      typed === undefined ? "pipes" : "terminal",
    );
    return `${stderr}${stdout}exit ${exitCode}`.replaceAll(by.app, "APP");
  }
  const ok = (line: string, by = admin) => by.ok(line, { cwd: undefined });

  before(async () => {
    node = await startDevNode();
  });
  after(() => node[Symbol.asyncDispose]());
  beforeEach(async () => {
    admin = new Workspace(node);
    await admin.store({ "keys/KEY": "key", "prod/URL": "//{{holdfast:./HOST}}" });
    await ok("set -e APP/shared/ HOST=db1 --plain");
    await ok("env create APP/shared/");
    await ok("env create APP/prod/ --include APP/shared/ --share --no-protect");
  });

  it("shows a setting's values to its readers if it reaches other environments", async () => {
    const set = "set -e APP/shared/ HOST=db2 --plain --dry-run";
    assert.match(await run(set), /HOST +db1 → db2.*\nAPP\/prod\/ +HOST and URL change/);
    assert.match(await run(`${set} --output json`), /"Effect"[^]*"URL"/);
    assert.doesNotMatch(
      await ok(`${set} --propose --reason Why`, await admin.as("dev", "list APP/")),
      /db1/,
    );
    await ok("set -e APP/shared/ TOKEN=hunter2");
    assert.doesNotMatch(await ok("set -e APP/shared/ TOKEN=none --plain"), /hunter2/);
    await ok("set -e APP/prod/ PORT=1");
    assert.match(
      await run("set -e APP/prod/ PORT=2"),
      /^update +PORT +setting\nChanged.*\nexit 0$/,
    );
  });

  it("counts a plan that names a JSON key as a read of its secret", async () => {
    await admin.store({ "keys/db": '{"host":"a"}' });
    assert.match(await ok(`${include} --dry-run`, await admin.as("lead", "write APP/")), /DB_HOST/);
    assert.match(await ok("secret readers APP/keys/db"), /user\/lead/);
    assert.doesNotMatch(await ok("secret readers APP/keys/KEY"), /user\/lead/);
  });

  it("refuses a removal that stops a hidden environment, and asks before a new reference", async () => {
    const platform = await admin.as("platform", "write APP/shared/", "read APP/keys/");
    await ok("access grant readers/APP/shared/ read APP/keys/");
    assert.match(
      await run("unset -e APP/shared/ HOST", platform, "no"),
      /1 environment that you may not see would stop[^]*exit 2$/,
    );
    assert.match(
      await run(`set -e APP/shared/ ${refer}`, platform, "no"),
      /may be locked out[^]*exit 2$/,
    );
    assert.match(await run("set -e APP/shared/ HOST=db2", platform, "no"), /exit 0$/);
  });

  it("takes no holder of list for a reader of an empty environment", async () => {
    await ok("env create APP/qa/");
    for (const level of ["list", "read"]) await admin.as(level, `${level} APP/qa/`);
    assert.match(
      await run("env update APP/qa/ --include APP/keys/ --yes"),
      /, user\/read-APP will be locked out/,
    );
  });

  it("names every environment that --force would break", async () => {
    for (const name of "abcdef") await ok(`env create APP/${name}/ --include APP/prod/`);
    for (const line of ["unset -e APP/shared/ HOST", "env delete APP/shared/ --yes"]) {
      const text = await run(line);
      assert.equal(new Set(text.match(/APP\/[a-fp]\w*\/(?= would no)/g)).size, 7, text);
      assert.match(text, /--force.*\nexit 1$/);
    }
  });

  it("names the readers whom --share does not help", async () => {
    await ok("env create APP/previews/1/ --include APP/shared/ --share");
    await admin.as("all", "read APP/previews/");
    await admin.as("guest", "read APP/previews/1/ APP/shared/");
    const Resource = ["previews", "shared"].map(
      (each) => `arn:aws:secretsmanager:*:*:secret:APP/${each}/*`,
    );
    const Statement = [{ Effect: "Allow", Action: "secretsmanager:*", Resource }];
    admin.write("policy.json", JSON.stringify({ Version: "2012-10-17", Statement }));
    await ok(`access policy put APP --file ${admin.root}/policy.json`);
    await ok("access create user/policy-APP --policy APP");
    const line = "env update APP/previews/1/ --include APP/keys/ --share";

    assert.match(await run(line), /will be locked out[^]*exit 1$/);
    const { LockedOut } = JSON.parse(await ok(`${line} --yes --force --output json`)) as {
      LockedOut: string[];
    };
    assert.deepEqual(LockedOut.sort(), ["user/guest-APP", "user/policy-APP"]);
  });

  it("offers a share to the environments that inherit a new reference", async () => {
    const web = await admin.as("web", "read APP/prod/");
    assert.match(
      await run(`set -e APP/shared/ ${refer}`, admin, "y"),
      /readers of APP\/prod\/ need APP\/keys\/KEY[^]*exit 0$/,
    );
    assert.match(await ok("secret get APP/prod/", web), /key/);
  });

  it("offers a share when a value first needs a used secret", async () => {
    const web = await admin.as("web", "read APP/prod/");
    const use = "env update APP/prod/ --use APP/keys/KEY";
    // Nobody is locked out until a value refers to the secret.
    assert.match(await run(use), /exit 0$/);
    assert.match(await run(`set -e APP/prod/ ${refer}`, admin, "y"), /Share now[^]*exit 0$/);
    assert.match(await ok("secret get APP/prod/", web), /key/);
  });

  it("tells a lead about an unshared include that locks nobody out", async () => {
    const lead = await admin.as("lead", "write APP/prod/", "read APP/keys/");
    assert.match(await run(include, lead), /can also read APP\/keys\/[^]*exit 0$/);
  });

  it("does not ask a lead about a shared include", async () => {
    await ok("access grant readers/APP/prod/ read APP/keys/");
    assert.match(
      await run(include, await admin.as("lead", "write APP/prod/"), "no"),
      /KEY is added[^]*exit 0$/,
    );
  });

  it("offers the share to a proposal's approver", async () => {
    const web = await admin.as("web", "read APP/prod/");
    const proposed = await ok(
      `${include} --propose --reason Why`,
      await admin.as("dev", "read APP/"),
    );
    const words = proposed.trim().split(" ").slice(-3);
    await using session = new TerminalSession([...holdfast, ...words], admin.environment);
    await session.shows(/KEY is added[^]*Share now/);
    session.type("y\n");
    await session.shows(/Type yes/);
    session.type("yes\n");
    assert.equal(await session.exitCode, 0);
    assert.match(await ok("secret get APP/prod/", web), /key/);
  });

  it("asks before a secret command breaks an environment, and refuses a script", async () => {
    const asked = /APP\/prod\/ would no longer resolve[^]*exit 2$/;
    admin.write("value", "{{holdfast:./ABSENT}}");
    const put = `secret put APP/shared/HOST --value-file ${admin.root}/value`;
    assert.match(await run(put, admin, "no"), asked);
    assert.match(await run(put), /add --force\.\nexit 1$/);
    await ok(`${put} --force`);
    assert.match(await run("secret rollback APP/shared/HOST", admin, "no"), /exit 0$/);
    assert.match(await run("secret delete APP/shared/HOST", admin, "no"), asked);
    assert.match(await run("secret delete APP/shared/HOST --yes"), /exit 1$/);
    assert.match(await run("secret delete APP/shared/HOST --yes --force"), /exit 0$/);
  });
});
