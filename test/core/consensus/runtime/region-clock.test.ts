import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { systemClock } from "../../../../src/base/clock.ts";
import { epochMs, nodeId } from "../../../../src/base/ids.ts";
import { RegionClock } from "../../../../src/core/consensus/runtime/region-clock.ts";
import { usualWatch } from "../../../../src/core/consensus/runtime/self-watch.ts";
import { dayMs } from "../../../../src/core/secrets/limits.ts";
import { SetClock } from "../../../support/set-clock.ts";
import { createNamed, RunningRegion, soon } from "../running-region.ts";

const start = Date.UTC(2026, 0, 1);
const far = 20 * dayMs;

/** The clock of n0. `offsets`: each voter's clock minus the true time; `undefined`: no report. */
function clockOfFirst(offsets: readonly (number | undefined)[]) {
  const voters = new Set(offsets.map((_, at) => nodeId(`n${at}`)));
  const wall = new SetClock(start + (offsets[0] ?? 0));
  const warnings: [string, number | undefined][] = [];
  const clock = new RegionClock({
    self: nodeId("n0"),
    clock: wall,
    voters: () => voters,
    onSkew: (member, skewMs) => warnings.push([member, skewMs]),
  });
  for (const [at, offset] of offsets.entries()) {
    if (at > 0 && offset !== undefined) clock.record(nodeId(`n${at}`), start + offset);
  }
  return { clock, wall, voters, warnings };
}

describe("RegionClock", () => {
  const cases: readonly [string, readonly (number | undefined)[], number, boolean][] = [
    ["its own clock where all agree", [900, 0, -900], 900, true],
    ["the majority's time where its own clock is fast", [far, 0, 0], 0, true],
    ["the majority's time where its own clock is slow", [-far, 0, 0], 0, true],
    ["its own clock where a peer is fast", [0, far, 0], 0, true],
    ["the majority's time where two of five are fast", [far, far, 0, 0, 0], 0, true],
    ["its own clock where it agrees with the only peer known", [0, 0, undefined], 0, true],
    ["the earlier time where two disagree and the third is down", [far, 0, undefined], 0, false],
    ["the earlier time where four are split", [far, far, 0, 0], 0, false],
    ["its own clock where no peer reports one", [far, undefined, undefined], far, false],
    ["its own clock in a region of one", [far], far, false],
  ];
  for (const [what, offsets, expected, isConfirmed] of cases) {
    it(`gives ${what}`, () => {
      const { clock } = clockOfFirst(offsets);

      assert.deepEqual([clock.now() - start, clock.isConfirmed()], [expected, isConfirmed]);
    });
  }

  it("ignores a step of its own clock before the next report arrives", () => {
    const { clock, wall } = clockOfFirst([0, 0, 0]);
    wall.advance(500);
    wall.leap(far);

    assert.equal(clock.now(), start + 500);
  });

  it("measures a learner's skew, and gives it no say", () => {
    const { clock } = clockOfFirst([0]);
    clock.record(nodeId("learner"), start - far);

    assert.equal(clock.now(), start);
    assert.deepEqual(Object.fromEntries(clock.skews()), { n0: 0, learner: -far });
  });

  it("warns once of skew that lasts, and reports its end", () => {
    const { clock, voters, warnings } = clockOfFirst([0, far, 0]);
    clock.check(voters);
    assert.deepEqual(warnings, []);

    for (let checks = 0; checks < 10; checks += 1) clock.check(voters);
    clock.record(nodeId("n1"), start);
    clock.check(voters);

    assert.deepEqual(warnings, [
      ["n1", far],
      ["n1", undefined],
    ]);
  });
});

describe("a leader whose clock is 20 days ahead", () => {
  it("does not move the region's time, and every member warns of it", async () => {
    const fast = nodeId("n3");
    await using region = await RunningRegion.start(undefined, undefined, (arranged) => {
      arranged.watch = { ...usualWatch, everyMs: 100 };
      const ahead = { ...systemClock, now: () => epochMs(Date.now() + far) };
      arranged.clockOf = (node) => (node === fast ? ahead : systemClock);
    });
    const first = await region.leader();
    if (first.id !== fast) await first.node.membership.transfer(fast, soon());
    const leader = await region.until(() => {
      const node = region.running.get(fast);
      return node?.leadership().kind === "leader" ? node : undefined;
    });

    await leader.propose(createNamed("stamped"), soon());

    assert.ok(leader.view.counters().lastAt < Date.now() + 60_000);
    const warnings = ["n1 of n3", "n2 of n3", "n3 of n3"];
    await region.until(() => warnings.every((each) => region.skewed.has(each)) || undefined);
    assert.ok(Math.abs((leader.regionClock.skews().get(fast) ?? 0) - far) < 60_000);
  });
});
