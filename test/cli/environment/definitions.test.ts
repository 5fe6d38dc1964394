// The `env` commands and version 3 of the project file, as real processes against a real node.
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { Workspace } from "./workspace.ts";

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
});
