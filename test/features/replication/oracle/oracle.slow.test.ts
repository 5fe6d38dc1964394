// `npm run campaign -- regions oracle` runs many seeds, and prints the trace of a single one.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { storedState } from "../../../../src/contract/stored-state.ts";
import { judge } from "./oracle.ts";
import { plainScriptOf, scriptOf } from "./script.ts";

const plainSeeds = [104, 3273, 3308, 652811435];
const seeds = [
  5, 7, 13, 19, 31, 49, 52, 61, 720062, 830263, 910160, 950008, 950252, 970059, 971002, 973029,
];
const scripts = [
  ...plainSeeds.map((seed) => [seed, plainScriptOf(seed)] as const),
  ...seeds.map((seed) => [seed, scriptOf(seed)] as const),
];

describe("a workload with disasters, and the same one without", () => {
  it("differ only by listed losses, and use every kind of stored state", async () => {
    const used = new Set<string>();
    for (const [seed, script] of scripts) {
      const { differences, kinds } = await judge(script);
      assert.deepEqual(differences, [], `seed ${seed}: ${differences.join("\n")}`);
      for (const kind of kinds) used.add(kind);
    }
    assert.deepEqual([...used].sort(), Object.keys(storedState).sort());
  });
});
