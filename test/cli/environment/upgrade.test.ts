import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { planFirstDefinitions } from "../../../src/features/environments/shared/plan-definition.ts";
import { emptyDefinition } from "../../../src/features/environments/shared/read-definitions.ts";
import { startDevNode } from "../dev-node.ts";

describe("a region that is being upgraded", () => {
  it("gets no definition that its leader would not check", async () => {
    await using node = await startDevNode({ settings: { maxFeatureLevel: 15 } });
    await assert.rejects(node.holdfast("env create dev/"), /cannot define environments yet/);

    const wanted = new Map([["new/", emptyDefinition]]);
    assert.equal(await planFirstDefinitions(node.client, wanted), "The region is being upgraded.");
    assert.equal(
      await planFirstDefinitions(await node.user("ann"), wanted),
      "You may not write new/.",
    );
  });
});
