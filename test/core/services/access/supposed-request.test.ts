// That `access can` answers as the request itself would be answered.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../../src/core/access/principal.ts";
import { RefusedError } from "../../../../src/contract/errors/errors.ts";
import { policyText } from "../../access/example-policy.ts";
import { withKey, withSealed } from "../keys/keyed-node.ts";
import {
  assertRefused,
  serviceNode,
  token,
  withSecret,
  type ServiceNode,
} from "../service-node.ts";
import { addRole } from "./known-role.ts";
import { addUser } from "./known-user.ts";

const all = { Effect: "Allow", Action: "*", Resource: "*" };
const reads = { ...all, Action: "secretsmanager:GetSecretValue" };

let node: ServiceNode;
beforeEach(async () => {
  node = await serviceNode();
  await withSecret(node);
});

function read(principal: Principal): Promise<unknown> {
  return node.call("GetSecretValue", { secretId: "db" }, principal);
}

/** What is said of `user/alice`. */
async function isAllowed(
  action: string,
  resource?: string,
  given: Readonly<Record<string, string>> = {},
): Promise<boolean | undefined> {
  const context = Object.entries(given).map(([key, value]) => ({ key, value }));
  const question = { principal: "user/alice", action, resource, context };
  return (await node.call("TestAccess", question)).allowed;
}

