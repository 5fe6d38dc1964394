import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { nodeId } from "../../../../src/base/ids.ts";
import { votersOnly } from "../../../../src/core/raft/configuration.ts";
import { policyText } from "../../access/example-policy.ts";
import { assertRefused, serviceNode } from "../service-node.ts";

describe("access operations while a member runs 0.1.0", () => {
  it("store nothing that it would lose or ignore, and work as before otherwise", async () => {
    const node = await serviceNode();
    const configuration = votersOnly([nodeId("of-0.1.0")]);
    node.group.view.absorb([{ row: "configuration", configuration }]);
    const principal = "role/shop";
    const policyDocument = policyText({ Effect: "Deny", Action: "*", Resource: "*" });
    const policy = { policyName: "none", policyDocument };

    await node.call("CreatePrincipal", { principal });
    await node.call("PutPolicy", policy);

    for (const call of [
      () => node.call("CreatePrincipal", { principal: "user/alice", path: "/people/" }),
      () => node.call("UpdatePrincipal", { principal, maxSessionSeconds: 3_600 }),
      () => node.call("DeletePrincipal", { principal, onlyIfEmpty: true }),
      () => node.call("CreateGroup", { group: "group/all", path: "/people/" }),
      () => node.call("CreatePolicyVersion", policy),
      () => node.call("TagPolicy", { policyName: "none", tags: [{ key: "a" }] }),
    ]) {
      await assertRefused(call(), "upgrade_under_way");
    }
    const described = await node.call("DescribePolicy", { policyName: "none" });
    assert.equal(described.policy?.defaultVersionId, "v1");
  });
});
