// The `env` commands and version 3 of the project file, as real processes against a real node.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { parseProject } from "../../../src/cli/run/project-file.ts";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { Workspace } from "./workspace.ts";

function projectOf({ root }: Workspace): ReturnType<typeof parseProject> {
  return parseProject(readFileSync(join(root, "holdfast.yaml"), "utf8"));
}

describe("a defined environment on the command line", () => {
  let node: DevNode;

  before(async () => {
    node = await startDevNode();
  });
  after(() => node[Symbol.asyncDispose]());

  async function served(space: Workspace, folder: string): Promise<unknown> {
    return JSON.parse((await space.stored(folder)) ?? "");
  }

  async function withStaging(): Promise<Workspace> {
    const admin = new Workspace(node);
    admin.write("holdfast.yaml", "version: 3\napplication: APP/\ndefault: staging\n");
    await admin.store({ "shared/URL": "//{{holdfast:./HOST}}", "staging/HOST": "staging" });
    await admin.ok("env create staging --include shared");
    return admin;
  }

  it("is created, changed and deleted by a job that may only write previews", async () => {
    const admin = await withStaging();
    const ci = await admin.as("ci", "write APP/previews/", "read APP/staging/", "read APP/shared/");
    const create = "env create APP/previews/12/ --include APP/staging/";

    assert.match(await ci.ok(create), /^include +APP\/shared\/, APP\/staging\/\nCreated/);
    await ci.ok("set -e APP/previews/12/ HOST=pr-12");
    assert.match(await ci.ok(create), /^Nothing to change/);
    assert.deepEqual(await served(ci, "previews/12/"), { HOST: "pr-12", URL: "//pr-12" });
    await ci.ok("env delete APP/previews/12/ --yes");
    await assert.rejects(served(ci, "previews/12/"), { code: "secret_not_found" });
    await ci.ok(create);

    assert.deepEqual(await served(ci, "previews/12/"), { HOST: "staging", URL: "//staging" });
    const denials = { principal: `user/ci-${ci.app}`, outcome: "denied" };
    assert.deepEqual((await node.client.searchAudit(denials)).records, []);
    await ci.fails("env update APP/previews/12/ --include APP/prod/", /denied/);
    await ci.fails("env update APP/previews/12/ --allow NODE_OPTIONS", /denied/);
  });

  it("starts nothing while it is empty, and empties no file", async () => {
    const admin = new Workspace(node);
    await admin.ok("setup APP");
    admin.write("old.json", '{"A":"1"}');

    for (const source of ["-e prod", "--prefix APP/prod/"]) {
      await admin.fails(`export old.json ${source} --existing overwrite`, /no variable to export/);
    }

    assert.equal(readFileSync(join(admin.root, "old.json"), "utf8"), '{"A":"1"}');
    await admin.fails("run -e prod -- true", /There is no variable in APP\/prod\//);
  });

  it("is deleted without the environments inside it, and by force if one includes it", async () => {
    const admin = await withStaging();
    await admin.store({ "staging/eu/OWN": "1" });
    await admin.ok("env create APP/staging/eu/ --include staging --yes --force");

    assert.match(await admin.ok("env show staging"), /IncludedBy\W+APP\/staging\/eu\//);
    await admin.fails("env delete staging --yes", /APP\/staging\/eu\/ would no longer[^]*--force/);
    await admin.fails("env delete staging --force", /Nothing was changed: type "yes"/);
    await admin.ok("env delete staging --force", { stdin: "yes\n" });

    assert.equal(await admin.stored("staging/eu/OWN"), "1");
    await assert.rejects(admin.stored("staging/HOST"), { code: "secret_deleted" });
    for (const name of ["HOST", ".environment"]) {
      await node.client.restoreSecret({ secretId: `${admin.app}/staging/${name}` });
    }
    assert.deepEqual(await served(admin, "staging/"), { HOST: "staging", URL: "//staging" });
  });

  it("advises a share if a new source locks a service token out", async () => {
    const admin = await withStaging();
    await admin.store({ "mail/KEY": "hunter2" });
    await admin.ok("token create deploy -e staging --yes");
    await admin.ok("access grant readers/APP/staging/ read APP/shared/");

    const { stderr } = await admin.type("env update staging --include mail");

    assert.match(stderr, /locked out[^]* run "holdfast access grant readers\/APP\/staging\/ read/);
  });

  it("names the readers whom a new source locks out, before it adds one", async () => {
    const admin = await withStaging();
    await admin.store({ "mail/KEY": "hunter2" });
    await admin.as("web", "read APP/staging/ APP/shared/");
    await admin.as("wide", "read APP/");

    const { stderr, exitCode } = await admin.type("env update staging --include mail");
    assert.deepEqual(stderr.match(/\S+(?= will be locked out)/gm), ["user/web-APP"]);
    assert.equal(exitCode, 1);
    await admin.ok("env update staging --include mail --remove-include shared --yes --force");

    assert.deepEqual(await served(admin, "staging/"), { HOST: "staging", KEY: "hunter2" });
  });

  it("keeps what it inherits when another is copied or imported over it", async () => {
    const admin = await withStaging();
    await admin.store({ "live/URL": "live" });
    await admin.ok("env create prod --include live");

    await admin.ok("copy APP/staging/ APP/prod/ --overwrite --yes");
    await admin.ok("diff APP/staging/ APP/prod/ --exit-code");
    await admin.fails("diff APP/staging/.environment APP/prod/.environment --exit-code", /include/);
    await admin.ok("export s.json --prefix APP/staging/");
    await admin.fails("import s.json --prefix APP/prod/ --existing overwrite --yes", /inherits/);

    assert.deepEqual(await served(admin, "prod/"), { HOST: "staging", URL: "live" });
  });

  it("may start with a slash, and names the rule that another folder breaks", async () => {
    const admin = new Workspace(node);
    await admin.ok("setup /APP");
    await admin.ok("env create /APP/base/");
    await admin.ok("set -e /APP/base/ HOST=base URL=//{{holdfast:./HOST}}");
    await admin.ok("env update prod --include /APP/base/ --yes");
    await admin.ok("set -e prod HOST=prod");
    const reader = await admin.as("web", "read /APP/");

    assert.deepEqual(await reader.variables("-e prod"), { HOST: "prod", URL: "//prod" });
    assert.match(await reader.ok("secret get /APP/prod/"), /\/\/prod/);
    await admin.ok("set -e prod HOST=next --propose --reason Move");
    await admin.fails("env create //APP/", /first part is not empty/);
    await admin.fails("env create _a", /start with a letter or digit/);
  });

  it("names who lacks a secret that it begins to use, and one that it no longer needs", async () => {
    const admin = await withStaging();
    await admin.store({ "keys/K": "k" });
    await admin.as("web", "read APP/staging/ APP/shared/");

    const line = "set A={{holdfast:APP/keys/K}} B={{holdfast:APP/keys/K}}";

    await admin.fails(line, /user\/web-APP will be locked out/);
    await admin.ok(`${line} --force`);
    assert.equal((await admin.type("unset A")).stderr, "");
    assert.match((await admin.type("unset B")).stderr, /--remove-use APP\/keys\/K/);
  });

  it("says what a change of its definition means for other environments", async () => {
    const admin = await withStaging();
    await admin.store({ "staging/db/USER": "u", "new/N": "n" });
    await admin.ok("env create qa --include staging");

    await admin.fails(
      "env create APP/staging/db/",
      /APP\/staging\/, APP\/qa\/ will no longer get variables from \S*db\/USER/,
    );
    assert.match(
      await admin.ok("env update staging --include new --yes"),
      /does not change the list of included folders in APP\/qa/,
    );
    assert.match(
      await admin.ok("env create qa --include staging --yes"),
      /APP\/new\/, APP\/staging/,
    );
    const removal = "env update qa --remove-include staging --force";
    assert.match(await admin.ok(removal), /still includes APP\/shared\//);
  });

  it("takes a guarded variable by force, and says how to run with it", async () => {
    const admin = await withStaging();
    await admin.store({ "keys/K": "k", "x/K": "{{holdfast:APP/keys/K}}", "x/NODE_OPTIONS": "-v" });
    await admin.ok("env create APP/x/ --use APP/keys/K --allow NODE_OPTIONS --yes --force");
    const stdin = "NODE_OPTIONS=--no-warnings\n";

    await admin.fails("promote APP/x/ staging --yes", /staging\/ --use APP\/keys\/K/);
    const { exitCode, stdout, stderr } = await admin.type("import - --yes --force", { stdin });

    assert.equal(exitCode, 0, stderr);
    assert.match(stderr, /--allow NODE_OPTIONS/);
    const [, remedy] = /--env '(.*?)'/.exec(stdout) ?? [];
    assert.equal((await admin.variables(`--env ${remedy}`))["NODE_OPTIONS"], "--no-warnings");
  });

  it("says that an imported default ignores an inherited variable", async () => {
    const admin = await withStaging();
    const stdin = "A=${URL:-none}\nB=${A:-none}\nC=$${URL:-none}\n";

    const plan = await admin.ok("import - --dialect compose --yes", { stdin });

    assert.deepEqual(plan.match(/takes \w+ as unset/g), ["takes URL as unset"]);
  });

  it("gets the layers of version 2 even if it was defined without them", async () => {
    const admin = Workspace.project(node, "[APP/shared/, APP/prod/]");
    await admin.store({ "shared/A": "1" });
    await admin.ok("env create APP/prod/");

    await admin.ok("setup APP --yes");

    assert.deepEqual(await served(admin, "prod/"), { A: "1" });
  });

  it("returns as advised after its deletion, but only by force if it is broken", async () => {
    const admin = await withStaging();
    await admin.ok("env create qa --include staging");
    await admin.store({ "staging/OLD": "1", "qa/A": "{{holdfast:./OLD}}" });
    const [, undo = ""] = /"holdfast (.*)"/.exec(await admin.ok("env delete qa --yes")) ?? [];
    await admin.ok("unset OLD");

    await admin.fails(`${undo} --yes`, /APP\/qa\/ would no longer resolve: A/);
    await admin.ok(`${undo} --yes --force`);
    await admin.ok("set OLD=3");
    assert.equal(await admin.ok("get -e qa A"), "3");
  });

  it("is known to completion, near matches and a second -e", async () => {
    const admin = await withStaging();

    assert.match(await admin.ok("__complete", { stdin: "holdfast list -e st" }), /^staging\t/m);
    await admin.fails("set -e stagign A=1", /Did you mean staging\?.*is not defined/);
    await admin.fails("run -e prod --env=staging true", /-e was given twice/);
    assert.equal(await admin.ok("run -e staging echo one -e other"), "one -e other\n");
  });

  it("has the hook look for the values that it inherits from another application", async () => {
    const [admin, other] = [await withStaging(), new Workspace(node)];
    await other.store({ KEY: "hunter2-Zk81mQp04xWv" });
    await admin.ok(`env update staging --include ${other.app}/`);
    admin.write("leak.txt", "hunter2-Zk81mQp04xWv");
    execFileSync("sh", ["-c", "git init -q && git add leak.txt"], { cwd: admin.root });

    await admin.fails("scan --hook holdfast.yaml", /leak\.txt:1: \w+\/KEY/);
  });

  it("is set up once, and a reader's setup then uses the definitions", async () => {
    const admin = new Workspace(node);
    const reader = await admin.as("rae", "read APP/");

    assert.equal((await reader.here("setup APP")).exitCode, 1);
    await admin.ok("setup APP");
    assert.deepEqual(await served(admin, "prod/"), {});
    assert.match(await admin.ok("setup APP"), /already set up, with dev, staging, prod\.\n$/);
    await reader.ok("setup APP --force");
    assert.equal(projectOf(admin).application, `${admin.app}/`);
  });

  it("replaces version 2 only when confirmed, and the plan names what changes", async () => {
    const admin = Workspace.project(node, "[APP/shared/, APP/prod/]");
    const shared = { "shared/HOST": "shared", "shared/URL": "//{{holdfast:./HOST}}" };
    await admin.store({ ...shared, "shared/SAME": "1", "prod/HOST": "hunter2" });

    assert.match(await admin.ok("setup APP"), /already set up[^]*--dry-run/);
    const plan = await admin.ok("setup APP --dry-run");
    assert.deepEqual(plan.match(/(?<=^change +)\w+/gm), ["URL"]);
    assert.doesNotMatch(plan, /hunter2/);
    assert.equal((await admin.ok("get -e prod URL")).trim(), "//shared");
    await assert.rejects(served(admin, "prod/"), { code: "secret_not_found" });
    await admin.ok("setup APP --yes");

    const kept = { default: "dev", overrides: ".env.local" };
    assert.partialDeepStrictEqual(projectOf(admin), { application: `${admin.app}/`, ...kept });
    assert.deepEqual(await admin.variables("-e prod"), {
      HOST: "hunter2",
      SAME: "1",
      URL: "//hunter2",
    });
    await Workspace.project(node, "APP/live/").fails("setup APP --yes", /have to be APP\/prod\//);
  });
});
