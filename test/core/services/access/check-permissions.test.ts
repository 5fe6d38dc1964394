import assert from "node:assert/strict";
import { before, describe, it } from "mocha";
import { assertRefused, serviceNode, token, type ServiceNode } from "../service-node.ts";
import { addUser } from "./known-user.ts";

const read = "secretsmanager:GetSecretValue";
const underApp = "arn:aws:secretsmanager:*:*:secret:app/*";

describe("CheckPermissions", () => {
  let node: ServiceNode;
  let users = 0;

  async function allowed(statements: object[], ...checks: [string, string?][]) {
    const { principal } = await addUser(node, `user-${++users}`, { statements });
    const request = { checks: checks.map(([action, resource]) => ({ action, resource })) };
    return (await node.call("CheckPermissions", request, principal)).allowed;
  }

  before(async () => {
    node = await serviceNode();
    const tags = [{ key: "team", value: "shop" }];
    await node.call("CreateSecret", { name: "app/db", clientRequestToken: token(1), tags });
    await node.call("CreateSecret", { name: "other", clientRequestToken: token(1) });
  });

  it("decides as the call would, by name and by tag, whether or not the secret exists", async () => {
    const checks = ["app/db", "app/none", "other"].map((name): [string, string] => [read, name]);
    const byName = { Effect: "Allow", Action: read, Resource: underApp };
    const Condition = { StringEquals: { "aws:ResourceTag/team": "shop" } };
    const byTag = { Effect: "Allow", Action: read, Resource: "*", Condition };

    assert.deepEqual(await allowed([byName], ...checks), [true, true, false]);
    assert.deepEqual(await allowed([byTag], ...checks), [true, false, false]);
  });

  it("says without a resource whether the action is allowed on anything", async () => {
    const some = { Effect: "Allow", Action: "secretsmanager:*", Resource: underApp };
    const never = { Effect: "Deny", Action: read, Resource: "*" };
    const elsewhere = { Effect: "Deny", Action: read, NotResource: underApp };
    const others: [string][] = [["secretsmanager:ListSecrets"], ["kms:DescribeKey"]];

    assert.deepEqual(await allowed([some], [read], ...others), [true, false, false]);
    assert.deepEqual(await allowed([some, never], [read]), [false]);
    assert.deepEqual(await allowed([some, elsewhere], [read]), [true]);
  });

  it("allows a batch unless it is denied on everything", async () => {
    const batch: [string] = ["holdfast:ChangeSecrets"];
    const deny = { Effect: "Deny", Action: batch[0] };

    assert.deepEqual(await allowed([{ ...deny, NotResource: underApp }], batch), [true]);
    assert.deepEqual(await allowed([{ ...deny, Resource: "*" }], batch), [false]);
  });

  it("rejects an unknown action", async () => {
    await assertRefused(allowed([], ["secretsmanager:GetSecret"]), "validation_failed");
  });
});
