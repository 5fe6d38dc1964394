import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { startDevNode } from "../dev-node.ts";
import { playWaysBack } from "./ways-back.ts";

describe("the ways back from a random step", () => {
  it("give the same result, and make no value less secret", async () => {
    await using node = await startDevNode();
    const kinds = new Set<string>();

    for (let seed = 1; seed <= Number(process.env["SEEDS"] ?? 20); seed += 1) {
      kinds.add(await playWaysBack(node, seed));
    }

    assert.ok(kinds.isSupersetOf(new Set(["declaration", "change", "addition or removal"])));
  });
});
