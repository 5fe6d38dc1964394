// The installed package on the two regions that a release left behind (see write-fixture.ts).
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, before, beforeEach, describe, it } from "mocha";
import { builtExecutable } from "../support/built-executable.ts";
import { installedFromTarball } from "../support/installed-package.ts";
import { temporaryFolder, type TemporaryFolder } from "../support/temporary-folder.ts";
import { until } from "../support/waiting.ts";
import { copyFixture } from "./copy-fixture.ts";
import { libfaketime } from "./level-15-contents.ts";
import { observeEnvironments, Site } from "./level-16-contents.ts";
import { inStandby, observeReads, observeRegion } from "./level-17-contents.ts";
import {
  assertDecrypts,
  observeDryRun,
  observeRegional,
  observeShared,
  type Level18,
} from "./level-18-contents.ts";
import { observeHistory, observeLevel19, serveGitHub, type Level19 } from "./level-19-contents.ts";
import { assertIncludes, observeNodeFiles } from "./observations.ts";

let cli: string;
let home: TemporaryFolder;
let observed: Readonly<
  Record<string, unknown> & { writtenAt: number; pending: string; token: string }
>;
let site: Site;

const ofPackage = async () => (await installedFromTarball()).command;
const ofExecutable = async () => (await builtExecutable()).file;

function copyBeforeEach(version: string, install = ofPackage): void {
  before(async function () {
    libfaketime(this);
    cli = await install();
  });

  beforeEach(async () => {
    home = await temporaryFolder();
    observed = copyFixture(version, home.path, (address) => address) as typeof observed;
    site = new Site(cli, home.path, observed.writtenAt);
  });

  afterEach(() => home[Symbol.asyncDispose]());
}

function restore() {
  const key = ["--unseal-file", join(home.path, "node/unseal.key")];
  return site.start("node", ["restore", join(home.path, "backup.hfb"), ...key], "restored");
}

describe("what release 0.6.0 stored", () => {
  copyBeforeEach("0.6.0");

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
    const there = (line: string) => site.holdfast(line, inStandby);
    assertIncludes(await observeEnvironments(site), observed["served"]);
    assertIncludes(await site.json("proposal list --all"), observed["proposals"]);
    assert.equal(await there("get MAPS_KEY -e prod"), "approved");

    await site.holdfast(`proposal approve ${observed.pending}`);

    await until("it is there", async () => (await there("get MAPS_KEY -e prod")) === "pending");
    await assert.rejects(there("secret create new"), /us-east-1/);
  });

  it("is restored from its backup", async () => {
    await using _node = await restore();
    assertIncludes(await observeEnvironments(site), observed["served"]);
    assert.match(await site.holdfast(`proposal show ${observed.pending}`), /cancelled/);
  });
});

