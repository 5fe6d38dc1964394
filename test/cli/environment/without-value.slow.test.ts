// What the commands for single secrets and for access make of a removed or empty variable.
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../dev-node.ts";
import { Workspace } from "./workspace.ts";

describe("the command line, for a variable without a value,", () => {
  let node: DevNode;

  before(async () => {
    node = await startDevNode();
  });
  after(() => node[Symbol.asyncDispose]());

  it("leads from the rollback of a removed variable to its restoration", async () => {
    const space = Workspace.project(node);
    await space.ok("set KEY=hunter2");
    await space.ok("unset KEY --yes");

    await space.fails("secret rollback APP/dev/KEY", /"holdfast secret restore APP\/dev\/KEY"/);
    await space.ok("secret restore APP/dev/KEY");

    assert.match(await space.ok("get KEY"), /^hunter2/);
  });

  it("does not count an empty variable among a leaver's credentials", async () => {
    const space = Workspace.project(node);
    await space.ok("set SENTRY_DSN= API_KEY=Zx81mQ4tLw97RbKc20Vd");
    await (await space.as("lee", "read APP/dev/")).ok("run true");
    await space.fails("access offboard user/lee-APP --dry-run", /API_KEY/);

    await space.ok("set API_KEY=Mq7Zr2Kx9Lp4Tt05Hs3e");

    const report = await space.ok("access offboard user/lee-APP --accept APP/dev/API_KEY");
    assert.match(report, /^0 open, 0 retired by Holdfast, 1 accepted/m);
  });
});
