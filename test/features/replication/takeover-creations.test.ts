// What happens to a secret that is created shortly before or during a takeover.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { before, describe, it } from "mocha";
import { takeoverStatus } from "../../../src/core/services/regions/new-secrets.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { FleetInProcess } from "./fleet-in-process.ts";
import { failOver, openWithStandby, save } from "./orphan-steps.ts";
import { changesFor } from "./play-environments.ts";
import { allow, deny, from, ProtectedFleet, to } from "./protected-fleet.ts";

let regions: ProtectedFleet;

describe("a creation that a failover has lost", () => {
  before(async () => {
    regions = await openWithStandby({ "app/.environment": "{}" });
    await save(regions, { "app/NEW": "lost", "app/ROTATED": "lost", "other/NEW": "lost" });
    await regions.rotate("app/ROTATED", "random-value");
    await failOver(regions);
  });

  it("becomes an orphan if it belongs to an environment", async () => {
    await assertRefused(regions.europe.value("app/NEW"), "secret_not_found");
    assert.ok(await regions.america.orphanWith("app/NEW", "lost"));
  });

  it("arrives if it belongs to no environment", async () => {
    assert.equal(await regions.europe.value("other/NEW"), "lost");
  });

  it("arrives if it is rotated", async () => {
    assert.equal(await regions.europe.value("app/ROTATED"), "lost");
  });

  it("is named by doctor if it has joined an environment", async () => {
    const { findings = [] } = await regions.europe.call("CheckHealth", {});
    assert.match(
      findings.map(({ message }) => message).join(),
      /lost the creation of app\/ROTATED/,
    );
  });
});

describe("a third region", () => {
  it("leaves the decision on a lost creation to the active region", async () => {
    const fleet = await FleetInProcess.open(from, to, "ap-south-1");
    const america = fleet.region(from);
    const europe = fleet.region(to);
    const asia = fleet.region("ap-south-1");
    const create = (name: string) => {
      const changes = changesFor(america, { [name]: "{}" });
      return america.call("ChangeSecrets", { clientRequestToken: randomUUID(), changes });
    };
    for (const standby of [europe, asia]) {
      await america.call("ShareIdentities", { region: standby.name });
      await standby.call("FollowIdentities", { region: from });
      await fleet.settle();
      await standby.call("SetStandIn", { region: from, enabled: true });
      await america.call("ProtectRegion", { to: standby.name, standby: true });
    }
    await create("app/.environment");
    await fleet.settle();
    await create("app/NEW");
    await europe.call("FailOver", { from });
    await fleet.settle([europe, asia]);

    await fleet.settle([america, asia]);

    await assertRefused(asia.value("app/NEW"), "secret_not_found");
    assert.equal(await america.value("app/NEW"), "{}");
  });
});

describe("a new variable of an environment that has moved", () => {
  it("arrives from a region that is still active", async () => {
    regions = await openWithStandby({ "app/.environment": "{}" });
    await regions.europe.call("FailOver", { prefix: "app/" });
    await save(regions, { "app/NEW": "new" });
    await regions.settle();
    assert.equal(await regions.europe.value("app/NEW"), "new");
  });

  it("arrives after a failover under an ordinary rule", async () => {
    regions = await ProtectedFleet.open();
    await save(regions, { "app/.environment": "{}" });
    await regions.protect();
    await save(regions, { "app/NEW": "new" });
    await failOver(regions);
    assert.equal(await regions.europe.value("app/NEW"), "new");
  });
});

describe("a creation that a disabled key delays until after a switchover", () => {
  before(async () => {
    regions = await openWithStandby({ "app/.environment": "{}" });
    const { america, europe } = regions;
    const keyId = await regions.createKey();
    await regions.create("app/NEW", { kmsKeyId: keyId });
    await regions.create("late/NEW", { kmsKeyId: keyId });
    await america.call("DisableKey", { keyId });
    await america.call("SwitchOver", { to });
    await regions.settle();
    const changes = changesFor(europe, { "late/.environment": "{}" });
    await europe.call("ChangeSecrets", { clientRequestToken: randomUUID(), changes });
    await europe.call("EnableKey", { keyId });
    await regions.settle();
    await regions.compare();
  });

  it("joins an environment that has moved", async () => {
    assert.ok((await regions.replicas()).includes("app/NEW"));
  });

  it("joins an environment that was defined after the move", async () => {
    assert.ok((await regions.replicas()).includes("late/NEW"));
  });
});

describe("a region that has taken over", () => {
  // Only the handler can tell that the key is used for a secret which a rule selects by its tags.
  it("creates a tagged secret only with a key that the original region's policies allow", async () => {
    const tags = [{ key: "team", value: "shop" }];
    regions = await ProtectedFleet.open();
    const kmsKeyId = await regions.createKey();
    const allowed = await regions.user("allowed", allow("*"));
    const denied = await regions.user("denied", allow("*"), deny("*", `arn:aws:kms:${from}:*`));
    await regions.europe.call("SetStandIn", { region: from, enabled: true });
    await regions.create("old", { tags });
    await regions.protect({ standby: true, tags });
    await failOver(regions);

    const request = {
      name: "new",
      tags,
      kmsKeyId,
      secretString: "new",
      clientRequestToken: randomUUID(),
    };
    await assertRefused(regions.europe.call("CreateSecret", request, denied), "kms_access_denied");
    await regions.europe.call("CreateSecret", request, allowed);
  });

  it("tells clients that it replaces the other region only until the failback", async () => {
    regions = await openWithStandby({ db: "old" });
    await failOver(regions);
    assert.deepEqual(takeoverStatus(regions.europe.group.view), { replacedRegion: from });
    await regions.failBack();
    assert.deepEqual(takeoverStatus(regions.europe.group.view), {});
  });

  describe("under a rule for one prefix", () => {
    before(async () => {
      regions = await ProtectedFleet.open();
      await regions.europe.call("SetStandIn", { region: from, enabled: true });
      await regions.create("app/old");
      await regions.protect({ prefix: "app/" });
      await failOver(regions);
    });

    it("does not tell clients that it replaces the other region", () => {
      assert.deepEqual(takeoverStatus(regions.europe.group.view), {});
    });

    it("replicates only the new secrets with that prefix", async () => {
      const changes = changesFor(regions.europe, { "app/new": "new", "local/new": "new" });
      await regions.europe.call("ChangeSecrets", { clientRequestToken: randomUUID(), changes });
      await regions.europe.push(from);
      assert.equal(await regions.america.value("app/new"), "new");
      await assertRefused(regions.america.value("local/new"), "secret_not_found");
    });
  });
});

describe("a new secret in the active region", () => {
  it("is sent to the standby in the next round only if the standby rule matches it", async () => {
    regions = await ProtectedFleet.open();
    await regions.europe.call("SetStandIn", { region: from, enabled: true });
    await regions.protect({ standby: true, prefix: "app/" });
    await save(regions, { "app/new": "new", "local/new": "new" });
    await regions.america.push(to);
    assert.deepEqual(await regions.replicas(), ["app/new"]);
  });
});
