// One direct test for each reason for which a sync may not write or delete.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { findPlanHazards } from "../../../src/features/syncs/shared/plan-hazards.ts";
import { findSyncConditions } from "../../../src/features/syncs/reports.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";
import { assertStopped, hourMs, started } from "./running-sync.ts";
import { AwsStandIn } from "./stand-ins/aws.ts";
import { web, type SyncWorld } from "./sync-world.ts";

const kinds = ["github", "vercel", "aws"] as const;

async function listHazards(world: SyncWorld): Promise<string[]> {
  const { plan } = await world.regions.america.call("ResumeSync", { ...web, dryRun: true });
  return findPlanHazards(plan as never).map(({ code }) => code);
}

describe("a node that starts from an earlier copy of its disk", () => {
  for (const kind of kinds) {
    for (const [what, lost] of [
      ["a later value", { "shop/prod/A": "a2" }],
      ["a new variable", { "shop/prod/C": "c1" }],
      ["a deletion", { "shop/prod/A": undefined }],
    ] as const) {
      it(`does not undo ${what} at ${kind}, also after another change`, async () => {
        const world = await started(kind);
        const disk = world.regions.america.keep();
        await world.save(lost);
        await world.pass();
        const before = world.copies();

        await world.revertDisk(disk);
        await world.save({ "shop/prod/B": "b2" });
        await world.pass(60_000);

        await assertStopped(world, /^failing: .*may be newer/);
        assert.deepEqual(world.copies(), before);
        assert.deepEqual(await listHazards(world), ["sync_ahead"]);
        await world.regions.america.call("ResumeSync", web);
        await world.pass(60_000);
        assert.deepEqual(world.copies(), { A: "a1", B: "b2" });
      });
    }
  }

  for (const kind of kinds) {
    it(`sends no variable to ${kind} that was left out since, also after it changes`, async () => {
      const world = await started(kind);
      const disk = world.regions.america.keep();
      await world.regions.america.call("UpdateSync", { ...web, selection: { except: ["B"] } });
      await world.pass();
      if (world.standIn instanceof AwsStandIn) world.standIn.removeTags();

      await world.revertDisk(disk);
      await world.pass(60_000);
      await world.save({ "shop/prod/B": "b2" });
      await world.pass(60_000);

      assert.deepEqual(world.copies(), { A: "a1" });
    });
  }
});

describe("a takeover at AWS whose tag is removed", () => {
  it("still stops the former primary, and not the new one", async () => {
    const world = await started("aws");
    await world.failOver();
    await world.pass(60_000);
    world.standIn.removeTags();

    await world.save({ "shop/prod/A": "from the former primary" });
    await world.pass(60_000);
    assert.deepEqual(world.copies(), { A: "a1", B: "b1" });

    await world.save({ "shop/prod/B": undefined }, world.regions.europe);
    await world.pass(60_000);
    assert.deepEqual(world.copies(), { A: "a1" });
  });
});

describe("a standby that has lost a change of an inherited variable", () => {
  it("stops, although the definition has changed since", async () => {
    const world = await started();
    const { america, europe } = world.regions;
    await world.save({ "shared/HOST": "h1" });
    const holder = `readers/${web.prefix}`;
    await america.call("PutGrant", { holder, level: "read", prefix: "shared/" });
    await world.save({ "shop/prod/.environment": '{"include":["shared/"]}' });
    await world.regions.settle();
    await world.save({ "shared/HOST": "h2" });
    await world.pass();

    await world.failOver();
    const definition = '{"include":["shared/"],"allow":["NODE_OPTIONS"]}';
    await world.save({ "shop/prod/.environment": definition }, europe);
    await world.pass(60_000);

    await assertStopped(world, /may be newer/, europe);
    assert.equal(world.copies()["HOST"], "h2");
  });
});

describe("a sync's deletion", () => {
  for (const kind of ["github", "vercel"] as const) {
    it(`leaves a value that a person has written at ${kind}, and says so`, async () => {
      const world = await started(kind);
      world.standIn.edit("B", "only copy");

      await world.save({ "shop/prod/B": undefined });
      await world.pass(2 * hourMs);

      const { state, notes = [], copies } = await world.describe();
      assert.deepEqual([state, copies, world.copies()["B"]], ["current", ["A"], "only copy"]);
      assert.match(notes.join(), /has not deleted B/);
      await world.save({ "shop/prod/B": "b2" });
      await world.pass();
      await assertStopped(world, /already has B/);
    });
  }

  it("stops at a value that a person has written at AWS", async () => {
    const world = await started("aws");
    world.standIn.edit("B", "only copy");

    await world.save({ "shop/prod/B": undefined });
    await world.pass();

    await assertStopped(world, /has keys that/);
    assert.equal(world.copies()["B"], "only copy");
  });

  it("waits for an owner if the last write of that name has an unknown outcome", async () => {
    const world = await started();
    const { network } = world;
    world.network = async (_sender, { method }, arrive) =>
      method === "PUT" ? { status: 502 } : arrive();
    await world.save({ "shop/prod/B": "b2" });
    await world.pass();
    world.network = network;

    await world.save({ "shop/prod/B": undefined });
    await world.pass(60_000);

    await assertStopped(world, /would delete B .* cannot tell/);
    await world.regions.america.call("ResumeSync", web);
    await world.pass();
    assert.deepEqual(world.copies(), { A: "a1" });
  });
});

