// A region that knows less, because it was rebuilt, restored or upgraded, erases nothing.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { applyBootstrap } from "../../../src/core/services/access/bootstrap.ts";
import { changeRecords, type PlannedRecords } from "../../../src/core/services/change-records.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { orRefused, versionToken } from "./fleet-in-process.ts";
import { allow, from, outcomeOf, ProtectedFleet, to } from "./protected-fleet.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";
import { RegionInProcess } from "./region-in-process.ts";

let regions: ProtectedFleet;

async function usersIn(region: RegionInProcess): Promise<readonly string[]> {
  const { principals = [] } = await region.call("ListPrincipals", {});
  return principals.map(({ principal = "" }) => principal);
}

async function troubleIn(region: RegionInProcess): Promise<string> {
  return (await region.call("ListRegions", {})).regions?.[0]?.trouble ?? "";
}

function reading(region: RegionInProcess, secretId: string): Promise<string> {
  return outcomeOf(region.value(secretId));
}

async function open(): Promise<void> {
  regions = await ProtectedFleet.open();
  await regions.user("shop", allow("*"));
  await regions.protect({ prefix: "app/" });
  await regions.europe.call("SetStandIn", { region: from, enabled: true });
  await regions.create("app/db", { kmsKeyId: await regions.createKey() });
  await regions.settle();
}

describe("a primary region that was rebuilt empty", () => {
  beforeEach(async () => {
    await open();
    await regions.fleet.rebuild(regions.america);
    await regions.relink();
  });

  it("replaces no identities by sharing its own, and is not followed without force", async () => {
    await regions.america.call("ShareIdentities", { region: to });
    await regions.settle();
    await assertRefused(
      regions.europe.call("FollowIdentities", { region: from }),
      "region_rebuilt",
    );
    await regions.settle();
    assert.deepEqual(await usersIn(regions.europe), ["user/shop"]);

    await regions.europe.call("FollowIdentities", { region: from, force: true });
    await regions.settle();
    assert.deepEqual(await usersIn(regions.europe), []);
  });

  it("receives no secret, and no failback, before it has the identities", async () => {
    await assertRefused(regions.europe.call("FailBack", {}), "region_rebuilt");
    await regions.europe.call("FailOver", {});
    await regions.settle();
    assert.equal(await reading(regions.america, "app/db"), "secret_not_found");
    await assertRefused(regions.europe.call("FailBack", {}), "region_rebuilt");
    await assertRefused(regions.europe.call("SwitchOver", { to: from }), "region_rebuilt");
  });

  it("gets everything back by the steps that the survivor's status names", async () => {
    assert.match(
      await troubleIn(regions.europe),
      /failover --to eu-west-1 --from us-east-1" here, then .*follow eu-west-1" in us-east-1/,
    );
    await regions.europe.call("FailOver", { from });
    await regions.america.call("FollowIdentities", { region: to });
    await regions.settle();
    assert.equal(await troubleIn(regions.europe), "");
    const { complete, problems } = await regions.failBack();
    assert.deepEqual([complete, problems], [true, []]);

    const { america, europe } = regions;
    assert.deepEqual(await usersIn(america), ["user/shop"]);
    assert.equal((await america.call("ListRegions", {})).identityHome, from);
    assert.equal(await america.value("app/db"), "app/db");
    await regions.create("app/later");
    await regions.settle();
    assert.equal(await europe.value("app/later"), "app/later");
  });

  it("is failed back to only when the disabled key that the failback names is enabled", async () => {
    const { america, europe } = regions;
    await europe.call("FailOver", {});
    const { kmsKeyId: keyId = "" } = await europe.call("DescribeSecret", { secretId: "app/db" });
    await europe.call("DisableKey", { keyId });
    await america.call("FollowIdentities", { region: to });
    await regions.settle();
    assert.match(
      (await regions.failBack()).problems?.join() ?? "",
      new RegExp(`Enable its key ${keyId}`),
    );

    await america.call("EnableKey", { keyId });
    await regions.settle();
    await regions.compare();
    assert.deepEqual((await regions.failBack()).problems, []);
    assert.equal(await america.value("app/db"), "app/db");
  });

  it("is told by its own status what to do", async () => {
    assert.equal((await regions.america.push(to)).awaitsRebuild, true);
  });

  it("still counts as rebuilt after it is linked a second time", async () => {
    await regions.america.call("ShareIdentities", { region: to });
    await regions.relink();
    assert.deepEqual(await usersIn(regions.europe), ["user/shop"]);
  });
});

