import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { seekKeyFaults } from "./seek-key-faults.ts";

describe("direct calls on keys, under the grants and policies of 0.7.0", () => {
  it("decrypt only with a grant on the key, which opens no secret", async () => {
    const counts = await seekKeyFaults({ seed: 1, cases: 4_000 });

    assert.equal(Object.keys(counts).length, 12, "each of six operations is allowed and denied");
    assert.ok(Math.min(...Object.values(counts)) > 20, JSON.stringify(counts));
  });
});
