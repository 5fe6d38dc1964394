// One direct test for each rule that keeps an old value from replacing a newer one.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { findPlanHazards } from "../../../src/features/syncs/shared/plan-hazards.ts";
import { assertStopped, hourMs, listWrites, started } from "./running-sync.ts";
import { web } from "./sync-world.ts";

describe("a sync's order of writes", () => {
  it("waits until a request that has timed out can no longer arrive", async () => {
    const world = await started();
    world.network = async (_sender, { method }, arrive) => {
      if (method !== "PUT") return arrive();
      world.network = async (_other, _request, next) => next();
      void world.sleep(14_000).then(arrive);
      throw new Error("timed out");
    };
    await world.save({ "shop/prod/A": "a2" });
    await world.pass();

    await world.save({ "shop/prod/A": "a3" });
    await world.pass(60_000);

    assert.equal(world.copies()["A"], "a3");
  });

  it("writes a name again whose write has failed", async () => {
    const world = await started();
    world.network = async (_sender, { method }, arrive) =>
      method === "PUT" ? { status: 503 } : arrive();
    await world.save({ "shop/prod/A": "a2" });
    await world.pass();

    world.network = async (_sender, _request, arrive) => arrive();
    await world.pass(60_000);

    assert.equal(world.copies()["A"], "a2");
  });

  it("lets the standby wait for the former primary's last request", async () => {
    const world = await started();
    const { america, europe } = world.regions;
    await world.pass(60_000);
    world.network = async (sender, { method }, arrive) => {
      if (sender === america && method === "PUT") await world.sleep(9_000);
      return arrive();
    };
    await world.save({ "shop/prod/A": "a2" });
    await world.pass();

    await world.failOver();
    await world.save({ "shop/prod/A": "a3" }, europe);
    await world.pass(60_000);

    assert.equal(world.copies()["A"], "a3");
  });

  for (const [what, adopt, expected] of [
    ["deletes", true, { A: "a1", B: "b1", THEIRS: "t1" }],
    ["keeps", false, { A: "a1", B: "b1", C: "c1", THEIRS: "t1" }],
  ] as const) {
    it(`stops for a copy whose claim a takeover has replaced, and ${what} it as told`, async () => {
      const world = await started();
      const { america, europe } = world.regions;
      await world.pass(60_000);
      world.network = async (sender, { method }, arrive) => {
        if (sender !== europe || method !== "PATCH") return arrive();
        world.network = async (_other, _request, next) => next();
        await world.sleep(9_000);
        return arrive();
      };
      await world.failOver();
      await world.pass();
      await world.save({ "shop/prod/C": "c1" }, america);
      await world.pass(60_000);
      world.standIn.edit("THEIRS", "t1");
      await assertStopped(world, /may be newer/, europe);

      const { plan } = await europe.call("ResumeSync", { ...web, adopt });
      await world.pass(60_000);

      assert.match(String(plan?.warnings), /\bC appeared there during the failover/);
      assert.deepEqual(plan?.deleted, adopt ? ["C"] : []);
      assert.deepEqual(world.copies(), expected);
      assert.equal((await world.describe(europe)).state, "current");
    });
  }

  it("waits for an operator if a copy was edited before a failover", async () => {
    const world = await started();
    world.standIn.edit("A", "edited");

    await world.failOver();
    await world.pass(60_000);

    await assertStopped(world, /may be newer/, world.regions.europe);
    assert.equal(world.copies()["A"], "edited");
  });

  it("lets a new leader wait for its predecessor's request, and write that name again", async () => {
    const world = await started();
    const { america } = world.regions;
    world.network = async (sender, { method }, arrive) => {
      if (sender === america && method === "PUT") await world.sleep(9_000);
      return arrive();
    };
    await world.save({ "shop/prod/A": "a2" });
    await world.pass();

    await world.changeLeader();
    await world.save({ "shop/prod/A": "a3" });
    await world.pass(60_000);

    assert.equal(world.copies()["A"], "a3");
  });

  it("lets no leader write whom a quorum does not confirm", async () => {
    const world = await started();
    world.network = async (sender, _request, arrive) => (world.depose(sender), arrive());

    await world.save({ "shop/prod/A": "a2" });
    await world.pass();

    assert.deepEqual(new Set(world.requests.map(({ method }) => method)), new Set(["GET"]));
  });

  it("writes nothing on an observation that is more than five seconds old", async () => {
    const world = await started();
    world.network = async (_sender, { url }, arrive) => {
      const response = arrive();
      if (url.pathname.endsWith("HOLDFAST_SYNC")) await world.sleep(6_000);
      return response;
    };

    await world.save({ "shop/prod/A": "a2" });
    await world.pass(60_000);

    assert.deepEqual(listWrites(world), []);
    await assertStopped(world, /responds too slowly/);
  });

  it("goes on in the standby by itself, and stops the primary that was cut off", async () => {
    const world = await started();
    const { america, europe } = world.regions;
    assert.equal((await world.describe(europe)).state, "not_checked");
    await world.failOver();
    await world.save({ "shop/prod/A": "new" }, europe);
    await world.pass(60_000);
    assert.equal(world.copies()["A"], "new");

    await world.save({ "shop/prod/A": "cut off" }, america);
    await world.pass(60_000);

    assert.equal(world.copies()["A"], "new");
    await assertStopped(world, /eu-west-1 has taken over/);
  });

  for (const [what, lost] of [
    ["a later value", { "shop/prod/A": "a2" }],
    ["a new variable", { "shop/prod/C": "c1" }],
  ] as const) {
    it(`waits for an operator after a failover that has lost ${what}`, async () => {
      const world = await started();
      const { europe } = world.regions;
      await world.save(lost);
      await world.pass();
      const before = world.copies();

      await world.failOver();
      await world.save({ "shop/prod/B": "b2" }, europe);
      await world.pass(60_000);

      await assertStopped(world, /may be newer .*holdfast sync resume/, europe);
      assert.deepEqual(world.copies(), before);
      await europe.call("ResumeSync", web);
      await world.pass(60_000);
      assert.deepEqual(world.copies(), { A: "a1", B: "b2" });
    });
  }

  it("sends no request after a restore, until the sync itself is resumed", async () => {
    const world = await started();
    const { america, fleet } = world.regions;
    const backup = america.keep();
    await world.save({ "shop/prod/A": "a2" });
    await world.pass();
    world.depose(america);
    world.requests.length = 0;

    const restored = await fleet.restoreOnHold(america, backup);
    await assert.rejects(restored.call("ResumeSync", web), /hold/);
    await restored.call("ResumeCluster", {});
    await world.pass(2 * hourMs);

    assert.deepEqual(world.requests, []);
    await assertStopped(world, /^paused: This region was recovered/, restored);
    const { plan } = await restored.call("ResumeSync", web);
    assert.deepEqual(
      findPlanHazards({ isAhead: plan?.isAhead === true }).map(({ code }) => code),
      ["sync_ahead"],
    );
    await world.pass(60_000);
    assert.equal(world.copies()["A"], "a1");
  });

  it("does not take the old secret of a new include for a lost change", async () => {
    const world = await started();
    const { america } = world.regions;
    await world.save({ "vendor/KEY": "k1" });
    await world.save({ "shop/prod/B": "b2" });
    await world.pass(60_000);
    await america.call("PauseSync", web);
    await world.save({ "shop/prod/.environment": '{"include":["vendor/"]}' });

    const { plan } = await america.call("ResumeSync", { ...web, dryRun: true });

    assert.deepEqual([plan?.created, plan?.isAhead], [["KEY"], false]);
  });

  it("does not take a wider selection for a lost change", async () => {
    const world = await started();
    const { america } = world.regions;
    await america.call("UpdateSync", { ...web, selection: { except: ["A"] } });
    await world.pass(60_000);
    await world.save({ "shop/prod/B": "b2" });
    await world.pass(60_000);

    const { plan } = await america.call("UpdateSync", { ...web, selection: {}, dryRun: true });

    assert.deepEqual([plan?.created, plan?.isAhead], [["A"], false]);
  });
});
