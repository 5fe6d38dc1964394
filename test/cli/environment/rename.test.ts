// `holdfast rename`: what follows a renamed variable, and each reason to change nothing.
import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { checkRename } from "./rename-oracle.ts";
import { Workspace } from "./workspace.ts";
import { storeAll } from "../../support/defined-environment.ts";

describe("a rename", () => {
  const url = "pg://{{holdfast:./OLD}}";
  let node: DevNode;
  let space: Workspace;

  before(async () => {
    node = await startDevNode();
  });
  after(() => node[Symbol.asyncDispose]());
  beforeEach(async () => {
    space = new Workspace(node);
    space.write("holdfast.yaml", "version: 3\napplication: APP/\ndefault: dev\n");
    await storeAll(node.client, {
      [idOf("dev/.environment")]: {},
      [idOf("dev/OLD")]: "d",
      [idOf("dev/URL")]: url,
      [idOf("prod/.environment")]: {},
      [idOf("prod/OLD")]: "p",
    });
  });

  const idOf = (name: string): string => `${space.app}/${name}`;

  async function addPreview(secrets?: Record<string, string>): Promise<void> {
    await storeAll(node.client, { [idOf("previews/1/.environment")]: { include: [idOf("dev/")] } });
    if (secrets) await space.store(secrets);
  }

  async function assertRefused(flags: string, message: RegExp, by = space): Promise<void> {
    const { exitCode, output } = await by.here(`rename OLD NEW ${flags}`);
    assert.match(output, message);
    assert.notEqual(exitCode, 0);
    assert.equal(await space.stored("dev/URL"), url);
  }

  it("keeps every other value of a random application", async () => {
    assert.ok(await checkRename(node, 1));
  });

  it("asks, takes y, and changes only the named environment", async () => {
    await assertRefused("-e dev", /type "yes"/);
    await space.typed("rename OLD NEW --dry-run");
    const output = await space.typed("rename OLD NEW", "y\n");

    assert.match(output, /rename +APP\/dev\/NEW .*\nupdate +APP\/dev\/URL +its reference follows/);
    assert.equal(await space.stored("dev/"), '{"NEW":"d","URL":"pg://d"}');
    assert.equal(await space.stored("prod/"), '{"OLD":"p"}');
  });

  it("finishes with --all what -e began, also without a default environment", async () => {
    await space.typed("rename OLD NEW --yes");
    space.write("holdfast.yaml", "version: 3\napplication: APP/\n");

    await space.typed("rename OLD NEW --all --yes");

    assert.equal(await space.stored("prod/"), '{"NEW":"p"}');
  });

  it("stops if --all may miss environments that the caller does not see", async () => {
    const writer = await space.as("writer", "write APP/dev/");
    await writer.fails("rename OLD NEW --all --yes", /may not see all of APP\//);
    await writer.typed("rename OLD NEW --all --yes --force");
  });

  it("keeps the note and tags, and takes none from a deleted secret of the new name", async () => {
    const tags = [{ key: "team", value: "a" }];
    await node.client.tagResource({ secretId: idOf("dev/OLD"), tags });
    const former = { secretString: "x", description: "Former", tags: [{ key: "b", value: "b" }] };
    await node.client.createSecret({ name: idOf("dev/NEW"), ...former });
    await space.as("former", "read APP/dev/NEW");
    await node.client.deleteSecret({ secretId: idOf("dev/NEW") });

    await assertRefused("--yes", /APP\/dev\/NEW already has a grant.*read to user\/former-APP/);
    const output = await space.typed("rename OLD NEW --yes --force");

    assert.match(output, /restores the deleted secret/);
    const renamed = await node.client.describeSecret({ secretId: idOf("dev/NEW") });
    assert.deepEqual(renamed.tags, tags);
    assert.ok(!renamed.description);
  });

  it("stops at a preview that overrides the old name, which can follow if it is forced", async () => {
    await addPreview({ "previews/1/OLD": "mine", "previews/1/URL": "fixed" });

    await assertRefused("--yes", /In APP\/previews\/1\/, the override of OLD would stay behind/);
    await space.typed("rename OLD NEW --yes --force");
    await space.typed("rename OLD NEW -e previews/1 --yes");

    assert.equal(await space.stored("previews/1/"), '{"NEW":"mine","URL":"fixed"}');
  });

  it("stops if a preview's override would no longer reach an inherited value", async () => {
    await addPreview({ "previews/1/OLD": "mine" });
    await assertRefused("--yes", /URL would get another value .* APP\/previews\/1\/ overrides OLD/);
  });

  it("stops if a reference would lead to a preview's own variable of the new name", async () => {
    await addPreview({ "previews/1/NEW": "mine" });
    await assertRefused("--yes", /URL would get another value .* lead to another NEW/);
  });

  it("stops at a reference in another environment, unless it is forced", async () => {
    await addPreview({ "previews/1/COPY": url });

    await assertRefused("--yes", /APP\/previews\/1\/.*COPY/);
    await space.typed("rename OLD NEW --yes --force");

    assert.equal(await space.stored("previews/1/COPY"), url);
  });

  it("needs the override in a protected environment, and changes none without it", async () => {
    await node.client.setEnvironmentProtection({ name: idOf("prod/"), isProtected: true });

    await assertRefused("--all --yes --force", /add --override-protection/);
    await space.typed("rename OLD NEW --all --yes --override-protection");

    assert.equal(await space.stored("prod/"), '{"NEW":"p"}');
  });

  it("stops at a reference in a protected environment, also if it is forced", async () => {
    await addPreview({ "previews/1/COPY": url });
    await node.client.setEnvironmentProtection({ name: idOf("previews/1/"), isProtected: true });

    for (const flags of ["--dry-run", "--yes --force"]) {
      await assertRefused(flags, /previews\/1\/.*COPY[^]*First add NEW with the same value/);
    }
  });

  it("gives the steps for a reference from one environment to another", async () => {
    await storeAll(node.client, { [idOf("prod/.environment")]: { uses: [idOf("dev/OLD")] } });
    await space.store({ "prod/FAR": "{{holdfast:APP/dev/OLD}}" });
    const update = "env update APP/prod/ --remove-use APP/dev/OLD --use APP/dev/NEW";
    await assertRefused("--all --yes", new RegExp(`to a plain value.*${update}`));

    const steps = ["set -e prod FAR=d", "rename OLD NEW --all --yes", update];
    for (const step of steps) await space.typed(step);
    await space.typed("set -e prod FAR={{holdfast:APP/dev/NEW}}");

    assert.equal(await space.stored("prod/"), '{"FAR":"d","NEW":"p"}');
  });

  it("refuses an inherited variable", async () => {
    await addPreview();
    await assertRefused("-e previews/1 --yes", /inherits OLD from APP\/dev\//);
  });

  it("refuses a name that is taken", async () => {
    await space.store({ "prod/NEW": "n" });
    await assertRefused("--all --yes", /APP\/prod\/NEW sets NEW already/);
  });

  it("refuses a variable that two secrets set", async () => {
    await space.store({ "dev/old": "other" });
    await assertRefused("--yes", /both set OLD/);
  });

  it("refuses a rotated variable", async () => {
    await node.client.rotateSecret({
      secretId: idOf("dev/OLD"),
      rotationLambdaArn: "random-value",
      rotationRules: { automaticallyAfterDays: 30 },
      rotateImmediately: false,
    });
    await assertRefused("--yes", /is rotated, and keeps its name/);
  });

  it("refuses a secret that has a resource policy", async () => {
    const Action = "secretsmanager:RotateSecret";
    const Statement = { Effect: "Deny", Principal: "*", Action, Resource: "*" };
    const resourcePolicy = JSON.stringify({ Version: "2012-10-17", Statement });
    await node.client.putResourcePolicy({ secretId: idOf("prod/OLD"), resourcePolicy });

    await assertRefused("--all --yes", /APP\/prod\/OLD has a resource policy/);
  });

  it("refuses a value that the caller may not read", async () => {
    const lister = await space.as("lister", "write APP/dev/", "list APP/prod/");
    await assertRefused("--all --yes --force", /that you can read in APP\/prod\/.*use -e/, lister);
  });

  it("refuses a folder of which the caller sees only a part", async () => {
    await space.store({ "plain/OLD": "x", "plain/URL": url });
    const writer = await space.as("writer", "write APP/plain/OLD");
    await assertRefused("-e APP/plain/ --yes", /do not see all of APP\/plain\//, writer);
  });

  it("leads a guess at renaming an application to the move", async () => {
    const guesses = [
      "move a store",
      "rename a b",
      "rename a/ b/",
      "app rename a store",
      "copy a b",
    ];
    for (const guess of guesses) {
      assert.match((await space.here(guess)).output, /--like OLD.*--with-tags.*retire OLD/, guess);
    }
    assert.match((await new Workspace(node).here("rename a b")).output, /retire OLD/);
  });

  it("refuses an unknown variable, equal names, and --all without a project", async () => {
    assert.match((await space.here("rename ABSENT NEW --all")).output, /has no variable ABSENT/);
    assert.match((await space.here("rename OLD OLD")).output, /two different names/);
    await assertRefused("--all -e dev", /cannot be used with/);
    await assertRefused("--all", /needs the application's holdfast/, new Workspace(node));
  });
});
