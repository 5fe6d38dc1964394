import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { CommandBench } from "./command-bench.ts";

async function regionStatus(link: object, flags = "") {
  const regions = [{ region: "far", heardAt: 90_000, ...link }];
  await using bench = await CommandBench.open(async () => ({ region: "here", regions }));
  return await bench.holdfast(`region status${flags}`);
}

describe("region status", () => {
  it("says since when nothing has arrived on a link, and how to repair it", async () => {
    const { stdout, stderr } = await regionStatus({ silentSince: 1_000 });

    assert.match(stdout, /NothingArrivedSince/);
    assert.match(
      stderr,
      /Nothing has arrived from far since .*region status" in far shows why.*"holdfast region invite" in far/,
    );
  });

  it("moves no column of the text format when a link falls silent", async () => {
    const firstRow = async (link: object) =>
      (await regionStatus({ owed: 7, ...link }, " -o text")).stdout.split("\n")[0]?.split("\t");
    const usual = (await firstRow({})) ?? assert.fail();

    assert.deepEqual((await firstRow({ silentSince: 1_000 }))?.slice(0, -1), usual);
  });

  it("has no column for silence while changes arrive", async () => {
    const { stdout, stderr } = await regionStatus({});

    assert.match(stdout, /far/);
    assert.doesNotMatch(stdout + stderr, /Nothing/);
  });
});
