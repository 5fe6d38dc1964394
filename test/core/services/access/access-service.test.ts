// The operations on who may do what, and that they are no way to more than one has.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../../src/core/access/principal.ts";
import { RefusedError } from "../../../../src/contract/errors/errors.ts";
import { readToken } from "../../../../src/core/crypto/credential-text.ts";
import type { OperationName } from "../../../../src/contract/operations.ts";
import { policyText } from "../../access/example-policy.ts";
import {
  assertRefused,
  callerOf,
  serviceNode,
  stranger,
  withSecret,
  type ServiceNode,
} from "../service-node.ts";
import { withKey, withSealed } from "../keys/keyed-node.ts";
import { actingAs, addRole } from "./known-role.ts";
import { addUser } from "./known-user.ts";

const all = { Effect: "Allow", Action: "*", Resource: "*" };
const manages = { ...all, Action: "holdfast:*" };
const reads = { ...all, Action: "secretsmanager:GetSecretValue" };

let node: ServiceNode;
beforeEach(async () => {
  node = await serviceNode();
  await withSecret(node);
});

async function principalWith(token: string | undefined, name: string): Promise<Principal> {
  const credential = readToken(token ?? "")?.id;
  const { principal } = await node.call("DescribePrincipal", { principal: `user/${name}` });
  const { arn = "", uniqueId } = principal ?? {};
  return { arn, account: "000000000000", kind: "user", userId: uniqueId, credential };
}

function read(principal: Principal): Promise<unknown> {
  return node.call("GetSecretValue", { secretId: "db" }, principal);
}

async function putShared(policyName: string, ...statements: readonly object[]): Promise<void> {
  await node.call("PutPolicy", { policyName, policyDocument: policyText(...statements) });
}

describe("the operations on access", () => {
  it("make somebody who can sign in, read, and lose all of it again", async () => {
    const user = { principal: "user/alice" };
    await node.call("CreatePrincipal", user);
    const { token } = await node.call("CreateToken", user);
    const alice = await principalWith(token, "alice");
    await assertRefused(read(alice), "access_denied");

    await putShared("readers", reads);
    await node.call("CreateGroup", { group: "group/readers" });
    await node.call("AttachPolicy", { policyName: "readers", holder: "group/readers" });
    await node.call("AddToGroup", { ...user, group: "group/readers" });
    await read(alice);

    await node.call("RemoveFromGroup", { ...user, group: "group/readers" });
    await assertRefused(read(alice), "access_denied");
    await node.call("AttachPolicy", { policyName: "readers", holder: "user/alice" });
    await read(alice);
    await node.call("DeletePrincipal", user);
    await assertRefused(read(alice), "unrecognized_client");
    const { policy } = await node.call("DescribePolicy", { policyName: "readers" });
    assert.equal(policy?.useCount, 1);
  });

  it("keep what is in use, and say how often", async () => {
    await putShared("readers", reads);
    await node.call("CreateGroup", { group: "group/readers" });
    await node.call("AttachPolicy", { policyName: "readers", holder: "group/readers" });
    const { principal } = await addUser(node, "alice");
    await node.call("AddToGroup", { principal: principal.arn, group: "group/readers" });

    const inUse = { kind: "policy", name: "readers", uses: 1 } as const;
    await assertRefused(
      node.call("DeletePolicy", { policyName: "readers" }),
      "entity_in_use",
      inUse,
    );
    await assertRefused(node.call("DeleteGroup", { group: "group/readers" }), "entity_in_use");
    await node.call("RemoveFromGroup", { principal: "user/alice", group: "group/readers" });
    await node.call("DeleteGroup", { group: "group/readers" });
    await node.call("DeletePolicy", { policyName: "readers" });
    assert.deepEqual((await node.call("ListPolicies", {})).policies, []);
  });

  it("tell a secret once, and keep two access keys at most", async () => {
    const user = { principal: "user/alice" };
    await node.call("CreatePrincipal", user);
    const first = await node.call("CreateAccessKey", user);
    await node.call("CreateAccessKey", user);
    await assertRefused(node.call("CreateAccessKey", user), "access_limit");

    const { token } = await node.call("CreateToken", { ...user, lifetimeSeconds: 60 });
    const listed = await node.call("ListCredentials", user);

    assert.deepEqual(
      listed.credentials?.map(({ kind }) => kind),
      ["access-key", "access-key", "token"],
    );
    const told = JSON.stringify(listed) + JSON.stringify(node.group.proposed);
    for (const secret of [first.secretAccessKey, token]) {
      assert.ok(secret !== undefined && !told.includes(secret));
    }
    const alice = await principalWith(token, "alice");
    await assertRefused(read(alice), "access_denied");
    node.clock.advance(60_000);
    await assertRefused(read(alice), "unrecognized_client");
    const other = { principal: "user/alice", accessKeyId: "HFKA2222222222222222" };
    await assertRefused(node.call("DeleteAccessKey", other), "credential_not_found");
  });

  it("page through principals by name", async () => {
    for (const name of ["c", "a", "b"]) await addUser(node, name);

    const first = await node.call("ListPrincipals", { maxResults: 2 });
    const { nextToken } = first;
    const rest = await node.call("ListPrincipals", { maxResults: 2, nextToken });

    const names = [first, rest].map(({ principals = [] }) =>
      principals.map((each) => each.principal),
    );
    assert.deepEqual(names, [["user/a", "user/b"], ["user/c"]]);
    assert.equal(rest.nextToken, undefined);
  });

  it("give nobody a secret to read", async () => {
    const { principal } = await addUser(node, "manager", { statements: [manages] });

    await assertRefused(read(principal), "access_denied");
  });
});

