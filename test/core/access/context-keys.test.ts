import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type {
  AccessAttributes,
  RequestContext,
} from "../../../src/core/access/access-attributes.ts";
import { contextKeysOf } from "../../../src/core/access/context-keys.ts";
import { secretActions } from "../../../src/core/access/secret-actions.ts";
import {
  secretOperationNames,
  type RequestOf,
  type SecretOperationName,
} from "../../../src/contract/operations.ts";
import { account, alice, secret } from "./example-access.ts";

const time = Date.parse("2026-08-22T10:20:30.400Z");
const role = `arn:aws:iam::${account}:role/ops/reader`;
const session = { arn: `arn:aws:sts::${account}:assumed-role/reader/job`, account };

function factsOf(facts: Partial<AccessAttributes> = {}): AccessAttributes {
  return {
    caller: alice,
    connection: { region: "us-east-1", time, isSecure: true },
    request: {},
    ...facts,
  };
}

interface Row {
  readonly action: SecretOperationName;
  readonly key: string;
  readonly facts?: Partial<AccessAttributes>;
  readonly values: readonly string[] | undefined;
}

const region = "us-east-1";
const tagged = { arn: secret, tags: [{ key: "Team", value: "red" }] };
const described = { ...tagged, type: "partner", rotationLambdaArn: role, primaryRegion: region };
const connection = { region, time, isSecure: false, sourceIp: "::ffff:10.0.0.7", userAgent: "x" };
const rows: readonly Row[] = [
  ...globalRows(),
  {
    action: "DescribeSecret",
    key: "aws:resourcetag/team",
    facts: { secret: tagged },
    values: ["red"],
  },
  { action: "DescribeSecret", key: "aws:resourcetag/other", facts: { secret: tagged }, values: [] },
  { action: "DescribeSecret", key: "aws:resourcetag/team", values: undefined },
  {
    action: "GetSecretValue",
    key: "secretsmanager:resourcetag/team",
    facts: { secret: { arn: secret, tags: [...tagged.tags, { key: "team", value: "blue" }] } },
    values: ["red", "blue"],
  },
  {
    action: "ListSecrets",
    key: "aws:resourcetag/team",
    facts: { secret: tagged },
    values: undefined,
  },
  {
    action: "GetSecretValue",
    key: "secretsmanager:secretid",
    facts: { secret: tagged },
    values: [secret],
  },
  {
    action: "GetSecretValue",
    key: "aws:resourceaccount",
    facts: { secret: tagged },
    values: [account],
  },
  {
    action: "GetSecretValue",
    key: "secretsmanager:resource/type",
    facts: { secret: described },
    values: ["partner"],
  },
  {
    action: "GetSecretValue",
    key: "secretsmanager:resource/allowrotationlambdaarn",
    facts: { secret: described },
    values: [role],
  },
  {
    action: "GetSecretValue",
    key: "secretsmanager:secretprimaryregion",
    facts: { secret: described },
    values: [region],
  },
  ...requestRow("GetSecretValue", "VersionStage", { versionStage: "AWSCURRENT" }, ["AWSCURRENT"]),
  ...requestRow("GetSecretValue", "VersionId", { versionId: "v1" }, ["v1"]),
  ...requestRow("UpdateSecretVersionStage", "VersionStage", { versionStage: "A" }, ["A"]),
  ...requestRow("DeleteSecret", "RecoveryWindowInDays", { recoveryWindowInDays: 7 }, ["7"]),
  ...requestRow(
    "DeleteSecret",
    "ForceDeleteWithoutRecovery",
    { forceDeleteWithoutRecovery: true },
    ["true"],
  ),
  ...requestRow("PutResourcePolicy", "BlockPublicPolicy", { blockPublicPolicy: false }, ["false"]),
  ...requestRow("CreateSecret", "Name", { name: "db" }, ["db"]),
  ...requestRow("CreateSecret", "Type", { type: "partner" }, ["partner"]),
  ...requestRow("CreateSecret", "Description", { description: "for tests" }, ["for tests"]),
  ...requestRow("UpdateSecret", "KmsKeyId", { kmsKeyId: "alias/a" }, ["alias/a"]),
  ...requestRow("UpdateSecret", "KmsKeyArn", { kmsKeyArn: "arn:aws:kms:::k" }, ["arn:aws:kms:::k"]),
  ...requestRow(
    "ReplicateSecretToRegions",
    "AddReplicaRegions",
    { addReplicaRegions: [{ region: "eu-west-1" }, { region: "eu-west-2" }] },
    ["eu-west-1", "eu-west-2"],
  ),
  ...requestRow(
    "ReplicateSecretToRegions",
    "ForceOverwriteReplicaSecret",
    { forceOverwriteReplicaSecret: true },
    ["true"],
  ),
  ...requestRow("RotateSecret", "RotationLambdaARN", { rotationLambdaArn: role }, [role]),
  ...requestRow(
    "RotateSecret",
    "ExternalSecretRotationRoleArn",
    { externalSecretRotationRoleArn: role },
    [role],
  ),
  ...requestRow("RotateSecret", "RotateImmediately", { rotateImmediately: false }, ["false"]),
  {
    action: "RotateSecret",
    key: "secretsmanager:modifyrotationrules",
    facts: { request: { rotationRules: {} } },
    values: ["true"],
  },
  { action: "RotateSecret", key: "secretsmanager:modifyrotationrules", values: ["false"] },
  {
    action: "TagResource",
    key: "aws:requesttag/team",
    facts: { request: { tags: tagged.tags } },
    values: ["red"],
  },
  {
    action: "TagResource",
    key: "aws:tagkeys",
    facts: { request: { tags: tagged.tags } },
    values: ["Team"],
  },
  {
    action: "UntagResource",
    key: "aws:tagkeys",
    facts: { request: { tagKeys: ["a", "b"] } },
    values: ["a", "b"],
  },
];

