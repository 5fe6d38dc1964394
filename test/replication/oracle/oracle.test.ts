// `npm run test:regions -- oracle` runs many seeds, and prints the trace of a single one.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { storedState } from "../../../src/storage/stored-state.ts";
import { differencesWith, mutants } from "./mutants.ts";
import { judge } from "./oracle.ts";
import { scriptOf } from "./script.ts";

const seeds = new Set([5, 7, 11, 14, 15, 104, ...mutants.map(({ seed }) => seed)]);

describe("a workload with disasters, and the same one without", () => {
  it("differ only by listed losses, and use every kind of stored state", async () => {
    const used = new Set<string>();
    for (const seed of seeds) {
      const { differences, kinds } = await judge(scriptOf(seed));
      assert.deepEqual(differences, [], `seed ${seed}: ${differences.join("\n")}`);
      for (const kind of kinds) used.add(kind);
    }
    assert.deepEqual([...used].sort(), Object.keys(storedState).sort());
  });

  for (const mutant of mutants) {
    it(`differ if ${mutant.name}`, async () => {
      const differences = await differencesWith(mutant, mutant.seed);
      assert.match(differences.join("\n"), mutant.finding);
    });
  }
});
