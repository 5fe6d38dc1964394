import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { ChainedLines, emptyChain } from "../../../src/core/audit/chain.ts";
import {
  scanTrail,
  summarizeTrail,
  type ScannedTrail,
} from "../../../src/core/audit/scan-trail.ts";
import { trailFileName } from "../../../src/core/audit/trail-files.ts";
import type { ArchivedLog } from "../../../src/contract/audit-activity.ts";
import { searchAudit } from "../../../src/node/offline/audit-tools.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

/** An event's ID is its request's and a number, and is also the version that it read. */
const read = (eventID: string, supersedes?: string, parameters?: object) => ({
  eventTime: new Date(0),
  awsRegion: "us-east-1",
  eventName: "GetSecretValue",
  sourceIPAddress: "192.0.2.7",
  userIdentity: { arn: "arn:aws:iam::000000000000:user/app" },
  requestParameters: { secretId: "db", ...parameters },
  additionalEventData: { supersedes, versionId: eventID },
  requestID: eventID[0],
  eventID,
});

const files = [
  [read("a1"), read("b1"), read("a2", "a1"), read("c1"), read("d1")],
  [read("c2", "c1"), read("d2", undefined, { supersedes: "d1" }), read("e1", "b1")],
];
const inForce = ["b1", "a2", "d1", "c2", "d2", "e1"];

async function logFolder() {
  const folder = await temporaryFolder();
  let head = emptyChain("n1/chain");
  for (const [at, events] of files.entries()) {
    const lines = new ChainedLines(head);
    for (const event of events) lines.add(JSON.stringify(event));
    ({ head } = lines);
    writeFileSync(join(folder.path, trailFileName({ nodeId: "n1", number: at + 1 })), lines.bytes);
  }
  return folder;
}

describe("a record that a later one of its request supersedes", () => {
  it("is on no page of a search", async () => {
    await using folder = await logFolder();
    const bounds = { filter: {}, maxRecords: 1, maxScannedBytes: Infinity, maxMs: Infinity };
    const pages: ScannedTrail[] = [];
    do {
      pages.unshift(
        await scanTrail(folder.path, "n1", { ...bounds, from: pages[0]?.rest?.cursor }),
      );
    } while (pages[0]?.rest !== undefined);

    const ids = pages.flatMap(({ found }) =>
      found.map(({ text }) => /"eventID":"(\w+)"/.exec(text)?.[1]),
    );
    assert.deepEqual(ids, inForce);
  });

  it("is not found in the files", async () => {
    await using folder = await logFolder();
    const { lists } = await searchAudit({ kind: "search_audit", paths: [folder.path], limit: 99 });

    assert.deepEqual(
      lists?.["records"]?.map((record) => record["eventID"]),
      inForce,
    );
  });

  it("counts as no read in an archive", async () => {
    await using folder = await logFolder();
    const module = import.meta.resolve("../../../src/node/offline/summarize-archive.ts");
    const order = { paths: [folder.path], filter: '{"view":"reads"}', counted: {} };
    const program = `import("${module}").then((m) => m.summarizeArchive(${JSON.stringify(order)}))`;

    const printed = execFileSync(process.execPath, ["-e", program], { encoding: "utf8" });

    const [log] = JSON.parse(printed) as ArchivedLog[];
    assert.deepEqual(
      log?.activities.map(({ id }) => id),
      inForce,
    );
  });

  it("counts as no read, and as no hole in the log", async () => {
    await using folder = await logFolder();
    const scan = { filter: { view: "reads" }, maxMs: Infinity, maxBytes: Infinity } as const;
    const { activities, brokenAt } = await summarizeTrail(folder.path, "n1", scan);

    assert.deepEqual(activities.map(({ id }) => id).reverse(), inForce);
    assert.equal(brokenAt, undefined);
  });
});
