import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { FleetInProcess, versionToken } from "./fleet-in-process.ts";
import { RegionInProcess } from "./region-in-process.ts";

const [here, there] = ["us-east-1", "eu-west-1"];

for (const disabledIn of [here, there]) {
  describe(`a replica that misses a write because a key in ${disabledIn} is disabled`, () => {
    let fleet: FleetInProcess;
    let america: RegionInProcess;
    let europe: RegionInProcess;
    const keyId = "alias/app";

    beforeEach(async () => {
      fleet = await FleetInProcess.open(here, there);
      [america, europe] = [fleet.region(here), fleet.region(there)];
      for (const region of fleet.regions) await region.call("CreateKey", { aliasName: keyId });
      await america.call("CreateSecret", {
        name: "db",
        kmsKeyId: keyId,
        clientRequestToken: versionToken(1),
        secretString: "old",
        addReplicaRegions: [{ region: there, kmsKeyId: keyId }],
      });
      await fleet.settle();
      const write = { secretId: "db", clientRequestToken: versionToken(2), secretString: "new" };
      await america.call("PutSecretValue", write);
      await fleet.region(disabledIn).call("DisableKey", { keyId });
      await fleet.settle();
      await fleet.region(disabledIn).call("EnableKey", { keyId });
      fleet.clock.advance(5_000);
    });

    async function status() {
      const { regions: [link] = [] } = await america.call("ListRegions", {});
      assert.ok(link !== undefined);
      return link;
    }

    async function missingAtFailover(): Promise<readonly string[] | undefined> {
      return (await europe.call("FailOver", { dryRun: true })).announced;
    }

    it("is counted and named in the status, with its age and the remedy", async () => {
      const { failed, failedSecrets, behindSeconds, trouble } = await status();

      assert.equal(await europe.value("db"), "old");
      assert.deepEqual([failed, failedSecrets, behindSeconds], [1, ["db"], 5]);
      assert.match(trouble ?? "", /^Failed replicas: 1, such as db .*region compare eu-west-1/);
    });

    it("is named by a dry run of the failover, also after a switchover was tried", async () => {
      assert.deepEqual(await missingAtFailover(), ["db"]);
      assert.deepEqual((await america.call("SwitchOver", { to: there })).waiting, ["db"]);
      assert.deepEqual(await missingAtFailover(), ["db"]);
    });

    it("stays failed during a retry, and is reported nowhere once it has caught up", async () => {
      await america.call("CompareRegion", { region: there });
      const { replicationStatus } = await america.call("DescribeSecret", { secretId: "db" });
      assert.equal(replicationStatus?.[0]?.status, "Failed");

      await fleet.settle();

      const { failed, behindSeconds, trouble } = await status();
      assert.equal(await europe.value("db"), "new");
      assert.deepEqual([failed, behindSeconds, trouble], [0, 0, undefined]);
      assert.deepEqual(await missingAtFailover(), []);
    });
  });
}
