import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { describe, it } from "mocha";
import type { DraftOf } from "../../../src/contract/operations.ts";
import type { Principal } from "../../../src/core/access/principal.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { allow, deny, from, outcomeOf, ProtectedFleet, to } from "./protected-fleet.ts";
import type { RegionInProcess } from "./region-in-process.ts";

async function pair(rule: DraftOf<"ProtectRegion">): Promise<ProtectedFleet> {
  const regions = await ProtectedFleet.open();
  await regions.create("app/old");
  await regions.europe.call("SetStandIn", { region: from, enabled: true });
  await regions.protect(rule);
  return regions;
}

async function takeOver(regions: ProtectedFleet): Promise<ProtectedFleet> {
  await regions.settle();
  await regions.europe.call("FailOver", {});
  await regions.settle();
  return regions;
}

function create(region: RegionInProcess, name: string, principal?: Principal, kmsKeyId?: string) {
  const request = { name, kmsKeyId, secretString: region.name, clientRequestToken: randomUUID() };
  return region.call("CreateSecret", request, principal);
}

function writing(region: RegionInProcess, secretId: string): Promise<string> {
  const request = { secretId, secretString: "changed", clientRequestToken: randomUUID() };
  return outcomeOf(region.call("PutSecretValue", request));
}

describe("a secret that is created during a takeover", () => {
  for (const standby of [false, true]) {
    const rule = standby ? "a standby rule" : "an ordinary rule";

    it(`gets a replica, and returns with the failback: ${rule}`, async () => {
      const regions = await takeOver(await pair({ standby }));
      await create(regions.europe, "app/new");
      await regions.settle();
      assert.equal(await regions.america.value("app/new"), to);
      assert.deepEqual((await regions.failBack()).problems, []);
      assert.equal(await writing(regions.america, "app/new"), "ok");
    });

    it(`stays with keepNew, also at the next failback: ${rule}`, async () => {
      const regions = await takeOver(await pair({ standby }));
      await create(regions.europe, "app/new");
      assert.deepEqual((await regions.failBack({ keepNew: true })).problems, []);
      assert.deepEqual((await regions.failBack()).problems, []);
      assert.equal(await writing(regions.europe, "app/new"), "ok");
      assert.equal(await writing(regions.america, "app/old"), "ok");
      assert.deepEqual((await regions.america.call("FailBack", {})).problems, []);
    });

    it(`does not join if the lender denies it or its key: ${rule}`, async () => {
      const regions = await pair({ standby });
      const keyId = await regions.createKey();
      const local = await regions.user("local", allow("*", `arn:aws:*:${to}:*`));
      const keyless = await regions.user("keyless", allow("*"), deny("*", `arn:aws:kms:${from}:*`));
      const { europe } = await takeOver(regions);
      const outcomes = [
        await outcomeOf(create(europe, "app/one", local)),
        await outcomeOf(create(europe, "app/two", keyless, keyId)),
      ];
      assert.deepEqual(outcomes, standby ? ["access_denied", "kms_access_denied"] : ["ok", "ok"]);
      const { problems = [] } = await regions.failBack();
      assert.match(problems.join(), standby ? /^$/ : /: 2 \(app\/one, app\/two\)/);
    });
  }

  it("stays in a region that has a rule of its own for it", async () => {
    const regions = await pair({});
    await regions.europe.call("ProtectRegion", { to: from, prefix: "eu/" });
    await create((await takeOver(regions)).europe, "eu/new");
    await regions.failBack();
    assert.equal(await writing(regions.europe, "eu/new"), "ok");
  });

  it("never replaces a namesake after the failback", async () => {
    const regions = await pair({});
    const local = await regions.user("local", allow("*", `arn:aws:*:${to}:*`));
    const { america, europe } = await takeOver(regions);
    await create(europe, "app/new", local);
    await regions.failBack();
    await create(america, "app/new");

    const { problems = [], complete } = await regions.failBack({ takeNew: true });
    assert.match(problems.join(), /^app\/new has not moved/);
    assert.ok(complete);
    await europe.call("DeleteSecret", { secretId: "app/new", forceDeleteWithoutRecovery: true });
    await regions.settle();
    assert.equal(await america.value("app/new"), from);
    assert.deepEqual((await regions.failBack()).problems, []);
  });

  it("stays with keepNew although it has a replica", async () => {
    const regions = await takeOver(await pair({}));
    await create(regions.europe, "app/new");
    await regions.settle();
    await regions.failBack({ keepNew: true });
    assert.equal(await writing(regions.europe, "app/new"), "ok");
  });

  it("is reported as a namesake at most 20 times, and named only if the caller may list it", async () => {
    const regions = await pair({ prefix: "app/" });
    const operator = await regions.user(
      "operator",
      allow("*"),
      deny("secretsmanager:ListSecrets"),
      deny("secretsmanager:DescribeSecret"),
    );
    const { america, europe } = await takeOver(regions);
    for (let at = 0; at < 21; at += 1) {
      for (const region of [america, europe]) await create(region, `both/${at}`);
    }
    await regions.failBack();
    const { problems = [] } = await europe.call("FailBack", { takeNew: true }, operator);
    assert.equal(problems.length, 20);
    assert.doesNotMatch(problems.join(), /both\//);
  });

  it("is rejected by a standby that no longer stands in", async () => {
    const { europe } = await takeOver(await pair({ standby: true }));
    await europe.call("SetStandIn", { region: from, enabled: false });
    await assertRefused(create(europe, "app/new"), "stand_in_required");
    await europe.call("ForgetRegion", { region: from });
    assert.equal(await outcomeOf(create(europe, "app/new")), "ok");
  });
});

describe("an inactive region", () => {
  it("names the active one, also after a move of some secrets", async () => {
    const regions = await pair({ standby: true });
    await regions.america.call("SwitchOver", { to, prefix: "app/" });
    await regions.settle();
    await assertRefused(create(regions.europe, "app/new"), "region_inactive", { region: from });
    const deletion = { secretId: "app/new", forceDeleteWithoutRecovery: true };
    await assertRefused(regions.europe.call("DeleteSecret", deletion), "region_inactive");
    await takeOver(regions);
    await assertRefused(create(regions.america, "app/new"), "region_inactive", { region: to });
  });

  it("creates no leased secret, and no successor of a secret that it has deleted", async () => {
    const regions = await pair({ standby: true });
    const { america, europe } = regions;
    await america.call("SwitchOver", { to, prefix: "app/" });
    await regions.settle();
    const lease = { name: "app/db", superuser: "app/old", databaseRole: "app" };
    await assertRefused(europe.call("CreateLeasedSecret", lease), "region_inactive");
    await europe.call("DeleteSecret", { secretId: "app/old", forceDeleteWithoutRecovery: true });
    await assertRefused(create(europe, "app/old"), "region_inactive");
  });

  it("creates its own secrets under an ordinary rule", async () => {
    assert.equal(await outcomeOf(create((await pair({})).europe, "app/new")), "ok");
  });
});

describe("an absent name in a region that has taken over", () => {
  for (const standby of [true, false]) {
    it(`is authorized as its replica would be only under a standby rule: ${standby}`, async () => {
      const regions = await pair({ standby, prefix: "app/" });
      const keyId = await regions.createKey();
      const regional = allow("*", `arn:aws:*:${from}:*`);
      const job = await regions.user("job", regional);
      const confined = await regions.user("confined", regional, deny("*", `arn:aws:*:${to}:*`));
      const { europe } = await takeOver(regions);

      const outcomes = [
        await outcomeOf(europe.call("DescribeSecret", { secretId: "app/new" }, job)),
        await outcomeOf(create(europe, "app/new", job, keyId)),
      ];

      const denied = "access_denied";
      assert.deepEqual(outcomes, standby ? ["secret_not_found", "ok"] : [denied, denied]);
      await assertRefused(create(europe, "other/new", job), denied);
      await assertRefused(create(europe, "app/denied", confined), denied);
    });
  }
});
