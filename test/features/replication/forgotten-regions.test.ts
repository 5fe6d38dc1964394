import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { FleetInProcess, versionToken } from "./fleet-in-process.ts";
import { RegionInProcess } from "./region-in-process.ts";

const secretId = "db";

describe("a region that was forgotten, and lived on while another took over", () => {
  let fleet: FleetInProcess;
  let america: RegionInProcess;
  let europe: RegionInProcess;

  beforeEach(async () => {
    fleet = await FleetInProcess.open("us-east-1", "eu-west-1");
    [america, europe] = [fleet.region("us-east-1"), fleet.region("eu-west-1")];
    await america.call("CreateSecret", {
      name: secretId,
      clientRequestToken: versionToken(1),
      secretString: "first",
      addReplicaRegions: [{ region: "eu-west-1" }],
    });
    await fleet.settle();
    fleet.network = () => Promise.reject(new RegionUnreachable("the network is split"));
    await europe.call("ForgetRegion", { region: "us-east-1" });
    await europe.call("FailOver", { from: "us-east-1" });
    await write(europe, 2, "of europe");
    await write(america, 3, "of america");
  });

  async function write(region: RegionInProcess, number: number, value: string): Promise<void> {
    const clientRequestToken = versionToken(number);
    await region.call("PutSecretValue", { secretId, clientRequestToken, secretString: value });
  }

  it("has the secret as the new home does, once the two know each other again", async () => {
    fleet.network = (sent, deliver) => deliver(sent.body);
    await europe.call("JoinRegion", await america.call("InviteRegion", {}));
    await fleet.settle();

    assert.equal(await america.value(secretId), "of europe");
    await assertRefused(write(america, 4, "x"), "replica_read_only");
    const { orphans = [] } = await america.call("ListOrphans", {});
    const [id] = orphans.flatMap((orphan) => (orphan.versionId ? [orphan.id] : []));
    assert.equal((await america.call("GetOrphan", { id })).secretString, "of america");
  });

  it("holds up no deletion once it is forgotten again", async () => {
    await europe.call("ForgetRegion", { region: "us-east-1" });
    await europe.call("DeleteSecret", { secretId, forceDeleteWithoutRecovery: true });

    assert.equal(europe.group.view.secret(secretId), undefined);
  });
});

describe("a forgotten region that is restored to a time when a third was the primary", () => {
  it("has its replica reported as stranded, and can be given it again", async () => {
    const [us, eu, ap] = ["us-east-1", "eu-west-1", "ap-south-1"] as const;
    const fleet = await FleetInProcess.open(us, eu, ap);
    const [america, asia] = [fleet.region(us), fleet.region(ap)];
    await asia.call("CreateSecret", {
      name: secretId,
      clientRequestToken: versionToken(1),
      secretString: "first",
      addReplicaRegions: [{ region: us }, { region: eu }],
    });
    await fleet.settle();
    const backup = fleet.region(eu).keep();
    await asia.call("SwitchOver", { to: us });
    await fleet.settle();
    await america.call("ForgetRegion", { region: eu });
    await america.push(ap);
    const europe = await fleet.restoreOnHold(fleet.region(eu), backup);
    await europe.call("ResumeCluster", {});
    for (const host of [america, asia]) await fleet.introduce(host, europe);
    await fleet.settle();

    assert.deepEqual((await asia.call("CompareRegion", { region: eu })).stranded, [secretId]);

    await america.call("ReplicateSecretToRegions", {
      secretId,
      addReplicaRegions: [{ region: eu }],
    });
    await fleet.settle();
    assert.equal((await europe.call("DescribeSecret", { secretId })).primaryRegion, us);
  });
});
