// The history's oracle passes for many seeds, and reaches each of its cases.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { startDevNode } from "../../cli/dev-node.ts";
import { playHistory } from "./history-oracle.ts";

const cases = [
  "change with a row",
  "change left out",
  "exact export",
  "export that names what is missing",
  "stale reader",
  "current reader",
  "restore",
  "restore after an undo",
  "restore that leaves a rotation",
];

describe("the histories of many environments under random changes", () => {
  it("agree with what real reads gave", async () => {
    await using node = await startDevNode();
    const reached = new Set<string>();

    for (let seed = 2; seed < 10; seed += 1) {
      for (const each of Object.keys(await playHistory(node, seed, 40))) reached.add(each);
    }

    assert.deepEqual(
      cases.filter((each) => !reached.has(each)),
      [],
    );
  });
});
