// The installed package on the two regions that release 0.6.0 left behind (see write-fixture.ts).
import assert from "node:assert/strict";
import { join } from "node:path";
import { afterEach, before, beforeEach, describe, it } from "mocha";
import { installedFromTarball } from "../support/installed-package.ts";
import { temporaryFolder, type TemporaryFolder } from "../support/temporary-folder.ts";
import { until } from "../support/waiting.ts";
import { copyFixture } from "./copy-fixture.ts";
import { libfaketime } from "./level-15-contents.ts";
import { observeEnvironments, Site } from "./level-16-contents.ts";
import { assertIncludes, observeNodeFiles } from "./observations.ts";

describe("what release 0.6.0 stored", () => {
  let cli: string;
  let home: TemporaryFolder;
  let observed: Readonly<Record<string, unknown> & { writtenAt: number; pending: string }>;
  let site: Site;

  before(async function () {
    libfaketime(this);
    cli = (await installedFromTarball()).command;
  });

  beforeEach(async () => {
    home = await temporaryFolder();
    observed = copyFixture("0.6.0", home.path, (address) => address) as typeof observed;
    site = new Site(cli, home.path, observed.writtenAt);
  });

  afterEach(() => home[Symbol.asyncDispose]());

  it("is read without a server: data, audit files, backup and offline copy", async () => {
    assertIncludes(await observeNodeFiles(cli, home.path), observed["files"]);
    const printed = await site.holdfast(
      "run --offline --set PAYMENT_KEY=x --no-mask -- /usr/bin/printenv DB_URL",
    );
    assert.equal(printed, "pg://app:p%40ss%20word@dev-db\n");
  });

  it("is served unchanged, and its pending proposal reaches its standby", async () => {
    await using _node = await site.start("node");
    await using _standby = await site.start("standby");
    const inStandby = (line: string) => site.holdfast(line, { HOLDFAST_PROFILE: "standby" });
    assertIncludes(await observeEnvironments(site), observed["served"]);
    assertIncludes(await site.json("proposal list --all"), observed["proposals"]);
    assert.equal(await inStandby("get MAPS_KEY -e prod"), "approved");

    await site.holdfast(`proposal approve ${observed.pending}`);

    await until("it is there", async () => (await inStandby("get MAPS_KEY -e prod")) === "pending");
    await assert.rejects(inStandby("secret create new"), /us-east-1/);
  });

  it("is restored from its backup", async () => {
    const key = ["--unseal-file", join(home.path, "node/unseal.key")];
    const restore = ["restore", join(home.path, "backup.hfb"), ...key];
    await using _node = await site.start("node", restore, "restored");
    assertIncludes(await observeEnvironments(site), observed["served"]);
    assert.match(await site.holdfast(`proposal show ${observed.pending}`), /cancelled/);
  });
});
