// What the product does on a caller's behalf gives the caller nothing that it could not have done
// directly. docs/reference/security.md lists the places.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../../src/core/access/principal.ts";
import { RegionUnreachable } from "../../../../src/features/replication/region-wire.ts";
import { randomValue } from "../../../../src/features/rotation/functions/new-password.ts";
import { dayMs } from "../../../../src/core/secrets/limits.ts";
import { policyText } from "../../access/example-policy.ts";
import { FleetInProcess } from "../../../features/replication/fleet-in-process.ts";
import {
  randomValueArn,
  RotatingNode,
  ScriptedTarget,
} from "../../../features/rotation/scripted-rotation.ts";
import { freshToken, sealersOf, withKey } from "../keys/keyed-node.ts";
import { assertRefused, serviceNode, type ServiceNode } from "../service-node.ts";
import { addUser, changeUser } from "./known-user.ts";
import { RegionInProcess } from "../../../features/replication/region-in-process.ts";

const secretId = "db";
const everything = { Effect: "Allow", Action: "*", Resource: "*" };
const denying = (Action: string, more: object = {}): object => ({
  Effect: "Deny",
  Action,
  Resource: "*",
  ...more,
});

describe("a caller who is denied a secret's key", () => {
  let node: ServiceNode;
  let rotating: RotatingNode;
  let mallory: Principal;
  let keyId: string;
  let first: string;

  beforeEach(async () => {
    node = await serviceNode();
    rotating = new RotatingNode(node, new ScriptedTarget(), () => randomValue);
    [keyId, first] = [await withKey(node), freshToken()];
    const secretString = JSON.stringify({ password: "p", apiKey: "hidden" });
    const request = { name: secretId, clientRequestToken: first, secretString, kmsKeyId: keyId };
    await node.call("CreateSecret", request);
    const statements = [everything, denying("kms:*")];
    mallory = (await addUser(node, "mallory", { statements })).principal;
  });

  const toDefaultKey = (caller?: Principal): Promise<unknown> =>
    node.call("UpdateSecret", { secretId, clientRequestToken: freshToken(), kmsKeyId: "" }, caller);
  const rotate = (caller?: Principal): Promise<unknown> => {
    const how = { rotationLambdaArn: randomValueArn, rotationRules: { automaticallyAfterDays: 1 } };
    return node.call(
      "RotateSecret",
      { secretId, clientRequestToken: freshToken(), ...how },
      caller,
    );
  };
  const assertHidden = async (): Promise<void> => {
    await rotating.after(3 * dayMs);
    await assertRefused(node.call("GetSecretValue", { secretId }, mallory), "kms_access_denied");
  };

  it("may rotate the secret, whose new value stays under that key", async () => {
    await rotate(mallory);
    await rotating.settle();

    assert.equal(rotating.run()?.state, "succeeded");
    await assertHidden();
  });

  it("cannot change the key and then rotate", async () => {
    await toDefaultKey(mallory);

    await assertRefused(rotate(mallory), "kms_access_denied");
    await assertHidden();
  });

  it("cannot change the key under a rotation that another principal configured", async () => {
    await rotate();
    await rotating.settle();

    await assertRefused(toDefaultKey(mallory), "kms_access_denied");
    await assertHidden();
  });

  for (const versionStage of ["AWSCURRENT", "AWSPENDING"]) {
    it(`cannot give a rotation an old version to copy from by moving ${versionStage}`, async () => {
      for (const secretString of ["second", "third"]) {
        const clientRequestToken = freshToken();
        await node.call("PutSecretValue", { secretId, clientRequestToken, secretString });
      }
      await toDefaultKey();
      await rotate();
      await rotating.settle();
      const removeFromVersionId = node.group.view.secret(secretId)?.labels.get(versionStage);
      const move = { secretId, versionStage, moveToVersionId: first, removeFromVersionId };

      const moving = node.call("UpdateSecretVersionStage", move, mallory);

      await assertRefused(moving, "kms_access_denied");
      await node.call("UpdateSecretVersionStage", move);
    });
  }

  it("gets nothing from a rotation whose principal has lost the key since", async () => {
    const { principal } = await addUser(node, "leaver", { statements: [everything] });
    await toDefaultKey(mallory);
    await rotate(principal);
    await changeUser(node, "leaver", (user) => ({ ...user, disabled: true }));

    await rotating.settle();

    assert.match(rotating.run()?.problem ?? "", /may not decrypt it.*--kms-key/);
    await assertHidden();
  });

  it("does not stop a principal with the key from moving the value by a rotation", async () => {
    await toDefaultKey(mallory);
    await rotate();
    await rotating.settle();

    assert.equal(rotating.run()?.state, "succeeded");
  });

  it("gets nothing from a key change, a test rotation, or deleting and restoring", async () => {
    await toDefaultKey(mallory);
    const test = { rotationLambdaArn: randomValueArn, rotateImmediately: false };
    const request = { secretId, clientRequestToken: freshToken(), ...test };
    await assertRefused(node.call("RotateSecret", request, mallory), "kms_access_denied");
    await node.call("DeleteSecret", { secretId }, mallory);
    await node.call("RestoreSecret", { secretId }, mallory);

    assert.ok(sealersOf(node, secretId).every((keyRef) => keyRef.startsWith(keyId)));
    await assertHidden();
  });
});

