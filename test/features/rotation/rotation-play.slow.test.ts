import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { playRotations } from "./rotation-play.ts";

describe("rotations under whatever can go wrong", () => {
  it("never leave target and secret apart", async () => {
    const { rotations, failed, faults } = await playRotations({ rotations: 100, seed: 2 });

    assert.ok(failed < rotations / 20, `${failed} failed`);
    assert.equal(faults.size, 11, "everything that can go wrong did");
  });
});
