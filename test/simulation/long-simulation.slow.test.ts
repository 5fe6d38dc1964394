// A fixed budget of seeds beyond those of known-seeds.slow.test.ts.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { assertSimulated } from "./assert-simulated.ts";

/** Of simulated clusters. */
const hours = 2.5;
/** Every fiftieth seed is played twice. */
const firstSeed = 50;

describe("a region of nodes", () => {
  it("stays right through every fault, and recovers when they end", async () => {
    const summary = await assertSimulated({ firstSeed, seeds: Infinity, hours });

    // A simulation in which nothing gets through proves nothing.
    assert.ok(summary.writes > 1_000 * hours, `${String(summary.writes)} writes`);
    assert.ok(summary.reads > 1_000 * hours, `${String(summary.reads)} reads`);
    assert.ok(summary.elections > 50 * hours, `${String(summary.elections)} elections`);
    assert.ok(summary.restarts > 30 * hours, `${String(summary.restarts)} restarts`);
    assert.ok(summary.snapshots > 5 * hours, `${String(summary.snapshots)} snapshots`);
    assert.ok(summary.repeated > 0, "some seeds were played twice, and came to the same");
  });
});
