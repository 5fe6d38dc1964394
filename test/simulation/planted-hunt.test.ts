// The simulator is worth what it finds: some planted bugs in every run of the tests.
// `npm run simulate -- --planted all` hunts for all of them.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { plantedBugs } from "./planted-bugs.ts";
import { editsOf, hunt, sourceWith } from "./planted-hunt.ts";

/** Found within a second or two, each by another check. */
const quick = [
  "reader joins an earlier round",
  "reply before persist",
  "matched from what was sent",
  "clock read while applying",
];

describe("the planted bugs", () => {
  it("have their places in the sources", () => {
    for (const edit of plantedBugs.flatMap(editsOf)) {
      assert.ok(sourceWith(edit).includes(edit.replace), edit.file);
    }
  });

  for (const bug of plantedBugs.filter(({ name }) => quick.includes(name))) {
    it(`are found: ${bug.name}`, async () => {
      const { seed } = await hunt(bug, 5);

      assert.ok(seed !== undefined, "no seed has failed");
    });
  }
});
