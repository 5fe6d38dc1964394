import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { keptState } from "../../support/kept-state.ts";
import { allow, deny, from, outcomeOf, ProtectedFleet, to } from "./protected-fleet.ts";
import type { RegionInProcess } from "./region-in-process.ts";

describe("a standby's peering token", () => {
  const standby = true;
  let regions: ProtectedFleet;

  async function setUp(active: RegionInProcess, joining: RegionInProcess): Promise<void> {
    const { ticket } = await active.call("InviteRegion", { standby });
    await joining.call("JoinRegion", { ticket, standby });
    // The rules apply, and are copied, once the identities have arrived.
    await regions.settle();
    await regions.settle();
  }

  async function protectionOf(region: RegionInProcess): Promise<readonly string[]> {
    const { rules = [], standsInFor = [] } = await region.call("ListProtection", {});
    return [...rules.map((rule) => `${rule.to} ${rule.standby}`), ...standsInFor];
  }

  async function assertSetUp(): Promise<void> {
    await regions.settle();
    assert.deepEqual(await protectionOf(regions.america), [`${to} true`]);
    assert.deepEqual(await protectionOf(regions.europe), [from]);
    assert.deepEqual(await regions.replicas(), ["db"]);
  }

  beforeEach(async () => {
    regions = await ProtectedFleet.open("separate");
    await regions.create("db");
  });

  it("completes a pair that was set up in part", async () => {
    await regions.europe.call("FollowIdentities", { region: from });
    await regions.protect();
    await setUp(regions.america, regions.europe);
    await assertSetUp();
  });

  it("completes a pair that has switched over, and back by another switchover", async () => {
    await regions.europe.call("FollowIdentities", { region: from });
    await regions.protect();
    await regions.settle();
    await regions.america.call("SwitchOver", { to });
    await regions.settle();
    await regions.europe.call("SwitchOver", { to: from });
    await regions.settle();
    await setUp(regions.america, regions.europe);
    await assertSetUp();
  });

  it("works again after a lost response, but does not bring a removed rule back", async () => {
    const { america, europe, fleet } = regions;
    const { ticket } = await america.call("InviteRegion", { standby });
    const join = (): Promise<string> => outcomeOf(europe.call("JoinRegion", { ticket, standby }));
    const { network } = fleet;
    fleet.network = async (sent, deliver) => {
      const response = await deliver(sent.body);
      if ((await protectionOf(america)).length > 0) throw new RegionUnreachable("lost");
      return response;
    };
    assert.equal(await join(), "region_unreachable");
    fleet.network = network;

    assert.equal(await join(), "ok");
    await regions.settle();
    await assertSetUp();
    await america.call("UnprotectRegion", { to });
    assert.equal(await join(), "region_ticket_refused");
  });

  it("needs the right to protect the region", async () => {
    const limited = await regions.user("limited", allow("*"), deny("holdfast:ProtectRegion"));
    const full = await regions.user("full", allow("*"));

    await assert.rejects(regions.america.call("InviteRegion", { standby }, limited));
    await regions.america.call("InviteRegion", { standby }, full);
  });

  for (const recovery of ["rebuild", "restore"] as const) {
    it(`brings the lost region back after a ${recovery}, and keeps the direction`, async () => {
      await setUp(regions.america, regions.europe);
      const backup = keptState(regions.america.group.view, regions.america.service.clusterId);
      await regions.fleet.failOver(to, {});
      await regions.fleet[recovery](regions.america, backup);

      await assert.rejects(setUp(regions.america, regions.europe));
      await setUp(regions.europe, regions.america);
      await regions.compare();

      assert.equal((await regions.failBack()).complete, true);
      await assertSetUp();
    });
  }

  it("does not let an empty region replace the identities of its former standby", async () => {
    await setUp(regions.america, regions.europe);
    await regions.fleet.rebuild(regions.america);

    assert.equal(await outcomeOf(setUp(regions.america, regions.europe)), "region_rebuilt");
    assert.equal(await outcomeOf(setUp(regions.europe, regions.america)), "standby_impossible");
    assert.deepEqual(await protectionOf(regions.america), []);
  });

  it("brings a rebuilt standby back", async () => {
    await setUp(regions.america, regions.europe);
    await setUp(regions.america, await regions.fleet.rebuild(regions.europe));
    await regions.compare();
    await assertSetUp();
  });

  it("adds no further standby during a takeover", async () => {
    await setUp(regions.america, regions.europe);
    await regions.fleet.failOver(to, {});
    const asia = await regions.fleet.add("ap-south-1");

    assert.equal(await outcomeOf(setUp(regions.europe, asia)), "standby_impossible");
  });
});

describe("two regions that are told to follow each other", () => {
  it("reject the second request", async () => {
    const { america, europe } = await ProtectedFleet.open("separate");
    await europe.call("FollowIdentities", { region: from });

    const outcome = await outcomeOf(america.call("FollowIdentities", { region: to }));

    assert.equal(outcome, "identities_decided_here");
  });
});
