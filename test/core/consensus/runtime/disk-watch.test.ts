import { strict as assert } from "node:assert";
import { describe, it } from "mocha";
import { DiskWatch } from "../../../../src/core/consensus/runtime/disk-watch.ts";

/** What each of so many ticks found, so far apart. */
function ticks(watch: DiskWatch, count: number, apartMs: number, fromMs = 0): readonly string[] {
  return Array.from({ length: count }, (_, place) => watch.onTick(fromMs + (place + 1) * apartMs));
}

describe("DiskWatch", () => {
  it("finds nothing while nothing is written", () => {
    const watch = new DiskWatch(3);

    assert.deepEqual(new Set(ticks(watch, 1_000, 100)), new Set(["fine"]));
  });

  it("takes a write that lasts for more than so many ticks for a stall, until it ends", () => {
    const watch = new DiskWatch(3);
    watch.begin(0);

    assert.deepEqual(ticks(watch, 5, 100), ["fine", "fine", "fine", "stalled", "stalled"]);
    watch.end(0);
    assert.deepEqual(ticks(watch, 2, 100, 500), ["fine", "fine"]);
  });

  it("begins anew with every write", () => {
    const watch = new DiskWatch(3);
    watch.begin(0);
    ticks(watch, 3, 100);
    watch.end(0);
    watch.begin(300);

    assert.deepEqual(ticks(watch, 4, 100, 300), ["fine", "fine", "fine", "stalled"]);
  });

  it("gives a write up after half a minute", () => {
    const watch = new DiskWatch(3);
    watch.begin(0);

    const found = ticks(watch, 301, 100);

    assert.equal(found.indexOf("hung"), 299);
  });

  /** Writes one after the other, each with a tick in the middle. */
  function writes(watch: DiskWatch, count: number, eachMs: number, fromMs = 0): readonly string[] {
    return Array.from({ length: count }, (_, place) => {
      const beganMs = fromMs + place * eachMs;
      watch.begin(beganMs);
      const found = watch.onTick(beganMs + eachMs / 2);
      watch.end(beganMs + eachMs);
      return found;
    });
  }

  it("says once that the disk is slow, when no write was quick for ten seconds", () => {
    const watch = new DiskWatch(3);

    assert.deepEqual(new Set(writes(watch, 100, 400)), new Set(["fine"]));
    const found = writes(watch, 40, 600, 40_000);
    assert.equal(found.indexOf("slow"), 18);
    assert.equal(found.lastIndexOf("slow"), 18);
  });

  it("does not call a disk slow for a single write that was", () => {
    const watch = new DiskWatch(30);
    writes(watch, 1, 9_000);
    writes(watch, 1, 100, 9_000);

    assert.deepEqual(new Set(writes(watch, 10, 600, 9_100)), new Set(["fine"]));
  });

  it("says it again after five minutes, also when a write was quick now and then", () => {
    const watch = new DiskWatch(3);
    const found: string[] = [];
    for (let round = 0; round < 20; round += 1) {
      found.push(...writes(watch, 30, 600, round * 18_100));
      found.push(...writes(watch, 1, 100, round * 18_100 + 18_000));
    }

    assert.equal(found.filter((each) => each === "slow").length, 2);
  });

  it("has no opinion of a disk that it has not used for long", () => {
    const watch = new DiskWatch(30);
    writes(watch, 1, 600);
    watch.begin(3_600_000);

    assert.equal(watch.onTick(3_600_050), "fine");
  });

  it("takes no pause of the process for a hanging disk", () => {
    const watch = new DiskWatch(3);
    watch.begin(0);

    assert.equal(watch.onTick(600_000), "fine");
    assert.equal(watch.onTick(600_100), "fine");
  });
});
