// The simulator is worth what it finds: some planted bugs in every run of the tests.
// `npm run simulate -- --planted all` hunts for all of them.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { plantedBugs } from "./planted-bugs.ts";
import { hunt } from "./planted-hunt.ts";

/** Found within a second or two, each by another check. */
const quick = [
  "reader joins an earlier round",
  "reply before persist",
  "matched from what was sent",
  "clock read while applying",
];

describe("the planted bugs", () => {
  for (const bug of plantedBugs.filter(({ name }) => quick.includes(name))) {
    it(`are found: ${bug.name}`, async () => {
      const { seed } = await hunt(bug, 5);

      assert.ok(seed !== undefined, "no seed has failed");
    });
  }
});
