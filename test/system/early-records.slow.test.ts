import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { nodePlaces } from "../../cluster/local/places.ts";
import { recordedReads } from "../nemesis/audit-check.ts";
import { clientOf } from "./rotated-secrets.ts";
import { regionName, TestRegion } from "./test-region.ts";
import { until } from "../support/waiting.ts";

const secretId = "early/db";

/** Reads on the leader while its followers are paused. Returns how many records it superseded. */
async function readWithoutQuorum(region: TestRegion): Promise<number> {
  const { id } = await region.fleet.waitLeader(regionName);
  const read = () => region.client(id).call("GetSecretValue", { secretId }, 2_000);
  const records = () =>
    recordedReads(`${nodePlaces(region.home, regionName, id).dataDir}-audit`, "early");
  const failures = () => records().filter(({ errorCode }) => errorCode !== undefined).length;
  await until("the node serves reads", () => read().then(Boolean, () => false));
  const before = failures();
  const followers = (await region.fleet.nodes()).flatMap((node) =>
    node.id === id ? [] : (node.pid ?? []),
  );
  for (const pid of followers) process.kill(pid, "SIGSTOP");
  try {
    await assert.rejects(read());
    await until("the failure is recorded", () => failures() > before);
  } finally {
    for (const pid of followers) process.kill(pid, "SIGCONT");
  }
  return records().filter((each) => each.additionalEventData?.["supersedes"]).length;
}

async function createSecret(region: TestRegion): Promise<void> {
  const client = clientOf(region);
  await client.createSecret({ name: secretId, secretString: "v" }).finally(() => {
    client.close();
  });
}

describe("a read whose quorum round fails", () => {
  it("supersedes its early audit record", async () => {
    await using region = await TestRegion.open();
    await createSecret(region);

    // A leader that has unapplied entries, or has stepped down already, writes no early record.
    await until("a record is superseded", async () => (await readWithoutQuorum(region)) > 0);
  });

  it("has only one record if audit.earlyRecords is false", async () => {
    await using region = new TestRegion();
    await region.launch({ audit: { earlyRecords: false } });
    await createSecret(region);

    for (let round = 0; round < 3; round += 1) assert.equal(await readWithoutQuorum(region), 0);
  });
});
