// npm builds the package in a clone of its own. Every other test uses the one tarball.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { installedFromGit } from "../support/installed-package.ts";
import { store, useMachines } from "../system/server-machines.ts";

describe("the package, installed from git", () => {
  const { machine } = useMachines();

  it("runs a node, which serves the command", async () => {
    const dev = machine((await installedFromGit()).bin);
    await dev.start("holdfast server dev").ready();
    dev.loadAdminEnv();

    await dev.output(store);

    assert.equal(await dev.output("holdfast secret get kept --value-only"), "s3cret");
  });
});
