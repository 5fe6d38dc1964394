// One direct test for each rule that keeps a sync from damaging its destination.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { describe, it } from "mocha";
import { purge } from "../replication/orphan-steps.ts";
import { playSync } from "./sync-play.ts";
import { assertStopped, hourMs, listWrites, started } from "./running-sync.ts";
import { web } from "./sync-world.ts";
import { definitionTag } from "../../../src/contract/environment-definition.ts";
import type { Response } from "./stand-ins/stand-in.ts";
import { listSyncs } from "../../../src/core/services/access/sync-records.ts";
import { findLastingProblem } from "../../../src/features/syncs/blocks.ts";

describe("a sync's destination", () => {
  it("survives one random play", async () => {
    await assert.doesNotReject(playSync(6));
  });

  it("gets only the differences, with deletions last, and nothing while all is calm", async () => {
    const world = await started();
    world.standIn.edit("THEIRS", "kept");

    await world.save({ "shop/prod/A": undefined, "shop/prod/C": "c1" });
    assert.equal((await world.describe()).state, "pending");
    await world.pass(2 * hourMs);

    assert.deepEqual(listWrites(world), ["PUT C", "DELETE A"]);
    assert.deepEqual(world.copies(), { B: "b1", THEIRS: "kept", C: "c1" });
    assert.equal((await world.describe()).state, "current");
  });

  it("keeps a foreign variable until a person adopts it as it was in the plan", async () => {
    const world = await started();
    const { america } = world.regions;
    world.standIn.edit("C", "theirs");
    await world.save({ "shop/prod/A": "a2", "shop/prod/C": "c1" });
    await world.pass();
    await assertStopped(world, /^failing: .* already has C, .*--adopt/);
    await assert.rejects(america.call("ResumeSync", web), /already has C/);
    const { plan } = await america.call("ResumeSync", { ...web, adopt: true, dryRun: true });
    world.standIn.edit("C", "theirs again");
    const resuming = america.call("ResumeSync", { ...web, adopt: true, planId: plan?.id });
    await assert.rejects(resuming, /has changed since the plan/);
    assert.deepEqual(listWrites(world), []);

    await america.call("ResumeSync", { ...web, adopt: true });
    await world.pass();

    assert.deepEqual(world.copies(), { A: "a2", B: "b1", C: "c1" });
    world.standIn.edit("D", "theirs");
    await world.save({ "shop/prod/D": "d1" });
    await world.pass();
    await assertStopped(world, /already has D/);
  });

  it("stops only its sync with a public key that cannot encrypt, until it has another", async () => {
    const world = await started();
    const { network } = world;
    const json = { key_id: "1", key: Buffer.alloc(32).toString("base64") };
    world.network = async (_sender, { url }, arrive) =>
      url.pathname.endsWith("/public-key") ? { status: 200, json } : arrive();

    await world.save({ "shop/prod/A": "a2" });
    await world.pass();
    await assertStopped(world, /^failing: GitHub's public key .* cannot encrypt/);

    world.network = network;
    await world.pass(60_000);
    assert.equal(world.copies()["A"], "a2");
  });

  it("stops only its sync with a response that nobody has foreseen, and is retried", async () => {
    const world = await started();
    const { fleet, america } = world.regions;
    const { sendOutside } = fleet;
    america.jobErrors = [];
    fleet.sendOutside = () => Promise.resolve(undefined as never);

    await world.save({ "shop/prod/A": "a2" });
    await world.pass(20_000);
    await assertStopped(world, /^failing: It had an internal error, which the leader's log names/);
    // The attempts come 2, 4 and 8 seconds after one another.
    assert.equal(america.jobErrors.length, 4);

    fleet.sendOutside = sendOutside;
    await world.pass(60_000);
    assert.equal(world.copies()["A"], "a2");
    assert.equal((await world.describe()).state, "current");
  });

  it("has an edit repaired and reported within an hour", async () => {
    const world = await started();
    world.standIn.edit("A", "edited");

    await world.pass(hourMs + 60_000);

    assert.equal(world.copies()["A"], "a1");
    assert.deepEqual((await world.describe()).repaired, ["A"]);
  });

  for (const [what, changes, cause] of [
    ["a name that it cannot hold", { "shop/prod/GITHUB_X": "x" }, /the name GITHUB_X/],
    ["a value that it cannot hold", { "shop/prod/BIG": "x".repeat(50_000) }, /BIG exceeds/],
    [
      "two names that differ only in case",
      { "shop/prod/b": '{"b":"x"}' },
      /two variables are named B/,
    ],
    ["a broken reference", { "shop/prod/C": "{{holdfast:./NONE}}" }, /cannot be read whole/],
    ["no variables", { "shop/prod/A": undefined, "shop/prod/B": undefined }, /has no variables/],
  ] as const) {
    it(`gets nothing of an environment with ${what}`, async () => {
      const world = await started();

      await world.save({ "shop/prod/A": "a2", ...changes });
      await world.pass();

      await assertStopped(world, cause);
      assert.deepEqual(listWrites(world), []);
    });
  }

  it("gets 100 variables within its rate limits", async () => {
    const world = await started();
    const statuses = new Set<number>();
    world.network = async (_sender, _request, arrive) => {
      const response = arrive();
      statuses.add(response.status);
      return response;
    };

    await world.save(
      Object.fromEntries(Array.from({ length: 98 }, (_, n) => [`shop/prod/V${n}`, "v"])),
    );
    await world.pass(120_000);

    assert.equal(world.standIn.values().size, 100);
    assert.equal(statuses.has(429), false);
  });

  it("keeps a variable that also serves another of Vercel's targets", async () => {
    const world = await started("vercel");
    world.standIn.add({
      key: "C",
      value: "both",
      type: "plain",
      target: ["production", "preview"],
    });
    await world.save({ "shop/prod/C": "c1" });

    const resuming = world.regions.america.call("ResumeSync", { ...web, adopt: true });

    await assert.rejects(resuming, /C at vercel:\S+ also serves another target/);
    assert.equal(world.standIn.rows().find(({ key }) => key === "A")?.type, "sensitive");
  });

  it("keeps an AWS secret that has other keys", async () => {
    const world = await started("aws");
    world.standIn.edit("THEIRS", "kept");

    await world.save({ "shop/prod/A": "a2" });
    await world.pass();

    await assertStopped(world, /has keys that this sync neither copies/);
    assert.deepEqual(world.copies(), { A: "a1", B: "b1", THEIRS: "kept" });
  });

  it("is not replaced by a later repository of its name, nor shared with a second sync", async () => {
    const world = await started();
    await assert.rejects(world.create({ name: "twin", adopt: true }), /has only one sync/);
    world.standIn.repositoryId += 1;

    await world.save({ "shop/prod/A": "a2" });
    await world.pass();

    await assertStopped(world, /is now another repository/);
    const { credential } = world.standIn;
    await assert.rejects(
      world.regions.america.call("UpdateSync", { ...web, credential }),
      /cannot move/,
    );
    assert.deepEqual(listWrites(world), []);
  });

  it("gets nothing if Vercel lists only a part, or the key leads to another AWS account", async () => {
    const [vercel, aws] = [await started("vercel"), await started("aws")];
    vercel.standIn.listEnd = { hiddenProductionEnvCount: 1 };
    aws.network = async (_sender, _request, arrive) =>
      JSON.parse(JSON.stringify(arrive()).replaceAll("123456789012", "210987654321")) as Response;

    for (const world of [vercel, aws]) {
      await world.save({ "shop/prod/A": "a2" });
      await world.pass();
      await assertStopped(world, /listed only some|leads to another account/);
      assert.equal(world.copies()["A"], "a1");
    }
  });

  it("keeps a name that a person takes after the sync has claimed it", async () => {
    const world = await started();
    world.network = async (_sender, { method }, arrive) => {
      if (method === "PATCH" && !world.standIn.values().has("C")) {
        world.standIn.edit("C", "theirs");
        await world.sleep(6_000);
      }
      return arrive();
    };

    await world.save({ "shop/prod/C": "c1" });
    await world.pass(60_000);

    assert.equal(world.copies()["C"], "theirs");
    await assertStopped(world, /already has C/);
  });

  for (const [status, changesLeader] of [
    [403, true],
    [429, false],
  ] as const) {
    it(`keeps a name that a person sets after its creation got HTTP ${status}`, async () => {
      const world = await started();
      world.network = async (_sender, { method }, arrive) =>
        method === "PUT" ? { status } : arrive();
      await world.save({ "shop/prod/C": "c1" });
      await world.pass();

      world.standIn.edit("C", "theirs");
      world.network = async (_sender, _request, arrive) => arrive();
      if (changesLeader) await world.changeLeader();
      await world.pass(120_000);

      assert.equal(world.copies()["C"], "theirs");
      await assertStopped(world, /already has C/);
    });
  }

  it("gets only the newest value after a long throttling, which the state names", async () => {
    const world = await started();
    world.network = async () => {
      world.network = async (_sender, _request, arrive) => arrive();
      return { status: 429, headers: { "retry-after": "900" } };
    };
    await world.save({ "shop/prod/A": "wrong" });
    await world.pass(10_000);

    await world.save({ "shop/prod/A": "right" });
    await world.pass(60_000);

    await assertStopped(world, /^failing: GitHub limits the rate of requests for \d+ more minutes/);
    await world.pass(1_500_000);
    assert.deepEqual([listWrites(world), world.copies()["A"]], [["PUT A"], "right"]);
  });

  it("gets a change with a new credential, while the old one is still throttled", async () => {
    const world = await started();
    const { standIn, regions } = world;
    const old = standIn.credential;
    world.network = async (_sender, { headers }, arrive) =>
      String(headers["authorization"]).endsWith(old)
        ? { status: 429, headers: { "retry-after": "900" } }
        : arrive();
    await world.save({ "shop/prod/A": "a2" });
    await world.pass();
    const update = (credential: string) =>
      regions.america.call("UpdateSync", { ...web, credential });
    await assert.rejects(update(old), /for 15 more minutes/);

    await update((standIn.credential = "github_pat_of_a_colleague"));
    await world.pass();

    assert.equal(world.copies()["A"], "a2");
  });

  it("stays current when only the date of a read is stored", async () => {
    const world = await started();
    const { group } = world.regions.america;
    const { name, arn, versions } = group.view.secret("shop/prod/A") ?? assert.fail();
    const reads = [{ name, arn, versionIds: [...versions.keys()] }];

    await group.propose({ kind: "note_accesses", day: 99_999, reads });

    assert.equal(group.view.secret(name)?.accessedDay, 99_999);
    assert.equal((await world.describe()).state, "current");
  });

  it("has a repair reported whose first attempt fails", async () => {
    const world = await started();
    world.standIn.edit("A", undefined);
    world.network = async (_sender, { method }, arrive) => {
      if (method !== "PUT") return arrive();
      world.network = async (_other, _request, next) => next();
      return { status: 502 };
    };

    await world.regions.america.call("RunSync", web);
    await world.pass(60_000);

    assert.deepEqual((await world.describe()).repaired, ["A"]);
  });

  it("has its copies listed only by a region that has seen them since a failover", async () => {
    const world = await started();
    const { america } = world.regions;
    assert.deepEqual((await world.describe()).copies, ["A", "B"]);

    await world.failOver();
    world.heal();
    await world.regions.settle();

    assert.deepEqual((await world.describe(america)).copies ?? [], []);
  });

  it("gets nothing more from a pass once the sync is paused", async () => {
    const world = await started();
    world.network = async (sender, { method }, arrive) => {
      if (method === "PUT") await sender.call("PauseSync", web);
      return arrive();
    };

    await world.save({ "shop/prod/A": "a2", "shop/prod/B": "b2" });
    await world.pass();

    assert.deepEqual(listWrites(world), ["PUT A"]);
  });

  it("gets nothing from a region that has only a replica of the environment", async () => {
    const { america, europe } = (await started()).regions;
    const [sync = assert.fail()] = await listSyncs(europe.group.view);

    assert.equal(
      findLastingProblem({ view: america.group.view, region: america.name }, sync),
      undefined,
    );
    const problem = findLastingProblem({ view: europe.group.view, region: europe.name }, sync);
    assert.match(String(problem), /^The primary region of shop\/prod\/ is us-east-1/);
  });

  it("gets nothing from a later environment of the same name", async () => {
    const world = await started();

    await purge(world.regions, "shop/prod/.environment");
    const secret = {
      name: "shop/prod/.environment",
      secretString: "{}",
      tags: [{ key: definitionTag, value: "" }],
    };
    await world.regions.america.call("CreateSecret", {
      ...secret,
      clientRequestToken: randomUUID(),
    });
    await world.save({ "shop/prod/A": "other" });
    await world.pass();

    assert.deepEqual((await world.regions.america.call("ListSyncs", {})).syncs ?? [], []);
    assert.deepEqual(listWrites(world), []);
  });
});