describe("a region that is restored from a backup of before its rebuild", () => {
  for (const failsOver of [true, false]) {
    it(`gets the later identities ${failsOver ? "after" : "without"} a failover`, async () => {
      await open();
      const kept = regions.america.keep();
      regions.fleet.clock.advance(1_000);
      await regions.europe.call("FailOver", {});
      await regions.fleet.rebuild(regions.america);
      await regions.relink();
      await regions.america.call("FollowIdentities", { region: to });
      await regions.settle();
      await regions.failBack();
      await regions.america.call("DeletePrincipal", { principal: "user/shop" });
      await regions.user("later", allow("*"));
      await regions.settle();
      if (failsOver) await regions.europe.call("FailOver", {});

      await regions.fleet.restore(regions.america, kept);
      await regions.relink();
      await regions.compare();
      for (const region of regions.fleet.regions) {
        assert.deepEqual(await usersIn(region), ["user/later"]);
      }
    });
  }
});

describe("a failover from a region that was rebuilt and linked first", () => {
  it("still names what the lost cluster had announced, and when it was last heard", async () => {
    await open();
    const { fleet, america } = regions;
    await regions.create("app/lost");
    await america.applyRules(to);
    const calm = fleet.network;
    fleet.network = (sent, deliver) =>
      sent.call === "deliver" ? Promise.reject(new RegionUnreachable("lost")) : deliver(sent.body);
    await orRefused(america.push(to));
    const lostAt = fleet.clock.now();
    fleet.network = calm;
    fleet.clock.advance(60_000);
    await fleet.rebuild(america);
    await regions.relink();

    const { announced, heardAt } = await regions.europe.call("FailOver", {});
    assert.deepEqual([announced, heardAt], [["app/lost"], lostAt]);
  });
});

