// The variable commands where one folder inherits from another, as real processes.
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { Workspace } from "./workspace.ts";

describe("inherited variables on the command line", () => {
  let node: DevNode;

  before(async () => {
    node = await startDevNode();
  });
  after(() => node[Symbol.asyncDispose]());

  /** dev includes base, and prod includes live. */
  async function defined(secrets: Record<string, string> = {}): Promise<Workspace> {
    const space = new Workspace(node);
    await space.store({ "base/HOST": "base", "live/HOST": "live", ...secrets });
    const includes = { dev: ["APP/base/"], prod: ["APP/live/"], empty: [] };
    for (const [name, include] of Object.entries(includes)) {
      await node.client.createSecret({
        name: `${space.app}/${name}/.environment`,
        secretString: space.named(JSON.stringify({ include })),
        tags: [{ key: "holdfast:environment", value: "" }],
      });
    }
    return space;
  }

  it("overrides with an equal value, shows what that hides, and who removed it", async () => {
    const space = await defined();
    const dana = await space.as("dana", "write APP/dev/", "read APP/base/");

    const imported = await dana.ok("import - -e APP/dev/ --yes", { stdin: "HOST=base" });
    assert.match(imported, /^Nothing to change/);
    assert.match(await dana.ok("set -e APP/dev/ HOST=base OLD=1"), /now overrides APP\/base\/HOST/);
    assert.match(await dana.ok("list -e APP/dev/"), /APP\/dev\/HOST \(hides APP\/base\/HOST\)/);
    assert.match(await dana.ok("unset -e APP/dev/ HOST OLD"), /now comes from APP\/base\/HOST/);

    assert.match(await dana.ok("history -e APP/dev/ OLD"), /dana.*OLD removed/);
    const changes = await dana.ok("history -e APP/dev/ HOST");
    assert.match(changes, /HOST inherited again[^]*HOST overridden/);
  });

  it("keeps the order of an included environment's includes", async () => {
    const space = await defined();
    await space.ok("env create APP/staging/ --include APP/base/ --include APP/live/");
    await space.ok("env update APP/prod/ --include APP/staging/ --yes");
    assert.match(await space.ok("get -e APP/prod/ HOST"), /^live/);
  });

  it("creates a webhook for inherited changes", async () => {
    const space = new Workspace(node);
    await space.ok("webhook create hook --url https://127.0.0.1:1/ --prefix APP/ --inherited");
    assert.equal((await node.client.describeWebhook({ name: "hook" })).webhook?.inherited, true);
    await space.ok("webhook delete hook");
  });

  it("names a break in another environment, and only counts a hidden one", async () => {
    const space = await defined({
      "base/A": "1",
      "base/B": "2",
      "dev/X": "{{holdfast:./A}}",
      "dev/Y": "{{holdfast:./B}}",
    });
    const owner = await space.as("olga", "write APP/base/");

    await space.fails("unset -e APP/base/ A", /^Nothing.*APP\/dev\/ would no .*: X[^]*--force/);
    const forced = await space.type("unset -e APP/base/ A --force");
    const blind = await owner.type("unset -e APP/base/ B");

    assert.deepEqual([forced.exitCode, blind.exitCode], [0, 1]);
    assert.match(forced.stderr, /APP\/dev\/ would no longer resolve: X/);
    assert.match(blind.stderr, /1 environment that you may not see would stop working/);
    assert.doesNotMatch(blind.stderr, /APP\/dev/);
    await assert.rejects(space.stored("base/A"));
    const { records } = await node.client.searchAudit({
      principal: `user/olga-${space.app}`,
      action: "GetSecretValue",
    });
    assert.deepEqual(records, []);
  });

  it("uses an outside secret that was typed, but none that was promoted or stored", async () => {
    const space = await defined({ "keys/A": "a", "keys/B": "b" });
    const dana = await space.as("dana", "write APP/dev/", "read APP/base/");
    const line = "set -e APP/dev/ A={{holdfast:APP/keys/A}}";

    await dana.fails(line, /denied/i);
    assert.match(await space.ok(`${line} --force`), /the environment now uses APP\/keys\/A/);
    assert.equal(await space.stored("dev/"), '{"A":"a","HOST":"base"}');
    await space.fails("promote APP/dev/ APP/prod/ A --yes", /APP\/prod\/ --use APP\/keys\/A/);

    await space.store({ "dev/B": "{{holdfast:APP/keys/B}}" });
    await space.fails("edit -e APP/dev/ --yes", /APP\/dev\/ --use APP\/keys\/B/, {
      environment: { VISUAL: "sed -i s/^B=/C=/" },
    });
  });

  it("promotes own variables as they are written", async () => {
    const url = "//{{holdfast:./HOST}}";
    const space = await defined({ "base/MAIL": "m", "dev/URL": url, "dev/job/URL": url });

    const { exitCode, stderr } = await space.type("promote APP/dev/ APP/prod/ --yes");
    await space.fails("promote APP/dev/ APP/prod/ MAIL --yes", /inherited from APP\/base\/MAIL/);

    assert.equal(exitCode, 0, stderr);
    assert.match(stderr, /MAIL .*inherited from APP\/base\/MAIL/);
    assert.equal(await space.stored("prod/job/URL"), url);
    assert.deepEqual(await space.variables("-e APP/prod/"), {
      HOST: "live",
      URL: "//live",
      job_URL: "//live",
    });
  });

  it("takes an empty environment for one that exists, and keeps its definition", async () => {
    const space = await defined();

    await space.fails("set -e APP/empty/ .environment=x --force", /is reserved/);

    assert.match(await space.ok("list -e APP/empty/"), /has no variables/);
    await space.fails("export - --format json -e APP/empty/", /no variable to export/);
  });

  it("keeps the results of version 2, and warns where they surprise", async () => {
    const space = Workspace.project(node, "[APP/base, APP/prod]");
    await space.store({
      "base/HOST": "base",
      "base/MAIL": "m",
      "prod/HOST": "own",
      "prod/URL": "//{{holdfast:APP/base/HOST}}",
    });

    const got = await space.type("get -e prod URL");
    await space.fails("unset -e APP/base/ HOST", /APP\/prod\/ would no longer resolve: URL/);
    await space.fails("promote prod dev --yes", /--use APP\/base\/HOST/);
    const { stderr } = await space.type("promote prod dev --yes --force");

    assert.equal(got.stdout, "//base");
    assert.match(stderr, /MAIL .*APP\/base\/MAIL.*holdfast setup/);
    assert.match(stderr, /URL .*APP\/base\/HOST.*holdfast setup/);
    assert.equal(await space.stored("dev/MAIL"), "m");
  });
});
