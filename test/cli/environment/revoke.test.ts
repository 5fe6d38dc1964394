// `access revoke` succeeds only if the holder has lost the access.
import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { Workspace } from "./workspace.ts";

describe("access revoke on a folder with grants inside", () => {
  const revoke = "access revoke user/dev-APP APP/";
  let node: DevNode;
  let admin: Workspace;

  async function remaining(): Promise<string[]> {
    const { grants } = await node.client.listGrants({ holder: `user/dev-${admin.app}` });
    return grants.map(({ prefix = "" }) => prefix.replace(admin.app, "APP")).sort();
  }

  before(async () => (node = await startDevNode()));
  after(() => node[Symbol.asyncDispose]());
  beforeEach(async () => {
    admin = new Workspace(node);
    const holder = `user/dev-${admin.app}`;
    await node.client.createPrincipal({ principal: holder });
    for (const prefix of ["APP/", "APP/dev/", "APP/prod/", "APP-2/"]) {
      await node.client.putGrant({ holder, level: "read", prefix: admin.named(prefix) });
    }
  });

  it("revokes them too", async () => {
    assert.match(
      await admin.typed(revoke),
      /read on APP\/, read on APP\/dev\/, read on APP\/prod\//,
    );
    assert.deepEqual(await remaining(), ["APP-2/"]);
  });

  for (const folders of ["APP/* APP/dev", "APP/dev APP/*"]) {
    it(`advises nothing that it has done for ${folders}`, async () => {
      const output = await admin.typed(`access revoke user/dev-APP ${folders} --yes`);
      assert.doesNotMatch(output, /Warning/);
      assert.deepEqual(await remaining(), ["APP-2/"]);
    });
  }

  it("revokes an inner grant, and fails while the outer one gives the same access", async () => {
    const { exitCode, output } = await admin.here("access revoke user/dev-APP APP/prod/");

    assert.equal(exitCode, 1);
    assert.deepEqual(await remaining(), ["APP-2/", "APP/", "APP/dev/"]);
    await admin.typed(/holdfast (access revoke .*)/.exec(output)?.[1] ?? assert.fail(output));
  });

  it("fails while a group lets the holder read, but not if it only lets it list", async () => {
    await admin.typed("access create group/team-APP");
    await admin.typed("access group add team-APP user/dev-APP");
    await admin.typed("access grant group/team-APP read APP/");
    await admin.typed("access grant group/team-APP list APP-2/");

    const { exitCode, output } = await admin.here(revoke);

    assert.equal(exitCode, 1);
    assert.match(output, /access revoke group\/team-APP APP\//);
    await admin.typed("access revoke user/dev-APP APP-2/");
  });

  it("leaves an owner's grant that a manager may not revoke, and fails", async () => {
    await admin.typed("access grant user/dev-APP own APP/prod/");
    const manager = await admin.as("max", "manage APP/");

    assert.equal((await manager.here(revoke)).exitCode, 1);
    assert.deepEqual(await remaining(), ["APP-2/", "APP/prod/"]);
  });

  it("fails while a share opens the folder, unless the command ends that way too", async () => {
    await admin.typed("access grant readers/APP/prod/ read APP-2/");
    assert.equal((await admin.here("access revoke user/dev-APP APP-2/")).exitCode, 1);

    await admin.typed("access grant user/dev-APP read APP-2/");
    await admin.typed("access revoke user/dev-APP APP-2/ APP/");
  });

  it("fails for a share while a wider one stays", async () => {
    await admin.typed("access grant readers/APP/prod/ read APP-2/ APP-2/db/");

    assert.equal((await admin.here("access revoke readers/APP/prod/ APP-2/db/")).exitCode, 1);
  });
});
