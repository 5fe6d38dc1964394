import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { assertSimulated } from "./assert-simulated.ts";
import { siteSeeds } from "./node-swarm.ts";

describe("a region of nodes", () => {
  it("stays right, and recovers, with a few more seeds", async () => {
    const knownSeeds = [178, siteSeeds + 2, siteSeeds + 3];

    const { seeds } = await assertSimulated({ knownSeeds, firstSeed: 0, seeds: 0, hours: 0 });

    assert.equal(seeds, 3);
  });
});
