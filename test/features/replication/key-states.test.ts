import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { withArnsIn } from "../../../src/core/services/regions/stand-in.ts";
import { versionToken } from "./fleet-in-process.ts";
import { allow, from, outcomeOf, ProtectedFleet, to } from "./protected-fleet.ts";
import { RegionInProcess } from "./region-in-process.ts";
import { storeLocalState } from "./local-key-state.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { cutLink, passDays } from "../encryption/key-fleet.ts";
import { undoneChanges } from "../../../src/core/services/regions/access-changes.ts";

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

  it("stays disabled in both regions if a failover has lost its enabling, which is listed", async () => {
    await america.call("DisableKey", { keyId });
    await regions.settle();
    await america.call("EnableKey", { keyId });
    await europe.call("FailOver", {});

    assert.deepEqual(await readable(), []);
    assert.deepEqual(await undoneChanges(america.parts.group.view), [
      `holdfast key enable ${keyId}`,
    ]);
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

  it("is disabled again, by the same command, in a follower where an earlier release enabled it", async () => {
    await america.call("DisableKey", { keyId });
    await regions.settle();
    await storeLocalState(regions.fleet, to, keyId, "Enabled");
    assert.deepEqual(await readable(), [to]);

    await america.call("DisableKey", { keyId });
    assert.deepEqual(await readable(), []);
  });
});

describe("a key that a follower has disabled", () => {
  it("is disabled everywhere, until the managing region enables it", async () => {
    await europe.call("DisableKey", { keyId });
    assert.deepEqual(await readable(), []);

    await america.call("EnableKey", { keyId });
    assert.deepEqual(await readable(), [from, to]);
  });

  it("stays disabled through a failover and a failback", async () => {
    const repair = cutLink(regions);
    await europe.call("DisableKey", { keyId });
    await europe.call("FailOver", { from });
    repair();
    await regions.settle();
    await regions.failBack();

    assert.deepEqual(await readable(), []);
  });

  it("is not enabled by an earlier enabling that the follower had not received", async () => {
    await america.call("DisableKey", { keyId });
    await america.call("EnableKey", { keyId });
    regions.fleet.clock.advance(1_000);
    await europe.call("DisableKey", { keyId });

    assert.deepEqual(await readable(), []);
  });

  it("is not enabled by a region that has yet to hear of it", async () => {
    await europe.call("DisableKey", { keyId });
    await america.call("EnableKey", { keyId });

    assert.deepEqual(await readable(), []);
  });

  it("cannot be enabled there, and the error names the managing region", async () => {
    await europe.call("DisableKey", { keyId });
    const facts = { keyId, region: from };
    await assertRefused(europe.call("EnableKey", { keyId }), "kms_enabling_elsewhere", facts);

    cutLink(regions);
    await assertRefused(europe.call("EnableKey", { keyId }), "kms_enabling_elsewhere", facts);
  });

  it("can be enabled there if an earlier release disabled it there alone", async () => {
    await storeLocalState(regions.fleet, to, keyId, "Disabled");
    assert.deepEqual(await readable(), [from]);

    await europe.call("EnableKey", { keyId });
    assert.deepEqual(await readable(), [from, to]);
  });

  it("can be enabled there if no other region has the key", async () => {
    const own = { keyId: (await europe.call("CreateKey", {})).keyMetadata?.keyId ?? assert.fail() };
    await europe.call("DisableKey", own);
    await regions.settle();
    await europe.call("EnableKey", own);
    await regions.settle();

    assert.equal((await europe.call("DescribeKey", own)).keyMetadata?.keyState, "Enabled");
  });
});

describe("the schedule of a key's rotation", () => {
  it("cannot be changed in a follower, where the next transfer would replace it", async () => {
    await america.call("EnableKeyRotation", { keyId, rotationPeriodInDays: 90 });
    await regions.settle();

    await assertRefused(europe.call("DisableKeyRotation", { keyId }), "identities_elsewhere");
    await assertRefused(europe.call("EnableKeyRotation", { keyId }), "identities_elsewhere");
    await europe.call("EnableKeyRotation", { keyId, rotationPeriodInDays: 90 });
  });
});

describe("the readiness of a standby", () => {
  async function findings() {
    await regions.settle();
    const { findings = [], warnings = [] } = await america.call("CheckReadiness", { to });
    return [...findings, ...warnings]
      .filter(({ kind }) => kind?.startsWith("key_"))
      .map(({ kind, examples }) => [kind, examples]);
  }

  it("names a key that only the standby will destroy", async () => {
    for (const region of [america, europe]) {
      await region.call("ScheduleKeyDeletion", { keyId, force: true });
    }
    assert.deepEqual(await findings(), []);

    await america.call("CancelKeyDeletion", { keyId });
    assert.deepEqual(await findings(), [["key_deletion_pending", [keyId]]]);
  });

  it("names a disabled key that an earlier release has enabled in the standby", async () => {
    await america.call("DisableKey", { keyId });
    await regions.settle();
    await storeLocalState(regions.fleet, to, keyId, "Enabled");

    assert.deepEqual(await findings(), [["key_not_disabled", [keyId]]]);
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

  it("disables the key in a follower that was away until the key was destroyed", async () => {
    await america.call("ScheduleKeyDeletion", { keyId, force: true, pendingWindowInDays: 7 });
    await passDays(regions, america, 8);

    assert.deepEqual(await readable(), []);
  });

  it("lets a follower enable its copy once the managing region has destroyed the key", async () => {
    await america.call("ScheduleKeyDeletion", { keyId, force: true, pendingWindowInDays: 7 });
    await regions.settle();
    await assertRefused(europe.call("EnableKey", { keyId }), "kms_enabling_elsewhere");
    await passDays(regions, america, 8);

    await europe.call("EnableKey", { keyId });

    assert.deepEqual(await readable(), [to]);
  });

  it("in a follower leaves the key working in the managing region, and can be undone there", async () => {
    await europe.call("ScheduleKeyDeletion", { keyId, force: true });
    assert.deepEqual(await readable(), [from]);

    await europe.call("CancelKeyDeletion", { keyId });
    await europe.call("EnableKey", { keyId });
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
