// The parameters and condition keys of KMS that clients and copied policies rely on.
import assert from "node:assert/strict";
import type { KMS } from "@aws-sdk/client-kms";
import { after, before, describe, it } from "mocha";
import { startDevNode, type DevNode } from "../../cli/dev-node.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { connectToKms, exceptionOf } from "./kms-client.ts";
import { changeStoredKey } from "./stored-key.ts";

let node: DevNode;
let kms: KMS;

const createKey = async () => (await kms.createKey({})).KeyMetadata?.KeyId ?? assert.fail();

const forAccount = {
  Effect: "Allow",
  Principal: { AWS: "arn:aws:iam::000000000000:root" },
  Action: "kms:*",
  Resource: "*",
};
const keyPolicy = (Condition: object, Effect = "Allow") =>
  policyText(forAccount, { ...forAccount, Effect, Action: "kms:Decrypt", Condition });
const onAllValues = { "ForAllValues:StringEquals": { "kms:EncryptionContext:app": "shop" } };

describe("the KMS API, as AWS defines it", () => {
  before(async () => {
    node = await startDevNode();
    kms = connectToKms(node);
  });
  after(() => node[Symbol.asyncDispose]());

  it("has the condition key kms:CustomerMasterKeySpec", async () => {
    const user = await node.user("app");
    const Condition = { StringEquals: { "kms:CustomerMasterKeySpec": "SYMMETRIC_DEFAULT" } };
    const allow = { Effect: "Allow", Action: "kms:DescribeKey", Resource: "*", Condition };
    await node.client.putPolicy({ policyName: "app", policyDocument: policyText(allow) });
    await node.client.attachPolicy({ holder: "user/app", policyName: "app" });

    assert.equal(await exceptionOf(user.describeKey({ keyId: await createKey() })), "ok");
  });

  it("lists a key's first material, without a date, only for ALL_KEY_MATERIAL", async () => {
    const KeyId = await createKey();
    await kms.rotateKeyOnDemand({ KeyId });
    const haveDates = async (more: object) =>
      (await kms.listKeyRotations({ KeyId, ...more })).Rotations?.map(
        ({ RotationDate }) => RotationDate !== undefined,
      );

    assert.deepEqual(await haveDates({}), [true]);
    assert.deepEqual(await haveDates({ IncludeKeyMaterial: "ROTATIONS_ONLY" }), [true]);
    assert.deepEqual(await haveDates({ IncludeKeyMaterial: "ALL_KEY_MATERIAL" }), [false, true]);
    assert.equal(
      await exceptionOf(haveDates({ IncludeKeyMaterial: "ALL" })),
      "ValidationException",
    );
  });

  it("rejects a key policy that allows with ForAllValues on one value of the context", async () => {
    const Policy = keyPolicy(onAllValues);
    const rejection = {
      name: "MalformedPolicyDocumentException",
      message: /OverlyPermissiveCondition.*remove ForAllValues/,
    };

    await assert.rejects(kms.putKeyPolicy({ KeyId: await createKey(), Policy }), rejection);
    await assert.rejects(kms.createKey({ Policy }), rejection);
  });

  it("lets a key keep that condition if an earlier release has stored it", async () => {
    const KeyId = await createKey();
    await changeStoredKey(node, KeyId, (key) => ({ ...key, policy: keyPolicy(onAllValues) }));
    const Policy = keyPolicy({ ...onAllValues, Bool: { "aws:SecureTransport": "true" } });

    assert.equal(await exceptionOf(kms.putKeyPolicy({ KeyId, Policy })), "ok");
  });

  it("accepts that condition where it cannot allow a request without the value", async () => {
    const KeyId = await createKey();
    const ifPresent = { ...onAllValues, Null: { "kms:EncryptionContext:app": "false" } };

    for (const Policy of [keyPolicy(ifPresent), keyPolicy(onAllValues, "Deny")]) {
      assert.equal(await exceptionOf(kms.putKeyPolicy({ KeyId, Policy })), "ok");
    }
  });
});
