// What an import, an export or a copy says when another program would not get the same values.
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { Workspace } from "./workspace.ts";

describe("values that move between Holdfast and other programs", () => {
  let node: DevNode;
  before(async () => (node = await startDevNode()));
  after(() => node[Symbol.asyncDispose]());

  it("are quoted only where needed, and named where a reader would differ", async () => {
    const space = Workspace.project(node);
    const url = "pg://127.0.0.1/café?ssl=1";
    await space.store({ "dev/URL": url, "dev/WORDS": "a b", "dev/DOLLAR": "hunter2$x" });

    const { stdout, stderr } = await space.type("export -");

    assert.equal(stdout, `DOLLAR='hunter2$x'\nURL=${url}\nWORDS='a b'\n`);
    assert.match(stderr, /^note +DOLLAR, WORDS: "docker run --env-file"/m);
    assert.match(stderr, /^note +DOLLAR: Next\.js/m);
    assert.match((await space.type("export - --dialect dotenv")).stderr, /DOLLAR: Next\.js/);
    assert.equal((await space.type("export - --dialect docker")).stderr, "");
  });

  it("are named if an export of whole secrets leaves their references", async () => {
    const space = Workspace.project(node);
    await space.store({
      key: "hunter2",
      link: "{{holdfast:./key}}",
      api: '{"A":"1","B":"{{holdfast:./key}}"}',
    });

    for (const format of ["env", "json", "kubernetes"]) {
      const { stderr } = await space.type(`export - --from APP/api --format ${format}`);
      assert.match(stderr, /The references in APP\/api#B stay text/);
    }
    const { stderr } = await space.type("export - --prefix APP/ --format yaml");
    assert.match(stderr, /The references in APP\/api#B, APP\/link stay text/);
  });

  it("are named if an import keeps a command or a variable as text", async () => {
    const space = Workspace.project(node);
    const commands = ["A=$(z)", '  B = "#$(z)"', 'C="1\n`z`"'];
    const others = ['D="#$z"', "E=z$1", "F='$(z) $z'", "G=1 # $(z) $z", "H=${A}"];
    space.write(".env", [...commands, ...others].join("\n"));
    const named = async (flags: string, note: string) => {
      const plan = await space.ok(`import .env --dry-run${flags}`);
      const lines = plan.split("\n").filter((line) => line.includes(note));
      return lines.map((line) => /\b[A-H]\b/.exec(line)?.[0]).join("");
    };

    assert.equal(await named("", "is not run"), "ABC");
    assert.equal(await named("", "its $ stays text"), "DE");
    assert.equal(await named(" --into all --dialect dotenv", "is not run"), "ABC");
  });

  it("are counted before an import plans them", async () => {
    const space = Workspace.project(node);
    const names = Array.from({ length: 1_200 }, (_, at) => `V${at}`);
    space.write(".env", names.map((name) => `${name}=1\n`).join(""));

    const { exitCode, stderr } = await space.type("import .env --yes");

    assert.equal(exitCode, 1);
    assert.match(stderr, /^.*1200 new variables.*at most 1000 secrets.*\n$/);
    // Keys of a JSON secret need no secrets of their own.
    const all = JSON.stringify(Object.fromEntries(names.map((name) => [name, "1"])));
    await space.store({ "dev/all": all });
    await space.ok("import .env --dry-run");
  });

  it("get their tags from a repeated copy, which names what it leaves out", async () => {
    const space = Workspace.project(node);
    await space.store({ "a/key": "hunter2", "b/key": "hunter2" });
    await space.ok("secret update APP/a/key --tag team=shop");
    const copy = "copy APP/a/ APP/b/ --yes --with-tags";
    const target = () => node.client.describeSecret({ secretId: `${space.app}/b/key` });
    const { versionIdsToStages } = await target();

    assert.match(await space.ok(copy), /keep +APP\/b\/key +its tags differ; use --overwrite/);
    assert.equal((await target()).tags, undefined);
    await space.ok(`${copy} --overwrite`);

    assert.deepEqual((await target()).tags, [{ key: "team", value: "shop" }]);
    assert.deepEqual((await target()).versionIdsToStages, versionIdsToStages);
    assert.equal(await space.ok(`${copy} --overwrite`), "Nothing to change.\n");
    assert.match((await space.type(`${copy} --kms-key alias/b`)).stderr, /keep their keys/);
  });
});
