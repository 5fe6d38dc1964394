// The settings of a secret become an orphan only if a change was lost, and `doctor` names a lost
// change that was not repeated.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { beforeEach, describe, it } from "mocha";
import type { KeptState } from "../../support/kept-state.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { deny, from, ProtectedFleet, to } from "./protected-fleet.ts";
import type { RegionInProcess } from "./region-in-process.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";
import { storeOrphans } from "../../../src/features/replication/orphans.ts";

const secretId = "app/db";
let regions: ProtectedFleet;

function backUp(): KeptState {
  const backup = regions.america.keep();
  regions.fleet.clock.advance(1_000);
  return backup;
}

async function restore(backup: KeptState, beforeRelink?: () => Promise<unknown>): Promise<void> {
  regions.fleet.clock.advance(1_000);
  await regions.fleet.restore(regions.america, backup);
  regions.fleet.clock.advance(1_000);
  await beforeRelink?.();
  await regions.relink();
  await regions.compare();
}

async function recreate(secretString: string): Promise<void> {
  regions.fleet.clock.advance(1_000);
  await regions.america.call("DeleteSecret", { secretId, forceDeleteWithoutRecovery: true });
  await regions.create(secretId, { secretString });
}

async function orphans() {
  const lists = await Promise.all(
    regions.fleet.regions.map((each) => each.call("ListOrphans", {})),
  );
  return lists.flatMap((list) => list.orphans ?? []);
}

async function remedies(region: RegionInProcess) {
  const { findings = [] } = await region.call("CheckHealth", {});
  return findings.filter(({ secret }) => secret === secretId).map(({ remedy }) => remedy);
}

describe("the settings of a secret", () => {
  beforeEach(async () => {
    regions = await ProtectedFleet.open();
    await regions.protect();
    await regions.europe.call("SetStandIn", { region: from, enabled: true });
  });

  it("are no orphan at the first write after a failback to a restored region", async () => {
    const backup = backUp();
    await regions.create(secretId);
    await regions.settle();
    await regions.europe.call("FailOver", {});
    await restore(backup);
    await regions.failBack();

    const write = { secretId, secretString: "next", clientRequestToken: randomUUID() };
    await regions.america.call("PutSecretValue", write);
    await regions.settle();

    assert.deepEqual(await orphans(), []);
  });

  it("are no orphan if a restore loses only a switchover and its failback", async () => {
    await regions.create(secretId);
    await regions.settle();
    const backup = backUp();
    await regions.america.call("SwitchOver", { to });
    await regions.settle();
    await regions.failBack();

    await restore(backup);

    assert.deepEqual(await orphans(), []);
  });

  it("are named if a restore undoes a wider policy, until that is repeated", async () => {
    await regions.create(secretId);
    const Principal = { AWS: "arn:aws:iam::000000000000:root" };
    const resourcePolicy = policyText({ ...deny("secretsmanager:GetSecretValue"), Principal });
    await regions.america.call("PutResourcePolicy", { secretId, resourcePolicy });
    await regions.settle();
    const backup = backUp();
    await regions.america.call("DeleteResourcePolicy", { secretId });
    await regions.settle();

    await restore(backup);

    assert.match((await remedies(regions.europe)).join(), /holdfast secret policy delete app\/db/);
    await regions.america.call("DeleteResourcePolicy", { secretId });
    await regions.settle();
    assert.deepEqual(await remedies(regions.europe), []);
  });

  it("are named if a failover undoes the removal of a tag that no policy tests", async () => {
    await regions.create(secretId, { tags: [{ key: "team", value: "shop" }] });
    await regions.settle();
    await regions.america.call("UntagResource", { secretId, tagKeys: ["team"] });
    await regions.america.call("PutSecretValue", {
      secretId,
      secretString: "not for the shop",
      clientRequestToken: randomUUID(),
    });
    await regions.europe.call("FailOver", {});
    await regions.settle();

    assert.match(
      (await remedies(regions.america)).join(),
      /holdfast secret update app\/db .*--untag KEY" until team/,
    );
    const id = (await orphans()).find(({ versionId }) => versionId)?.id ?? "";
    const { warnings } = await regions.america.call("AdoptOrphan", { id, dryRun: true });
    assert.match(warnings?.join() ?? "", /undone a change of the tags of app\/db/);
  });

  it("are reported as not fully checked if there are too many to examine", async () => {
    const { orphan: table } = recordTables;
    const mark = { home: from, grantedBy: from, epoch: 1, generation: 1 };
    const orphan = {
      name: secretId,
      arn: "",
      ...mark,
      keptAt: 0,
      writtenAt: 0,
      labels: [],
      binary: false,
    };
    const writes = Array.from({ length: 1_001 }, (_, n) => ({
      table: table.name,
      id: `${secretId} ${n}`,
      content: table.encode(orphan),
    }));
    await storeOrphans((await regions.america.pushParts()).call, writes);

    const { findings = [] } = await regions.america.call("CheckHealth", {});
    assert.match(findings.map(({ message }) => message).join(), /more than 1,000 orphans/);
  });

  it("are counted if there are too many to name", async () => {
    const names = Array.from({ length: 23 }, (_, n) => `app/${n}`);
    for (const name of names) await regions.create(name);
    await regions.settle();
    for (const name of names) {
      await regions.america.call("TagResource", {
        secretId: name,
        tags: [{ key: "a", value: "" }],
      });
    }
    await regions.europe.call("FailOver", {});
    await regions.settle();

    const { findings = [] } = await regions.america.call("CheckHealth", {});
    assert.equal(findings.filter(({ secret }) => secret !== undefined).length, 20);
    assert.match(findings.map(({ message }) => message).join(), /3 more changes/);
  });
});

describe("a secret that was deleted and created again after the backup", () => {
  let backup: KeptState;

  beforeEach(async () => {
    regions = await ProtectedFleet.open();
    await regions.protect();
    await regions.create(secretId);
    await regions.settle();
    backup = backUp();
    await recreate("second");
    await regions.settle();
  });

  const deleteAgain = () =>
    regions.america.call("DeleteSecret", { secretId, forceDeleteWithoutRecovery: true });
  for (const [what, change] of [
    ["deletes", deleteAgain],
    ["recreates", () => recreate("third")],
  ] as const) {
    it(`becomes an orphan if the restored region ${what} its predecessor`, async () => {
      await restore(backup, change);

      const id = (await orphans()).find(({ versionId }) => versionId)?.id ?? "";
      assert.equal((await regions.europe.call("GetOrphan", { id })).secretString, "second");
    });
  }

  it("is named if its predecessor comes back", async () => {
    await restore(backup);

    assert.match((await remedies(regions.europe)).join(), /holdfast secret delete app\/db/);
  });
});
