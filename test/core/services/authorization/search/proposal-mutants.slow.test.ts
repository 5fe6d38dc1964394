// The search of proposals finds each of these mistakes, planted in a copy of the source.
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { describe, it } from "mocha";
import { plant } from "../../../../simulation/planted-hunt.ts";
import { proposalMutants } from "./mutants.ts";
// Its libraries define globals, which mocha would report as a leak if they loaded during a test.
import "./seek-proposal-faults.ts";
import type * as search from "./seek-proposal-faults.ts";

describe("the search of proposals", () => {
  for (const mutant of proposalMutants) {
    it(`fails if ${mutant.name}`, async () => {
      const folder = plant(mutant, ["test", "cluster"]);
      try {
        const file = join(
          folder,
          "test/core/services/authorization/search/seek-proposal-faults.ts",
        );
        const planted = (await import(pathToFileURL(file).href)) as typeof search;

        await assert.rejects(planted.seekProposalFaults({ seed: 1, cases: 4_200 }), mutant.finding);
      } finally {
        rmSync(folder, { recursive: true, force: true });
      }
    });
  }
});
