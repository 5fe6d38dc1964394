import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import { dayMs } from "../../../src/core/secrets/limits.ts";
import { PurgeJob } from "../../../src/core/services/jobs/purge-job.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { SetTimers } from "../../support/set-timers.ts";
import { versionToken } from "./fleet-in-process.ts";
import {
  allow,
  deny,
  from,
  outcomeOf,
  ProtectedFleet,
  regionalStatements,
  to,
} from "./protected-fleet.ts";
import { RegionInProcess } from "./region-in-process.ts";

let regions: ProtectedFleet;
let america: RegionInProcess;
let europe: RegionInProcess;

async function open(identities?: "separate"): Promise<void> {
  regions = await ProtectedFleet.open(identities);
  ({ america, europe } = regions);
}

const secretId = "db";
const force = { secretId, forceDeleteWithoutRecovery: true };

describe("a replication rule", () => {
  beforeEach(() => open());

  it("replicates the secrets that match its prefix and tags, present and future", async () => {
    const tags = [{ key: "tier", value: "prod" }];
    await regions.create("app/old", { tags });
    await regions.create("app/untagged");
    await regions.create("other", { tags });
    await regions.protect({ prefix: "app/", tags });
    assert.deepEqual(await regions.replicas(), ["app/old"]);

    await regions.create("app/new", { tags });
    await america.call("TagResource", { secretId: "app/untagged", tags });
    await america.call("UntagResource", { secretId: "app/old", tagKeys: ["tier"] });
    await regions.settle();

    assert.deepEqual(await regions.replicas(), ["app/new", "app/untagged"]);
    assert.equal(await europe.value("app/new"), "app/new");
  });

  it("is listed once, and takes only its own replicas along when it is removed", async () => {
    await regions.create("a/rule");
    await regions.create("a/explicit", { addReplicaRegions: [{ region: to }] });
    await regions.create("b/rule");
    await regions.protect({ prefix: "a/" });
    await regions.protect({ prefix: "b/" });
    assert.deepEqual(await america.call("ProtectRegion", { to, prefix: "a/" }), { added: false });

    const { removed } = await america.call("UnprotectRegion", { to, prefix: "a/" });
    await regions.settle();

    const { rules = [] } = await america.call("ListProtection", {});
    assert.deepEqual([removed, ...rules.map(({ prefix }) => prefix)], [true, "b/"]);
    assert.deepEqual(await regions.replicas(), ["a/explicit", "b/rule"]);
    assert.deepEqual(await america.call("UnprotectRegion", { to }), { removed: false });
  });

  it("is carried out by the next leader", async () => {
    await regions.create(secretId);
    await america.call("ProtectRegion", { to });

    await regions.fleet.lead(america);
    await regions.settle();

    assert.deepEqual(await regions.replicas(), [secretId]);
  });

  it("brings along a superuser secret, if the rotation's principal may read it", async () => {
    const owner = await regions.user(
      "owner",
      allow("*"),
      deny("*", "arn:aws:*:*:*:secret:forbidden-*"),
    );
    for (const name of ["root", "forbidden"]) {
      const secretString = JSON.stringify({ masterarn: await regions.create(name) });
      await regions.create(`app/${name}`, { secretString });
      await regions.rotate(`app/${name}`, "postgres-alternating-users", owner);
    }

    await regions.protect({ prefix: "app/" });

    assert.deepEqual(await regions.replicas(), ["app/forbidden", "app/root", "root"]);
  });

  it("is for a caller who could have every right, and for a known region", async () => {
    const limited = await regions.user("limited", allow("holdfast:ProtectRegion"));

    await assertRefused(america.call("ProtectRegion", { to }, limited), "access_denied");
    await assertRefused(america.call("ProtectRegion", { to: from }), "region_unknown");
  });

  it("ends with the region that it names", async () => {
    await regions.protect();
    await america.call("ForgetRegion", { region: to });
    await regions.fleet.introduce(america, europe);

    assert.deepEqual((await america.call("ListProtection", {})).rules, []);
  });
});

