// What a write of variables does to the definition of their folder.
import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { Workspace } from "./workspace.ts";

describe("the definition of a folder that gets variables", () => {
  const reference = "{{holdfast:APP/vault/KEY}}";
  let node: DevNode;
  let lead: Workspace;

  async function definitionOf(folder: string): Promise<unknown> {
    const text = await lead.stored(`${folder}.environment`).catch(() => undefined);
    return text && JSON.parse(text);
  }

  async function assertUndeclared(line: string): Promise<void> {
    const { exitCode, output } = await lead.here(line);
    assert.match(output, /--use APP\/vault\/KEY/);
    assert.notEqual(exitCode, 0);
    assert.deepEqual(await definitionOf("dev/"), {});
  }

  before(async () => (node = await startDevNode()));
  after(() => node[Symbol.asyncDispose]());

  beforeEach(async () => {
    lead = new Workspace(node);
    await lead.store({ "vault/KEY": "hunter2" });
  });

  it("is made by the first write, with the reference that was typed", async () => {
    await lead.typed(`set -e APP/dev/ A=${reference}`);

    assert.deepEqual(await definitionOf("dev/"), { uses: ["APP/vault/KEY"] });
  });

  it("is not made for a part of another environment", async () => {
    await lead.typed("set -e APP/dev/ A=1");
    await lead.typed("set -e APP/dev/worker/ B=2");

    assert.equal(await lead.typed("get -e APP/dev/ worker_B"), "2");
  });

  it("declares no typed reference that a stored value already has", async () => {
    await lead.typed("env create APP/dev/");
    await lead.store({ "dev/BANNER": reference });

    await assertUndeclared(`set -e APP/dev/ MINE=${reference} --yes --force`);
  });

  it("does not get a declaration back by an undo", async () => {
    await lead.typed("env create APP/dev/ --use APP/vault/KEY");
    await lead.typed("env update APP/dev/ --remove-use APP/vault/KEY");
    const { changes } = await node.client.getEnvironmentHistory({ name: `${lead.app}/dev/` });

    await assertUndeclared(`undo ${changes[0]?.changeId} -e APP/dev/ --yes`);
  });

  it("does not get the declarations of the environment that it is like", async () => {
    await lead.typed("env create APP/qa/ --use APP/vault/KEY");

    assert.match(await lead.typed("env create APP/dev/ --like APP/qa/ --yes"), /--use APP\/vault/);
    assert.deepEqual(await definitionOf("dev/"), {});
  });

  it("stays when the first write is undone", async () => {
    await lead.typed("set -e APP/dev/ A=1");
    await lead.typed("set -e APP/dev/ B=2");
    const [, change] = /^(\S+) .* A added/m.exec(await lead.typed("history -e APP/dev/")) ?? [];

    await lead.typed(`undo ${change} -e APP/dev/ --yes`);

    assert.equal(await lead.stored("dev/"), '{"B":"2"}');
  });

  it("is needed before a reference is promoted to where it would resolve", async () => {
    await lead.store({ "dev/PUBLIC": reference });

    const { exitCode, output } = await lead.here("promote APP/dev/ APP/vault/ PUBLIC --yes");

    assert.match(output, /refers to APP\/vault\/KEY, but .*env create APP\/dev\/ --use/);
    assert.equal(exitCode, 1);
  });

  it("is needed for a named secret's reference into a subfolder", async () => {
    await lead.store({ NOTE: reference });

    const { exitCode, output } = await lead.here("secret get APP/NOTE --resolve");

    assert.match(output, /outside the environment/);
    assert.equal(exitCode, 1);
  });

  it("is advised with a share of its one secret", async () => {
    await lead.typed("env create APP/dev/");
    const developer = await lead.as("developer", "write APP/dev/");

    const { output } = await developer.here("env update APP/dev/ --use APP/vault/KEY");

    assert.match(output, /access grant readers\/APP\/dev\/ read APP\/vault\/KEY"/);
  });

  it("declares a reference also for a project file of version 2", async () => {
    lead.write("holdfast.yaml", "version: 2\nenvironments: {dev: [APP/base/, APP/dev/]}");
    await lead.store({ "base/A": reference, "dev/B": "1" });
    assert.match((await lead.here("get A")).output, /outside the environment/);

    await lead.typed("env create APP/base/ --use APP/vault/KEY --yes");

    assert.equal(await lead.typed("get A"), "hunter2");
  });

  it("gives a project file of version 2 its protection, but not its includes", async () => {
    lead.write("holdfast.yaml", "version: 2\noverrides: .env.local\nenvironments: {dev: APP/dev/}");
    lead.write(".env.local", "A=mine\n");
    await lead.store({ "dev/A": "stored" });
    await lead.typed("env create APP/dev/ --include APP/vault/ --yes");
    assert.match(await lead.typed("get A"), /mine$/);
    assert.equal((await lead.here("get KEY")).exitCode, 1);

    await lead.typed("env update APP/dev/ --protect");

    assert.match(await lead.typed("get A"), /stored$/);
  });
});
