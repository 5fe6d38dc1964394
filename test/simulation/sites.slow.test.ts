import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { assertSimulated } from "./assert-simulated.ts";
import { siteSeeds } from "./node-swarm.ts";

describe("a region over three sites", () => {
  it("stays linearizable, reads in one round trip, and survives a site with one election", async () => {
    const { seeds } = await assertSimulated({
      firstSeed: siteSeeds + 1,
      seeds: 60,
      hours: Infinity,
    });

    assert.equal(seeds, 60);
  });
});
