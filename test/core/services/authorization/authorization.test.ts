// That policies decide what somebody may do to secrets; how they decide is tested in
// test/core/access.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../../src/core/access/principal.ts";
import { RefusedError, type ErrorDetailsByCode } from "../../../../src/contract/errors/errors.ts";
import { changeRecords } from "../../../../src/core/services/change-records.ts";
import { policyText } from "../../access/example-policy.ts";
import {
  administrator,
  assertRefused,
  callerOf,
  serviceNode,
  token,
  withSecret,
  type ServiceNode,
} from "../service-node.ts";
import { addUser, callOn, changeUser } from "../access/known-user.ts";
import { recordTables } from "../../../../src/core/storage/codecs/record-tables.ts";

let node: ServiceNode;
let arn: string;
beforeEach(async () => {
  node = await serviceNode();
  ({ arn } = await withSecret(node));
});

const reads = { Effect: "Allow", Action: "secretsmanager:GetSecretValue", Resource: "*" };

async function read(principal: Principal, secretId = "db"): Promise<string | undefined> {
  return (await node.call("GetSecretValue", { secretId }, principal)).secretString;
}

function denied(
  { arn: principal }: Principal,
  facts: Partial<ErrorDetailsByCode["access_denied"]> = {},
): ErrorDetailsByCode["access_denied"] {
  const action = "secretsmanager:GetSecretValue";
  const standard = { denial: "no_allow", source: "identity" } as const;
  const missing = (facts.denial ?? facts.source) === undefined && { needs: "read", needsOn: "db" };
  return { principal, action, resource: "db", ...standard, ...missing, ...facts };
}

/** Of these facts, and of a decision that can be asked about. */
async function assertDenied(
  call: Promise<unknown>,
  facts: ErrorDetailsByCode["access_denied"],
): Promise<void> {
  await assert.rejects(call, (error) => {
    if (!(error instanceof RefusedError) || error.refusal.code !== "access_denied") return false;
    const { decision = "", ...others } = error.refusal.facts;
    assert.match(decision, /^n1\/[0-9a-f]{16}$/);
    assert.deepEqual(others, facts);
    return true;
  });
}

