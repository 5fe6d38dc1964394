import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { startDevNode } from "../dev-node.ts";

describe("a region that is held below the level of environments", () => {
  it("takes a variable, although it rejects the command's check for breaks", async () => {
    await using node = await startDevNode({ settings: { maxFeatureLevel: 15 } });

    await node.holdfast("set -e dev/ A=1");

    assert.equal((await node.client.getSecretValue({ secretId: "dev/A" })).secretString, "1");
  });
});
