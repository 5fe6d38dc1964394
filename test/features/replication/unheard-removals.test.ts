import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { epochMs } from "../../../src/base/ids.ts";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { obsoleteBefore } from "../../../src/features/replication/purged-records.ts";
import { applyCommand } from "../../../src/core/machine/apply.ts";
import { dayMs } from "../../../src/core/secrets/limits.ts";
import { PurgeJob } from "../../../src/core/services/jobs/purge-job.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { SetTimers } from "../../support/set-timers.ts";
import { FleetInProcess, versionToken } from "./fleet-in-process.ts";
import { RegionInProcess } from "./region-in-process.ts";
import { addStandbys } from "./standby-play.ts";

const secretId = "db";

describe("a secret whose recovery window ends before its former copy has heard", () => {
  let fleet: FleetInProcess;
  let home: RegionInProcess;
  let timers: SetTimers;

  beforeEach(async () => {
    fleet = await FleetInProcess.open("us-east-1", "eu-west-1");
    home = fleet.region("us-east-1");
    await home.call("CreateSecret", {
      name: secretId,
      clientRequestToken: versionToken(1),
      secretString: "first",
      addReplicaRegions: [{ region: "eu-west-1" }],
    });
    await fleet.settle();
    fleet.network = () => Promise.reject(new RegionUnreachable("it is away"));
    const removeReplicaRegions = ["eu-west-1"];
    await home.call("RemoveRegionsFromReplication", { secretId, removeReplicaRegions });
    await home.call("DeleteSecret", { secretId, recoveryWindowInDays: 7 });
    timers = new SetTimers();
    new PurgeJob({
      isTimeConfirmed: () => true,
      onTimeGap: () => undefined,
      services: home.parts,
      caller: home.service.caller,
      later: timers.later,
      onJobError: (error) => {
        throw error;
      },
    }).poll();
  });

  it("has no value any more, and is not restored", async () => {
    fleet.clock.advance(7 * dayMs);

    await timers.run();

    assert.equal(home.group.view.contents().values.size, 0);
    await assertRefused(home.call("RestoreSecret", { secretId }), "secret_not_found");
  });

  it("is gone in both regions once that has heard", async () => {
    fleet.clock.advance(7 * dayMs);
    await timers.run();
    fleet.network = (sent, deliver) => deliver(sent.body);

    await fleet.settle();

    for (const { group } of fleet.regions) assert.equal(group.view.secret(secretId), undefined);
  });

  it("is kept when it was restored at the last moment", async () => {
    fleet.clock.advance(7 * dayMs);
    const { view } = home.group;
    const { arn } = view.secret(secretId) ?? assert.fail("it is there");
    home.group.beforeNextApply(() => {
      const command = { kind: "restore_secret", name: secretId, arn } as const;
      view.absorb(applyCommand(view, { at: fleet.clock.now(), command }).changes);
    });

    await timers.run();

    assert.equal(await home.value(secretId), "first");
  });
});

describe("a replica that a former primary creates after the new one has deleted the secret", () => {
  it("is removed by a comparison, and its last value stays as an orphan", async () => {
    const fleet = await FleetInProcess.open("us-east-1", "eu-west-1", "ap-south-1");
    const [former, taker, third] = fleet.regions;
    assert.ok(former && taker && third);
    const value = (number: number) => ({
      clientRequestToken: versionToken(number),
      secretString: `value ${number}`,
    });
    await addStandbys(fleet);
    await former.call("CreateSecret", { name: secretId, ...value(1) });
    await former.push(taker.name);
    await taker.call("FailOver", { from: former.name });
    await taker.call("DeleteSecret", { secretId, forceDeleteWithoutRecovery: true });
    await taker.push(third.name);
    fleet.clock.advance(1_000);
    await former.call("PutSecretValue", { secretId, ...value(2) });
    await former.push(third.name);
    await fleet.settle();
    assert.equal(await third.value(secretId), "value 2");

    const { stranded } = await former.call("CompareRegion", { region: third.name });

    assert.deepEqual(stranded, []);
    for (const { group } of fleet.regions) assert.equal(group.view.secret(secretId), undefined);
    assert.ok(await former.orphanWith(secretId, "value 2"));
  });
});

describe("an orphan that was written after a deletion", () => {
  it("makes nothing obsolete if its secret exists, or another secret was deleted", async () => {
    const fleet = await FleetInProcess.open("us-east-1", "eu-west-1");
    const [former, taker] = fleet.regions;
    assert.ok(former && taker);
    await addStandbys(fleet);
    const first = { name: secretId, clientRequestToken: versionToken(1), secretString: "first" };
    const { arn = "" } = await former.call("CreateSecret", first);
    await fleet.settle();
    await taker.call("FailOver", { from: former.name });
    const lost = { secretId, clientRequestToken: versionToken(2), secretString: "lost" };
    await former.call("PutSecretValue", lost);
    await fleet.settle();
    assert.ok(await former.orphanWith(secretId, "lost"));

    for (const deleted of [arn, arn.replace(/\w{6}$/, "Other1")]) {
      const deletion = { name: secretId, arn: deleted, deletedAt: epochMs(1) };
      assert.equal(await obsoleteBefore(former.group.view, deletion), 1);
    }
  });
});