describe("a user", () => {
  it("may do nothing without a policy", async () => {
    const { principal } = await addUser(node, "alice");

    await assertDenied(read(principal), denied(principal));
  });

  it("may do what a policy of its own allows, and no more", async () => {
    const { principal } = await addUser(node, "alice", { statements: [reads] });

    assert.equal(await read(principal), "hunter2");
    await assertRefused(node.call("DeleteSecret", { secretId: "db" }, principal), "access_denied");
  });

  it("is told of what is missing only where it might have been allowed", async () => {
    const Resource = "arn:aws:secretsmanager:us-east-1:000000000000:secret:app/*";
    const { principal } = await addUser(node, "alice", { statements: [{ ...reads, Resource }] });

    await assertRefused(read(principal, "app/none"), "secret_not_found");
    for (const hidden of ["db", "none"]) {
      const facts = denied(principal, { resource: hidden, needsOn: hidden });
      await assertDenied(read(principal, hidden), facts);
    }
  });

  it("may not do what is denied for secrets of a rotation function", async () => {
    const rotationLambdaArn = "arn:aws:lambda:us-east-1:000000000000:function:random-value";
    const key = "secretsmanager:resource/AllowRotationLambdaArn";
    const Condition = { ArnLike: { [key]: rotationLambdaArn } };
    const statements = [reads, { ...reads, Effect: "Deny", Condition }];
    const { principal } = await addUser(node, "alice", { statements });
    assert.equal(await read(principal), "hunter2");

    const clientRequestToken = token(5);
    await node.call("RotateSecret", { secretId: "db", clientRequestToken, rotationLambdaArn });

    await assertDenied(read(principal), denied(principal, { denial: "explicit_deny" }));
  });

  it("may do what the secret's policy allows it", async () => {
    const { principal } = await addUser(node, "alice");
    const statement = { ...reads, Principal: { AWS: principal.arn } };

    await node.call("PutResourcePolicy", {
      secretId: "db",
      resourcePolicy: policyText(statement),
    });

    assert.equal(await read(principal), "hunter2");
  });

  it("may not do what the secret's policy denies, and neither may the administrator", async () => {
    const { principal } = await addUser(node, "alice", { statements: [reads] });
    const statement = { ...reads, Effect: "Deny", Principal: "*" };

    await node.call("PutResourcePolicy", {
      secretId: "db",
      resourcePolicy: policyText(statement),
    });

    const facts = denied(principal, { denial: "explicit_deny", source: "resource" });
    await assertDenied(read(principal), facts);
    await assertRefused(node.call("GetSecretValue", { secretId: "db" }), "access_denied");
  });

  it("of the configuration file can put right a policy that locks out everybody", async () => {
    const statement = { Effect: "Deny", Principal: "*", Action: "*", Resource: "*" };
    const { principal } = await addUser(node, "alice", {
      statements: [{ ...statement, Principal: undefined, Effect: "Allow" }],
    });
    const resourcePolicy = policyText(statement);
    await node.call("PutResourcePolicy", { secretId: "db", resourcePolicy }, principal);

    const remove = (by?: Principal): Promise<unknown> =>
      node.call("DeleteResourcePolicy", { secretId: "db" }, by);

    await assertRefused(remove(principal), "access_denied");
    await assertRefused(node.call("DescribeSecret", { secretId: "db" }), "access_denied");
    await remove();
    assert.equal(await read(principal), "hunter2");
  });

  it("is compared by its tags and those of the secret", async () => {
    const Condition = {
      StringEquals: { "aws:ResourceTag/team": "${aws:PrincipalTag/team}" },
    };
    const statements = [{ ...reads, Condition }];
    const blue = await addUser(node, "blue", {
      statements,
      tags: [{ key: "team", value: "blue" }],
    });
    const red = await addUser(node, "red", { statements, tags: [{ key: "team", value: "red" }] });

    await node.call("TagResource", { secretId: "db", tags: [{ key: "team", value: "blue" }] });

    assert.equal(await read(blue.principal), "hunter2");
    await assertDenied(read(red.principal), denied(red.principal));
  });

  it("may not change the tags by which it may change them", async () => {
    const Condition = { StringEquals: { "aws:ResourceTag/team": "blue" } };
    const Action = ["secretsmanager:TagResource", "secretsmanager:UntagResource"];
    const statements = [{ ...reads, Action, Condition }];
    const { principal } = await addUser(node, "alice", { statements });
    const tags = [{ key: "team", value: "blue" }];
    await node.call("TagResource", { secretId: "db", tags: [...tags, { key: "a", value: "1" }] });
    const tag = (key: string, value: string): Promise<unknown> =>
      node.call("TagResource", { secretId: "db", tags: [{ key, value }] }, principal);
    const untag = (...tagKeys: readonly string[]): Promise<unknown> =>
      node.call("UntagResource", { secretId: "db", tagKeys }, principal);

    const action = "secretsmanager:TagResource";
    await assertDenied(tag("team", "red"), denied(principal, { action, needs: "write" }));
    await assertRefused(untag("a", "team"), "access_denied");
    await tag("b", "2");
    await untag("a");

    const described = await node.call("DescribeSecret", { secretId: "db" });
    assert.deepEqual(described.tags, [...tags, { key: "b", value: "2" }]);
  });

  it("is asked for what the request says", async () => {
    const Condition = { StringEquals: { "secretsmanager:VersionStage": "AWSCURRENT" } };
    const { principal } = await addUser(node, "alice", { statements: [{ ...reads, Condition }] });

    const current = { secretId: arn, versionStage: "AWSCURRENT" };

    assert.equal((await node.call("GetSecretValue", current, principal)).secretString, "hunter2");
    await assertRefused(read(principal), "access_denied");
  });

  it("may create what its policy names, with the tags that it asks for", async () => {
    const create = {
      Effect: "Allow",
      Action: ["secretsmanager:CreateSecret", "secretsmanager:TagResource"],
      Resource: "arn:aws:secretsmanager:*:*:secret:app/new-??????",
      Condition: { StringEquals: { "aws:RequestTag/team": "blue" } },
    };
    const { principal } = await addUser(node, "alice", { statements: [create] });
    const tags = [{ key: "team", value: "blue" }];
    const make = (name: string, more: object): Promise<unknown> =>
      node.call("CreateSecret", { name, clientRequestToken: token(7), ...more }, principal);

    await assertRefused(make("app/new", {}), "access_denied");
    await assertRefused(make("app/other", { tags }), "access_denied");
    await make("app/new", { tags });
  });

  it("has the policies of its groups, and those it shares with others, as they are now", async () => {
    const { principal } = await addUser(node, "alice");
    const document = policyText(reads);
    const common = { name: "readers", arn: "arn", createdAt: 1 };
    await changeRecords(callOn(node), (records) => {
      const policy = { ...common, document, changedAt: 1, useCount: 1 };
      records.put(recordTables.policy, "readers", policy);
      const group = { ...common, policies: [], attachedPolicies: ["readers"], memberCount: 1 };
      records.put(recordTables.group, "readers", group);
    });
    await changeUser(node, "alice", (user) => ({ ...user, groups: ["readers"] }));
    assert.equal(await read(principal), "hunter2");

    await changeRecords(callOn(node), (records) => {
      const policy = { ...common, changedAt: 2, useCount: 1, tags: [] };
      const other = policyText({ ...reads, Effect: "Deny" });
      records.put(recordTables.policy, "readers", { ...policy, document: other });
    });

    await assertRefused(read(principal), "access_denied");
  });

  it("is nobody any more as soon as it is disabled, removed, or has lost its token", async () => {
    const statements = [reads];
    const disabled = await addUser(node, "disabled", { statements });
    const removed = await addUser(node, "removed", { statements });
    const tokenless = await addUser(node, "tokenless", { statements });
    await changeUser(node, "disabled", (user) => ({ ...user, disabled: true }));
    await changeRecords(callOn(node), (records) => {
      records.remove(recordTables.principal, "user/removed");
      records.remove(recordTables.accessToken, tokenless.principal.credential ?? "");
    });

    for (const { principal } of [disabled, removed, tokenless]) {
      await assertRefused(read(principal), "unrecognized_client");
    }
    const again = await addUser(node, "removed", { statements });
    assert.equal(await read(again.principal), "hunter2");
    await assertRefused(read(removed.principal), "unrecognized_client");
  });

  it("is the same on the leader that its request was handed to", async () => {
    const Condition = { IpAddress: { "aws:SourceIp": "10.0.0.0/8" } };
    const all = { Effect: "Allow", Action: "*", Resource: "*", Condition };
    const { principal } = await addUser(node, "alice", { statements: [all] });
    const follower = await serviceNode({ peer: node });
    follower.group.follow((request) => node.dispatcher.serveForwarded(request));
    const tag = (sourceIp: string): Promise<unknown> =>
      follower.dispatcher.call(
        "TagResource",
        { ...callerOf(node.clock, principal), sourceIp },
        { secretId: "db", tags: [{ key: "a", value: "b" }] },
      );

    await tag("10.1.2.3");
    await assertRefused(tag("192.0.2.1"), "access_denied");
    await changeUser(node, "alice", (user) => ({ ...user, disabled: true }));
    await assertRefused(tag("10.1.2.3"), "unrecognized_client");
  });

  it("can do nothing with a policy that this release cannot read", async () => {
    const { principal } = await addUser(node, "alice", { statements: [reads] });
    const newer = { name: "newer", document: '{"Version": "2032-10-17"}' };

    await changeUser(node, "alice", (user) => ({ ...user, policies: [...user.policies, newer] }));

    const facts = denied(principal, { denial: "explicit_deny" });
    await assertDenied(read(principal), facts);
  });
});

