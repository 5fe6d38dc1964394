import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { refuseCall } from "../../../src/contract/errors/errors.ts";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { RegionLinks } from "../../../src/features/replication/sending/region-links.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { SetTimers } from "../../support/set-timers.ts";
import { FleetInProcess, versionToken } from "./fleet-in-process.ts";
import { RegionInProcess } from "./region-in-process.ts";

const canary = "canary-7c1f0b9e";

let fleet: FleetInProcess;
let america: RegionInProcess;
let europe: RegionInProcess;
beforeEach(async () => {
  fleet = await FleetInProcess.open("us-east-1", "eu-west-1");
  america = fleet.region("us-east-1");
  europe = fleet.region("eu-west-1");
});

async function createCopied(name: string): Promise<string> {
  const { arn = "" } = await america.call("CreateSecret", {
    name,
    clientRequestToken: versionToken(1),
    secretString: canary,
    addReplicaRegions: [{ region: "eu-west-1" }],
  });
  return arn;
}

describe("the trails of two regions", () => {
  it("tell of values on their way from one to the other, on both sides", async () => {
    const SecretId = await createCopied("db");

    await fleet.settle();

    const versionIds = [versionToken(1)];
    assert.deepEqual(america.parts.trail.of("ReplicationStarted", "ReplicationSucceeded"), [
      ["ReplicationStarted", { SecretId, region: "eu-west-1", versionIds }],
      ["ReplicationSucceeded", { SecretId, region: "eu-west-1" }],
    ]);
    const copy = SecretId.replace("us-east-1", "eu-west-1");
    const received = { SecretId: copy, region: "us-east-1", home: "us-east-1" };
    assert.deepEqual(europe.parts.trail.of("ReceiveSecret"), [["ReceiveSecret", received]]);
    const told = JSON.stringify([america, europe].map(({ parts }) => parts.trail.told));
    assert.ok(!told.includes(canary));
  });

  it("tell of a copy that could not be made", async () => {
    await europe.call("CreateSecret", { name: "db", clientRequestToken: versionToken(9) });
    const SecretId = await createCopied("db");

    await fleet.settle();

    const [failed] = america.parts.trail.of("ReplicationFailed");
    assert.deepEqual(failed, ["ReplicationFailed", { SecretId, region: "eu-west-1" }]);
  });

  it("tell where a secret is decided about after a switchover", async () => {
    await createCopied("db");
    await fleet.settle();

    await america.call("SwitchOver", { to: "eu-west-1" });
    await fleet.settle();

    const [, last] = europe.parts.trail.of("ReceiveSecret").at(-1) ?? [];
    assert.equal(last?.["home"], "eu-west-1");
  });

  it("keep values at home that cannot be put on record", async () => {
    america.parts.trail.recordFirst = () => Promise.reject(refuseCall("audit_unavailable", {}));
    await createCopied("db");

    await assertRefused(fleet.settle(), "audit_unavailable");

    await assertRefused(europe.call("DescribeSecret", { secretId: "db" }), "secret_not_found");
  });

  it("tell when a region is out of reach, and when it answers again", async () => {
    const timers = new SetTimers();
    let isCut = true;
    const links = new RegionLinks({
      service: america.service,
      fetchLatest: america.fetchLatest,
      wire: {
        ask: (to, call, request) =>
          isCut
            ? Promise.reject(new RegionUnreachable("the network is split"))
            : fleet.ask("us-east-1", to.region, { call, request }),
      },
      later: timers.later,
      onJobError: (error) => {
        throw error;
      },
    });
    const told = () => america.parts.trail.of("LoseRegion", "ReachRegion").map(([name]) => name);
    links.poll();
    // One election over there is nothing to tell.
    for (let round = 0; round < 3; round += 1) await timers.run();
    assert.deepEqual(told(), []);

    for (let round = 0; round < 9; round += 1) await timers.run();
    assert.deepEqual(told(), ["LoseRegion"]);

    isCut = false;
    for (let round = 0; round < 3; round += 1) await timers.run();
    await links.close();
    assert.deepEqual(told(), ["LoseRegion", "ReachRegion"]);
  });
});