/** Everything by which somebody could come to more rights, through `victim` or a new user. */
function waysUp(victim: string): readonly (readonly [OperationName, object])[] {
  const policyDocument = policyText(all);
  return [
    ["PutPolicy", { policyName: "up", policyDocument, holder: victim }],
    ["AttachPolicy", { policyName: "everything", holder: victim }],
    ["AddToGroup", { principal: victim, group: "group/admins" }],
    ["CreateToken", { principal: victim }],
    ["CreateAccessKey", { principal: victim }],
    ["UpdatePrincipal", { principal: victim, tags: [{ key: "team", value: "admins" }] }],
    ["UpdatePrincipal", { principal: victim, permissionsBoundary: "" }],
    ["PutPolicy", { policyName: "limits", policyDocument }],
    ["PutPolicy", { policyName: "up", policyDocument, holder: "group/admins" }],
  ];
}

describe("nobody gives more than they have", () => {
  beforeEach(async () => {
    await putShared("everything", all);
    await putShared("limits", { ...all, Action: ["holdfast:*", "secretsmanager:ListSecrets"] });
    await node.call("CreateGroup", { group: "group/admins" });
    await node.call("AttachPolicy", { policyName: "everything", holder: "group/admins" });
  });

  async function attempt(by: Principal, [operation, draft]: readonly [OperationName, object]) {
    try {
      // Each draft is paired with its own operation.
      return await node.call(operation, draft, by);
    } catch (error) {
      if (error instanceof RefusedError) return error.refusal.code;
      throw error;
    }
  }

  it("who may manage others but not itself changes nobody's rights", async () => {
    const others = {
      ...manages,
      Resource: ["arn:aws:iam::*:user/victim", "arn:aws:iam::*:group/*"],
    };
    const { principal } = await addUser(node, "manager", { statements: [others] });
    await addUser(node, "victim", { statements: [reads] });

    for (const way of waysUp("user/victim")) {
      assert.equal(await attempt(principal, way), "access_denied", JSON.stringify(way));
    }
  });

  it("who is denied others by their tags changes none of them, and makes none like them", async () => {
    const ofOwner = (key: string) => ({ Condition: { StringEquals: { [key]: "ops" } } });
    const Deny = { Effect: "Deny", Action: "holdfast:*", Resource: "*" };
    const { principal: caller } = await addUser(node, "alice", {
      statements: [
        { ...Deny, Effect: "Allow" },
        { ...Deny, ...ofOwner("aws:ResourceTag/owner") },
        { ...Deny, ...ofOwner("aws:RequestTag/owner") },
      ],
    });
    const tags = [{ key: "owner", value: "ops" }];
    await addUser(node, "theirs", { tags });
    await addUser(node, "others");

    const disabling = (principal: string) =>
      node.call("UpdatePrincipal", { principal, disabled: true }, caller);
    await assertRefused(disabling("user/theirs"), "access_denied");
    await disabling("user/others");
    const making = (given: typeof tags) =>
      node.call("CreatePrincipal", { principal: "user/new", tags: given }, caller);
    await assertRefused(making(tags), "access_denied");
    await making([]);
  });

  it("who is under a boundary stays below it, whatever it makes of others", async () => {
    const { principal } = await addUser(node, "bounded", { statements: [all] });
    await addUser(node, "free", { statements: [reads] });
    await node.call("UpdatePrincipal", {
      principal: "user/bounded",
      permissionsBoundary: "limits",
    });

    for (const way of waysUp("user/free")) {
      assert.equal(await attempt(principal, way), "beyond_boundary", JSON.stringify(way));
    }
    const made = await node.call("CreatePrincipal", { principal: "user/made" }, principal);
    assert.equal(made.principal?.permissionsBoundary, "limits");
    for (const way of waysUp("user/made")) await attempt(principal, way);
    const { token } = await node.call("CreateToken", { principal: "user/made" }, principal);
    const puppet = await principalWith(token, "made");
    await node.call("ListSecrets", {}, puppet);
    for (const each of [principal, puppet]) await assertRefused(read(each), "access_denied");
    for (const way of waysUp("user/bounded")) await attempt(puppet, way);
    for (const each of [principal, puppet]) await assertRefused(read(each), "access_denied");
  });
});