describe("what release 0.7.0 stored", () => {
  copyBeforeEach("0.7.0");

  it("is read without a server, with both forms of audit record", async () => {
    const log = readFileSync(join(home.path, "node/audit/audit-us-east-1-n1-00000001.jsonl"));
    assert.match(log.toString(), /"sources":\{"arnPrefix"/);
    assertIncludes(await observeNodeFiles(cli, home.path), observed["files"]);
    assertIncludes(await observeReads(site), observed["reads"]);
  });

  it("is served unchanged, and its takeover ends with an adoption of the lost batch", async () => {
    await using _standby = await site.start("standby");
    assertIncludes(await observeRegion(site, observed.token, inStandby), observed["standby"]);

    await using _node = await site.start("node");
    await site.holdfast("region failback --yes", inStandby);
    const { sites } = observed["primary"] as { sites: unknown };
    const returned = { ...(observed["standby"] as object), sites };
    assertIncludes(await observeRegion(site, observed.token), returned);

    await site.holdfast("region orphans adopt --prefix cafe/prod/ --yes");
    assert.deepEqual(JSON.parse((await observeRegion(site, observed.token)).shared), {
      BANNER: "on",
      DOMAIN: "example.com",
      KEY: "second-key",
      KEY_ID: "second-id",
      NEW_NAME: "renamed",
    });
  });

  it("is restored from its backup", async () => {
    await using _node = await restore();
    const { sites: _sites, ...stored } = observed["primary"] as { sites: unknown };
    assertIncludes(await observeRegion(site, observed.token), stored);
  });
});

describe("what release 0.8.0 stored", () => {
  testRelease080(ofPackage);
});

describe("what release 0.8.0 stored, with the executable", () => {
  testRelease080(ofExecutable);
});

function testRelease080(install: () => Promise<string>): void {
  copyBeforeEach("0.8.0", install);
  const stored = () => observed as typeof observed & Level18 & { readonly primary: object };

  it("is read without a server, with the compact record of a dry run", async () => {
    const log = readFileSync(join(home.path, "node/audit/audit-us-east-1-n1-00000001.jsonl"));
    assert.match(log.toString(), /"secretIdList":\["cafe\/dev\/V0"/);
    assertIncludes(await observeNodeFiles(cli, home.path), observed["files"]);
    assertIncludes(await observeDryRun(site), observed["dryRun"]);
  });

  it("is served unchanged, and both regions decrypt everything after the failback", async () => {
    const { tokens, ciphertexts } = stored();
    await using _standby = await site.start("standby");
    assertIncludes(await observeShared(site, tokens, inStandby), observed["standby"]);
    const asLead = { ...inStandby, HOLDFAST_TOKEN: tokens.lead };
    await assertDecrypts(site, stored(), ["first", "second", "takeover"], asLead);

    await using _node = await site.start("node");
    await site.holdfast("region failback --yes", inStandby);

    assertIncludes(await observeShared(site, tokens), observed["standby"]);
    for (const profile of [{}, inStandby]) {
      await until("the regions have exchanged their keys", () =>
        assertDecrypts(site, stored(), Object.keys(ciphertexts), profile).then(
          () => true,
          () => false,
        ),
      );
    }
  });

  it("is restored from its backup", async () => {
    await using _node = await restore();
    // Once the cluster is resumed, its webhook starts to report the gap that a restore leaves.
    const regional = await observeRegional(site);
    await site.holdfast("cluster resume --yes");
    const found = { ...(await observeShared(site, stored().tokens)), ...regional };
    const { Webhooks, ...rest } = stored().primary as { Webhooks: readonly object[] };
    const onHold = Webhooks.map((each) => ({ ...each, State: "on_hold" }));
    assertIncludes(found, { ...rest, Webhooks: onHold });
    await assertDecrypts(site, stored(), ["first", "second", "stranded"]);
  });
}

describe("what release 0.9.0 stored", () => {
  copyBeforeEach("0.9.0");
  const stored = () => observed as typeof observed & Level19;

  it("is read without a server", async () => {
    assertIncludes(await observeNodeFiles(cli, home.path), observed["files"]);
  });

  it("is served unchanged, and its sync goes on in both regions", async () => {
    await using served = await serveGitHub(stored().destination);
    const arrives = (PORT: string) =>
      until("GitHub has the change", async () => served.github.values().get("PORT") === PORT);
    await using _node = await site.start("node");
    await using _standby = await site.start("standby");
    assertIncludes(await observeHistory(site), observed["regional"]);
    for (const profile of [{}, inStandby]) {
      assertIncludes(await observeLevel19(site, stored(), profile), observed["shared"]);
    }

    await site.holdfast("set -e shop/prod/ PORT=3001 --yes");
    await arrives("3001");
    await site.holdfast("region switchover --yes");
    await site.holdfast("set -e shop/prod/ PORT=3002 --yes", inStandby);
    await arrives("3002");
  });

  it("is restored from its backup, and its sync waits until it is resumed", async () => {
    await using served = await serveGitHub(stored().destination);
    await using _node = await restore();
    await site.holdfast("cluster resume --yes");
    assertIncludes(await observeHistory(site), observed["regional"]);
    assertIncludes(await observeLevel19(site, stored()), observed["shared"]);
    assert.deepEqual(served.requests, []);

    await site.holdfast("sync resume actions -e shop/prod/ --yes");

    assert.match(await site.holdfast("sync run actions -e shop/prod/"), /current/);
  });
});
