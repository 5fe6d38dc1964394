// One seed of the history's oracle. history-search.slow.test.ts runs more.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { startDevNode } from "../../cli/dev-node.ts";
import { playHistory } from "./history-oracle.ts";

describe("the history of an environment under random changes", () => {
  it("agrees with what real reads gave", async () => {
    await using node = await startDevNode();

    const counts = await playHistory(node, 1, 12);

    assert.ok(
      ["change with a row", "exact export", "stale reader"].every((each) => each in counts),
    );
  });
});
