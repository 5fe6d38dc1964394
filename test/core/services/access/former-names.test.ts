// Names are given away and given to others: whoever may make users gets nothing by making one of a
// name that a policy has.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../../src/core/access/principal.ts";
import { policyText } from "../../access/example-policy.ts";
import {
  administrator,
  assertRefused,
  serviceNode,
  withSecret,
  type ServiceNode,
} from "../service-node.ts";
import { actingAs, addRole } from "./known-role.ts";
import { addUser } from "./known-user.ts";

const { account } = administrator;
const all = { Effect: "Allow", Action: "*", Resource: "*" };
const secret = { secretId: "db" };
const arnOf = (id: string): string => `arn:aws:iam::${account}:${id}`;
const toReader = { ...all, Principal: { AWS: arnOf("user/reader") } };

let node: ServiceNode;
/** May make users, all of them under the boundary that it has itself. */
let delegate: Principal;
beforeEach(async () => {
  node = await serviceNode();
  await withSecret(node);
  const policyDocument = policyText({ ...all, Action: "holdfast:*" });
  await node.call("PutPolicy", { policyName: "limits", policyDocument });
  ({ principal: delegate } = await addUser(node, "delegate", { statements: [all] }));
  const limits = { principal: "user/delegate", permissionsBoundary: "limits" };
  await node.call("UpdatePrincipal", limits);
});

async function protect(...statements: readonly object[]): Promise<void> {
  const resourcePolicy = policyText(...statements);
  await node.call("PutResourcePolicy", { ...secret, resourcePolicy });
}

/** By the delegate, who signs in as the user then. */
async function makeUser(name: string): Promise<Principal> {
  const principal = `user/${name}`;
  await node.call("CreatePrincipal", { principal }, delegate);
  const { tokenId: credential } = await node.call("CreateToken", { principal }, delegate);
  const { principal: made } = await node.call("DescribePrincipal", { principal });
  return { arn: arnOf(principal), account, kind: "user", userId: made?.uniqueId, credential };
}

describe("a policy that names a user", () => {
  it("means nobody who is given the name later", async () => {
    const { principal: reader } = await addUser(node, "reader");
    await protect(toReader);
    await node.call("GetSecretValue", secret, reader);

    await node.call("DeletePrincipal", { principal: "user/reader" }, delegate);
    const namesake = await makeUser("reader");

    await assertRefused(node.call("GetSecretValue", secret, namesake), "access_denied");
    const test = { principal: "user/reader", action: "secretsmanager:GetSecretValue" };
    const { reasons } = await node.call("TestAccess", { ...test, resource: "db" });
    assert.match(String(reasons), /names a deleted principal with the caller's name/);
    await protect(toReader);
    await node.call("GetSecretValue", secret, namesake);
  });

  it("means nobody who is the first to have the name, when that was later", async () => {
    await protect(toReader);

    const reader = await makeUser("reader");

    await assertRefused(node.call("GetSecretValue", secret, reader), "access_denied");
  });

  it("denies whoever has the name, and spares only who had it", async () => {
    const denied = { ...all, Effect: "Deny" };
    await protect({ ...denied, Principal: toReader.Principal });
    const { principal: reader } = await addUser(node, "reader", { statements: [all] });
    await assertRefused(node.call("GetSecretValue", secret, reader), "access_denied");

    await protect({ ...denied, NotPrincipal: toReader.Principal });
    await node.call("GetSecretValue", secret, reader);
    await node.call("DeletePrincipal", { principal: "user/reader" });
    const { principal: namesake } = await addUser(node, "reader", { statements: [all] });
    await assertRefused(node.call("GetSecretValue", secret, namesake), "access_denied");
  });

  it("lets nobody of an old name act as a role, or use a key", async () => {
    await addUser(node, "reader");
    await addRole(node, "admin");
    const trusts = { Effect: "Allow", Action: "sts:AssumeRole", Principal: toReader.Principal };
    const trustPolicy = policyText(trusts);
    await node.call("UpdatePrincipal", { principal: "role/admin", trustPolicy });
    const policy = policyText(toReader, { ...all, Principal: { AWS: account } });
    const { keyMetadata } = await node.call("CreateKey", { policy });
    const { keyId = "" } = keyMetadata ?? {};
    const uses = (by: Principal) => [
      node.call("AssumeRole", { role: "role/admin", sessionName: "run" }, by),
      node.call("GetKeyPolicy", { keyId }, by),
    ];
    const { userId, arn } = await readerNow();
    await Promise.all(uses({ arn, account, kind: "user", userId }));

    await node.call("DeletePrincipal", { principal: "user/reader" }, delegate);
    const namesake = await makeUser("reader");

    for (const use of uses(namesake)) await assertRefused(use, "access_denied");
  });

  it("means whoever has the name when it is of before that was kept", async () => {
    const { name, arn } = node.group.view.secret("db") ?? assert.fail("there is a secret");
    const policy = policyText(toReader);
    await node.group.propose({ kind: "put_resource_policy", name, arn, policy });

    const { principal: reader } = await addUser(node, "reader");

    await node.call("GetSecretValue", secret, reader);
  });
});

describe("a policy that names a role", () => {
  it("means no session of a role that is given the name later", async () => {
    await addRole(node, "reader");
    const names = [arnOf("role/reader"), `arn:aws:sts::${account}:assumed-role/reader/ci`];
    await protect(...names.map((AWS) => ({ ...all, Principal: { AWS } })));
    await node.call("GetSecretValue", secret, actingAs(node, "reader"));

    await node.call("DeletePrincipal", { principal: "role/reader" }, delegate);
    await node.call("CreatePrincipal", { principal: "role/reader" }, delegate);

    const read = node.call("GetSecretValue", secret, actingAs(node, "reader"));
    await assertRefused(read, "access_denied");
  });
});

describe("whom a policy names", () => {
  it("is kept with the policy", async () => {
    const other = await serviceNode();
    await withSecret(other);

    await other.call("PutResourcePolicy", { ...secret, resourcePolicy: policyText(toReader) });

    assert.deepEqual(other.group.view.secret("db")?.policyPrincipals, []);
  });

  it("is forgotten with the policy", async () => {
    await protect(toReader);
    await node.call("DeleteResourcePolicy", secret);

    assert.equal(node.group.view.secret("db")?.policyPrincipals, undefined);
  });
});

async function readerNow() {
  const { principal } = await node.call("DescribePrincipal", { principal: "user/reader" });
  assert.ok(principal !== undefined);
  return { userId: principal.uniqueId, arn: arnOf("user/reader") };
}
