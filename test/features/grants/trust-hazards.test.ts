// The hazards of trusting workloads, as a script meets them.
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, beforeEach, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { Workspace } from "../../cli/environment/workspace.ts";
import { describePlatform } from "./platform.ts";

describe("trusting workloads", () => {
  let node: DevNode;
  let admin: Workspace;

  const trust = (folder: string, subject: string) =>
    `token create job -e ${folder} --provider APP --subject repo:acme/shop:${subject} --yes`;
  const tokens = async () =>
    (await node.client.listServiceTokens({ prefix: `${admin.app}/` })).serviceTokens;

  async function refused(line: string, message: RegExp): Promise<void> {
    const { exitCode, output } = await admin.here(line);
    assert.notEqual(exitCode, 0);
    assert.match(output, message);
  }

  before(async () => (node = await startDevNode()));
  after(() => node[Symbol.asyncDispose]());
  beforeEach(async () => {
    admin = new Workspace(node);
    await node.client.putIdentityProvider({ ...describePlatform(admin.app), forOwners: true });
    await admin.typed("env create APP/live/");
    await admin.typed("env update APP/live/ --protect");
  });

  for (const [what, folder] of Object.entries({
    "a protected environment": "APP/live/",
    "a folder above one": "APP/",
    "a production that does not exist yet": "APP/prod/",
  })) {
    it(`needs the override for pull requests and ${what}`, async () => {
      const line = trust(folder, "pull_request");

      await refused(`${line} --force`, /would reach APP\/\w+\/ without a review/);

      assert.deepEqual(await tokens(), []);
      await admin.typed(`${line} --override-protection`);
    });
  }

  it("needs no flag for a branch, or for pull requests and previews", async () => {
    await admin.typed(trust("APP/live/", "ref:refs/heads/main"));
    await admin.typed(trust("APP/previews/", "pull_request"));
  });

  it("needs --force to bind the jobs of a repository without their subject", async () => {
    await admin.typed("access create role/APP");
    const bind = "access provider bind APP role/APP --claim repository=acme/shop";

    await refused(bind, /a pull request starts could act as role\/APP/);

    await admin.typed(`${bind} --claim sub=job`);
    await admin.typed(`${bind} --force`);
  });

  it("needs --force for a new issuer, which would stop the provider's trusts", async () => {
    await admin.typed(trust("APP/live/", "ref:refs/heads/main"));
    const { issuer, keys } = describePlatform(`${admin.app}2`);
    admin.write("keys.json", keys);
    const line = `access provider put APP --issuer ${issuer} --audience a --keys ${join(admin.root, "keys.json")}`;

    await refused(line, /would stop: job of APP\/live\//);

    assert.equal((await tokens())[0]?.trust?.state, "active");
    await admin.typed(`${line} --force`);
  });
});