describe("a caller who replicates", () => {
  let fleet: FleetInProcess;
  let america: RegionInProcess;
  let europe: RegionInProcess;
  const toEurope = { secretId, addReplicaRegions: [{ region: "eu-west-1" }] };

  beforeEach(async () => {
    fleet = await FleetInProcess.open("us-east-1", "eu-west-1");
    [america, europe] = [fleet.region("us-east-1"), fleet.region("eu-west-1")];
    await create(america, "ours");
  });

  async function create(region: RegionInProcess, secretString: string): Promise<void> {
    const clientRequestToken = freshToken();
    await region.call("CreateSecret", { name: secretId, clientRequestToken, secretString });
  }

  async function user(...statements: readonly object[]): Promise<Principal> {
    const node = { parts: america.parts, clock: fleet.clock };
    return (await addUser(node, "mallory", { statements })).principal;
  }

  async function shareIdentities(): Promise<void> {
    await america.call("ShareIdentities", { region: "eu-west-1" });
    await europe.call("FollowIdentities", { region: "us-east-1" });
    await fleet.settle();
  }

  async function denyInEurope(AWS: string, Action: string): Promise<void> {
    const resourcePolicy = policyText(denying(Action, { Principal: { AWS } }));
    await europe.call("PutResourcePolicy", { secretId, resourcePolicy });
  }

  async function overwrite(caller?: Principal): Promise<string | undefined> {
    const request = { ...toEurope, forceOverwriteReplicaSecret: true };
    await america.call("ReplicateSecretToRegions", request, caller);
    await fleet.settle();
    return europe.value(secretId);
  }

  it("overwrites a secret that it could delete and create in that region", async () => {
    const caller = await user(everything);
    await shareIdentities();
    await create(europe, "theirs");

    assert.equal(await overwrite(caller), "ours");
  });

  const lacking: Readonly<Record<string, readonly object[]>> = {
    "any right in that region": [{ ...everything, Resource: "arn:aws:*:us-east-1:*" }],
    CreateSecret: [everything, denying("secretsmanager:CreateSecret")],
    "deletion without recovery": [
      everything,
      denying("secretsmanager:DeleteSecret", {
        Condition: { Bool: { "secretsmanager:ForceDeleteWithoutRecovery": "true" } },
      }),
    ],
  };
  for (const [what, statements] of Object.entries(lacking)) {
    it(`overwrites nothing without ${what}, and the status says why`, async () => {
      const caller = await user(...statements);
      await shareIdentities();
      await create(europe, "theirs");

      assert.equal(await overwrite(caller), "theirs");
      const [status] = (await america.call("DescribeSecret", { secretId })).replicationStatus ?? [];
      assert.match(status?.statusMessage ?? "", /needs secretsmanager:DeleteSecret/);
    });
  }

  it("overwrites nothing that the secret's own policy protects, then or later", async () => {
    const caller = await user(everything);
    await shareIdentities();
    await create(europe, "theirs");
    await denyInEurope(caller.arn, "secretsmanager:*");

    assert.equal(await overwrite(caller), "theirs");
    const again = { secretId, clientRequestToken: freshToken(), secretString: "again" };
    await america.call("PutSecretValue", again, caller);
    await fleet.settle();

    assert.equal(await europe.value(secretId), "theirs");
  });

  it("overwrites nothing in a region that does not know it", async () => {
    await create(europe, "theirs");

    assert.equal(await overwrite(await user(everything)), "theirs");
  });

  it("is bound by the secret's policy even as the administrator", async () => {
    await create(europe, "theirs");
    await denyInEurope("*", "secretsmanager:DeleteSecret");

    assert.equal(await overwrite(), "theirs");
  });

  it("needs the key of the values that the secret has, and of those to come", async () => {
    const caller = await user(everything, denying("kms:*"));
    const kmsKeyId = (await america.call("CreateKey", {})).keyMetadata?.keyId;
    for (const [name, secretString] of [["empty", undefined] as const, ["full", "v"] as const]) {
      const clientRequestToken = freshToken();
      await america.call("CreateSecret", { name, clientRequestToken, kmsKeyId, secretString });

      const request = { ...toEurope, secretId: name };
      const replicating = america.call("ReplicateSecretToRegions", request, caller);

      await assertRefused(replicating, "kms_access_denied");
    }
  });

  it("cannot read an overwritten secret as an orphan if its policy denied that", async () => {
    const caller = await user(everything);
    await shareIdentities();
    await america.call("ReplicateSecretToRegions", toEurope);
    await fleet.settle();
    await europe.call("StopReplicationToReplica", { secretId });
    await fleet.settle();
    const own = { secretId, clientRequestToken: freshToken(), secretString: "theirs" };
    await europe.call("PutSecretValue", own);
    await denyInEurope(caller.arn, "secretsmanager:GetSecretValue");

    assert.equal(await overwrite(caller), "ours");

    const { orphans = [] } = await europe.call("ListOrphans", {});
    const id = orphans.find(({ versionId }) => versionId === own.clientRequestToken)?.id;
    await assertRefused(europe.call("GetOrphan", { id }, caller), "access_denied");
    assert.equal((await europe.call("GetOrphan", { id })).secretString, "theirs");
  });

  it("reads through an orphan no version, policy or key that it is denied", async () => {
    const versionId = freshToken();
    const ofVersion = { StringEquals: { "secretsmanager:VersionId": versionId } };
    const caller = await user(
      everything,
      denying("secretsmanager:GetResourcePolicy"),
      denying("secretsmanager:GetSecretValue", { Condition: ofVersion }),
    );
    const node = { parts: america.parts, clock: fleet.clock };
    const keyless = await addUser(node, "keyless", { statements: [everything, denying("kms:*")] });
    await america.call("ReplicateSecretToRegions", toEurope);
    await fleet.settle();
    fleet.network = () => Promise.reject(new RegionUnreachable("the network is split"));
    const kmsKeyId = (await america.call("CreateKey", {})).keyMetadata?.keyId;
    const alone = { secretId, clientRequestToken: versionId, secretString: "alone", kmsKeyId };
    await america.call("UpdateSecret", alone);
    const resourcePolicy = policyText({ ...everything, Principal: { AWS: caller.arn } });
    await america.call("PutResourcePolicy", { secretId, resourcePolicy });
    await europe.call("FailOver", {});
    fleet.network = (sent, deliver) => deliver(sent.body);
    await fleet.settle();

    const { orphans = [] } = await america.call("ListOrphans", {});

    assert.equal(orphans.length, 2);
    for (const { id } of orphans) {
      await assertRefused(america.call("GetOrphan", { id }, caller), "access_denied");
    }
    const id = orphans.find((orphan) => orphan.versionId === versionId)?.id;
    await assertRefused(america.call("GetOrphan", { id }, keyless.principal), "kms_access_denied");
  });
});
