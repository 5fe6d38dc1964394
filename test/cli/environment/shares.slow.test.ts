// The commands that make, offer and end shares, against a whole node.
import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { holdfast } from "../background.ts";
import { TerminalSession } from "../terminal-session.ts";
import { Workspace } from "./workspace.ts";
import { withShares } from "../../../src/features/environments/shared/shares.ts";

describe("sharing the sources of an environment", () => {
  let node: DevNode;
  let space: Workspace;
  const include = "env update APP/prod/ --include APP/shared/";
  const shares = async () =>
    (await node.client.listGrants({ readersOf: space.app })).grants
      .map(({ holder, level, prefix }) =>
        `${holder} ${level} ${prefix}`.replaceAll(space.app, "APP"),
      )
      .sort();
  const share = "readers/APP/prod/ read APP/shared/";
  const terminal = (line: string) =>
    new TerminalSession(
      [...holdfast, ...space.named(line).split(" ")],
      space.environment,
      space.root,
    );
  async function respond(line: string, question: RegExp, typed: string, result: RegExp) {
    await using session = terminal(line);
    await session.shows(question);
    session.type(`${typed}\n`);
    await session.shows(result);
  }

  before(async () => {
    node = await startDevNode();
  });
  after(() => node[Symbol.asyncDispose]());
  beforeEach(async () => {
    space = new Workspace(node);
    await space.store({ "shared/HOST": "db1", "prod/OWN": "own", "keys/KEY": "key" });
    await space.ok("env create APP/prod/");
  });

  it("keeps a new share only if its change may have been applied", async () => {
    const share = {
      folder: "unsure/prod/",
      source: "unsure/base/",
      target: "unsure/base/",
      warnings: [],
    };
    for (const [count, code] of ["version_conflict", "outcome_unknown"].entries()) {
      const fail = () => Promise.reject(Object.assign(new Error(code), { code }));
      await assert.rejects(withShares(node.client, [share], fail), { code });
      const { grants } = await node.client.listGrants({ holder: `readers/${share.folder}` });
      assert.equal(grants.length, count);
    }
  });

  it("lets a token, a break-glass grant and a later colleague run it with one grant", async () => {
    const [app, oncall] = [await space.as("app", "read APP/prod/"), await space.as("oncall")];
    await space.ok(
      "access approval set APP/prod/ --level read --approvers user/app-APP --break-glass user/oncall-APP",
    );
    assert.match(
      await space.ok(`${include} --share`),
      /Shared APP\/shared\/ with the readers of APP\/prod\//,
    );
    assert.match(
      await oncall.ok("access request read APP/prod/ --for 1h --reason Outage --break-glass"),
      /also opens APP\/shared\//,
    );
    for (const each of [app, oncall, await space.as("new", "write APP/prod/")]) {
      assert.deepEqual(await each.variables("-e APP/prod/"), { HOST: "db1", OWN: "own" });
    }
    assert.match(
      await space.ok("audit search --secret APP/shared/HOST --output json"),
      /"accessRequestId"/i,
    );
    assert.match(await space.ok(`${include} --share`), /Nothing to change/);
  });

  it("shares nothing with --yes, --dry-run or --propose, or for a caller who does not manage the source", async () => {
    const lead = await space.as("lead", "manage APP/prod/", "read APP/shared/");
    await lead.fails(
      `${include} --share`,
      /Nothing was changed.*A manager of APP\/shared\/ can share it/,
    );
    assert.match(await space.ok(`${include} --share --dry-run`), /Would share/);
    await space.ok(`${include} --share --propose --reason Move`);
    assert.ok((await space.type(`${include} --yes`)).stderr.includes(`access grant ${share}`));
    await space.ok("env update APP/prod/ --share --dry-run");
    assert.deepEqual(await shares(), []);
    await space.ok("env update APP/prod/ --share");
    assert.deepEqual(await shares(), [share]);
  });

  it("leaves out a secret that no value needs, and rejects a source with another environment in it", async () => {
    await space.store({ "shared/OWN": "{{holdfast:APP/keys/KEY}}" });
    await space.ok("env create APP/shared/ --use APP/keys/KEY");
    assert.match((await space.type(`${include} --share`)).stderr, /No value needs APP\/keys\/KEY/);
    await space.ok("env create APP/previews/1/ --include APP/shared/ --share");
    assert.equal((await space.type("env create APP/previews/2/ --include APP/shared/")).stderr, "");
    await space.fails(
      "env create other/ --include APP/ --share",
      /would also open the environment APP\//,
    );
    assert.deepEqual(await shares(), [
      "readers/APP/previews/ read APP/keys/KEY",
      "readers/APP/previews/ read APP/shared/",
      share,
    ]);
    await space.as("guest");
    assert.match(
      (await space.type("access grant user/guest-APP read APP/previews/1/")).stderr,
      /grant readers\/APP\/previews\/1\/ read APP\/shared\//,
    );
    await space.ok("access grant user/guest-APP read APP/prod/ --with-sources");
    assert.doesNotMatch(await space.ok("access grants user/guest-APP"), /keys/);
  });

  it("offers a share on a terminal, which ends with its source", async () => {
    await respond(include, /Share now/, "y", /Updated/);
    await respond("set -e APP/prod/ KEY={{holdfast:APP/keys/KEY}}", /Share now/, "y", /Changed/);
    await space.ok(
      "env update APP/prod/ --remove-include APP/shared/ --yes --force --override-protection",
    );
    assert.deepEqual(await shares(), ["readers/APP/prod/ read APP/keys/KEY"]);
    await space.ok("env delete APP/prod/ --yes --force --override-protection");
    assert.deepEqual(await shares(), []);
  });

  it("refuses a share that would open an inner environment, and keeps a share for the next preview", async () => {
    await space.ok("env create APP/shared/eu/");
    await space.fails(`access grant ${share}`, /contain no environment/);
    await space.ok("env create APP/previews/1/ --include APP/prod/ --share");
    assert.deepEqual(await shares(), ["readers/APP/previews/ read APP/prod/"]);
    await space.ok("env delete APP/previews/1/ --yes");
    assert.deepEqual(await shares(), ["readers/APP/previews/ read APP/prod/"]);
  });

  it("keeps a higher temporary grant on a source under --with-sources", async () => {
    await space.ok(include);
    const dev = await space.as("dev", "write APP/shared/ --for 7d");
    await space.fails("access grant user/dev-APP read APP/prod/ --with-sources", /would replace/);
    await dev.ok("set -e APP/shared/ HOST=db2");
  });

  it("takes one command of the source's manager, who is asked before ending it", async () => {
    const [lead, platform] = [
      await space.as("lead", "write APP/prod/"),
      await space.as("platform", "manage APP/shared/"),
    ];
    const planner = await space.as("planner", "manage APP/");
    await planner.ok(`${include} --share --dry-run`);
    assert.doesNotMatch(
      (await space.type("access offboard user/planner-APP --dry-run")).stdout,
      /readers\//,
    );
    await lead.fails(`${include} --share`, new RegExp(`access grant ${share}`));
    assert.match(
      (await platform.type(`access grant ${share}`)).stderr,
      /cannot tell you whether it exists/,
    );
    await lead.ok(`${include} --share`);
    assert.deepEqual(await shares(), [share]);
  });

  it("restores the earlier shares if the change fails", async () => {
    await space.ok("access grant readers/APP/prod/ list APP/keys/");
    await using session = terminal(`${include} --include APP/keys/ --share`);
    await session.shows(/Would share[^]*Type yes/);
    await space.ok("env update APP/prod/ --offline 1d");
    session.type("yes\n");
    await session.shows(/was modified after it was read/);
    assert.deepEqual(await shares(), ["readers/APP/prod/ list APP/keys/"]);
  });

  it("grants and revokes several folders, and says which were changed after a failure", async () => {
    await space.ok(include);
    const [lead, dev] = [
      await space.as("lead", "manage APP/prod/ APP/shared/"),
      await space.as("dev"),
    ];
    const folders = "APP/prod/ APP/keys/ APP/shared/";
    const summary = /Changed: APP\/prod\/, APP\/shared\/\. Failed: APP\/keys\//;
    await lead.fails(`access grant user/dev-APP read ${folders}`, summary);
    assert.deepEqual(await dev.variables("-e APP/prod/"), { HOST: "db1", OWN: "own" });
    await lead.fails(`access revoke user/dev-APP ${folders}`, summary);
    assert.doesNotMatch(await dev.ok("access grants"), /APP/);
    assert.equal(
      (await lead.type("access grant user/dev-APP read APP/prod/ APP/shared/")).stderr,
      "",
    );
  });
});
