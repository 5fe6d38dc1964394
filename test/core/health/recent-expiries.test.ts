import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { RecentExpiries } from "../../../src/core/health/recent-expiries.ts";
import type { FindExpiries } from "../../../src/core/services/expiries.ts";
import type { Evidence } from "../../../src/core/services/extensions.ts";
import { SetClock } from "../../support/set-clock.ts";

/** A region of `rows` tokens, whose first scan ended `ageMs` ago. */
async function scanned(rows: number, ageMs: number) {
  const clock = new SetClock();
  const state = { scans: 0, isStalled: false };
  const find: FindExpiries = (scan) => {
    state.scans += 1;
    scan.examined += rows;
    return state.isStalled ? new Promise(() => undefined) : [];
  };
  const deps = { clock, group: { stateTime: () => 0 }, extensions: { expiries: [find] } };
  const recent = new RecentExpiries();
  const list = () => recent.list({ deps, reports: new Map() } as unknown as Evidence);
  await list();
  clock.advance(ageMs);
  return Object.assign(state, { list });
}

describe("the last scan for expiries", () => {
  for (const [name, rows, ageMs, scans] of [
    ["is never reused in a small region", 499, 0, 2],
    ["is reused for a while in a large region", 10_000, 19_000, 1],
    ["is renewed in a large region after that while", 10_000, 20_000, 2],
  ] as const) {
    it(name, async () => {
      const region = await scanned(rows, ageMs);

      await region.list();

      assert.equal(region.scans, scans);
    });
  }

  it("no longer counts once the next scan is two minutes late", async () => {
    const region = await scanned(10_000, 141_000);
    region.isStalled = true;

    assert.equal(await region.list(), undefined);
  });
});
