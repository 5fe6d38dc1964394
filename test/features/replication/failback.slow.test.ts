// A failback without problems means that everything is back and works.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import { epochMs } from "../../../src/base/ids.ts";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { allow, deny, from, outcomeOf, ProtectedFleet, to } from "./protected-fleet.ts";
import { RegionInProcess } from "./region-in-process.ts";
import { storeLocalState } from "./local-key-state.ts";

let regions: ProtectedFleet;
let [america, europe] = [] as unknown as [RegionInProcess, RegionInProcess];

function createInEurope(name: string, principal?: Principal) {
  const request = { name, secretString: `new ${name}`, clientRequestToken: randomUUID() };
  return europe.call("CreateSecret", request, principal);
}

function writing(region: RegionInProcess, secretId: string): Promise<string> {
  const request = { secretId, secretString: "next", clientRequestToken: randomUUID() };
  return outcomeOf(region.call("PutSecretValue", request));
}

async function assertSucceeds(request = {}): Promise<void> {
  const { complete, problems } = await regions.failBack(request);
  assert.deepEqual({ complete, problems }, { complete: true, problems: [] });
}

describe("a failback", () => {
  beforeEach(async () => {
    regions = await ProtectedFleet.open();
    ({ america, europe } = regions);
    await regions.protect({ prefix: "app/" });
    await europe.call("SetStandIn", { region: from, enabled: true });
    await regions.create("app/db");
    await createInEurope("app/europe");
    await regions.settle();
  });

  it("leaves a secret to change if its reader's version was lost, and the one before is current", async () => {
    const seenDate = epochMs(regions.fleet.clock.now());
    const versions = [{ name: "app/db", versionId: randomUUID(), seenDate }];
    const state = async () =>
      (await america.call("CompareVersions", { versions })).versions?.[0]?.state;
    assert.equal(await state(), "unknown");

    regions.fleet.clock.advance(1_000);
    await writing(america, "app/db");

    assert.equal(await state(), "replaced");
  });

  it("has a problem if a secret that it selects is to be returned by another region", async () => {
    await america.call("SwitchOver", { to, name: "app/db" });
    await regions.settle();

    const { problems } = await america.call("FailBack", { name: "app/db" });

    assert.match(problems?.join() ?? "", /Run "holdfast region failback" there/);
    assert.deepEqual((await america.call("FailBack", {})).problems, []);
    await assertSucceeds({ name: "app/db" });
    await assertSucceeds({ name: "app/db" });
  });

  for (const move of ["failover", "switchover"]) {
    it(`takes along on request what was created after the ${move}, and nothing older`, async () => {
      await (move === "failover"
        ? europe.call("FailOver", {})
        : america.call("SwitchOver", { to }));
      await regions.settle();
      await createInEurope("web/new");
      assert.equal((await europe.call("FailBack", { takeNew: true, dryRun: true })).secrets, 2);
      assert.match(
        (await regions.failBack()).problems?.join() ?? "",
        /: 1 \(web\/new\).*--take-new/,
      );
      await assertSucceeds({ takeNew: true });
      assert.equal(await america.value("web/new"), "new web/new");
      assert.equal(await writing(america, "web/new"), "ok");
      assert.equal(await writing(europe, "app/europe"), "ok");

      await createInEurope("app/afterwards");
      await assertSucceeds();
      assert.equal(await writing(europe, "app/afterwards"), "ok");
    });
  }

  it("names a new secret until either remedy is applied", async () => {
    await europe.call("FailOver", {});
    await createInEurope("web/one");
    await createInEurope("web/two");
    assert.match((await regions.failBack()).problems?.join() ?? "", /: 2 \(web\/one, web\/two\)/);
    assert.equal(await writing(america, "app/db"), "ok");

    const addReplicaRegions = [{ region: from }];
    await europe.call("ReplicateSecretToRegions", { secretId: "web/one", addReplicaRegions });
    await regions.settle();
    await europe.call("SwitchOver", { to: from, name: "web/one" });
    await regions.settle();
    assert.match((await regions.failBack()).problems?.join() ?? "", /: 1 \(web\/two\)/);
    await assertSucceeds({ keepNew: true });
    await assertSucceeds();
  });

  it("takes no secret away from its own policy, or for a caller who may not replicate it", async () => {
    const operator = await regions.user("operator", allow("holdfast:FailBack"));
    await regions.settle();
    await europe.call("FailOver", {});
    const { arn: secretId = "" } = await createInEurope("web/guarded");
    const resourcePolicy = policyText({
      ...deny("secretsmanager:TagResource", secretId),
      Principal: "*",
    });
    await europe.call("PutResourcePolicy", { secretId, resourcePolicy });
    await createInEurope("web/plain");

    const limited = await europe.call("FailBack", { takeNew: true }, operator);
    const { problems = [] } = await regions.failBack({ takeNew: true });

    assert.match(limited.problems?.join() ?? "", /have not moved: 2\. /);
    assert.match(problems.join(), /: 1 \(web\/guarded\).*holdfast secret replicate/);
  });

  it("names the right region when it is sent to the one that was lost", async () => {
    await europe.call("FailOver", {});
    await regions.settle();
    assert.match(
      (await america.call("FailBack", {})).problems?.join() ?? "",
      /^eu-west-1 has taken over/,
    );
    await assertSucceeds();
    assert.deepEqual((await america.call("FailBack", {})).problems, []);
  });

  it("reports the other region's own errors", async () => {
    await europe.call("FailOver", {});
    america.machine.report = { isAuditWritable: false };
    assert.match((await regions.failBack()).problems?.join() ?? "", /^In us-east-1, audit: /);
    america.machine.report = {};
    await assertSucceeds();
  });

  it("counts, and does not name, what the caller may not describe", async () => {
    const operator = await regions.user("operator", allow("holdfast:FailBack"));
    await regions.settle();
    await europe.call("FailOver", {});
    await createInEurope("web/hidden");
    const response = await europe.call("FailBack", {}, operator);
    assert.match(response.problems?.join() ?? "", /have not moved: 1\. /);
    assert.doesNotMatch(JSON.stringify(response), /hidden|app\/db/);
  });

  it("returns a secret that is scheduled for deletion, with its date", async () => {
    await europe.call("FailOver", {});
    const { deletionDate } = await europe.call("DeleteSecret", { secretId: "app/db" });
    await assertSucceeds();
    const { secretList = [] } = await america.call("ListSecrets", { includePlannedDeletion: true });
    assert.ok(deletionDate !== undefined && secretList[0]?.deletedDate !== undefined);
    await america.call("RestoreSecret", { secretId: "app/db" });
    assert.equal(await america.value("app/db"), "app/db");
  });

  it("waits for a deletion to arrive, and returns the secret that took its name", async () => {
    await europe.call("FailOver", {});
    await europe.call("DeleteSecret", { secretId: "app/db", forceDeleteWithoutRecovery: true });
    assert.deepEqual((await europe.call("FailBack", { prefix: "app/" })).waiting, ["app/db"]);
    await createInEurope("app/db");
    await assertSucceeds();
    assert.equal(await america.value("app/db"), "new app/db");
    assert.equal(await writing(america, "app/db"), "ok");
  });

  it("reports a region that has stopped following the identities", async () => {
    await europe.call("FailOver", {});
    await regions.settle();
    await america.call("FollowIdentities", { region: from, force: true });
    assert.match(
      (await regions.failBack()).problems?.join() ?? "",
      /follow eu-west-1" in us-east-1/,
    );
    await america.call("FollowIdentities", { region: to });
    await regions.settle();
    await assertSucceeds();
    assert.equal((await america.call("ListRegions", {})).identityHome, from);
  });

  it("reports a key that is disabled only there", async () => {
    await europe.call("FailOver", {});
    const keyId = (await europe.call("CreateKey", {})).keyMetadata?.keyId ?? "";
    const value = { secretString: "keyed", clientRequestToken: randomUUID() };
    await europe.call("UpdateSecret", { secretId: "app/db", kmsKeyId: keyId, ...value });
    await regions.settle();
    await storeLocalState(regions.fleet, from, keyId, "Disabled");
    assert.match(
      (await regions.failBack()).problems?.join() ?? "",
      new RegExp(`${keyId} is not usable`),
    );
    await america.call("EnableKey", { keyId });
    await assertSucceeds();
  });

  it("leaves an orphan under a Deny that was lost with it", async () => {
    const dev = await regions.user("dev", allow("*"));
    await regions.settle();
    const statement = { ...deny("secretsmanager:GetSecretValue"), Principal: { AWS: dev.arn } };
    await america.call("PutResourcePolicy", {
      secretId: "app/db",
      resourcePolicy: policyText(statement),
    });
    await writing(america, "app/db");
    await europe.call("FailOver", {});
    await assertSucceeds();
    await america.call("DeleteResourcePolicy", { secretId: "app/db" });

    const id = await america.orphanWith("app/db", "next");
    await assertRefused(america.call("GetOrphan", { id }, dev), "access_denied");
    await assertRefused(america.call("AdoptOrphan", { id }, dev), "access_denied");
  });

  describe("after a lost secret was created again", () => {
    async function createTwice(name: string): Promise<void> {
      const application = await regions.user("application", allow("*"));
      await regions.settle();
      const calm = regions.fleet.network;
      regions.fleet.network = () => Promise.reject(new RegionUnreachable("the network is split"));
      await regions.create(name, { secretString: "lost" });
      await america.applyRules(to);
      await europe.call("FailOver", {});
      await createInEurope(name, { ...application, signedFor: from });
      regions.fleet.network = calm;
      await regions.settle();
    }

    it("keeps the one in use, and retains the lost one as an orphan", async () => {
      await createTwice("app/twice");
      await assertSucceeds();
      assert.equal(await america.value("app/twice"), "new app/twice");
      const id = await america.orphanWith("app/twice", "lost");
      await america.call("AdoptOrphan", { id });
      assert.equal(await america.value("app/twice"), "lost");
    });

    it("lets only a caller who may read that orphan give it to the new secret", async () => {
      await createTwice("app/twice");
      await assertSucceeds();
      const id = await america.orphanWith("app/twice", "lost");
      const { arn = "" } = await america.call("DescribeSecret", { secretId: "app/twice" });
      const blind = await regions.user("blind", allow("*"), deny("secretsmanager:GetSecretValue"));
      const kept = await regions.user(
        "kept",
        allow("*"),
        deny("secretsmanager:PutSecretValue", arn),
      );
      for (const user of [blind, kept]) {
        await assertRefused(america.call("AdoptOrphan", { id }, user), "access_denied");
      }
    });

    it("names the conflict with a secret that no rule protected, which overwriting ends", async () => {
      await createTwice("web/twice");
      assert.match((await regions.failBack()).problems?.join() ?? "", /web\/twice.*already exists/);
      assert.equal(await america.value("web/twice"), "lost");
      const replica = { addReplicaRegions: [{ region: from }], forceOverwriteReplicaSecret: true };
      await europe.call("ReplicateSecretToRegions", { secretId: "web/twice", ...replica });
      await assertSucceeds();
      assert.equal(await america.value("web/twice"), "new web/twice");
    });
  });

  it("is not needed for a stand-in's secret to leave one of the same name alone", async () => {
    const application = await regions.user("application", allow("*"));
    await regions.settle();
    await regions.create("app/both", { secretString: "first" });
    await createInEurope("app/both", { ...application, signedFor: from });
    await europe.push(from);
    assert.equal(await america.value("app/both"), "first");
  });
});
