// The seeds that have ever failed. long-simulation.slow.test.ts runs others.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { assertSimulated } from "./assert-simulated.ts";

/**
 * Each shows something that once failed. 1064: a snapshot was held up when faults ended, and
 * clients were not given that time. 241465: a damaged row of a follower, which heard that it was
 * committed and had not read it yet. 410224: a follower told a former leader that it had an entry,
 * which a newer leader's had replaced before it landed. 420087: an only voter led in a term, and
 * died before it had saved it; its successor led in the same. 504992: a node applied what it knew
 * to be committed before anybody had heard that it started again. 178: a follower that the quorum
 * needed waited for its snapshot behind a dead one. 810001631: a paused leader woke when faults
 * ended, and replaced the only voter by a learner that stayed down. 930000200: a node resumed a
 * snapshot after a restart that had lost a batch of its staged rows. 905710923: an empty voter
 * installed a delayed snapshot whose configuration no longer had a majority.
 *
 * Two have failed, and come to something else by now. 1291: a damaged row of a new leader, which
 * had not read it yet. 200161: a process that was held up heard of its failed disk after faults had
 * ended.
 */
const knownSeeds = [
  178, 1064, 241465, 410224, 420087, 504992, 810001631, 930000200, 1291, 200161, 905710923,
];

describe("a region of nodes", () => {
  it("stays right, and recovers, with each seed that once failed", async () => {
    const { seeds } = await assertSimulated({ knownSeeds, firstSeed: 0, seeds: 0, hours: 0 });

    assert.equal(seeds, knownSeeds.length);
  });
});