/** The key with its member, without it, and in an operation that has neither. */
function requestRow(
  action: SecretOperationName,
  key: string,
  request: RequestContext,
  values: readonly string[],
): readonly Row[] {
  const lettered = `secretsmanager:${key.toLowerCase()}`;
  return [
    { action, key: lettered, facts: { request }, values },
    { action, key: lettered, values: undefined },
    { action: "DescribeSecret", key: lettered, facts: { request }, values: undefined },
  ];
}

/** A function, for the table above begins with them. */
function globalRows(): readonly Row[] {
  const action = "GetRandomPassword";
  const user = {
    ...alice,
    userName: "alice",
    userId: "AIDA1",
    tags: [{ key: "Team", value: "red" }],
  };
  const temporary = {
    ...session,
    roleArn: role,
    tokenIssuedAt: time,
    secondFactorAt: time - 5_000,
  };
  const texts: readonly (readonly [string, Partial<AccessAttributes>, string | undefined])[] = [
    ["aws:currenttime", {}, "2026-08-22T10:20:30Z"],
    ["aws:epochtime", {}, "1787394030"],
    ["aws:securetransport", {}, "true"],
    ["aws:securetransport", { connection }, "false"],
    ["aws:sourceip", {}, undefined],
    ["aws:sourceip", { connection }, "10.0.0.7"],
    ["aws:sourceip", { connection: { ...connection, sourceIp: "::ffff:1" } }, "::ffff:1"],
    ["aws:useragent", { connection }, "x"],
    ["aws:requestedregion", {}, region],
    ["aws:principalarn", {}, alice.arn],
    ["aws:principalarn", { caller: temporary }, role],
    ["aws:principalaccount", {}, account],
    ["aws:principaltype", {}, "User"],
    ["aws:principaltype", { caller: session }, "AssumedRole"],
    ["aws:principaltype", { caller: { arn: `arn:aws:iam::${account}:root`, account } }, "Account"],
    ["aws:principaltag/team", { caller: user }, "red"],
    ["aws:username", { caller: user }, "alice"],
    ["aws:username", {}, undefined],
    ["aws:userid", { caller: user }, "AIDA1"],
    ["aws:tokenissuetime", {}, undefined],
    ["aws:tokenissuetime", { caller: temporary }, "2026-08-22T10:20:30Z"],
    ["aws:multifactorauthpresent", {}, undefined],
    ["aws:multifactorauthpresent", { caller: { ...session, tokenIssuedAt: time } }, "false"],
    ["aws:multifactorauthpresent", { caller: temporary }, "true"],
    ["aws:multifactorauthage", { caller: temporary }, "5"],
    ["aws:viaawsservice", {}, "false"],
    ["aws:principalisawsservice", {}, "false"],
    ["aws:nothing", {}, undefined],
  ];
  return texts.map(([key, facts, text]) => ({
    action,
    key,
    facts,
    values: text === undefined ? undefined : [text],
  }));
}

