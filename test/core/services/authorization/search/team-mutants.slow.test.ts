// The search of teams finds these faults by itself, on a copy of the source without their fixes.
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { describe, it } from "mocha";
import { plant } from "../../../../simulation/planted-hunt.ts";
import { teamMutants } from "./mutants.ts";
// Its libraries define globals, which mocha would report as a leak if they loaded during a test.
import "./seek-team-faults.ts";
import type * as search from "./seek-team-faults.ts";

describe("the search of teams", () => {
  for (const mutant of teamMutants) {
    it(`fails if ${mutant.name}`, async () => {
      const folder = plant(mutant, ["test", "cluster"]);
      try {
        const file = join(folder, "test/core/services/authorization/search/seek-team-faults.ts");
        const planted = (await import(pathToFileURL(file).href)) as typeof search;

        await assert.rejects(planted.seekTeamFaults({ seed: 1, cases: 100_000 }), mutant.finding);
      } finally {
        rmSync(folder, { recursive: true, force: true });
      }
    });
  }
});
