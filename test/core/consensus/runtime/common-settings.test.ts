import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { nodeId } from "../../../../src/base/ids.ts";
import { compactionLimits } from "../../../../src/core/consensus/runtime/compaction.ts";
import { CommonSettings, usualWatch } from "../../../../src/core/consensus/runtime/self-watch.ts";
import { RunningRegion } from "../running-region.ts";

const n2 = nodeId("n2");
const ours = Uint8Array.of(1);
const theirs = Uint8Array.of(2);

describe("nodes that should be configured alike", () => {
  it("hear of each other when one of them is not", async () => {
    await using region = await RunningRegion.start(
      ["n1", "n2", "n3"],
      compactionLimits,
      (fresh) => {
        fresh.watch = { ...usualWatch, everyMs: 50 };
        fresh.settingsOf = (node) => (node === n2 ? theirs : ours);
      },
    );

    await region.until(() => (region.otherwise.size === 4 ? true : undefined));

    assert.deepEqual([...region.otherwise].sort(), [
      "n1 of n2",
      "n2 of n1",
      "n2 of n3",
      "n3 of n2",
    ]);
  });

  it("are told once, and again after they were alike", () => {
    const told: string[] = [];
    const settings = new CommonSettings(ours, (node) => told.push(node));

    for (const heard of [theirs, theirs, ours, theirs]) settings.take(n2, heard);

    assert.deepEqual(told, [n2, n2]);
  });

  it("are not told of a release that says nothing of it", () => {
    const settings = new CommonSettings(ours, () => assert.fail("nothing is known"));

    settings.take(n2, new Uint8Array());
  });
});