describe("a variable that a sync leaves out", () => {
  const except = { selection: { except: ["B"] } };

  it("arrives below level 20 once an owner has accepted that in an update", async () => {
    const world = await started("github", except);
    const { america } = world.regions;
    america.announceLevel(19);
    await world.save({ "shop/prod/A": "x{{holdfast:./B}}" });
    await world.pass();
    await assertStopped(world, /that the sync leaves out/);

    await america.call("UpdateSync", { ...web, ...except });
    await world.pass();

    assert.deepEqual(world.copies(), { A: "xb1" });
  });

  for (const [way, changes] of [
    ["through a reference", { "shop/prod/A": "x{{holdfast:./B}}" }],
    ["under a new name", { "shop/prod/B": undefined, "shop/prod/C": "b1" }],
    [
      "from a secret to which it now refers",
      { "shop/prod/B": "{{holdfast:./db#password}}", "shop/prod/db": '{"password":"b1"}' },
    ],
  ] as const) {
    it(`arrives ${way} only once an owner has accepted that`, async () => {
      const world = await started("github", except);

      await world.save(changes);
      await world.pass();

      await assertStopped(world, /that the sync leaves out/);
      assert.deepEqual(world.copies(), { A: "a1" });
      assert.deepEqual(await listHazards(world), ["sync_left_out_arrives"]);
      await world.regions.america.call("ResumeSync", web);
      await world.pass();
      assert.match(Object.values(world.copies()).join(), /b1/);
      assert.deepEqual(await listHazards(world), []);
    });
  }

  it("stays out after a second rename, and after its old name has returned", async () => {
    const world = await started("github", except);

    for (const changes of [
      { "shop/prod/B": undefined, "shop/prod/db": '{"password":"b1"}' },
      { "shop/prod/db": '{"pw":"b1"}' },
      { "shop/prod/B": "b2" },
    ]) {
      await world.save(changes);
      await world.pass();
      await assertStopped(world, /may have been renamed to DB_P/);
    }

    await world.save({ "shop/prod/db": undefined });
    await world.pass();
    assert.deepEqual([(await world.describe()).state, world.copies()], ["current", { A: "a1" }]);
  });

  it("holds up no variable that is added after its removal", async () => {
    const world = await started("github", except);
    await world.save({ "shop/prod/B": undefined });
    await world.pass();

    await world.save({ "shop/prod/C": "c1" });
    await world.pass();

    assert.deepEqual(world.copies(), { A: "a1", C: "c1" });
  });

  it("may refer to a copied variable, to which a new copy refers too", async () => {
    const world = await started("github", except);

    await world.save({ "shop/prod/B": "{{holdfast:./A}}", "shop/prod/C": "x{{holdfast:./A}}" });
    await world.pass();

    assert.deepEqual(world.copies(), { A: "a1", C: "xa1" });
  });

  it("is a hazard of a new --except that no longer names it", async () => {
    const world = await started("github", except);
    const update = { ...web, selection: { except: ["A"] }, dryRun: true };

    const { plan } = await world.regions.america.call("UpdateSync", update);

    assert.deepEqual(plan?.exposed, ["B"]);
  });

  it("may be a setting to which a copy refers", async () => {
    const world = await started("github", except);
    await world.mark("shop/prod/B");

    await world.save({ "shop/prod/A": "x{{holdfast:./B}}" });
    await world.pass();

    assert.equal(world.copies()["A"], "xb1");
  });

  it("may begin to refer to a variable that is copied already", async () => {
    const world = await started("github", except);

    await world.save({ "shop/prod/B": "{{holdfast:./A}}", "shop/prod/A": "a2" });
    await world.pass();

    assert.deepEqual(world.copies(), { A: "a2" });
  });

  it("is no hazard as a part of a variable that an owner adds to --only", async () => {
    const world = await started("github", { selection: { only: ["A"] } });
    await world.save({ "shop/prod/URL": "pg://{{holdfast:./B}}" });
    const update = { ...web, selection: { only: ["A", "URL"] } };

    const { plan } = await world.regions.america.call("UpdateSync", update);
    await world.save({ "shop/prod/URL": "mysql://{{holdfast:./B}}" });
    await world.pass();

    assert.deepEqual([plan?.exposed, world.copies()["URL"]], [[], "mysql://b1"]);
  });
});

describe("the sync of an environment that was deleted and created again", () => {
  it("does not wake, even if it has outlived the deletion", async () => {
    const world = await started();
    const { group } = world.regions.america;
    const { name, arn } = group.view.secret("shop/prod/.environment") ?? assert.fail();
    // Release 0.9.0 deleted a definition in this way, without ending the syncs.
    await group.propose({ kind: "delete_secret", name, arn, recoveryWindowDays: 30 });
    await world.save({ "shop/prod/A": undefined });
    await world.save({ [name]: "{}", "shop/prod/C": "c1" });
    await world.pass(60_000);

    assert.ok(group.view.record({ table: recordTables.sync.name, id: "shop/prod/ web" }));
    await assertStopped(world, /was deleted and created again/);
    assert.deepEqual(world.copies(), { A: "a1", B: "b1" });
  });
});

describe("a sync whose environment has moved to another region", () => {
  it("is announced as failing only after the time that a switchover takes", async () => {
    const world = await started();
    const { america, europe } = world.regions;
    const announce = async () => {
      const scan = {
        view: america.group.view,
        region: america.name,
        now: world.now(),
        examined: 0,
      };
      return (await findSyncConditions(scan as never)).map(({ type }) => type);
    };

    await america.call("SwitchOver", { to: europe.name, prefix: "shop/" });
    await world.regions.settle();

    assert.deepEqual(await announce(), []);
    await world.pass(600_000);
    assert.deepEqual(await announce(), ["sync.failing"]);
  });
});
