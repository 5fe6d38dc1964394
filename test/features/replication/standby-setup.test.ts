import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { sharedCasIn } from "../../../src/core/services/authorization/shared-cas.ts";
import {
  decodeLinkRequest,
  encodeLinkRequest,
  RegionUnreachable,
} from "../../../src/features/replication/region-wire.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { awaitReadiness } from "../../../src/features/replication/standby-setup.ts";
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

  /** Makes the joining region claim, or not, that it will become a standby. */
  function claim(fields: { standby: boolean }): void {
    regions.fleet.network = ({ body }, deliver) =>
      deliver(encodeLinkRequest("join", { ...decodeLinkRequest("join", body), ...fields }));
  }

  it("ends when its creator may no longer share identities", async () => {
    const { america, europe } = regions;
    const creator = await regions.user("creator", allow("*"));
    const { ticket } = await america.call("InviteRegion", { standby }, creator);
    const policyDocument = JSON.stringify({
      Version: "2012-10-17",
      Statement: [deny("holdfast:ShareIdentities")],
    });
    await america.call("PutPolicy", { holder: "user/creator", policyName: "less", policyDocument });

    await assertRefused(europe.call("JoinRegion", { ticket, standby }), "region_ticket_refused");
    await assertRefused(america.call("InviteRegion", { standby }, creator), "access_denied");
    await america.call("InviteRegion", {}, creator);
  });

  it("needs consent, and the rights to follow and to stand in", async () => {
    const { america, europe } = regions;
    const { ticket } = await europe.call("InviteRegion", { standby });
    await assertRefused(america.call("JoinRegion", { ticket }), "standby_impossible");
    for (const action of ["FollowIdentities", "SetStandIn", "FailOver"]) {
      const user = await regions.user(action, allow("*"), deny(`holdfast:${action}`));
      const outcome = await outcomeOf(america.call("JoinRegion", { ticket, standby }, user));
      assert.equal(outcome, action === "FailOver" ? "ok" : "access_denied");
    }
  });

  it("cannot be replaced by an ordinary token", async () => {
    const { america, europe, fleet } = regions;
    const { ticket } = await america.call(
      "InviteRegion",
      {},
      await regions.user("ann", allow("*")),
    );
    claim({ standby });
    const { network } = fleet;
    fleet.network = async (sent, deliver) => {
      const response = await network(sent, deliver);
      assert.ok(
        !Buffer.from(response).includes("user/ann"),
        "only a standby learns who invited it",
      );
      return response;
    };
    await europe.call("JoinRegion", { ticket });
    assert.deepEqual(await protectionOf(regions.america), []);
  });

  it("is neither issued nor honoured by a region that has become a standby", async () => {
    const { america, europe, fleet } = regions;
    const { ticket } = await europe.call("InviteRegion", { standby });
    await europe.call("FollowIdentities", { region: america.name });
    const asia = await fleet.add("ap-south-1");

    await assertRefused(europe.call("InviteRegion", { standby }), "standby_impossible");
    await assertRefused(asia.call("JoinRegion", { ticket, standby }), "standby_impossible");
  });

  it("does not take a region away from those that share its identities", async () => {
    await setUp(regions.america, regions.europe);
    const asia = await regions.fleet.add("ap-south-1");
    for (const joining of [regions.america, regions.europe]) {
      await assertRefused(setUp(asia, joining), "standby_impossible");
    }
    await regions.fleet.failOver(to, {});
    await regions.fleet.rebuild(regions.america);
    const { ticket } = await asia.call("InviteRegion", { standby });
    await regions.america.call("JoinRegion", { ticket, standby });
    await assertRefused(setUp(regions.europe, regions.america), "standby_impossible");
  });

  it("reports readiness only once every replica has arrived", async () => {
    await setUp(regions.america, regions.europe);
    const { call } = await regions.europe.pushParts();
    let ruleInSync = 0;
    const ask = async () => ({
      response: JSON.stringify({ ruleSecrets: 2, ruleInSync: ++ruleInSync }),
    });

    const request = { region: from, inviter: new Uint8Array(), waitSeconds: 1 };
    assert.equal((await awaitReadiness(call as never, { ask } as never, request))?.ruleInSync, 2);
  });

  it("reveals names in use, and has clients trust the region, which a link does not", async () => {
    const shared = async (): Promise<unknown[]> => {
      const question = { call: "readiness" as const, request: { names: ["db"] } };
      const { usedNames } = await regions.fleet.ask(to, from, question);
      const { bundle, digest } = sharedCasIn(regions.america.group.view, "own");
      return [usedNames?.length === 1, bundle.includes(to), digest !== undefined];
    };
    assert.deepEqual(await shared(), [false, false, false]);
    await setUp(regions.america, regions.europe);
    assert.deepEqual(await shared(), [true, true, true]);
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
