import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { FleetInProcess, versionToken } from "./fleet-in-process.ts";
import { RegionInProcess } from "./region-in-process.ts";

const secretId = "db";
const [here, there, elsewhere] = ["us-east-1", "eu-west-1", "ap-south-1"];

describe("a copy whose home it never heard of", () => {
  let fleet: FleetInProcess;
  let copy: RegionInProcess;
  let home: RegionInProcess;

  beforeEach(async () => {
    fleet = await FleetInProcess.open(here, there, elsewhere);
    const first = fleet.region(here);
    [copy, home] = [fleet.region(there), fleet.region(elsewhere)];
    await first.call("CreateSecret", {
      name: secretId,
      clientRequestToken: versionToken(1),
      secretString: "first",
      addReplicaRegions: [{ region: there }],
    });
    await fleet.settle();
    fleet.network = (sent, deliver) =>
      [sent.from, sent.to].includes(there)
        ? Promise.reject(new RegionUnreachable("it is away"))
        : deliver(sent.body);
    const addReplicaRegions = [{ region: elsewhere }];
    await first.call("ReplicateSecretToRegions", { secretId, addReplicaRegions });
    await first.push(elsewhere);
    await first.call("SwitchOver", { to: elsewhere });
    await first.push(elsewhere);
  });

  async function heal(): Promise<void> {
    fleet.network = (sent, deliver) => deliver(sent.body);
    await fleet.settle();
  }

  it("is removed when that says so", async () => {
    const removeReplicaRegions = [there];
    await home.call("RemoveRegionsFromReplication", { secretId, removeReplicaRegions });

    await heal();

    assert.equal(copy.group.view.secret(secretId), undefined);
    assert.equal(await home.value(secretId), "first");
  });

  it("is removed though nothing is left of the secret there to show", async () => {
    const removeReplicaRegions = [there, here];
    await home.call("RemoveRegionsFromReplication", { secretId, removeReplicaRegions });
    await home.call("DeleteSecret", { secretId, forceDeleteWithoutRecovery: true });

    await heal();

    for (const { group } of fleet.regions) assert.equal(group.view.secret(secretId), undefined);
  });
});
