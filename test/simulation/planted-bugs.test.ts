// The tests that plant bugs are slow. This one reports at once that an edit has removed the text
// that a planted bug replaces.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import * as ofSearches from "../core/services/authorization/search/mutants.ts";
import { mutants as ofReplication } from "../features/replication/oracle/mutants.ts";
import { plantedBugs } from "./planted-bugs.ts";
import { editsOf, sourceWith } from "./planted-hunt.ts";

describe("the planted bugs", () => {
  it("have their places in the sources", () => {
    const bugs = [...plantedBugs, ...ofReplication, ...Object.values(ofSearches).flat()];

    for (const edit of bugs.flatMap(editsOf)) {
      assert.ok(sourceWith(edit).includes(edit.replace), edit.file);
    }
  });
});
