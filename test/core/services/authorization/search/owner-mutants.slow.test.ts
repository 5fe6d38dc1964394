// The search of owners finds each missing guard by itself, on a copy of the source without it.
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { describe, it } from "mocha";
import { plant } from "../../../../simulation/planted-hunt.ts";
import { ownerMutants } from "./mutants.ts";
// Its libraries define globals, which mocha would report as a leak if they loaded during a test.
import "./seek-owner-faults.ts";
import type * as search from "./seek-owner-faults.ts";

describe("the search of owners", () => {
  for (const mutant of ownerMutants) {
    it(`fails if ${mutant.name}`, async () => {
      const folder = plant(mutant, ["test", "cluster"]);
      try {
        const file = join(folder, "test/core/services/authorization/search/seek-owner-faults.ts");
        const planted = (await import(pathToFileURL(file).href)) as typeof search;

        await assert.rejects(planted.seekOwnerFaults({ seed: 1, cases: 3_600 }), mutant.finding);
      } finally {
        rmSync(folder, { recursive: true, force: true });
      }
    });
  }
});
