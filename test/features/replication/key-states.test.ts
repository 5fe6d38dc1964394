import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { withArnsIn } from "../../../src/core/services/regions/stand-in.ts";
import { versionToken } from "./fleet-in-process.ts";
import { allow, from, outcomeOf, ProtectedFleet, to } from "./protected-fleet.ts";
import { RegionInProcess } from "./region-in-process.ts";

let regions: ProtectedFleet;
let america: RegionInProcess;
let europe: RegionInProcess;
let keyId: string;
let arn: string;
beforeEach(async () => {
  regions = await ProtectedFleet.open();
  ({ america, europe } = regions);
  keyId = await regions.createKey();
  arn = await regions.create("db", { kmsKeyId: keyId });
  await regions.protect();
});

/** The regions that can read the secret once all is replicated. */
async function readable(): Promise<readonly string[]> {
  await regions.settle();
  const found: string[] = [];
  for (const region of [america, europe]) {
    if ((await outcomeOf(region.value("db"))) === "ok") found.push(region.name);
  }
  return found;
}

describe("a key that is disabled in the region that manages it", () => {
  it("locks a rule's replicas until it is enabled", async () => {
    await america.call("DisableKey", { keyId });
    assert.deepEqual(await readable(), []);

    await america.call("EnableKey", { keyId });
    assert.deepEqual(await readable(), [from, to]);
  });

  it("is no finding of readiness, whose remedy would enable it", async () => {
    await europe.call("SetStandIn", { region: from, enabled: true });
    await america.call("DisableKey", { keyId });
    await regions.settle();

    assert.deepEqual((await america.call("CheckReadiness", { to })).findings, []);
  });

  it("stays disabled after a failover that had not received the change", async () => {
    await america.call("DisableKey", { keyId });
    await europe.call("FailOver", {});
    assert.deepEqual(await readable(), []);

    await europe.call("EnableKey", { keyId });
    assert.deepEqual(await readable(), [from, to]);
  });

  it("stays enabled if it was enabled again before that failover, until the next disabling", async () => {
    await america.call("DisableKey", { keyId });
    await america.call("EnableKey", { keyId });
    await europe.call("FailOver", {});
    assert.deepEqual(await readable(), [from, to]);

    await europe.call("DisableKey", { keyId });
    assert.deepEqual(await readable(), []);
  });

  it("does not keep its secrets from a failback", async () => {
    await europe.call("FailOver", {});
    await europe.call("DisableKey", { keyId });
    assert.deepEqual(await readable(), []);

    await europe.call("FailBack", {});
    await regions.settle();
    await america.call("EnableKey", { keyId });

    assert.deepEqual(await readable(), [from, to]);
    const write = america.call("PutSecretValue", {
      secretId: "db",
      secretString: "back",
      clientRequestToken: versionToken(1),
    });
    assert.equal(await outcomeOf(write), "ok");
  });

  it("is disabled again, by the same command, in a follower that enabled it", async () => {
    await america.call("DisableKey", { keyId });
    await regions.settle();
    await europe.call("EnableKey", { keyId });
    assert.deepEqual(await readable(), [to]);

    await america.call("DisableKey", { keyId });
    assert.deepEqual(await readable(), []);
  });

  it("is disabled only there while a node of that region is too old", async () => {
    america.announceLevel(13);
    await america.call("DisableKey", { keyId });

    assert.deepEqual(await readable(), [to]);
  });
});

describe("a key that a follower has disabled", () => {
  it("stays disabled there alone, through other changes of the key", async () => {
    await europe.call("DisableKey", { keyId });
    await america.call("UpdateKeyDescription", { keyId, description: "other" });
    await america.call("EnableKey", { keyId });

    assert.deepEqual(await readable(), [from]);
  });
});

describe("a key whose first region has become a follower", () => {
  it("is managed by the region that took over, like any other", async () => {
    await europe.call("FailOver", {});
    await regions.settle();

    const change = america.call("UpdateKeyDescription", { keyId, description: "only here" });
    assert.equal(await outcomeOf(change), "identities_elsewhere");
  });
});

describe("scheduling a key's deletion", () => {
  it("names a rule's replicas, and locks them without destroying their key", async () => {
    const replica = arn.replace(from, to);
    await assert.rejects(america.call("ScheduleKeyDeletion", { keyId }), new RegExp(replica));

    const { replicas } = await america.call("ScheduleKeyDeletion", { keyId, force: true });

    assert.deepEqual(replicas, [replica]);
    assert.deepEqual(await readable(), []);
    assert.equal((await europe.call("DescribeKey", { keyId })).keyMetadata?.keyState, "Disabled");
    await america.call("CancelKeyDeletion", { keyId });
    await america.call("EnableKey", { keyId });
    assert.deepEqual(await readable(), [from, to]);
  });

  it("does not return with a backup, once it is cancelled and the key enabled", async () => {
    await america.call("ScheduleKeyDeletion", { keyId, force: true });
    const kept = america.keep();
    await america.call("CancelKeyDeletion", { keyId });
    await america.call("EnableKey", { keyId });
    await regions.settle();
    await europe.call("FailOver", {});

    america = await regions.fleet.restore(america, kept);
    await regions.relink();

    assert.equal(
      (await america.call("DescribeKey", { keyId })).keyMetadata?.deletionDate,
      undefined,
    );
    assert.deepEqual(await readable(), [from, to]);
  });

  it("names no replica to a caller who may not see the secret", async () => {
    const user = await regions.user("keys", allow("kms:*"));

    const { replicas } = await america.call("ScheduleKeyDeletion", { keyId, force: true }, user);

    assert.deepEqual(replicas, []);
  });

  it("names the replicas themselves in their region", async () => {
    await assert.rejects(europe.call("ScheduleKeyDeletion", { keyId }), /still encrypts db\./);
  });
});

describe("a stand-in", () => {
  it("shows every key and alias under the lost region's ARNs", async () => {
    await america.call("CreateAlias", { aliasName: "alias/db", targetKeyId: keyId });
    await regions.settle();
    await europe.call("FailOver", {});
    const named = { keyId: `arn:aws:kms:${from}:000000000000:key/${keyId}` };
    const request = withArnsIn(named, from, to);
    const alias = withArnsIn({ aliasName: "alias/other", targetKeyId: named.keyId }, from, to);
    await europe.call("CreateAlias", alias);

    const responses = [
      await europe.call("CreateKey", {}),
      await europe.call("DescribeKey", request),
      await europe.call("ListKeys", {}),
      await europe.call("ListAliases", request),
      await europe.call("RotateKeyOnDemand", request),
      await europe.call("ScheduleKeyDeletion", { ...request, force: true }),
      await europe.call("CancelKeyDeletion", request),
    ];

    for (const response of responses) {
      const shown = JSON.stringify(withArnsIn(response, to, from));
      assert.deepEqual(
        new Set(shown.match(/arn:aws:kms:[^:]*/g)),
        new Set([`arn:aws:kms:${from}`]),
      );
    }
  });
});
