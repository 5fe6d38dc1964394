import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { differencesWith, mutants } from "./mutants.ts";
// Its libraries define globals, which mocha would report as a leak if they loaded during a test.
import "./oracle.ts";

describe("a workload with disasters, and the same one without", () => {
  for (const mutant of mutants) {
    it(`differ if ${mutant.name}`, async () => {
      const differences = await differencesWith(mutant, mutant.seed);
      assert.match(differences.join("\n"), mutant.finding);
    });
  }
});