describe("the condition keys of a request", () => {
  for (const { action, key, facts, values } of rows) {
    it(`have ${values === undefined ? "nothing" : JSON.stringify(values)} for ${key} of ${action}`, () => {
      const context = contextKeysOf(`secretsmanager:${action}`, factsOf(facts));

      assert.deepEqual(context(key), values);
    });
  }

  it("are all that a secret has, and the tags that are asked for, for an action of ours", () => {
    const request = { tags: tagged.tags, removeTags: ["old"] };
    const context = contextKeysOf("holdfast:Any", factsOf({ secret: described, request }));

    assert.deepEqual(context("aws:principalaccount"), [account]);
    assert.deepEqual(context("secretsmanager:secretid"), [secret]);
    assert.deepEqual(context("secretsmanager:resource/type"), ["partner"]);
    assert.deepEqual(context("aws:resourcetag/team"), ["red"]);
    assert.deepEqual(context("aws:requesttag/team"), ["red"]);
    assert.deepEqual(context("aws:tagkeys"), ["Team", "old"]);
  });

  it("are those of any request for an action of a service that is not known", () => {
    const context = contextKeysOf("other:Any", factsOf({ secret: tagged }));

    assert.deepEqual(context("aws:principalaccount"), [account]);
    assert.equal(context("aws:resourcetag/team"), undefined);
  });

  it("are, where a KMS key is used for a secret, what AWS tells KMS", () => {
    const keyUse = {
      viaService: "secretsmanager.us-east-1.amazonaws.com",
      secretArn: "arn:of:secret",
      secretVersionId: "v1",
    };
    const key = { ...tagged, aliases: ["alias/a", "alias/b"] };
    const context = contextKeysOf("kms:Decrypt", factsOf({ request: { keyUse }, secret: key }));

    assert.deepEqual(context("kms:encryptioncontextkeys"), ["SecretARN", "SecretVersionId"]);
    assert.deepEqual(context("kms:resourcealiases"), key.aliases);
    assert.deepEqual(context("kms:viaservice"), [keyUse.viaService]);
    assert.deepEqual(context("kms:encryptioncontext:secretarn"), [keyUse.secretArn]);
    assert.deepEqual(context("kms:encryptioncontext:secretversionid"), [keyUse.secretVersionId]);
    assert.deepEqual(context("aws:principalaccount"), [account]);
    const other = contextKeysOf("secretsmanager:GetSecretValue", factsOf({ request: { keyUse } }));
    assert.equal(other("kms:viaservice"), undefined);
  });

  it("tell of any operation on a key whose account asks, and not what it is used for", () => {
    const context = contextKeysOf("kms:DescribeKey", factsOf({ secret: tagged }));

    assert.deepEqual(context("kms:calleraccount"), [account]);
    assert.equal(context("kms:viaservice"), undefined);
    assert.equal(context("kms:encryptioncontextkeys"), undefined);
  });

  it("are known for every operation of Secrets Manager", () => {
    assert.deepEqual(Object.keys(secretActions).sort(), [...secretOperationNames].sort());
  });

  it("can be read from the request of any operation as it is", () => {
    const facts: (request: RequestOf<SecretOperationName>) => RequestContext = (request) => request;

    assert.equal(facts({ secretId: "db", versionStage: "AWSCURRENT" }).versionStage, "AWSCURRENT");
  });
});