describe("ExplainDecision", () => {
  it("tells by its id why a request was denied, to whoever may ask", async () => {
    const { principal } = await addUser(node, "alice", {
      statements: [{ ...reads, Condition: { IpAddress: { "aws:SourceIp": "10.0.0.0/8" } } }],
    });
    const error: unknown = await read(principal).catch((caught: unknown) => caught);
    assert.ok(error instanceof RefusedError && error.refusal.code === "access_denied");
    const { decision: decisionId = "" } = error.refusal.facts;
    assert.match(error.message, /\(decision n1\/[0-9a-f]{16}\)$/);

    const { reasons = [] } = await node.call("ExplainDecision", { decisionId });

    assert.match(reasons.join("\n"), /may not call secretsmanager:GetSecretValue/);
    assert.match(reasons.join("\n"), /aws:SourceIp is not in the request/);
    await assertRefused(node.call("ExplainDecision", { decisionId }, principal), "access_denied");
    const other = decisionId.replace(/.$/, (last) => (last === "0" ? "1" : "0"));
    await assertRefused(node.call("ExplainDecision", { decisionId: other }), "decision_unknown");
  });

  it("tells of denials that no policy decided, too", async () => {
    await putShared("limits", all);
    await addUser(node, "other");
    await addUser(node, "bounded", { statements: [all] });
    const bounded = "user/bounded";
    await node.call("UpdatePrincipal", { principal: bounded, permissionsBoundary: "limits" });
    const { token } = await node.call("CreateToken", { principal: bounded });
    const caller = await principalWith(token, "bounded");
    await addRole(node, "reader", { statements: [all] });
    const limited = actingAs(node, "reader", { policy: policyText(all) });
    const making = (principal: Principal) =>
      node.call("CreateToken", { principal: "user/other" }, principal);
    const session = { role: "role/reader", sessionName: "run" };

    const calls: readonly (readonly [() => Promise<unknown>, RegExp])[] = [
      [() => making(caller), /permissions boundary limits/],
      [() => making(limited), /session with a session policy/],
      [() => node.call("AssumeRole", session), /is not authorized to perform: sts:AssumeRole/],
      [() => node.call("ListSecrets", {}, stranger), /does not support this kind of principal/],
    ];
    for (const [call, expected] of calls) {
      const error: unknown = await call().catch((caught: unknown) => caught);
      const [, decisionId] = /\(decision (n1\/[0-9a-f]{16})\)/.exec(String(error)) ?? [];
      assert.ok(decisionId !== undefined, String(error));
      const { reasons = [] } = await node.call("ExplainDecision", { decisionId });
      assert.match(reasons.join("\n"), expected);
    }
  });

  it("is told of each secret of a batch that the caller may not read", async () => {
    await withSealed(node, "sealed", await withKey(node));
    const { principal } = await addUser(node, "alice", {
      statements: [{ ...reads, Action: "secretsmanager:*" }],
    });
    const denials: string[] = [];
    const onDenied = (decision: string) => denials.push(decision);
    const caller = { ...callerOf(node.clock, principal), onDenied };

    const batch = { secretIdList: ["db", "sealed"] };
    const { errors = [] } = await node.dispatcher.call("BatchGetSecretValue", caller, batch);

    assert.deepEqual(
      errors.map(({ secretId, message }) => [secretId, message]),
      [["sealed", "Access to KMS is not allowed"]],
    );
    const { reasons = [] } = await node.call("ExplainDecision", { decisionId: denials[0] ?? "" });
    assert.match(reasons[0] ?? "", /may not call kms:Decrypt/);
    assert.equal(denials.length, 1);
  });
});
