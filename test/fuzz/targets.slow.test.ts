import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { describeFailure, describeSummary } from "./run-fuzz.ts";
import { inputsFor, targets } from "./targets.ts";
import { runWatched } from "./watched-fuzz.ts";

/** Of all targets together; `npm run fuzz` runs more, from other seeds. */
const inputs = 12_000;
const seed = 20_261_122;

describe("inputs that nobody should send", () => {
  for (const target of targets) {
    it(`come to an answer or a refusal: ${target.name}`, async () => {
      const summary = await runWatched({ target, seed, inputs: inputsFor(target, inputs) });

      console.log(`      ${describeSummary(summary)}`);
      const { failure } = summary;
      assert.ok(failure === undefined, failure && describeFailure(target.name, failure));
      assert.ok(summary.verdicts.size > 2, "the inputs are not all refused at the first look");
    });
  }
});
