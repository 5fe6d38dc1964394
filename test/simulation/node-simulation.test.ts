// A fixed budget of seeds in every run of the tests. A failure names its seed:
// `npm run simulate -- --seed 10` plays that one alone, with all that led to it.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { runFleet, verdictOf } from "./simulation-fleet.ts";

/** Of simulated clusters. */
const hours = 2.5;
/** Every fiftieth seed is played twice. */
const firstSeed = 50;
/**
 * Each shows something that once failed, whatever the hours above reach. 1064: a snapshot was held
 * up when faults ended, and clients were not given that time. 241465: a damaged row of a follower,
 * which heard that it was committed and had not read it yet. 410224: a follower told a former
 * leader that it had an entry, which a newer leader's had replaced before it landed. 420087: an
 * only voter led in a term, and died before it had saved it; its successor led in the same. 504992:
 * a node applied what it knew to be committed before anybody had heard that it started again. 178:
 * a follower that the quorum needed waited for its snapshot behind a dead one. 810001631: a
 * paused leader woke when faults ended, and replaced the only voter by a learner that stayed down.
 * 930000200: a node resumed a snapshot after a restart that had lost a batch of its staged rows.
 *
 * Two have failed, and come to something else by now. 1291: a damaged row of a new leader, which
 * had not read it yet. 200161: a process that was held up heard of its failed disk after faults had
 * ended.
 */
const knownSeeds = [178, 1064, 241465, 410224, 420087, 504992, 810001631, 930000200, 1291, 200161];

describe("a region of nodes", () => {
  it("stays right through every fault, and recovers when they end", async () => {
    const summary = await runFleet({
      budget: { knownSeeds, firstSeed, seeds: Infinity, hours, seedMs: 10 * 60_000 },
      stopAt: "first failure",
    });

    const findings = summary.failures.map(
      ({ seed, failure }) =>
        `seed ${String(seed)}, event ${String(failure?.event)}: ${failure?.finding ?? ""}`,
    );
    assert.deepEqual(findings, []);
    // A simulation in which nothing gets through proves nothing.
    assert.ok(summary.writes > 1_000 * hours, `${String(summary.writes)} writes`);
    assert.ok(summary.reads > 1_000 * hours, `${String(summary.reads)} reads`);
    assert.ok(summary.elections > 50 * hours, `${String(summary.elections)} elections`);
    assert.ok(summary.restarts > 30 * hours, `${String(summary.restarts)} restarts`);
    assert.ok(summary.snapshots > 5 * hours, `${String(summary.snapshots)} snapshots`);
    assert.ok(summary.repeated > 0, "some seeds were played twice, and came to the same");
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
