import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { FleetInProcess, versionToken } from "../../../features/replication/fleet-in-process.ts";
import {
  allow,
  deny,
  from,
  outcomeOf,
  ProtectedFleet,
} from "../../../features/replication/protected-fleet.ts";
import { assertRefused } from "../service-node.ts";

describe("RecreateSecret", () => {
  it("takes the ARN of a region only while standing in for it, under that region's policies", async () => {
    const regions = await ProtectedFleet.open();
    const { america, europe } = regions;
    const arn = `arn:aws:secretsmanager:${from}:000000000000:secret:db-AbCdEf`;
    const denied = await regions.user("denied", allow("*"), deny("*", arn));
    await regions.settle();
    const request = { name: "db", arn, clientRequestToken: versionToken(1) };
    await assertRefused(europe.call("RecreateSecret", request), "secret_arn_mismatch");
    await europe.call("SetStandIn", { region: from, enabled: true });

    assert.equal(await outcomeOf(europe.call("RecreateSecret", request, denied)), "access_denied");
    await europe.call("RecreateSecret", request);
    const value = { secretString: "old", clientRequestToken: versionToken(2) };
    await europe.call("PutSecretValue", { secretId: arn, ...value });

    for (const secretId of [arn, "db"]) {
      const read = europe.call("GetSecretValue", { secretId }, denied);
      assert.equal(await outcomeOf(read), "access_denied");
    }
    await regions.settle();
    assert.equal(await america.value(arn), "old");
  });

  it("does not hand the orphans of a purged secret to whoever recreates it", async () => {
    const fleet = await FleetInProcess.open("us-east-1", "eu-west-1");
    const [america, europe] = [fleet.region("us-east-1"), fleet.region("eu-west-1")];
    const value = (number: number) => ({
      clientRequestToken: versionToken(number),
      secretString: "x",
    });
    const addReplicaRegions = [{ region: europe.name }];
    const { arn } = await america.call("CreateSecret", {
      name: "db",
      addReplicaRegions,
      ...value(1),
    });
    await fleet.settle();
    await america.call("PutSecretValue", { secretId: "db", ...value(2) });
    await europe.call("FailOver", { from: america.name });
    await fleet.settle();
    const removeReplicaRegions = [america.name];
    await europe.call("RemoveRegionsFromReplication", { secretId: "db", removeReplicaRegions });
    await fleet.settle();
    const request = { name: "db", arn, clientRequestToken: versionToken(3) };

    await assertRefused(america.call("RecreateSecret", request), "secret_has_orphans");

    for (const { id } of (await america.call("ListOrphans", {})).orphans ?? []) {
      await america.call("DiscardOrphan", { id });
    }
    assert.equal((await america.call("RecreateSecret", request)).arn, arn);
  });
});
