import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { nodeCaller } from "../../../../src/core/services/node-caller.ts";
import {
  startBootstrap,
  isBootstrapped,
  applyBootstrap,
  type BootstrapData,
} from "../../../../src/core/services/access/bootstrap.ts";
import { readRecord } from "../../../../src/core/storage/codecs/record-table.ts";
import { nodeId } from "../../../../src/base/ids.ts";
import { policyText } from "../../access/example-policy.ts";
import { assertRefused, serviceNode, unsealKeyOf, type ServiceNode } from "../service-node.ts";
import { SetTimers } from "../../../support/set-timers.ts";
import { callOn } from "./known-user.ts";
import { recordTables } from "../../../../src/core/storage/codecs/record-tables.ts";

const document = policyText({ Effect: "Allow", Action: "secretsmanager:*", Resource: "*" });
const alice = {
  name: "alice",
  policies: ["all"],
  groups: ["readers"],
  tags: [{ key: "team", value: "blue" }],
};
const first: BootstrapData = {
  roles: [],
  keys: [],
  oneTime: true,
  policies: [{ name: "all", document }],
  groups: [{ name: "readers", policies: ["all"] }],
  users: [alice],
};

function jobOn(node: ServiceNode, readFile: () => BootstrapData) {
  const timers = new SetTimers();
  const job = startBootstrap(
    {
      services: node.parts,
      caller: (options) => nodeCaller(node.parts, nodeId("n1"), options),
      later: timers.later,
      onJobError: (error) => {
        throw error;
      },
    },
    readFile,
  );
  return {
    close: () => job.close(),
    poll: async () => {
      job.poll();
      await timers.run();
    },
  };
}

describe("takeUp", () => {
  it("makes everybody, counts who has what, and does it once", async () => {
    const node = await serviceNode();

    await applyBootstrap(callOn(node), first);
    await applyBootstrap(callOn(node), { ...first, users: [{ ...alice, name: "mallory" }] });

    const { view } = node.group;
    const user = readRecord(view, recordTables.principal, "user/alice");
    assert.deepEqual(user?.attachedPolicies, ["all"]);
    assert.deepEqual(user.groups, ["readers"]);
    assert.equal(readRecord(view, recordTables.policy, "all")?.useCount, 2);
    assert.equal(readRecord(view, recordTables.group, "readers")?.memberCount, 1);
    assert.equal(readRecord(view, recordTables.principal, "user/mallory"), undefined);
    assert.ok(isBootstrapped(view));
    const names = { policies: ["all"], groups: ["readers"], users: ["alice"], roles: [], keys: [] };
    assert.deepEqual(node.parts.trail.told, [["TakeUpFirstStart", names]]);
  });

  it("makes roles that trust each other, and keys whose policies name somebody new", async () => {
    const node = await serviceNode();
    const principalOf = (arn: string) => ({ Principal: { AWS: arn }, Effect: "Allow" });
    const iam = "arn:aws:iam::000000000000";
    const trust = { ...principalOf(`${iam}:role/b`), Action: "sts:AssumeRole" };
    const role = { policies: [], groups: [], tags: [], permissionsBoundary: "all" };
    const roles = [
      { ...role, name: "a", trustPolicy: policyText(trust) },
      { ...role, name: "b" },
    ];
    const uses = { ...principalOf(`${iam}:user/alice`), Action: "kms:*", Resource: "*" };
    const key = { alias: "alias/app", description: "", tags: [], policy: policyText(uses) };

    await applyBootstrap(callOn(node), { ...first, roles, keys: [key] });

    const { view } = node.group;
    const a = readRecord(view, recordTables.principal, "role/a");
    const b = readRecord(view, recordTables.principal, "role/b");
    assert.deepEqual(a?.trusted?.uniqueIds, [b?.uniqueId]);
    assert.equal(a.boundary, "all");
    assert.equal(readRecord(view, recordTables.policy, "all")?.useCount, 4);
    const { keyId = "" } = readRecord(view, recordTables.keyAlias, "alias/app") ?? {};
    const made = readRecord(view, recordTables.key, keyId);
    const alice = readRecord(view, recordTables.principal, "user/alice");
    assert.deepEqual(made?.policyPrincipals?.uniqueIds, [alice?.uniqueId]);
  });

  it("makes nobody when one of them has a policy that is not there", async () => {
    const node = await serviceNode();

    const taken = applyBootstrap(callOn(node), { ...first, policies: [] });

    await assertRefused(taken, "entity_not_found", { kind: "policy", name: "all" });
    assert.equal(isBootstrapped(node.group.view), false);
  });
});

describe("BootstrapJob", () => {
  it("waits for the lead, and never asks again once the region has begun", async () => {
    const node = await serviceNode();
    let asked = 0;
    const upkeep = jobOn(node, () => {
      asked += 1;
      return first;
    });
    node.group.follow();
    await upkeep.poll();
    assert.equal(asked, 0);

    node.group.lead();
    for (let turn = 0; turn < 20; turn += 1) {
      await upkeep.poll();
    }
    await upkeep.close();

    assert.equal(asked, 1);
    assert.ok(isBootstrapped(node.group.view));
    const next = jobOn(node, () => assert.fail("the file is not looked at again"));
    await next.poll();
    await next.close();
  });

  it("does nothing on a locked node", async () => {
    const node = await serviceNode({ unsealKey: undefined });
    const upkeep = jobOn(node, () => assert.fail("it cannot be taken up yet"));

    await upkeep.poll();
    await upkeep.close();

    const open = await serviceNode({ peer: node, unsealKey: unsealKeyOf(9) });
    assert.equal(isBootstrapped(open.group.view), false);
  });
});
