import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { regionFindings, surveyFrom } from "../../../src/contract/health/status-checks.ts";
import { FleetInProcess, versionToken } from "./fleet-in-process.ts";
import { outcomeOf } from "./protected-fleet.ts";
import { underNewKeys } from "../../node/new-keys/under-new-keys.ts";

const [us, eu, ap] = ["us-east-1", "eu-west-1", "ap-south-1"] as const;
const secretId = "app/db";
const account = "000000000000";
const administrator = {
  arn: `arn:aws:iam::${account}:user/administrator`,
  account,
  kind: "administrator",
} as const;

describe("three regions", () => {
  let fleet: FleetInProcess;
  let tokens = 0;
  const at = (name: string) => fleet.region(name);
  const written = (secretString: string) => ({
    secretString,
    clientRequestToken: versionToken((tokens += 1)),
  });
  const put = (region: string, value: string) =>
    at(region).call("PutSecretValue", { secretId, ...written(value) });

  async function without(...away: readonly string[]): Promise<void> {
    fleet.network = (sent, deliver) =>
      away.includes(sent.from) || away.includes(sent.to)
        ? Promise.reject(new RegionUnreachable("It is away."))
        : deliver(sent.body);
    // Long enough for the rules to need the other region again.
    fleet.clock.advance(60_000);
    await fleet.settle(fleet.regions.filter(({ name }) => !away.includes(name)));
  }

  async function failBack(region: string) {
    await at(region).call("FailBack", {});
    await fleet.settle();
    return at(region).call("FailBack", {});
  }

  beforeEach(async () => {
    fleet = await FleetInProcess.open(us, eu, ap);
    for (const region of [eu, ap]) {
      await at(us).call("ProtectRegion", { to: region, prefix: "app/" });
      await at(region).call("FollowIdentities", { region: us });
      await fleet.settle();
      await at(region).call("SetStandIn", { region: us, enabled: true });
    }
    for (const name of [secretId, "app/gone"]) {
      await at(us).call("CreateSecret", { name, ...written("old") });
    }
    await fleet.settle();
  });

  it("show a check that passes for both standbys", () => {
    const findings = [eu, ap].map((region) => ({ check: "failover", status: "ok", region }));
    const shown = regionFindings(surveyFrom(at(us).health.status()), findings, fleet.clock.now());

    assert.deepEqual(
      shown.filter(({ check }) => check === "failover"),
      findings,
    );
  });

  it("keep a deletion from a first primary that returns before the region that made it", async () => {
    await without(us);
    await fleet.failOver(eu, { from: us });
    await without(us);
    await at(eu).call("DeleteSecret", { secretId: "app/gone", forceDeleteWithoutRecovery: true });
    await without(us);
    await without(us, eu);
    await fleet.failOver(ap, { from: eu });

    await without(eu);
    await at(us).call("CompareRegion", { region: ap });
    await without(eu);
    assert.equal(at(ap).group.view.secret("app/gone"), undefined);

    await without();
    for (const region of [us, ap]) {
      assert.equal(at(region).group.view.secret("app/gone"), undefined);
    }
  });

  it("give a returned secret its replica in the third region without waiting for a sweep", async () => {
    await at(us).call("CreateSecret", { name: "app/late", ...written("new") });
    await at(us).applyRules(eu);
    await at(us).push(eu);
    await without(us, ap);
    await fleet.failOver(eu, { from: us });
    await without(us);
    fleet.network = (sent, deliver) => deliver(sent.body);
    await at(eu).push(us);
    await without();
    assert.equal(at(ap).group.view.secret("app/late"), undefined);

    await failBack(eu);

    assert.equal(await at(ap).value("app/late"), "new");
  });

  describe("after two failovers", () => {
    const name = "app/new";
    const create = (region: string, value: string) =>
      at(region).call(
        "CreateSecret",
        { name, ...written(value) },
        { ...administrator, signedFor: us },
      );

    beforeEach(async () => {
      await without(us);
      await fleet.failOver(eu, { from: us });
      await at(eu).call("ProtectRegion", { to: ap, prefix: "app/" });
    });

    it("reject a replica that the second primary sends before it learned of the deletion", async () => {
      await create(eu, "deleted");
      await without(us);
      await without(us, eu);
      await fleet.failOver(ap, { from: eu });
      await at(ap).call("DeleteSecret", { secretId: name, forceDeleteWithoutRecovery: true });
      await without(eu);
      await without(ap);
      assert.equal(at(us).group.view.secret(name), undefined);

      await without();

      for (const { group } of fleet.regions) assert.equal(group.view.secret(name), undefined);
    });

    it("keep the third region's secret, if the second has recreated it alone", async () => {
      await without(us);
      await without(us, ap);
      await at(eu).call("DeleteSecret", { secretId, forceDeleteWithoutRecovery: true });
      await at(eu).call(
        "CreateSecret",
        { name: secretId, ...written("lost") },
        { ...administrator, signedFor: us },
      );
      await without(us, eu);
      await fleet.failOver(ap, { from: eu });
      await put(ap, "current");

      await without();

      for (const region of fleet.regions) assert.equal(await region.value(secretId), "current");
      const { orphans = [] } = await at(eu).call("ListOrphans", {});
      const id = orphans.find(({ versionId }) => versionId)?.id ?? "";
      assert.equal((await at(eu).call("GetOrphan", { id })).secretString, "lost");
    });

    it("keep the later of two secrets that were created under one name", async () => {
      await without(us, ap);
      await create(eu, "earlier");
      await without(us, eu);
      await fleet.failOver(ap, { from: us });
      await create(ap, "later");
      await without(eu);
      await at(ap).call("FailBack", {});
      await without(eu);

      await without();

      assert.equal(await at(us).value(name), "later");
    });
  });

  describe("of which one was stolen", () => {
    const exposedIn = async (region: string) =>
      (await at(region).call("ListExposures", {})).exposures?.map(({ name }) => name);

    it("lists what is exposed in the third region too, and lets it follow the new cluster", async () => {
      const backup = at(us).keep();
      await at(us).call("CreateSecret", {
        name: "only-asia",
        addReplicaRegions: [{ region: ap }],
        ...written("theirs"),
      });
      await fleet.settle();
      await without(us);
      await fleet.failOver(eu, { from: us });
      await at(eu).call("ForgetRegion", { region: us, stolen: true });
      await without(us);
      assert.deepEqual(await exposedIn(ap), [secretId, "app/gone", "only-asia"]);

      await underNewKeys(fleet, at(us), backup);
      fleet.network = (sent, deliver) => deliver(sent.body);
      await fleet.introduce(at(eu), at(us));
      await at(us).call("FollowIdentities", { region: eu });
      await fleet.settle();
      await failBack(eu);
      assert.match(
        JSON.stringify(await at(us).call("CheckHealth", {})),
        /ap-south-1 shares these identities but is not linked/,
      );
      await fleet.introduce(at(ap), at(us));
      await at(us).call("CreatePrincipal", { principal: "user/later" });
      await fleet.settle();
      await fleet.settle();

      await at(ap).call("DescribePrincipal", { principal: "user/later" });
    });
  });

  describe("of which the one that takes over lags", () => {
    beforeEach(async () => {
      await without(ap);
      await put(us, "new");
      await at(us).call("CreateSecret", { name: "app/late", ...written("late") });
      const addReplicaRegions = [{ region: eu }];
      await at(us).call("CreateSecret", {
        name: "only-europe",
        addReplicaRegions,
        ...written("theirs"),
      });
      await at(us).call("DeleteSecret", { secretId: "app/gone", forceDeleteWithoutRecovery: true });
      await at(us).call("CreatePrincipal", { principal: "user/late" });
      await without(ap);
      await without(us);
    });

    it("previews what is newer elsewhere, and changes nothing", async () => {
      const { consulted } = await at(ap).call("FailOver", { from: us, dryRun: true });

      assert.deepEqual(consulted, [{ region: eu, newer: 2, others: 1, hasNewerIdentities: true }]);
      assert.equal(await at(ap).value(secretId), "old");
    });

    it("takes the newest secrets, deletions and identities, but no secret that it is not to hold", async () => {
      const { complete, problems } = await fleet.failOver(ap, { from: us });
      await without(us);

      assert.deepEqual([complete, problems], [true, []]);
      for (const region of [ap, eu].map(at)) {
        assert.deepEqual(
          [await region.value(secretId), await region.value("app/late")],
          ["new", "late"],
        );
        assert.equal(await outcomeOf(region.value("app/gone")), "secret_not_found");
        await region.call("DescribePrincipal", { principal: "user/late" });
        assert.deepEqual((await region.call("ListOrphans", {})).orphans, []);
      }
      assert.equal(await outcomeOf(at(ap).value("only-europe")), "secret_not_found");
    });

    it("says whom it could not ask, and that region retains what it loses", async () => {
      await without(us, eu);
      const { consulted = [] } = await fleet.failOver(ap, { from: us });
      await without(us);

      assert.deepEqual(
        consulted.map(({ region, problem }) => [region, problem]),
        [[eu, "It is away."]],
      );
      assert.ok(await at(eu).orphanWith(secretId, "new"));
    });

    it("leaves a secret alone that the other region has already taken over and changed", async () => {
      await without(us, ap);
      await fleet.failOver(eu, { from: us });
      await put(eu, "newest");
      fleet.network = (sent, deliver) =>
        sent.to === us ? Promise.reject(new RegionUnreachable("")) : deliver(sent.body);

      await fleet.failOver(ap, { from: us });

      assert.equal(await at(ap).value(secretId), "newest");
      assert.equal(await outcomeOf(put(ap, "rival")), "replica_read_only");
      assert.equal((await at(ap).call("ListRegions", {})).identityHome, eu);
    });
  });

  describe("after two failovers", () => {
    beforeEach(async () => {
      await without(us);
      await fleet.failOver(eu, { from: us });
      await without(us);
      await without(us, eu);
      await fleet.failOver(ap, { from: eu });
      await put(ap, "third");
    });

    it("fail back to the first, also while the second is still away", async () => {
      await without(eu);
      await at(ap).call("FailBack", {});
      await without(eu);

      assert.deepEqual((await at(ap).call("FailBack", {})).problems, []);
      await put(us, "back");
      assert.equal((await at(us).call("ListRegions", {})).identityHome, us);
    });

    it("name the region that has the secrets, to a failback in the second", async () => {
      await without();

      const { problems = [] } = await failBack(eu);

      assert.match(problems.join(), /ap-south-1 has taken over secrets of us-east-1/);
    });

    it("have nothing to fail back once a third failover has brought everything home", async () => {
      await without(eu);
      await without(eu, ap);
      await fleet.failOver(us, { from: ap });
      await without();

      assert.deepEqual((await failBack(us)).to, []);
      await put(us, "home");
    });
  });

  it("are not ready while two standbys are not linked", async () => {
    await at(eu).call("ForgetRegion", { region: ap });

    const { findings = [] } = await at(us).call("CheckReadiness", { to: eu });

    assert.deepEqual(
      findings.map(({ kind, examples }) => [kind, examples]),
      [["link_missing", [ap]]],
    );
  });

  it("all stop trusting a region that one of them reports as stolen", async () => {
    await without(us);
    await fleet.failOver(eu, { from: us });
    await at(eu).call("ForgetRegion", { region: us, stolen: true });
    await without(us);

    assert.deepEqual(
      [eu, ap].map((name) => at(name).known(us)?.authority),
      ["", ""],
    );
    assert.deepEqual((await at(ap).call("ListProtection", {})).standsInFor, [us]);
  });
});
