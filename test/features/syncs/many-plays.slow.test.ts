// The simulation of syncs for many seeds. SEEDS and FIRST_SEED choose others.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { playSync } from "./sync-play.ts";

describe("a sync under random faults", () => {
  it("never damages its destination, and is current or says why not", async () => {
    const [first, count] = [
      Number(process.env["FIRST_SEED"] ?? 1),
      Number(process.env["SEEDS"] ?? 150),
    ];
    let unaided = 0;

    for (let seed = first; seed < first + count; seed += 1) unaided += Number(await playSync(seed));

    console.log(`      ${unaided} of ${count} plays ended current without an operator.`);
    assert.ok(unaided >= Math.floor(count / 4));
  });
});