describe("a secret that has a replica only by a rule", () => {
  let before: object;
  beforeEach(async () => {
    await open();
    await regions.create(secretId);
    before = await america.call("DescribeSecret", { secretId });
    await regions.protect();
  });

  it("is described as before, and keeps the replica when a client removes it", async () => {
    await america.call("RemoveRegionsFromReplication", { secretId, removeReplicaRegions: [to] });
    await regions.settle();

    const { ruleReplicas, ...described } = await america.call("DescribeSecret", { secretId });
    assert.deepEqual(described, before);
    assert.deepEqual(
      ruleReplicas?.map((it) => [it.region, it.status]),
      [[to, "InSync"]],
    );
    assert.deepEqual(await regions.replicas(), [secretId]);
  });

  it("has an ordinary replica once a client asks for one", async () => {
    const addReplicaRegions = [{ region: to }];
    await america.call("ReplicateSecretToRegions", { secretId, addReplicaRegions });
    await regions.settle();

    const { replicationStatus } = await america.call("DescribeSecret", { secretId });
    assert.equal(replicationStatus?.[0]?.status, "InSync");
    await assertRefused(america.call("DeleteSecret", { secretId }), "secret_has_replicas");
  });

  it("can be scheduled for deletion, and restored after a failover", async () => {
    await america.call("DeleteSecret", { secretId });
    await regions.settle();
    await assertRefused(europe.value(secretId), "secret_deleted");

    await europe.call("FailOver", {});
    await europe.call("RestoreSecret", { secretId });

    assert.equal(await europe.value(secretId), secretId);
    assert.equal((await europe.call("DescribeSecret", { secretId })).replicationStatus, undefined);
    assert.equal(await outcomeOf(europe.call("DeleteSecret", { secretId })), "ok");
  });

  it("gets its replica even if it was scheduled for deletion first", async () => {
    await regions.create("web/old");
    await america.call("DeleteSecret", { secretId: "web/old" });
    await regions.protect({ prefix: "web/" });
    await regions.settle();
    await europe.call("FailOver", {});
    await europe.call("RestoreSecret", { secretId: "web/old" });
    assert.equal(await europe.value("web/old"), "web/old");
  });

  it("is purged from both regions when its recovery window ends", async () => {
    await america.call("DeleteSecret", { secretId, recoveryWindowInDays: 7 });
    await regions.settle();
    const timers = new SetTimers();
    new PurgeJob({
      isTimeConfirmed: () => true,
      onTimeGap: () => undefined,
      services: america.parts,
      caller: america.service.caller,
      later: timers.later,
      onJobError: assert.ifError,
    }).poll();

    regions.fleet.clock.advance(7 * dayMs);
    await timers.run();

    await assertRefused(america.call("DescribeSecret", { secretId }), "secret_not_found");
    await regions.settle();
    const left = [america, europe].map(({ group }) => group.view.secret(secretId));
    assert.deepEqual(left, [undefined, undefined]);
  });

  it("keeps its successor as an orphan if a restore brings the deleted one back", async () => {
    const backup = america.keep();
    await america.call("DeleteSecret", force);
    await regions.create(secretId, { secretString: "second", clientRequestToken: versionToken(2) });
    await regions.settle();

    const restored = await regions.fleet.restore(america, backup);
    await regions.fleet.introduce(restored, europe);
    // Enough changes to pass the marks that the restore has forgotten.
    for (const number of [3, 4, 5, 6]) {
      const write = { secretId, clientRequestToken: versionToken(number), secretString: "x" };
      await restored.call("PutSecretValue", write);
    }
    await regions.settle();

    const { orphans = [] } = await europe.call("ListOrphans", {});
    assert.ok(orphans.some(({ versionId }) => versionId === versionToken(2)));
  });

  it("is gone immediately when it is deleted by force, and later from the other region", async () => {
    await america.call("DeleteSecret", force);

    await assertRefused(america.call("DescribeSecret", { secretId }), "secret_not_found");
    const { secretList } = await america.call("ListSecrets", { includePlannedDeletion: true });
    assert.deepEqual(secretList, []);
    await regions.settle();
    const left = [america, europe].map(({ group }) => group.view.secret(secretId));
    assert.deepEqual(left, [undefined, undefined]);
  });

  for (const rule of ["stays", "is removed"]) {
    it(`frees its name before the other region has heard, when the rule ${rule}`, async () => {
      await america.call("DeleteSecret", force);
      if (rule === "is removed") await america.call("UnprotectRegion", { to });

      await regions.create(secretId, { secretString: "second" });
      await regions.settle();

      assert.equal(await america.value(secretId), "second");
      const replica = await europe.value(secretId).catch(() => "none");
      assert.equal(replica, rule === "stays" ? "second" : "none");
      assert.deepEqual((await europe.call("ListOrphans", {})).orphans, []);
      assert.equal(america.group.view.counters().secretCount, 1);
    });
  }

  it("keeps its successor as an orphan if a failover brings the deleted one back", async () => {
    await america.call("DeleteSecret", force);
    await regions.create(secretId, { secretString: "second", clientRequestToken: versionToken(2) });

    await europe.call("FailOver", {});
    await regions.settle();

    assert.equal(await america.value(secretId), secretId);
    const { orphans = [] } = await america.call("ListOrphans", {});
    const { id } = orphans.find(({ versionId }) => versionId === versionToken(2)) ?? {};
    assert.equal((await america.call("GetOrphan", { id })).secretString, "second");
  });
});

