// `SEED=n` plays one seed alone, and `SEEDS=n` so many. random-plays.test.ts has one of them.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { playWithKeys } from "./key-play.ts";

const { SEED, SEEDS = "24" } = process.env;
const seeds =
  SEED === undefined ? Array.from({ length: Number(SEEDS) }, (_, at) => at + 1) : [Number(SEED)];

describe("many plays of regions that use keys amid failovers, restores and rebuilds", () => {
  for (const regionCount of [2, 3]) {
    it(`keep every ciphertext and every disabling, with ${regionCount} regions`, async () => {
      let checked = 0;
      let excused = 0;
      let disabled = 0;
      for (const seed of seeds) {
        const counts = await playWithKeys(seed, regionCount);
        checked += counts.checked;
        excused += counts.excused;
        disabled += counts.disabled;
      }
      if (SEED !== undefined) return;
      assert.ok(checked > 4 * excused, "most ciphertexts are checked");
      assert.ok(disabled > seeds.length / 2, "many plays end with a disabled key");
    });
  }
});
