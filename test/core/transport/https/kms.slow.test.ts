// KMS's management calls, with the AWS SDK and the AWS CLI against a whole node.
import assert from "node:assert/strict";
import { KMS, paginateListAliases, paginateListKeys } from "@aws-sdk/client-kms";
import { after, before, describe, it } from "mocha";
import { policyText } from "../../access/example-policy.ts";
import { CallerMaker } from "../../api/made-callers.ts";
import { startAwsNode, type AwsNode } from "./aws-clients.ts";

describe("the KMS API", () => {
  let node: AwsNode;
  let kms: KMS;

  before(async () => {
    node = await startAwsNode();
    const { accessKeyId, secretAccessKey } = node.whole.credentials;
    kms = new KMS({ ...node.sdk, credentials: { accessKeyId, secretAccessKey } });
  });

  after(() => node[Symbol.asyncDispose]());

  async function newKey(): Promise<{ KeyId: string }> {
    return { KeyId: (await kms.createKey({})).KeyMetadata?.KeyId ?? "" };
  }

  it("creates a key that encrypts secrets, and describes it as AWS does", async () => {
    const { KeyMetadata: made } = await kms.createKey({
      Description: "payments",
      KeySpec: "SYMMETRIC_DEFAULT",
      KeyUsage: "ENCRYPT_DECRYPT",
      BypassPolicyLockoutSafetyCheck: false,
    });
    const { KeyId = "", CreationDate, CurrentKeyMaterialId } = made ?? {};
    const { keyMetadata: own } = await node.admin.describeKey({ keyId: KeyId });
    assert.equal(CreationDate?.getTime(), Number(own?.creationDate));
    assert.deepEqual(made, {
      AWSAccountId: "000000000000",
      Arn: `arn:aws:kms:us-east-1:000000000000:key/${KeyId}`,
      KeyId,
      CreationDate,
      CurrentKeyMaterialId,
      CustomerMasterKeySpec: "SYMMETRIC_DEFAULT",
      Description: "payments",
      Enabled: true,
      EncryptionAlgorithms: ["SYMMETRIC_DEFAULT"],
      KeyManager: "CUSTOMER",
      KeySpec: "SYMMETRIC_DEFAULT",
      KeyState: "Enabled",
      KeyUsage: "ENCRYPT_DECRYPT",
      MultiRegion: false,
      Origin: "AWS_KMS",
    });
    assert.deepEqual((await kms.describeKey({ KeyId: made.Arn })).KeyMetadata, made);

    await node.admin.createSecret({ name: "card", secretString: "4242", kmsKeyId: KeyId });
    await kms.disableKey({ KeyId });
    await assert.rejects(
      node.admin.getSecretValue({ secretId: "card" }),
      /is disabled.*key enable/,
    );
    await assert.rejects(kms.enableKeyRotation({ KeyId }), { name: "DisabledException" });
    await kms.enableKey({ KeyId });
    assert.equal((await node.admin.getSecretValue({ secretId: "card" })).secretString, "4242");

    const doomed = await kms.scheduleKeyDeletion({ KeyId, PendingWindowInDays: 7 });
    assert.deepEqual([doomed.KeyState, doomed.PendingWindowInDays], ["PendingDeletion", 7]);
    // Terraform matches this text.
    const pending = { name: "KMSInvalidStateException", message: /is pending deletion/ };
    await assert.rejects(kms.scheduleKeyDeletion({ KeyId }), pending);
    assert.equal((await kms.cancelKeyDeletion({ KeyId })).KeyId, made.Arn);
    await kms.updateKeyDescription({ KeyId, Description: "" });
    const { KeyMetadata: after } = await kms.describeKey({ KeyId });
    assert.deepEqual(after, { ...made, Description: "", Enabled: false, KeyState: "Disabled" });
  });

  it("names the error of each key state as AWS does", async () => {
    const [enabled, disabled, pending] = [await newKey(), await newKey(), await newKey()];
    await kms.disableKey(disabled);
    await kms.scheduleKeyDeletion(pending);
    const name = "KMSInvalidStateException";

    for (const key of [enabled, disabled]) {
      await assert.rejects(kms.cancelKeyDeletion(key), { name, message: /not pending deletion/ });
    }
    for (const call of ["enableKeyRotation", "rotateKeyOnDemand"] as const) {
      await assert.rejects(kms[call](disabled), { name: "DisabledException" }, call);
    }
    for (const call of [
      () => kms.enableKey(pending),
      () => kms.disableKey(pending),
      () => kms.enableKeyRotation(pending),
      () => kms.disableKeyRotation(pending),
      () => kms.rotateKeyOnDemand(pending),
      () => kms.updateKeyDescription({ ...pending, Description: "" }),
      () => kms.tagResource({ ...pending, Tags: [{ TagKey: "a", TagValue: "b" }] }),
      () => kms.createAlias({ AliasName: "alias/pending", TargetKeyId: pending.KeyId }),
    ]) {
      await assert.rejects(call, { name, message: /is pending deletion/ }, String(call));
    }
  });

  it("reads back tags, the policy and the rotation as they were written", async () => {
    const Tags = [{ TagKey: "team", TagValue: "blue" }];
    const key = { KeyId: (await kms.createKey({ Tags })).KeyMetadata?.KeyId };
    assert.deepEqual((await kms.listResourceTags(key)).Tags, Tags);
    await kms.tagResource({ ...key, Tags: [{ TagKey: "env", TagValue: "" }] });
    await kms.untagResource({ ...key, TagKeys: ["team"] });
    assert.deepEqual((await kms.listResourceTags(key)).Tags, [{ TagKey: "env", TagValue: "" }]);

    const Principal = { AWS: "arn:aws:iam::000000000000:root" };
    const Policy = policyText({ Effect: "Allow", Principal, Action: "kms:*", Resource: "*" });
    await kms.putKeyPolicy({ ...key, PolicyName: "default", Policy });
    assert.equal((await kms.getKeyPolicy({ ...key, PolicyName: "default" })).Policy, Policy);
    assert.deepEqual((await kms.listKeyPolicies(key)).PolicyNames, ["default"]);

    assert.equal((await kms.getKeyRotationStatus(key)).KeyRotationEnabled, false);
    await kms.enableKeyRotation({ ...key, RotationPeriodInDays: 100 });
    const status = await kms.getKeyRotationStatus(key);
    assert.deepEqual([status.KeyRotationEnabled, status.RotationPeriodInDays], [true, 100]);
    const material = async () => (await kms.describeKey(key)).KeyMetadata?.CurrentKeyMaterialId;
    const first = await material();
    await kms.rotateKeyOnDemand(key);
    assert.match(first ?? "", /^[\da-f]{64}$/);
    assert.notEqual(await material(), first);
    assert.deepEqual((await kms.listGrants(key)).Grants, []);
    assert.equal((await kms.listKeyRotations(key)).Rotations?.length, 1);
    await kms.disableKeyRotation(key);
    assert.equal((await kms.getKeyRotationStatus(key)).KeyRotationEnabled, false);
  });

  it("lists keys and aliases page by page", async () => {
    const [one, two] = [await newKey(), await newKey()];
    for (const name of ["a", "b", "z"]) {
      await kms.createAlias({ AliasName: `alias/${name}`, TargetKeyId: one.KeyId });
    }
    await kms.updateAlias({ AliasName: "alias/b", TargetKeyId: two.KeyId });
    const names = async (input: object): Promise<unknown[]> => {
      const found = [];
      for await (const page of paginateListAliases({ client: kms, pageSize: 1 }, { ...input })) {
        found.push(page.Aliases?.map(({ AliasName }) => AliasName?.slice(6)));
      }
      return found;
    };
    assert.deepEqual(await names({}), [["aws/secretsmanager"], ["a"], ["b"], ["z"]]);
    assert.deepEqual(await names(one), [["a"], ["z"]]);
    assert.deepEqual((await kms.listAliases(two)).Aliases, [
      {
        AliasName: "alias/b",
        AliasArn: "arn:aws:kms:us-east-1:000000000000:alias/b",
        TargetKeyId: two.KeyId,
      },
    ]);
    await kms.deleteAlias({ AliasName: "alias/b" });
    assert.deepEqual(await names(two), [[]]);

    const ids = [];
    for await (const { Keys = [] } of paginateListKeys({ client: kms, pageSize: 2 }, {})) {
      ids.push(...Keys.map(({ KeyId }) => KeyId));
    }
    const { keys } = await node.admin.listKeys({});
    assert.deepEqual(
      ids,
      keys.map(({ keyId }) => keyId),
    );
  });

  it("fails with KMS's exceptions", async () => {
    const key = await newKey();
    const alias = { AliasName: "alias/taken", TargetKeyId: key.KeyId };
    await kms.createAlias(alias);
    const { key: credentials } = await new CallerMaker(node.whole, node.admin).user();
    const nobody = new KMS({ ...node.sdk, credentials });
    const Tags = [{ TagKey: "aws:x", TagValue: "" }];
    const failures: readonly (readonly [string, () => Promise<unknown>])[] = [
      ["NotFoundException", () => kms.describeKey({ KeyId: "alias/none" })],
      ["NotFoundException", () => kms.deleteAlias({ AliasName: "alias/none" })],
      ["NotFoundException", () => kms.listAliases({ KeyId: "none" })],
      ["AlreadyExistsException", () => kms.createAlias(alias)],
      ["InvalidAliasNameException", () => kms.createAlias({ ...alias, AliasName: "alias/aws/x" })],
      ["InvalidMarkerException", () => kms.listKeys({ Marker: "x" })],
      ["MalformedPolicyDocumentException", () => kms.putKeyPolicy({ ...key, Policy: "{" })],
      ["TagException", () => kms.tagResource({ ...key, Tags })],
      ["UnsupportedOperationException", () => kms.createKey({ KeySpec: "RSA_2048" })],
      ["UnsupportedOperationException", () => kms.createKey({ MultiRegion: true })],
      ["ValidationException", () => kms.getKeyPolicy({ ...key, PolicyName: "other" })],
      ["AccessDeniedException", () => nobody.listResourceTags(key)],
      ["AccessDeniedException", () => nobody.listAliases({})],
      ["AccessDeniedException", () => nobody.createKey({})],
    ];
    for (const [name, call] of failures) await assert.rejects(call, { name }, String(call));
  });

  it("serves the AWS CLI", async function () {
    const { accessKeyId, secretAccessKey } = node.whole.credentials;
    const env = { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey };
    const words = ["kms", "create-key", "--tags", "TagKey=a,TagValue=b"];
    const keyId = await node.aws(this, [...words, "--query", "KeyMetadata.KeyId"], env);
    const { keyMetadata } = await node.admin.describeKey({ keyId: String(keyId) });
    assert.deepEqual(keyMetadata?.tags, [{ key: "a", value: "b" }]);
  });
});
