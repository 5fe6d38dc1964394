// One seed of each play with keys. many-plays.slow.test.ts has further seeds.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { playWithKeys } from "./key-play.ts";

describe("regions that use keys amid failovers, restores and rebuilds", () => {
  for (const regionCount of [2, 3]) {
    it(`keep every ciphertext and every disabling, with ${regionCount} regions`, async () => {
      const { checked, disabled } = await playWithKeys(2, regionCount);

      assert.ok(checked > 0, "a ciphertext is checked");
      assert.ok(disabled > 0, "a disabled key is checked");
    });
  }
});
