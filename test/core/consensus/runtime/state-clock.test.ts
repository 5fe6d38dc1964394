import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { epochMs } from "../../../../src/base/ids.ts";
import { StateClock } from "../../../../src/core/consensus/runtime/region-clock.ts";
import { SetClock } from "../../../support/set-clock.ts";

const hour = 3_600_000;
const start = Date.UTC(2026, 0, 1);

describe("the time of a region's state", () => {
  let wall: SetClock;
  let lastAt: number;
  let told: number[];
  let clock: StateClock;
  beforeEach(() => {
    wall = new SetClock(start);
    lastAt = start - hour;
    told = [];
    const onBehind = (ms: number) => void told.push(ms);
    clock = new StateClock({ clock: wall, lastAt: () => epochMs(lastAt), onBehind });
  });

  it("is that of the wall clock, which may be set to earlier than it was", () => {
    assert.equal(clock.now(), start);
    wall.leap(-hour / 2);

    assert.equal(clock.now(), start - hour / 2);
    assert.deepEqual(told, []);
  });

  it("goes on from a command that was stamped ahead, until the wall clock has caught up", () => {
    lastAt = start + 10 * hour;
    const times = Array.from({ length: 22 }, () => {
      const now = clock.now();
      // Some are stamped with it.
      if (wall.monotonicMs() % (3 * hour) === 0) lastAt = now;
      wall.advance(hour);
      return (now - start) / hour;
    });

    const behind = Array.from({ length: 20 }, (_, hours) => 10 + hours / 2);
    assert.deepEqual(times, [...behind, 20, 21]);
    assert.deepEqual(told, [10 * hour]);
  });

  it("goes on from what another leader has stamped since", () => {
    lastAt = start + hour;
    clock.now();
    wall.advance(hour / 2);
    lastAt = start + 3 * hour;
    assert.equal(clock.now(), lastAt);

    wall.advance(hour / 2);

    assert.equal(clock.now(), lastAt + hour / 4);
  });

  it("says nothing of clocks that are a little apart", () => {
    lastAt = start + 5_000;

    assert.equal(clock.now(), lastAt);
    assert.deepEqual(told, []);
  });
});
