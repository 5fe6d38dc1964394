// The search of proposals finds each of these mistakes, planted in a copy of the source.
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { describe, it } from "mocha";
import type { PlantedBug } from "../../../../simulation/planted-bugs.ts";
import { plant } from "../../../../simulation/planted-hunt.ts";
// Its libraries define globals, which mocha would report as a leak if they loaded during a test.
import "./seek-proposal-faults.ts";
import type * as search from "./seek-proposal-faults.ts";

const mutants: readonly (PlantedBug & { readonly finding: RegExp })[] = [
  {
    name: "a review shows values to someone who may only list them",
    file: "src/features/proposals/review.ts",
    find: "!isWithheld &&",
    replace: "",
    finding: /is revealed/,
  },
  {
    name: "a proposal is checked against values that its proposer may not read",
    file: "src/features/proposals/create-proposal.ts",
    find: 'planned, "skip"',
    replace: 'planned, "peek"',
    finding: /a guess is confirmed/,
  },
  {
    name: "an approval does not plan as the proposer",
    file: "src/features/proposals/planning.ts",
    find: "planAsProposer(proposer,",
    replace: "planAsProposer(call,",
    finding: /approve succeeds despite: proposer's/,
  },
  {
    name: "a proposer counts as another person in another role",
    file: "src/features/proposals/requirements.ts",
    find: "if (isByCaller(scope, proposal.proposed))",
    replace: "if (scope.caller.principal.arn === proposal.proposed?.principal)",
    finding: /approve succeeds despite: (same person|own proposal)/,
  },
  {
    name: "a proposal is not pinned to the version that it replaces",
    file: "src/features/proposals/records.ts",
    find: "JSON.stringify(facts)",
    replace: "arn",
    finding: /is revealed|approve succeeds despite: outdated/,
  },
];

describe("the search of proposals", () => {
  for (const mutant of mutants) {
    it(`fails if ${mutant.name}`, async () => {
      const folder = plant(mutant, ["test", "cluster"]);
      try {
        const file = join(
          folder,
          "test/core/services/authorization/search/seek-proposal-faults.js",
        );
        const planted = (await import(pathToFileURL(file).href)) as typeof search;

        await assert.rejects(planted.seekProposalFaults({ seed: 1, cases: 4_200 }), mutant.finding);
      } finally {
        rmSync(folder, { recursive: true, force: true });
      }
    });
  }
});
