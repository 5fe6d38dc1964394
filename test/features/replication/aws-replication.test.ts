import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { decodeSecret, encodeSecret } from "../../../src/core/storage/codecs/row-codec.ts";
import { addUser } from "../../core/services/access/known-user.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { FleetInProcess, versionToken } from "./fleet-in-process.ts";
import { RegionInProcess } from "./region-in-process.ts";

const secretId = "db";
const toEurope = { secretId, addReplicaRegions: [{ region: "eu-west-1" }] };

let fleet: FleetInProcess;
let home: RegionInProcess;
let europe: RegionInProcess;
beforeEach(async () => {
  fleet = await FleetInProcess.open("us-east-1", "eu-west-1", "ap-south-1");
  home = fleet.region("us-east-1");
  europe = fleet.region("eu-west-1");
  await home.call("CreateSecret", {
    name: secretId,
    clientRequestToken: versionToken(1),
    secretString: "hunter2",
    description: "the database",
    tags: [{ key: "team", value: "core" }],
  });
});

async function statusIn(region: RegionInProcess) {
  const { replicationStatus } = await region.call("DescribeSecret", { secretId });
  return replicationStatus?.map(({ status, statusMessage }) => [status, statusMessage]);
}

describe("a secret with replicas", () => {
  it("is InProgress first, and then there with all that AWS copies, and nothing else", async () => {
    const resourcePolicy =
      '{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":' +
      '{"AWS":"arn:aws:iam::000000000000:user/a"},"Action":"secretsmanager:*","Resource":"*"}]}';
    await home.call("PutResourcePolicy", { secretId, resourcePolicy });
    await home.call("PutSecretValue", {
      secretId,
      clientRequestToken: versionToken(2),
      secretString: "hunter3",
      versionStages: ["AWSPENDING", "mine"],
    });
    await home.value(secretId);
    const asked = await home.call("ReplicateSecretToRegions", toEurope);
    assert.deepEqual(asked.replicationStatus, [
      { region: "eu-west-1", kmsKeyId: "alias/aws/secretsmanager", status: "InProgress" },
    ]);

    await fleet.settle();

    assert.deepEqual(await statusIn(home), [["InSync", "Replication succeeded"]]);
    const original = await home.call("DescribeSecret", { secretId });
    const copy = await europe.call("DescribeSecret", { secretId });
    assert.equal(copy.arn, original.arn?.replace("us-east-1", "eu-west-1"));
    assert.equal(original.primaryRegion, "us-east-1");
    const { description, tags, versionIdsToStages, createdDate, lastChangedDate } = original;
    assert.deepEqual(copy, {
      arn: copy.arn,
      name: secretId,
      type: undefined,
      description,
      kmsKeyId: undefined,
      lastChangedDate,
      lastAccessedDate: undefined,
      deletedDate: undefined,
      owningService: undefined,
      tags,
      createdDate,
      versionIdsToStages,
      primaryRegion: "us-east-1",
    });
    assert.equal(await europe.value(secretId), "hunter2");
    assert.equal(await europe.value(secretId, versionToken(2)), "hunter3");
    const policy = await europe.call("GetResourcePolicy", { secretId });
    assert.equal(policy.resourcePolicy, resourcePolicy);
  });

  it("is refused by its primary region, where a policy says so", async () => {
    await home.call("ReplicateSecretToRegions", toEurope);
    await fleet.settle();
    const all = { Effect: "Allow", Action: "*", Resource: "*" };
    const Condition = { StringEquals: { "secretsmanager:SecretPrimaryRegion": "us-east-1" } };
    const statements = [all, { ...all, Effect: "Deny", Condition }];
    const { principal } = await addUser({ parts: europe.parts, clock: fleet.clock }, "alice", {
      statements,
    });

    await assertRefused(europe.call("GetSecretValue", { secretId }, principal), "access_denied");
  });

  it("refuses every write where it is a replica", async () => {
    await home.call("ReplicateSecretToRegions", toEurope);
    await fleet.settle();
    const clientRequestToken = versionToken(9);
    const versionStage = "mine";

    for (const write of [
      europe.call("PutSecretValue", { secretId, clientRequestToken, secretString: "x" }),
      europe.call("UpdateSecret", { secretId, clientRequestToken, description: "x" }),
      europe.call("TagResource", { secretId, tags: [{ key: "a", value: "b" }] }),
      europe.call("UntagResource", { secretId, tagKeys: ["team"] }),
      // Whatever else is wrong with the request.
      europe.call("PutSecretValue", { secretId, clientRequestToken }),
      europe.call("PutResourcePolicy", { secretId, resourcePolicy: "{" }),
      europe.call("RotateSecret", { secretId, clientRequestToken }),
      europe.call("CancelRotateSecret", { secretId }),
      europe.call("DeleteResourcePolicy", { secretId }),
      europe.call("DeleteSecret", { secretId }),
      europe.call("DeleteSecret", { secretId, forceDeleteWithoutRecovery: true }),
      europe.call("RestoreSecret", { secretId }),
      europe.call("UpdateSecretVersionStage", {
        secretId,
        versionStage,
        moveToVersionId: versionToken(1),
      }),
      europe.call("ReplicateSecretToRegions", {
        secretId,
        addReplicaRegions: [{ region: "ap-south-1" }],
      }),
      europe.call("RemoveRegionsFromReplication", {
        secretId,
        removeReplicaRegions: ["us-east-1"],
      }),
    ]) {
      await assertRefused(write, "replica_read_only");
    }
    await assertRefused(home.call("StopReplicationToReplica", { secretId }), "not_a_replica");
  });

  it("is not deleted before its replicas are, and may be at once then", async () => {
    await home.call("ReplicateSecretToRegions", toEurope);
    await fleet.settle();
    const force = { secretId, forceDeleteWithoutRecovery: true };
    const { arn = "" } = await home.call("DescribeSecret", { secretId });
    const facts = { name: secretId, arn, regions: ["eu-west-1"] };
    await assertRefused(home.call("DeleteSecret", force), "secret_has_replicas", facts);

    const removeReplicaRegions = ["eu-west-1"];
    const removed = await home.call("RemoveRegionsFromReplication", {
      secretId,
      removeReplicaRegions,
    });
    assert.deepEqual(removed.replicationStatus, []);
    await home.call("DeleteSecret", force);
    // The other region has not heard yet: until then nobody gets the name, and nothing is readable.
    const again = { name: secretId, clientRequestToken: versionToken(5) };
    await assertRefused(home.call("CreateSecret", again), "secret_name_scheduled");
    await assertRefused(home.call("RestoreSecret", { secretId }), "secret_not_found");

    await fleet.settle();

    for (const region of [home, europe]) {
      assert.equal(region.group.view.secret(secretId), undefined);
    }
    await home.call("CreateSecret", again);
  });

  it("fails where the name is taken, until it may overwrite", async () => {
    const other = { name: secretId, clientRequestToken: versionToken(3), secretString: "other" };
    await europe.call("CreateSecret", other);
    await home.call("ReplicateSecretToRegions", toEurope);
    await fleet.settle();

    const sentence = "Replication failed: Secret name db already exists in region eu-west-1.";
    assert.deepEqual(await statusIn(home), [["Failed", sentence]]);
    assert.equal(await europe.value(secretId), "other");

    await home.call("ReplicateSecretToRegions", {
      ...toEurope,
      forceOverwriteReplicaSecret: true,
    });
    await fleet.settle();

    assert.deepEqual(await statusIn(home), [["InSync", "Replication succeeded"]]);
    assert.equal(await europe.value(secretId), "hunter2");
    const { orphans = [] } = await europe.call("ListOrphans", {});
    const [id] = orphans.flatMap((orphan) => (orphan.versionId && orphan.id ? [orphan.id] : []));
    assert.equal((await europe.call("GetOrphan", { id })).secretString, "other");
  });

  it("fails with a key that the other region does not have, and says so", async () => {
    const addReplicaRegions = [{ region: "eu-west-1", kmsKeyId: "alias/theirs" }];
    await home.call("ReplicateSecretToRegions", { secretId, addReplicaRegions });
    await fleet.settle();

    assert.deepEqual(await statusIn(home), [
      ["Failed", "The operation failed because of an invalid KMS key: Not found alias/theirs"],
    ]);
  });

  it("becomes a secret of its own, and its former home forgets it", async () => {
    await home.call("ReplicateSecretToRegions", toEurope);
    await fleet.settle();
    const { arn } = await europe.call("DescribeSecret", { secretId });

    assert.deepEqual(await europe.call("StopReplicationToReplica", { secretId }), { arn });
    const write = { secretId, clientRequestToken: versionToken(4), secretString: "its own" };
    await europe.call("PutSecretValue", write);
    await home.call("PutSecretValue", { ...write, secretString: "still ours" });
    await fleet.settle();

    assert.equal(await europe.value(secretId), "its own");
    assert.equal(await home.value(secretId), "still ours");
    for (const region of [home, europe]) {
      const { primaryRegion } = await region.call("DescribeSecret", { secretId });
      assert.equal(primaryRegion, undefined);
      await region.call("DeleteSecret", { secretId });
    }
  });

  it("is copied to its former home only when that has heard that it is a secret of its own", async () => {
    await home.call("ReplicateSecretToRegions", toEurope);
    await fleet.settle();
    await europe.call("StopReplicationToReplica", { secretId });
    const toHome = { secretId, addReplicaRegions: [{ region: "us-east-1" }] };
    const forced = { ...toHome, forceOverwriteReplicaSecret: true };
    await assertRefused(
      europe.call("ReplicateSecretToRegions", forced),
      "replica_release_under_way",
      { region: "us-east-1" },
    );
    await fleet.settle();

    await europe.call("ReplicateSecretToRegions", forced);
    await fleet.settle();
    const { primaryRegion } = await home.call("DescribeSecret", { secretId });
    assert.equal(primaryRegion, "eu-west-1");
  });

  it("is made with replicas at once, and found by its primary region", async () => {
    const { replicationStatus } = await home.call("CreateSecret", {
      name: "new",
      clientRequestToken: versionToken(6),
      addReplicaRegions: [{ region: "eu-west-1" }, { region: "ap-south-1" }],
    });
    assert.equal(replicationStatus?.length, 2);
    await fleet.settle();

    const filters = [{ key: "primary-region", values: ["us-east-1"] }];
    const { secretList } = await europe.call("ListSecrets", { filters });
    assert.deepEqual(
      secretList?.map(({ name, primaryRegion }) => [name, primaryRegion]),
      [["new", "us-east-1"]],
    );
  });

  it("brings many large versions over in parcels of a bounded size", async () => {
    const largest: number[] = [];
    fleet.network = (sent, deliver) => {
      largest.push(sent.body.length);
      return deliver(sent.body);
    };
    const secretString = "x".repeat(65_536);
    for (let number = 2; number <= 40; number += 1) {
      const clientRequestToken = versionToken(number);
      await home.call("PutSecretValue", { secretId, clientRequestToken, secretString });
    }
    await home.call("ReplicateSecretToRegions", toEurope);
    await fleet.settle();

    assert.deepEqual(await statusIn(home), [["InSync", "Replication succeeded"]]);
    assert.equal(europe.group.view.secret(secretId)?.versions.size, 40);
    assert.equal(await europe.value(secretId, versionToken(20)), secretString);
    assert.ok(Math.max(...largest) < 1_300_000, `${Math.max(...largest)} bytes`);
  });

  it("offers secrets with very many versions a few at a time", async () => {
    const names = ["one", "two", "three", "four", "five", "six", "seven", "eight"];
    for (const name of names) {
      await home.call("CreateSecret", {
        name,
        clientRequestToken: versionToken(1),
        secretString: "hunter2",
        addReplicaRegions: toEurope.addReplicaRegions,
      });
      const record = home.group.view.secret(name);
      const [first] = record?.versions.values() ?? [];
      assert.ok(record !== undefined && first !== undefined);
      const versions = new Map(record.versions);
      for (let number = 2; number <= 6_000; number += 1) versions.set(versionToken(number), first);
      home.group.view.absorb([{ row: "secret", name, record: { ...record, versions } }]);
    }
    const offers: number[] = [];
    fleet.network = (sent) => {
      offers.push(sent.body.length);
      return Promise.reject(new RegionUnreachable("it is away"));
    };

    await assert.rejects(home.push("eu-west-1"), RegionUnreachable);

    assert.ok(Math.max(...offers) < 1_500_000, `${Math.max(...offers)} bytes`);
  });

  it("tells on which day each copy was last read, once they have been compared", async () => {
    const regions = ["eu-west-1", "ap-south-1"];
    const addReplicaRegions = regions.map((region) => ({ region }));
    await home.call("ReplicateSecretToRegions", { secretId, addReplicaRegions });
    await fleet.settle();
    await europe.value(secretId);
    const { lastAccessedDate: day } = await europe.call("DescribeSecret", { secretId });

    for (const region of regions) await home.call("CompareRegion", { region });

    const { replicationStatus, lastAccessedDate } = await home.call("DescribeSecret", { secretId });
    assert.ok(day !== undefined && lastAccessedDate === undefined);
    assert.deepEqual(
      replicationStatus?.map((copy) => [copy.status, copy.lastAccessedDate]),
      [
        ["InSync", day],
        ["InSync", undefined],
      ],
    );
    const secret = home.group.view.secret(secretId);
    assert.deepEqual(secret && decodeSecret(encodeSecret(secret)).placement, secret?.placement);
  });
});
