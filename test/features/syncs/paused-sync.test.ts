// What `doctor` says about a sync that is paused.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { DraftOf } from "../../../src/contract/operations.ts";
import { changeRecords } from "../../../src/core/services/change-records.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";
import { syncChecks } from "../../../src/features/syncs/reports.ts";
import { administrator, callerOf } from "../../core/services/service-node.ts";
import { from, to } from "../replication/protected-fleet.ts";
import { standIns, SyncWorld, web } from "./sync-world.ts";

const values = {
  "shop/prod/A": "a1",
  "shop/prod/B": "b1",
  "shop/prod/URL": "{{holdfast:./B}}",
  "shop/prod/OTHER": "o1",
};

async function started(request: DraftOf<"CreateSync"> = {}): Promise<SyncWorld> {
  const world = await SyncWorld.open(standIns.github, values);
  await world.create(request);
  await world.pass(10_000);
  await world.save({ "shop/prod/A": "a2" });
  await world.pass(10_000);
  assert.equal((await world.describe()).state, "current");
  return world;
}

async function paused(request: DraftOf<"CreateSync"> = {}): Promise<SyncWorld> {
  const world = await started(request);
  await world.regions.america.call("PauseSync", web);
  return world;
}

async function check(
  { regions }: SyncWorld,
  { parts } = regions.america,
  caller = callerOf(regions.fleet.clock, administrator),
): Promise<string> {
  const { syncs } = await syncChecks({ deps: parts, caller, reports: new Map() });
  return syncs[0].map((each) => `${each?.status}: ${each?.message} ${each?.remedy}`).join("\n");
}

const missed = /^error: The sync web .* is paused, and has missed a change.*sync resume web/;
const unknown = /^warning: The sync web .* is paused, and may have missed a change/;

describe("the health check of a paused sync", () => {
  it("finds nothing while the environment is unchanged, or only a tag changes", async () => {
    const world = await paused();
    assert.equal(await check(world), "");

    await world.pass();
    const tags = [{ key: "team", value: "shop" }];
    await world.regions.america.call("TagResource", { secretId: "shop/prod/A", tags });

    assert.equal(await check(world), "");
  });

  const changes = {
    "a new value": { "shop/prod/A": "a3" },
    "a new variable": { "shop/prod/C": "c1" },
    "a deletion": { "shop/prod/A": undefined },
  };
  for (const [what, change] of Object.entries(changes)) {
    it(`fails after ${what}, in the active region, until the sync is resumed`, async () => {
      const world = await paused();
      await world.save(change);
      await world.regions.settle();

      assert.match(await check(world), missed);
      assert.equal(await check(world, world.regions.europe), "");

      await world.outwait(world.regions.america.call("ResumeSync", web));
      assert.equal(await check(world), "");
    });
  }

  it("fails for the metrics too, which a node evaluates", async () => {
    const world = await paused();
    await world.save({ "shop/prod/A": "a3" });
    const { america } = world.regions;

    assert.match(await check(world, america, (await america.pushParts()).call.caller), missed);
  });

  it("fails in a region that shares its identities with no other", async () => {
    const world = await started();
    const { america } = world.regions;
    await america.call("FollowIdentities", { region: from, force: true });
    await america.call("PauseSync", web);
    await world.save({ "shop/prod/A": "a3" });

    assert.match(await check(world), missed);
  });

  it("fails in the survivor of a failover", async () => {
    const world = await paused();
    await world.save({ "shop/prod/A": "a3" });
    await world.regions.settle();
    await world.failOver();

    assert.match(await check(world, world.regions.fleet.region(to)), missed);
  });

  it("ignores a variable that is left out, unless a copy refers to it", async () => {
    const world = await paused({ selection: { only: ["A", "URL"] } });
    await world.save({ "shop/prod/OTHER": "o2" });
    assert.equal(await check(world), "");

    await world.save({ "shop/prod/B": "b2" });

    assert.match(await check(world), missed);
  });

  it("is not fine if the pause came before a change was delivered", async () => {
    const world = await started();
    await world.save({ "shop/prod/A": "a3" });
    await world.regions.america.call("PauseSync", web);

    assert.match(await check(world), unknown);
  });

  it("is not fine after a change if the time of the pause was not stored", async () => {
    const world = await paused();
    const { america } = world.regions;
    const range = { prefix: "principal-disabled ", after: undefined, limit: 1 };
    const found = await america.group.view.records({ ...range, table: "revocation" });
    await changeRecords((await america.pushParts()).call, (records) => {
      for (const { id } of found) records.remove(recordTables.revocation, id);
    });

    assert.match(await check(world), unknown);
  });
});