describe("TestAccess", () => {
  it("decides as the request itself would be decided", async () => {
    const Condition = { StringEquals: { "secretsmanager:VersionStage": "AWSCURRENT" } };
    const { principal } = await addUser(node, "alice", { statements: [{ ...reads, Condition }] });
    const question = {
      principal: "user/alice",
      action: "secretsmanager:GetSecretValue",
      resource: "db",
      context: [{ key: "secretsmanager:versionstage", value: "AWSCURRENT" }],
    };

    const { allowed, reasons = [] } = await node.call("TestAccess", question);
    const without = await node.call("TestAccess", { ...question, context: [] });

    assert.deepEqual([allowed, without.allowed], [true, false]);
    assert.match(reasons[0] ?? "", /user\/alice may call/);
    await node.call("GetSecretValue", { secretId: "db", versionStage: "AWSCURRENT" }, principal);
    await assertRefused(read(principal), "access_denied");
  });

  it("evaluates kms:CreateKey on *, as the request is, whatever key is named", async () => {
    const { keyMetadata } = await node.call("CreateKey", {});
    const arn = keyMetadata?.arn ?? "";
    const statements = [{ ...all, Action: "kms:CreateKey", Resource: arn }];
    const { principal } = await addUser(node, "alice", { statements });

    await assertRefused(node.call("CreateKey", {}, principal), "access_denied");
    assert.equal(await isAllowed("kms:CreateKey", arn), false);
  });

  it("evaluates the further actions that an operation always needs", async () => {
    const Action = "secretsmanager:ValidateResourcePolicy";
    const { principal } = await addUser(node, "alice", { statements: [{ ...all, Action }] });
    const request = { secretId: "db", resourcePolicy: "{}" };

    await assertRefused(node.call("ValidateResourcePolicy", request, principal), "access_denied");
    assert.equal(await isAllowed(Action, "db"), false);
  });

  it("asks the trust policy who may act as a role", async () => {
    await addUser(node, "alice", { statements: [all] });
    await addRole(node, "reader");
    const resource = "role/reader";
    const question = { principal: "user/alice", action: "sts:AssumeRole", resource };
    assert.equal((await node.call("TestAccess", question)).allowed, false);

    const trusts = { Effect: "Allow", Action: "sts:AssumeRole" };
    const Principal = { AWS: "arn:aws:iam::000000000000:user/alice" };
    const trustPolicy = policyText({ ...trusts, Principal });
    await node.call("UpdatePrincipal", { principal: resource, trustPolicy });

    assert.equal((await node.call("TestAccess", question)).allowed, true);
  });

  it("asks for the key of a secret, too", async () => {
    await withSealed(node, "sealed", await withKey(node));
    const { principal } = await addUser(node, "alice", { statements: [reads] });
    await addUser(node, "bob", { statements: [reads, { ...all, Action: "kms:*" }] });
    const test = (name: string, secretId: string) => {
      const action = "secretsmanager:GetSecretValue";
      return node.call("TestAccess", { principal: `user/${name}`, action, resource: secretId });
    };

    const { allowed, reasons = [] } = await test("alice", "sealed");

    assert.equal(allowed, false);
    assert.match(reasons[0] ?? "", /kms:Decrypt/);
    const call = node.call("GetSecretValue", { secretId: "sealed" }, principal);
    const denial: unknown = await call.catch((error: unknown) => error);
    assert(denial instanceof RefusedError && denial.refusal.code === "kms_access_denied");
    const { decision: decisionId } = denial.refusal.facts;
    const explained = await node.call("ExplainDecision", { decisionId });
    assert.match(explained.reasons?.[0] ?? "", /kms:Decrypt/);
    assert.equal((await test("alice", "db")).allowed, true);
    assert.equal((await test("bob", "sealed")).allowed, true);
  });

  it("knows an action by any letters, and says of none that it is allowed when it is none", async () => {
    const deny = {
      ...reads,
      Effect: "Deny",
      Condition: { Null: { "aws:ResourceTag/team": "true" } },
    };
    await addUser(node, "alice", { statements: [all, deny] });

    for (const action of ["secretsmanager:GetSecretValue", "secretsmanager:getsecretvalue"]) {
      assert.equal(await isAllowed(action, "db"), false, action);
    }
    for (const action of ["secretsmanager:GetSecretValues", "KMS:Any", "holdfast:NoteAuditHead"]) {
      await assertRefused(isAllowed(action, "db"), "validation_failed");
    }
    assert.equal(await isAllowed("lambda:InvokeFunction"), true);
  });

  it("asks for the key of a secret that is written, copied or made", async () => {
    const key = await withKey(node);
    await withSealed(node, "sealed", key);
    const Action = ["secretsmanager:*", "kms:Decrypt"];
    const { principal } = await addUser(node, "alice", { statements: [{ ...all, Action }] });

    const value = { clientRequestToken: token(5), secretString: "next" };
    const update = node.call("UpdateSecret", { secretId: "sealed", ...value }, principal);
    await assertRefused(update, "kms_access_denied");
    for (const action of ["UpdateSecret", "PutSecretValue"]) {
      assert.equal(await isAllowed(`secretsmanager:${action}`, "sealed"), false, action);
      assert.equal(await isAllowed(`secretsmanager:${action}`, "db"), true, action);
    }
    assert.equal(await isAllowed("secretsmanager:ReplicateSecretToRegions", "sealed"), true);
    const chosen = { "secretsmanager:KmsKeyId": key };
    assert.equal(await isAllowed("secretsmanager:CreateSecret", "new"), true);
    assert.equal(await isAllowed("secretsmanager:CreateSecret", "new", chosen), false);
    assert.equal(await isAllowed("secretsmanager:UpdateSecret", "db", chosen), false);
  });

  it("asks for the tags of a new secret, and whether it may have any", async () => {
    const ofBlue = { StringEquals: { "aws:ResourceTag/team": "blue" } };
    const creates = { ...all, Action: "secretsmanager:CreateSecret", Condition: ofBlue };
    await addUser(node, "alice", { statements: [creates] });
    await addUser(node, "bob", { statements: [{ ...creates, Action: "secretsmanager:*" }] });
    const context = [{ key: "aws:RequestTag/team", value: "blue" }];
    const test = async (name: string) => {
      const action = "secretsmanager:CreateSecret";
      const question = { principal: `user/${name}`, action, resource: "new", context };
      return (await node.call("TestAccess", question)).allowed;
    };

    assert.deepEqual([await test("alice"), await test("bob")], [false, true]);
  });

  it("names nothing where the request itself names nothing", async () => {
    const Resource = "arn:aws:secretsmanager:us-east-1:000000000000:secret:db-*";
    const { principal } = await addUser(node, "alice", { statements: [{ ...all, Resource }] });

    assert.equal(await isAllowed("secretsmanager:ListSecrets", "db"), false);
    await assertRefused(node.call("ListSecrets", {}, principal), "access_denied");
  });

  it("knows users by their short ids, and what tags they have", async () => {
    const ofOps = { StringEquals: { "aws:ResourceTag/owner": "ops" } };
    await addUser(node, "alice", {
      statements: [all, { ...all, Effect: "Deny", Condition: ofOps }],
    });
    await addUser(node, "theirs", { tags: [{ key: "owner", value: "ops" }] });

    assert.equal(await isAllowed("holdfast:DeletePrincipal", "user/theirs"), false);
    assert.equal(await isAllowed("holdfast:DeletePrincipal", "user/alice"), true);
  });
});
