// One direct test for each rule of a destination that its schema does not show.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { parseDestination } from "../../../src/features/syncs/destinations/table.ts";
import { assertStopped, hourMs, started } from "./running-sync.ts";
import { lackOfPermission, secondaryLimit } from "./stand-ins/github.ts";
import type { Response } from "./stand-ins/stand-in.ts";
import { standIns, SyncWorld, web } from "./sync-world.ts";

describe("a sync to Vercel", () => {
  const open = (values: Record<string, string>) => SyncWorld.open(standIns.vercel, values);

  it("sends a setting readably, and a secret or what refers to one as sensitive", async () => {
    const world = await open({
      "shop/prod/PORT": "p1",
      "shop/prod/KEY": "k1",
      "shop/prod/URL": "{{holdfast:./PORT}}",
      "shop/prod/DSN": "{{holdfast:./KEY}}",
    });
    for (const name of ["PORT", "URL", "DSN"]) await world.mark(`shop/prod/${name}`);

    await world.create();
    await world.pass();

    const types = world.standIn.rows().map(({ key, type }) => `${key} ${type}`);
    assert.deepEqual(types, ["DSN sensitive", "KEY sensitive", "PORT encrypted", "URL encrypted"]);
  });

  it("names a secret with a public name in its plan, and then sends it readably", async () => {
    const world = await open({
      "shop/prod/NEXT_PUBLIC_KEY": "k1",
      "shop/prod/VITE_EMPTY": '{"VITE_EMPTY":""}',
    });

    const { plan } = await world.create();
    await world.pass();

    assert.deepEqual(plan?.published, ["NEXT_PUBLIC_KEY"]);
    assert.equal(world.standIn.row("NEXT_PUBLIC_KEY")?.type, "encrypted");
  });

  it("stops at a later public name that refers to a secret, even if that is marked", async () => {
    const world = await started("vercel");

    await world.save({ "shop/prod/VITE_KEY": "{{holdfast:./A}}" });
    await world.mark("shop/prod/VITE_KEY");
    await world.pass();

    await assertStopped(world, /Every browser would get VITE_KEY/);
    assert.equal(world.standIn.row("VITE_KEY"), undefined);
  });

  it("names a setting that is sensitive there, and repairs it on request", async () => {
    const world = await started("vercel");
    await world.mark("shop/prod/A");
    await world.pass();
    assert.match(String((await world.describe()).notes), /^A should be readable .*sync resume/);

    const { plan } = await world.regions.america.call("ResumeSync", web);
    await world.pass();

    assert.deepEqual([plan?.changed, world.standIn.row("A")?.type], [["A"], "encrypted"]);
    assert.deepEqual([(await world.describe()).notes, world.copies()["A"]], [[], "a1"]);
  });

  for (const patchesType of [true, false]) {
    it(`hides a setting that becomes a secret, if PATCH ${patchesType ? "can" : "cannot"}`, async () => {
      const world = await open({ "shop/prod/A": "a1" });
      await world.mark("shop/prod/A");
      await world.create();
      await world.pass();
      world.standIn.patchesType = patchesType;

      const untag = { secretId: "shop/prod/A", tagKeys: ["holdfast:plain"] };
      await world.regions.america.call("UntagResource", untag);
      await world.pass();

      assert.equal(world.standIn.row("A")?.type, "sensitive");
    });
  }

  it("works under a policy that makes every variable sensitive", async () => {
    const world = await open({ "shop/prod/A": "a1" });
    world.standIn.storesAllAsSensitive = true;
    await world.create();
    await world.pass();

    await world.save({ "shop/prod/A": "a2" });
    await world.pass();

    assert.deepEqual([(await world.describe()).state, world.copies()], ["current", { A: "a2" }]);
  });

  it("names a branch's variable and a shared one, in its plan and its state", async () => {
    const world = await open({ "shop/prod/A": "a1", "shop/prod/B": "b1" });
    const { standIn } = world;
    standIn.add({ key: "A", value: "old", type: "plain", target: ["production"], gitBranch: "eu" });
    standIn.shared.push("B", "OTHER");

    const { plan } = await world.create();
    await world.pass();

    for (const notes of [plan?.warnings, (await world.describe()).notes]) {
      assert.match(String(notes), /branch eu has its own A,.*the team's shared B\./);
    }
  });

  it("goes on if the team's shared variables cannot be listed", async () => {
    const world = await open({ "shop/prod/A": "a1" });
    world.network = async (_sender, { url }, arrive) =>
      url.pathname === "/v1/env"
        ? { status: 403, json: { error: { code: "forbidden" } } }
        : arrive();

    await world.create();
    await world.pass();

    const { state, notes } = await world.describe();
    assert.deepEqual(
      [state, notes],
      ["current", ["The team's shared variables were not checked."]],
    );
  });

  it("keeps the variable of an integration", async () => {
    const world = await open({ "shop/prod/A": "a1" });
    const row = { key: "A", value: "theirs", type: "encrypted", target: ["production"] };
    world.standIn.add({ ...row, configurationId: "icfg_1" });

    await assert.rejects(world.create({ adopt: true }), /belongs to an integration/);
  });

  it("stops a primary that was cut off, although it has no variable of its own", async () => {
    const world = await started("vercel");
    await world.pass(60_000);
    await world.failOver();
    await world.pass(3_000);

    await world.save({ "shop/prod/B": "cut off" });
    await world.pass(60_000);

    await assertStopped(world, /eu-west-1 has taken over/);
    assert.equal((await world.describe(world.regions.europe)).state, "current");
    assert.deepEqual(
      world.standIn.rows().map(({ value }) => value),
      ["a1", "b1"],
    );
  });
});

describe("a sync to AWS", () => {
  it("writes its tag again, and goes on", async () => {
    const world = await started("aws");
    world.standIn.removeTags();

    await world.save({ "shop/prod/B": undefined });
    await world.pass();

    assert.deepEqual(world.copies(), { A: "a1" });
    assert.match(String(world.standIn.ledger()), /^holdfast-1 .*region=us-east-1/);
  });

  it("knows that the destination is ahead without its tag", async () => {
    const world = await started("aws");
    const disk = world.regions.america.keep();
    await world.save({ "shop/prod/A": "a2" });
    await world.pass();

    world.standIn.removeTags();
    await world.revertDisk(disk);
    await world.pass(60_000);

    await assertStopped(world, /may be newer/);
  });

  it("uses one version however often a write is retried", async () => {
    const world = await started("aws");
    world.standIn.denied.add("UpdateSecretVersionStage");
    await world.save({ "shop/prod/A": "a2" });
    await world.pass(hourMs);

    world.standIn.denied.clear();
    await world.pass(hourMs);

    assert.deepEqual([world.copies()["A"], world.standIn.versionCount], ["a2", 2]);
  });

  for (const operation of ["TagResource", "PutSecretValue", "UpdateSecretVersionStage"]) {
    it(`is not created without the permission for ${operation}`, async () => {
      const world = await SyncWorld.open(standIns.aws, { "shop/prod/A": "a1" });
      world.standIn.denied.add(operation);

      await assert.rejects(world.create(), new RegExp(`call ${operation}. The credential lacks`));
    });
  }

  it("knows the hosts of China and of the European Sovereign Cloud", () => {
    const hosts = ["cn-north-1", "eusc-de-east-1"].map((region) => {
      const { kind, parts } = parseDestination(`aws:${region}/shop`);
      return kind.findUsualUrl(parts).split(`${region}.`)[1];
    });

    assert.deepEqual(hosts, ["amazonaws.com.cn", "amazonaws.eu"]);
  });
});

describe("a sync to GitHub", () => {
  for (const environment of ["prod/eu", "Production \u2013 shop", "Production (EU) #1"]) {
    it(`writes to the environment "${environment}"`, async () => {
      const world = await SyncWorld.open(standIns.github, { "shop/prod/A": "a1" });

      await world.create({ destination: `github:acme/shop/${environment}` });
      await world.pass();

      assert.equal(world.standIn.values(`shop/${environment}`).get("A"), "a1");
    });
  }

  it("waits for a minute after a secondary rate limit", async () => {
    const world = await started();
    world.network = async () => secondaryLimit;

    await world.save({ "shop/prod/A": "a2" });
    await world.pass(59_000);

    assert.equal(world.requests.length, 1);
    await assertStopped(world, /^pending: GitHub limits the rate/);
  });
});

describe("the error of a destination", () => {
  const unknown = { status: 400, json: { message: "new", __type: "New", error: { code: "new" } } };
  const cases: readonly [keyof typeof standIns, Response, RegExp][] = [
    ["github", lackOfPermission, /lacks a permission\. To replace the credential/],
    ["github", { ...unknown, status: 403 }, /does not know this error\.$/],
    [
      "github",
      { status: 500 },
      /tried to read the repository\. The fault is at the destination\.$/,
    ],
    ["vercel", unknown, /does not know this error\.$/],
    ["vercel", { status: 400, json: { error: { code: "MAX_ENVS_EXCEEDED" } } }, /too many/],
    ["aws", unknown, /does not know this error\.$/],
  ];

  for (const [kind, response, cause] of cases) {
    it(`is ${String(cause)} for ${kind}'s HTTP ${response.status}`, async () => {
      const world = await started(kind);
      world.network = async () => response;

      await world.save({ "shop/prod/A": "a2" });
      await world.pass(60_000);

      await assertStopped(world, cause);
    });
  }
});
