// The oracle of `retire` passes for many seeds.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { startDevNode } from "../../cli/dev-node.ts";
import { playRetirement } from "./retirement-oracle.ts";

describe("the retirement of many random applications", () => {
  it("leaves nothing that opens the next one, however often it is stopped", async () => {
    await using node = await startDevNode();

    for (let seed = 1; seed <= 8; seed += 1) assert.ok((await playRetirement(node, seed)) > 8);
  });
});