describe("the administrator of the configuration file", () => {
  beforeEach(async () => {
    node = await serviceNode({ administrator: "as_made" });
    ({ arn } = await withSecret(node));
  });

  const BatchGet = { ...reads, Action: ["secretsmanager:GetSecretValue", "secretsmanager:Batch*"] };

  it("manages everything, and reads no value in any way", async () => {
    await node.call("DescribeSecret", { secretId: "db" });
    await node.call("CreatePrincipal", { principal: "user/alice" });

    await assertDenied(read(administrator), denied(administrator));
    const batch = node.call("BatchGetSecretValue", { secretIdList: ["db"] });
    await assertRefused(batch, "access_denied");
  });

  it("reads what a policy grants it, as long as it does", async () => {
    const user = { principal: "user/administrator" };
    await node.call("CreatePrincipal", user);
    await assertDenied(read(administrator), denied(administrator));
    const policyName = "reads";
    const grant = { policyName, holder: user.principal, policyDocument: policyText(BatchGet) };
    await node.call("PutPolicy", grant);
    assert.equal(await read(administrator), "hunter2");
    const { secretValues } = await node.call("BatchGetSecretValue", { secretIdList: ["db"] });
    assert.equal(secretValues?.[0]?.secretString, "hunter2");

    await node.call("UpdatePrincipal", { ...user, disabled: true });
    await assertRefused(read(administrator), "access_denied");
    await node.call("UpdatePrincipal", { ...user, disabled: false });
    await node.call("DeletePolicy", { policyName, holder: user.principal });
    await assertRefused(read(administrator), "access_denied");
  });

  it("is granted nothing by a user under a permissions boundary, and may be denied", async () => {
    const permissionsBoundary = "limits";
    const policyDocument = policyText({ ...reads, Action: "secretsmanager:ListSecrets" });
    await node.call("PutPolicy", { policyName: permissionsBoundary, policyDocument });
    const user = { principal: "user/administrator", permissionsBoundary };
    await node.call("CreatePrincipal", user);
    const own = { policyName: "own", holder: user.principal };
    await node.call("PutPolicy", { ...own, policyDocument: policyText(reads) });
    await assertRefused(read(administrator), "access_denied");

    const denies = policyText(reads, { ...reads, Effect: "Deny", Resource: arn });
    await node.call("UpdatePrincipal", { ...user, permissionsBoundary: "" });
    await node.call("PutPolicy", { ...own, policyDocument: denies });
    await assertRefused(read(administrator), "access_denied");
  });
});