describe("nobody gains access through a rule", () => {
  it("whatever regions the policies name, before a failover or after", async () => {
    await open();
    const kmsKeyId = await regions.createKey();
    await regions.create(secretId, { kmsKeyId });
    const users: Principal[] = [];
    for (const [name, statements] of Object.entries(regionalStatements(kmsKeyId))) {
      users.push(await regions.user(name, ...statements));
    }
    const outcomesIn = async (region: RegionInProcess) => {
      const outcomes = users.map(async (user) => {
        const list = await region.call("ListSecrets", {}, user).catch(() => undefined);
        return [
          user.arn,
          await outcomeOf(region.call("GetSecretValue", { secretId }, user)),
          await outcomeOf(region.call("DescribeSecret", { secretId }, user)),
          // Whoever may list only in the origin is denied the whole call in the other region.
          user.arn.endsWith("requestedHere") ? 0 : (list?.secretList?.length ?? 0),
        ];
      });
      return Promise.all(outcomes);
    };
    const before = await outcomesIn(america);
    const reads = new Set(before.map(([, read]) => read));
    assert.deepEqual(reads, new Set(["ok", "access_denied", "kms_access_denied"]));

    await regions.protect();

    assert.deepEqual(await outcomesIn(america), before);
    assert.deepEqual(await outcomesIn(europe), before);
    await europe.call("FailOver", {});
    assert.deepEqual(await outcomesIn(europe), before);
  });

  it("nor escapes a deny that names the other region", async () => {
    await open();
    await regions.create(secretId);
    const user = await regions.user("homebound", allow("*"), deny("*", `arn:aws:*:${to}:*`));
    await regions.protect();

    await assertRefused(europe.call("GetSecretValue", { secretId }, user), "access_denied");
  });

  it("nor to a version under an earlier or a later key", async () => {
    await open();
    const kmsKeyId = await regions.createKey();
    const user = await regions.user("keyless", allow("*"), deny("kms:*"));
    const write = (secretId: string, number: number, kmsKeyId?: string) => {
      const clientRequestToken = versionToken(number);
      return america.call("UpdateSecret", {
        secretId,
        clientRequestToken,
        secretString: "x",
        kmsKeyId,
      });
    };
    // Its first version has no label any more when it moves to the default key, and stays behind.
    await regions.create("earlier", { kmsKeyId, clientRequestToken: versionToken(1) });
    for (const number of [2, 3]) await write("earlier", number);
    await write("earlier", 4, "");
    await regions.create("later");
    await regions.protect();
    await write("later", 1, kmsKeyId);
    await america.push(to);

    for (const region of [america, europe]) {
      for (const secretId of ["earlier", "later"]) {
        const read = region.call("GetSecretValue", { secretId, versionId: versionToken(1) }, user);
        await assertRefused(read, "kms_access_denied");
      }
    }
  });

  it("nor by making the replica a secret of its own", async () => {
    await open();
    await regions.create(secretId);
    const stop = allow("secretsmanager:StopReplicationToReplica");
    const user = await regions.user("there", stop, allow("*", `arn:aws:*:${to}:*`));
    await regions.protect();

    await europe.call("StopReplicationToReplica", { secretId }, user);

    await assertRefused(europe.call("GetSecretValue", { secretId }, user), "access_denied");
  });

  it("because nothing goes to a region with identities of its own", async () => {
    await open("separate");
    await regions.create(secretId);
    await regions.protect();
    assert.deepEqual(await regions.replicas(), []);

    await europe.call("FollowIdentities", { region: from });
    await america.push(to);
    await regions.settle();
    assert.deepEqual(await regions.replicas(), [secretId]);

    await europe.call("FollowIdentities", { region: to });
    const clientRequestToken = versionToken(2);
    await america.call("PutSecretValue", { secretId, clientRequestToken, secretString: "later" });
    await regions.settle();
    assert.equal(await europe.value(secretId), secretId);
  });
});
