import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { ChainedLines, emptyChain } from "../../../src/core/audit/chain.ts";
import { summarizeTrail, type TrailSummary } from "../../../src/core/audit/scan-trail.ts";
import { trailFileName } from "../../../src/core/audit/trail-files.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

/** Three files of 1,000 reads, a second apart. Every second one is Ann's; none has a `person`. */
async function summarize(numbers: readonly number[], since = 0) {
  await using folder = await temporaryFolder();
  let head = emptyChain("n1/chain");
  for (const number of [1, 2, 3]) {
    const lines = new ChainedLines(head);
    for (let at = head.seq; at < number * 1_000; at += 1) {
      const event = {
        eventTime: new Date(at * 1_000),
        eventName: "GetSecretValue",
        userIdentity: { arn: `arn:aws:iam::000000000000:user/staff/ann${"a".repeat(at % 2)}` },
        requestParameters: { secretId: "db" },
        additionalEventData: { versionId: "one" },
      };
      lines.add(JSON.stringify(event));
    }
    ({ head } = lines);
    const path = join(folder.path, trailFileName({ nodeId: "n1", number }));
    if (numbers.includes(number)) writeFileSync(path, lines.bytes);
  }
  const filter = {
    view: "reads",
    principal: "user/ann",
    since: new Date(since).toISOString(),
  } as const;
  const pages: TrailSummary[] = [];
  do {
    const from = pages.at(-1)?.rest;
    pages.push(await summarizeTrail(folder.path, "n1", { filter, from, maxMs: 0, maxBytes: 1 }));
  } while (pages.at(-1)?.rest !== undefined);
  assert.ok(pages.length > 2);
  return {
    reads: pages.flatMap((page) => page.activities).reduce((sum, { count = 0 }) => sum + count, 0),
    holes: pages.flatMap(({ brokenAt }) => brokenAt ?? []),
    firstSeq: pages.at(-1)?.oldest?.seq,
  };
}

describe("a summary of an audit log", () => {
  it("counts each of a person's records once, across pages and files", async () => {
    assert.deepEqual(await summarize([1, 2, 3]), { reads: 1_500, holes: [], firstSeq: 1 });
    assert.equal((await summarize([1, 2, 3], 1_500_000)).reads, 750);
  });

  it("notices a missing file at the start and in the middle", async () => {
    assert.deepEqual(await summarize([2, 3]), { reads: 1_000, holes: [], firstSeq: 1_001 });
    assert.deepEqual(await summarize([1, 3]), { reads: 1_000, holes: [2_000_000], firstSeq: 1 });
  });
});
