// One seed. The second tier runs more, in the short, the long and the known-seeds simulations.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { assertSimulated } from "./assert-simulated.ts";
import { siteSeeds } from "./node-swarm.ts";
import { verdictOf } from "./simulation-fleet.ts";

describe("a region of nodes", () => {
  it("stays right, and recovers, in a short run", async () => {
    const { seeds } = await assertSimulated({
      knownSeeds: [siteSeeds + 1],
      firstSeed: 0,
      seeds: 0,
      hours: 0,
    });

    assert.equal(seeds, 1);
  });
});

describe("the last line of a failed simulation", () => {
  it("names every seed and its finding, without the stack", () => {
    const failed = (seed: number, finding: string): Parameters<typeof verdictOf>[0][number] => ({
      seed,
      failure: { finding, event: 1, faults: [], history: [] },
    });

    const line = verdictOf([failed(7, "Violation: liveness\n    at must"), failed(8, "it hangs")]);

    assert.equal(line, "FAILED seed 7: Violation: liveness; seed 8: it hangs");
  });
});
