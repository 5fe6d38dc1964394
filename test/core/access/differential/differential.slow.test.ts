import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { compareDecisions } from "./compare-decisions.ts";

const cases = 10_000;

describe("decisions on random policies", () => {
  it("are those of a naive evaluator, and explained by what applies", async () => {
    const allowed = await compareDecisions({ seed: 1, cases });

    // Cases that all end alike would compare nothing.
    assert.ok(allowed > cases / 10 && allowed < cases * 0.9, String(allowed));
  });
});