describe("a second region that was rebuilt empty", () => {
  it("does not depose the source, and gets its identities, stand-in and replicas back", async () => {
    await open();
    // The rebuilt region's name sorts later, which decides between equal epochs.
    await regions.america.call("SwitchOver", { to });
    await regions.settle();
    await regions.fleet.rebuild(regions.america);
    await regions.relink();
    await regions.america.call("ShareIdentities", { region: to });
    await regions.settle();
    assert.equal((await regions.europe.call("ListRegions", {})).identityHome, to);
    assert.deepEqual(await usersIn(regions.europe), ["user/shop"]);

    await open();
    await regions.fleet.rebuild(regions.europe);
    await regions.relink();
    assert.match(await troubleIn(regions.america), /follow us-east-1" in eu-west-1/);
    await regions.europe.call("FollowIdentities", { region: from });
    await regions.settle();
    await regions.compare();
    assert.deepEqual(await usersIn(regions.europe), ["user/shop"]);
    assert.deepEqual((await regions.europe.call("ListProtection", {})).standsInFor, [from]);
    assert.equal(await regions.europe.value("app/db"), "app/db");
  });
});

describe("a restored region", () => {
  beforeEach(open);

  const purge = (secretId: string) =>
    regions.america.call("DeleteSecret", { secretId, forceDeleteWithoutRecovery: true });

  /** Takes a backup, deletes `app/db`, and restores the backup. */
  async function restoreAfterPurge(region: RegionInProcess, then = () => Promise.resolve()) {
    const kept = region.keep();
    regions.fleet.clock.advance(1_000);
    await purge("app/db");
    await regions.settle();
    await then();
    await regions.fleet.restore(region, kept);
  }

  for (const name of [from, to]) {
    it(`repeats a later deletion in ${name}, and retains the value as an orphan`, async () => {
      await restoreAfterPurge(regions.fleet.region(name));
      await regions.relink();
      await regions.compare();
      for (const region of regions.fleet.regions) {
        assert.equal(await reading(region, "app/db"), "secret_not_found");
        assert.equal(await troubleIn(region), "");
      }
      assert.ok(await regions.fleet.region(name).orphanWith("app/db", "app/db"));
    });
  }

  it("takes the secret that was created again under the name", async () => {
    await restoreAfterPurge(regions.america, async () => {
      await regions.create("app/db", { secretString: "new" });
      await regions.settle();
      await regions.europe.call("FailOver", {});
    });
    await regions.relink();
    await regions.compare();
    assert.equal(await regions.america.value("app/db"), "new");
  });

  for (const order of ["at once", "after the deletion has arrived"]) {
    it(`that takes over does not replace a secret that was created again ${order}`, async () => {
      const kept = regions.europe.keep();
      regions.fleet.clock.advance(1_000);
      await purge("app/db");
      if (order !== "at once") await regions.settle();
      await regions.create("app/db", { secretString: "new" });
      await regions.settle();
      await (await regions.fleet.restore(regions.europe, kept)).call("FailOver", {});
      await regions.relink();
      await regions.compare();
      for (const region of regions.fleet.regions) assert.equal(await region.value("app/db"), "new");
    });
  }

  it("deletes a secret again whose key is disabled", async () => {
    const { kmsKeyId: keyId } = await regions.america.call("DescribeSecret", {
      secretId: "app/db",
    });
    await regions.america.call("DisableKey", { keyId });
    await regions.settle();
    await restoreAfterPurge(regions.america);
    await regions.relink();
    await regions.compare();
    assert.equal(await reading(regions.america, "app/db"), "secret_not_found");
  });

  it("reports a secret whose key is disabled and whose value the replica lacks", async () => {
    const { kmsKeyId: keyId } = await regions.america.call("DescribeSecret", {
      secretId: "app/db",
    });
    const value = { secretString: "unsent", clientRequestToken: versionToken(7) };
    await regions.america.call("PutSecretValue", { secretId: "app/db", ...value });
    await regions.america.call("DisableKey", { keyId });
    await regions.fleet.restore(regions.america, regions.america.keep());
    await regions.relink();
    await regions.compare();
    const { findings = [] } = await regions.america.call("CheckReadiness", { to });
    assert.ok(findings.some(({ kind }) => kind === "failed_replica"));
  });

  it("keeps a deleted secret that was written since the restore", async () => {
    await restoreAfterPurge(regions.america);
    const value = { secretString: "wanted", clientRequestToken: versionToken(7) };
    await regions.america.call("PutSecretValue", { secretId: "app/db", ...value });
    await regions.relink();
    await regions.compare();
    assert.equal(await regions.europe.value("app/db"), "wanted");
  });

  it("keeps a deleted secret that is created again with its ARN and dates", async () => {
    const {
      arn = "",
      createdDate,
      lastChangedDate,
    } = await regions.america.call("DescribeSecret", { secretId: "app/db" });
    await restoreAfterPurge(regions.america);
    await regions.relink();
    await regions.compare();
    const { orphans = [] } = await regions.america.call("ListOrphans", {});
    for (const { id } of orphans) await regions.america.call("DiscardOrphan", { id });
    const versions = [{ versionId: versionToken(8), secretString: "back" }];
    const dated = { arnSuffix: arn.slice(-6), createdDate, lastChangedDate };
    const changes = [{ name: "app/db", action: "create", versions, ...dated }];
    await regions.america.call("ChangeSecrets", { clientRequestToken: versionToken(9), changes });
    await regions.settle();
    assert.equal(await regions.europe.value("app/db"), "back");
  });

  it("lets a deleted secret's orphan be adopted by a new secret of its name", async () => {
    await restoreAfterPurge(regions.america);
    await regions.relink();
    await regions.compare();
    const id = await regions.america.orphanWith("app/db", "app/db");
    await assertRefused(regions.america.call("AdoptOrphan", { id }), "orphan_without_secret");
    await regions.create("app/db", { secretString: "placeholder" });
    await regions.america.call("AdoptOrphan", { id });
    assert.equal(await regions.america.value("app/db"), "app/db");
  });

  it("gets back the rules that were added after its backup", async () => {
    const kept = regions.america.keep();
    await regions.protect({ prefix: "web/" });
    await regions.fleet.restore(regions.america, kept);
    await regions.relink();
    const { rules = [] } = await regions.america.call("ListProtection", {});
    assert.deepEqual(
      rules.map(({ prefix }) => prefix),
      ["app/", "web/"],
    );

    await regions.america.call("UnprotectRegion", { to, prefix: "web/" });
    await regions.settle();
    assert.equal((await regions.america.call("ListProtection", {})).rules?.length, 1);
  });

  it("removes a rule again, and keeps those that the other region has not heard of", async () => {
    await regions.protect({ prefix: "web/" });
    await regions.settle();
    const kept = regions.america.keep();
    await regions.america.call("UnprotectRegion", { to, prefix: "web/" });
    await regions.settle();
    await regions.fleet.restore(regions.america, kept);
    regions.fleet.clock.advance(1_000);
    await regions.america.call("ProtectRegion", { to, prefix: "new/" });
    await regions.relink();
    const { rules = [] } = await regions.america.call("ListProtection", {});
    assert.deepEqual(
      rules.map(({ prefix }) => prefix),
      ["app/", "new/"],
    );
  });

  it("keeps a rule of after the restore, though a wrong clock dated another later", async () => {
    const kept = regions.america.keep();
    const { rulesCopy } = recordTables;
    await changeRecords((await regions.europe.pushParts()).call, (records) => {
      const copy = records.get(rulesCopy, from);
      assert.ok(copy?.newestCreatedAt !== undefined);
      records.put(rulesCopy, from, { ...copy, newestCreatedAt: 2 * copy.newestCreatedAt });
    });
    await regions.fleet.restore(regions.america, kept);
    regions.fleet.clock.advance(1_000);
    await regions.america.call("ProtectRegion", { to, prefix: "new/" });
    await regions.relink();
    assert.equal((await regions.america.call("ListProtection", {})).rules?.length, 2);
  });

  it("loses the restore's own administrator if it follows another region", async () => {
    const restored = await regions.fleet.restoreOnHold(regions.europe, regions.europe.keep());
    const users = [{ name: "admin-1234", policies: [], groups: [], tags: [] }];
    const first = { policies: [], groups: [], roles: [], keys: [], users, oneTime: false };
    await applyBootstrap((await restored.pushParts()).call, first, "restored");
    await restored.call("ResumeCluster", {});
    await regions.relink();
    assert.deepEqual(await usersIn(restored), ["user/shop"]);
  });
});

describe("a region that is upgraded from 0.1.0 while it manages identities", () => {
  it("gets the services that it never had, and returns the identities by a failback", async () => {
    await open();
    const { america, europe, fleet } = regions;
    await america.call("RegisterManagingService", { name: "pg", principal: "user/shop" });
    await regions.settle();
    await america.call("SwitchOver", { to });
    await regions.settle();
    // What the two regions have stored after eu-west-1 has run 0.1.0.
    const { identityHome, managingService, takeover } = recordTables;
    const changeHome = (records: PlannedRecords, change: object): void => {
      const home = records.get(identityHome, "own");
      assert.ok(home !== undefined);
      records.put(identityHome, "own", { ...home, ...change });
    };
    await changeRecords((await europe.pushParts()).call, (records) => {
      records.remove(managingService, "pg");
      records.remove(takeover, from);
      changeHome(records, { before: undefined });
    });
    await changeRecords((await america.pushParts()).call, (records) => {
      const heardFrom = europe.service.clusterId;
      changeHome(records, { heardFrom });
      const known = america.known(to) ?? assert.fail();
      records.put(recordTables.region, to, {
        ...known,
        lacksTables: true,
        featureLevel: undefined,
      });
    });

    await regions.settle();
    assert.equal(america.known(to)?.lacksTables, false);
    await regions.failBack();
    for (const region of fleet.regions) {
      const { services = [] } = await region.call("ListManagingServices", {});
      assert.deepEqual(
        services.map(({ name }) => name),
        ["pg"],
      );
      assert.equal((await region.call("ListRegions", {})).identityHome, from);
    }
  });
});
