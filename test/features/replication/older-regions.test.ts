// The one check that keeps a region below feature level 19 from exchanging anything with this one.
import assert from "node:assert/strict";
import { ownFeatureLevel } from "../../../src/core/machine/feature-level.ts";
import { beforeEach, describe, it } from "mocha";
import { changeRecords } from "../../../src/core/services/change-records.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";
import {
  decodeLinkRequest,
  decodeLinkResponse,
  encodeLinkRequest,
  encodeLinkResponse,
} from "../../../src/features/replication/region-wire.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { FleetInProcess } from "./fleet-in-process.ts";
import { from, ProtectedFleet, to } from "./protected-fleet.ts";
import type { RegionInProcess } from "./region-in-process.ts";

/** Makes the region report what 0.8.0 does: level 18, and identity format 7. */
function imitateOlder(fleet: FleetInProcess, region: string): void {
  fleet.network = async ({ from: sender, call, body }, deliver) => {
    if (sender !== region) {
      const response = await deliver(body);
      if (call !== "offer") return response;
      return encodeLinkResponse(call, { ...decodeLinkResponse(call, response), featureLevel: 18 });
    }
    const report = call === "join" ? { featureLevel: 18 } : { identityFormat: 7 };
    return deliver(encodeLinkRequest(call, { ...decodeLinkRequest(call, body), ...report }));
  };
}

function upgrade(fleet: FleetInProcess): void {
  fleet.network = (sent, deliver) => deliver(sent.body);
}

/** Stores the level of a linked region as an earlier release left it. */
async function storeLevel(
  here: RegionInProcess,
  region: string,
  featureLevel: number | undefined,
): Promise<void> {
  await changeRecords((await here.pushParts()).call, (records) => {
    const known = here.known(region) ?? assert.fail();
    records.put(recordTables.region, region, { ...known, featureLevel });
  });
}

async function assertUnchanged(
  regions: readonly RegionInProcess[],
  attempt: () => Promise<unknown>,
): Promise<void> {
  const counters = () => regions.map(({ group }) => group.view.counters());
  const before = counters();
  await attempt();
  assert.deepEqual(counters(), before);
}

function wayForward(region: string): RegExp {
  return new RegExp(`Upgrade every node of ${region} to 0\\.9\\.0 first.*or stop every node there`);
}

describe("a linked region that is too old", () => {
  let regions: ProtectedFleet;
  let america: RegionInProcess;
  let europe: RegionInProcess;

  beforeEach(async () => {
    regions = await ProtectedFleet.open();
    ({ america, europe } = regions);
    await regions.create("db");
    await regions.protect();
    await regions.create("new");
    await america.applyRules(to);
  });

  describe("as the standby", () => {
    beforeEach(async () => {
      imitateOlder(regions.fleet, to);
      await storeLevel(america, to, 18);
    });

    it("is sent nothing", async () => {
      await assertUnchanged([america, europe], () =>
        assertRefused(america.push(to), "region_too_old", { region: to }),
      );
    });

    it("is sent nothing but probes after a rollback has shown in one response", async () => {
      await storeLevel(america, to, 19);
      await assertRefused(america.push(to), "region_too_old", { region: to });

      const delivery = regions.fleet.ask(to, from, { call: "deliver", request: {} });
      await assert.rejects(delivery, wayForward(to));
      await assertUnchanged([america, europe], () =>
        assertRefused(america.call("CompareRegion", { region: to }), "region_too_old"),
      );
    });

    it("is named by the status of the link, with the way forward and no other advice", async () => {
      await america.links.runRound(to);

      const { regions: [link] = [] } = await america.call("ListRegions", {});
      assert.match(link?.trouble ?? "", wayForward(to));
      assert.doesNotMatch(link?.trouble ?? "", /region invite/);
    });

    it("cannot become the primary by a switchover", async () => {
      await assertUnchanged([america, europe], () =>
        assertRefused(america.call("SwitchOver", { to }), "region_too_old", { region: to }),
      );
    });

    it("catches up once it is upgraded", async () => {
      upgrade(regions.fleet);
      await regions.settle();

      assert.deepEqual(await regions.replicas(), ["db", "new"]);
      assert.equal(america.known(to)?.featureLevel, ownFeatureLevel);
    });
  });

  describe("as the primary", () => {
    beforeEach(async () => {
      imitateOlder(regions.fleet, from);
      await storeLevel(europe, from, 18);
    });

    it("has its offer rejected, with an error that every release can print", async () => {
      await assertUnchanged([america, europe], () =>
        assert.rejects(america.push(to), (error: Error) => wayForward(from).test(error.message)),
      );
      await assertRefused(america.push(to), "malformed_request");
    });

    for (const level of [18, undefined]) {
      it(`has a call without a level rejected if its stored level is ${level}`, async () => {
        await storeLevel(europe, from, level);

        const delivery = regions.fleet.ask(from, to, { call: "deliver", request: {} });
        await assert.rejects(delivery, wayForward(from));
      });
    }

    it("is rejected for what its offer says, whatever level is stored", async () => {
      await storeLevel(europe, from, 19);

      await assert.rejects(america.push(to), wayForward(from));
    });

    it("does not stop a failover, and learns of it once it is upgraded", async () => {
      await assertUnchanged([america], () => europe.call("FailOver", { from }));
      assert.equal(europe.group.view.secret("db")?.placement?.home, to);

      upgrade(regions.fleet);
      await regions.settle();
      assert.equal(america.group.view.secret("db")?.placement?.home, to);
    });

    it("is accepted with its first offer after the upgrade", async () => {
      upgrade(regions.fleet);
      await america.push(to);

      assert.deepEqual(await regions.replicas(), ["db", "new"]);
    });
  });

  it("replicates if both regions were upgraded at once, and neither knows it", async () => {
    await storeLevel(america, to, undefined);
    await storeLevel(europe, from, undefined);

    await america.call("CompareRegion", { region: to });
    await regions.settle();

    assert.deepEqual(await regions.replicas(), ["db", "new"]);
  });
});

for (const standby of [false, true]) {
  describe(`a ${standby ? "standby's" : "plain"} link with a region that is too old`, () => {
    let fleet: FleetInProcess;
    let inviter: RegionInProcess;
    let joiner: RegionInProcess;
    let join: () => Promise<unknown>;

    beforeEach(async () => {
      fleet = await FleetInProcess.open(from);
      inviter = fleet.region(from);
      joiner = await fleet.add(to);
      // A region creates its link keys when it first needs them.
      for (const region of fleet.regions) await region.pushParts();
      const { ticket } = await inviter.call("InviteRegion", { standby });
      join = () => joiner.call("JoinRegion", { ticket, standby });
    });

    it("is refused if that region joins, and the token works after its upgrade", async () => {
      imitateOlder(fleet, to);
      await assertUnchanged([inviter, joiner], () => assert.rejects(join(), wayForward(to)));

      upgrade(fleet);
      await join();
      assert.equal(inviter.known(to)?.featureLevel, ownFeatureLevel);
    });

    it("is refused if that region invites, and the token works after its upgrade", async () => {
      imitateOlder(fleet, from);
      await assertUnchanged([joiner], () =>
        assertRefused(join(), "region_too_old", { region: from }),
      );

      upgrade(fleet);
      await join();
      assert.equal(joiner.known(from)?.featureLevel, ownFeatureLevel);
    });
  });
}
