import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { namesOnly } from "../../../src/features/replication/rules/regional-policies.ts";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { versionToken } from "./fleet-in-process.ts";
import { allow, from, ProtectedFleet, to } from "./protected-fleet.ts";
import { RegionInProcess } from "./region-in-process.ts";
import { storeLocalState } from "./local-key-state.ts";

let regions: ProtectedFleet;
let america: RegionInProcess;
let europe: RegionInProcess;

async function open(identities?: "separate"): Promise<void> {
  regions = await ProtectedFleet.open(identities);
  ({ america, europe } = regions);
}

/** The examples of each kind. */
async function findings(maxLagSeconds?: number): Promise<Readonly<Record<string, unknown>>> {
  const { ready, findings: found = [] } = await america.call("CheckReadiness", {
    to,
    maxLagSeconds,
  });
  assert.equal(ready, found.length === 0);
  for (const { fixes } of found) assert.match(fixes?.[0]?.command ?? "", /^holdfast /);
  return Object.fromEntries(found.map(({ kind = "", examples }) => [kind, examples]));
}

const addReplicaRegions = [{ region: to }];

async function protectAndStandIn(): Promise<void> {
  await regions.protect();
  await europe.call("SetStandIn", { region: from, enabled: true });
}

describe("readiness for the loss of a region", () => {
  beforeEach(() => open());

  it("counts secrets without a replica, names the first 20, and is clean once protected", async () => {
    for (let number = 0; number < 25; number += 1) await regions.create(`app/${number}`);
    await regions.create("deleted");
    await america.call("DeleteSecret", { secretId: "deleted" });

    const [found] = (await america.call("CheckReadiness", { to })).findings ?? [];
    assert.deepEqual([found?.kind, found?.count, found?.examples?.length], ["no_replica", 25, 20]);

    await protectAndStandIn();
    const { ready, secrets, inSync, ruleInSync } = await america.call("CheckReadiness", { to });
    assert.deepEqual([ready, secrets, inSync, ruleInSync], [true, 25, 25, 25]);
  });

  it("returns a recent assessment with its age on request, and never a stale one", async () => {
    await america.call("CheckReadiness", { to });
    await regions.create("db");
    const cachedAfter = async (ms: number) => {
      regions.fleet.clock.advance(ms);
      const { ready, ageSeconds } = await america.call("CheckReadiness", { to, cached: true });
      return [ready, ageSeconds];
    };

    assert.deepEqual(await cachedAfter(5_000), [true, 5]);
    assert.deepEqual(await cachedAfter(20_000), [false, undefined]);
  });

  it("names a replica that failed, and one that lags by more than is tolerated", async () => {
    await europe.call("CreateSecret", { name: "taken", clientRequestToken: versionToken(1) });
    await regions.create("taken");
    await regions.create("db");
    await protectAndStandIn();
    const write = { secretId: "db", clientRequestToken: versionToken(2), secretString: "new" };
    await america.call("PutSecretValue", write);
    const reason = `taken: Replication failed: Secret name taken already exists in region ${to}.`;

    assert.deepEqual(await findings(), { failed_replica: [reason] });
    regions.fleet.clock.advance(6_000);
    assert.deepEqual(await findings(), { failed_replica: [reason], lagging_replica: ["db"] });
    assert.deepEqual(await findings(60), { failed_replica: [reason] });
  });

  it("names a key that is disabled only in the other region", async () => {
    const keyId = await regions.createKey();
    await regions.create("db", { kmsKeyId: keyId });
    await protectAndStandIn();

    await storeLocalState(regions.fleet, to, keyId, "Disabled");

    assert.deepEqual(await findings(), { key_unusable: [keyId] });
  });

  it("names rotations that lack their function, their superuser or their principal", async () => {
    const secretString = JSON.stringify({ masterarn: await regions.create("root") });
    await regions.create("db", { secretString, addReplicaRegions });
    await regions.settle();
    await america.call("RegisterRotationFunction", { name: "own", builtin: "random-value" });
    await regions.rotate("db", "own");

    assert.deepEqual(await findings(), {
      no_replica: ["root"],
      rotation_function_missing: ["db: own"],
      rotation_superuser_missing: ["db"],
      rotation_principal_missing: ["db"],
    });
  });

  it("names policies of this region alone, until the other stands in for it", async () => {
    await regions.user("app", allow("*", `arn:aws:secretsmanager:${from}:*`));
    const kmsKeyId = await regions.createKey();
    await regions.create("db", { kmsKeyId, addReplicaRegions });
    await regions.settle();
    assert.deepEqual(await findings(), { regional_policy: ["user/app policy own"] });

    await europe.call("SetStandIn", { region: from, enabled: true });
    assert.deepEqual(await findings(), { replica_key_differs: ["db"] });

    const keyed = { secretId: "db", addReplicaRegions: [{ region: to, kmsKeyId }] };
    await america.call("ReplicateSecretToRegions", keyed);
    await regions.settle();
    assert.deepEqual(await findings(), {});
  });

  it("is not clean while the other region cannot be asked", async () => {
    regions.fleet.network = () => Promise.reject(new RegionUnreachable("no route"));

    assert.deepEqual(await findings(), { unreachable: ["no route"] });
  });

  it("is only for a caller who may list secrets", async () => {
    const user = await regions.user("monitor", allow("holdfast:CheckReadiness"));

    await assertRefused(america.call("CheckReadiness", { to }, user), "access_denied");
  });
});

describe("a failover", () => {
  async function reported(): Promise<unknown> {
    await regions.create("alone");
    assert.equal((await europe.call("FailOver", { dryRun: true })).findingsAt, undefined);
    await findings();
    const { findings: known = [] } = await europe.call("FailOver", {});
    return known.map(({ kind, count, examples }) => [kind, count, examples]);
  }

  it("has the findings that the lost region last reported", async () => {
    await open();

    assert.deepEqual(await reported(), [["no_replica", 1, ["alone"]]]);
  });

  it("has only their numbers in a region that does not share identities", async () => {
    await open("separate");

    assert.deepEqual(await reported(), [
      ["identities_not_shared", 1, []],
      ["no_replica", 1, []],
    ]);
  });
});

describe("a policy names only one region", () => {
  const cases: readonly (readonly [boolean, ...string[]])[] = [
    [true, "arn:aws:secretsmanager:us-east-1:*:secret:db-*"],
    [true, "arn:aws:kms:us-*:*"],
    [true, "us-east-1", "*"],
    [true, "secretsmanager.us-east-1.amazonaws.com"],
    [false, "arn:aws:secretsmanager:*:*:secret:us-east-1/db-*"],
    [false, "arn:aws:secretsmanager:us-east-1:*", "arn:aws:secretsmanager:eu-*:*"],
    [false, "arn:aws:secretsmanager:us-east-10:*", "arn:aws:iam::000000000000:root"],
  ];
  for (const [expected, ...values] of cases) {
    it(`${expected ? "with" : "not with"} ${values.join(" and ")}`, () => {
      assert.equal(namesOnly(JSON.stringify({ values }), { from, to }), expected);
    });
  }
});
