import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { beforeEach, describe, it } from "mocha";
import { ProtectedFleet, to } from "./protected-fleet.ts";
import type { RegionInProcess } from "./region-in-process.ts";

let regions: ProtectedFleet;

async function write(region: RegionInProcess, secretId: string): Promise<void> {
  const version = { clientRequestToken: randomUUID(), secretString: "next" };
  await region.call("PutSecretValue", { secretId, ...version });
}

async function switchOver(): Promise<void> {
  while (!(await regions.america.call("SwitchOver", { to })).complete) await regions.settle();
}

describe("the plan of a move", () => {
  beforeEach(async () => {
    regions = await ProtectedFleet.open();
    for (const name of ["app/current", "app/behind"]) await regions.create(name);
    await regions.protect({ standby: true, prefix: "app/" });
  });

  it("of a switchover counts and names a secret whose replica is behind", async () => {
    await write(regions.america, "app/behind");

    const plan = await regions.america.call("SwitchOver", { to, dryRun: true });

    assert.deepEqual([plan.secrets, plan.waiting], [2, ["app/behind"]]);
  });

  it("of a failback counts a secret whose replica is behind", async () => {
    await switchOver();
    await write(regions.europe, "app/behind");

    assert.equal((await regions.europe.call("FailBack", { dryRun: true })).secrets, 2);
  });

  it("does not count a secret whose replica is being removed", async () => {
    const { america } = regions;
    await regions.create("explicit", { addReplicaRegions: [{ region: to }] });
    await regions.settle();
    const removal = { secretId: "explicit", removeReplicaRegions: [to] };
    await america.call("RemoveRegionsFromReplication", removal);

    assert.equal((await america.call("SwitchOver", { to, dryRun: true })).secrets, 2);
  });

  it("counts a standby's secret that has the name of one that is being removed", async () => {
    const { america } = regions;
    await america.call("DeleteSecret", {
      secretId: "app/behind",
      forceDeleteWithoutRecovery: true,
    });
    assert.equal((await america.call("SwitchOver", { to, dryRun: true })).secrets, 1);

    await regions.create("app/behind");

    assert.equal((await america.call("SwitchOver", { to, dryRun: true })).secrets, 2);
  });

  it("says so if its time ran out before it had counted every secret", async () => {
    const { america, fleet } = regions;
    const changes = Array.from({ length: 100 }, (_, at) => ({
      name: `app/${at}`,
      action: "create" as const,
      versions: [{ secretString: "first" }],
    }));
    await america.call("ChangeSecrets", { clientRequestToken: randomUUID(), changes });
    await regions.settle();
    assert.equal((await america.call("SwitchOver", { to, dryRun: true })).hasMore, undefined);
    const { network } = fleet;
    // A slow probe leaves the call less than the second that it needs to respond.
    fleet.network = (sent, deliver) => {
      fleet.clock.advance(59_500);
      return network(sent, deliver);
    };

    const plan = await america.call("SwitchOver", { to, dryRun: true });

    assert.deepEqual([plan.secrets, plan.hasMore], [100, true]);
  });
});
