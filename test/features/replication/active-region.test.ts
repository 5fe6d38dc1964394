import assert from "node:assert/strict";
import { setImmediate as nextTurn } from "node:timers/promises";
import { beforeEach, describe, it } from "mocha";
import { nodeId } from "../../../src/base/ids.ts";
import type { ReceivedRequest } from "../../../src/core/consensus/raft-group.ts";
import type { ServiceDeps } from "../../../src/core/services/deps.ts";
import { ActiveRegion } from "../../../src/features/replication/active-region.ts";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { ProtectedFleet } from "./protected-fleet.ts";
import type { RegionInProcess } from "./region-in-process.ts";

describe("whether a node serves for the active region", () => {
  let regions: ProtectedFleet;

  beforeEach(async () => {
    regions = await ProtectedFleet.open();
  });

  function cutOff(): void {
    regions.fleet.network = () => Promise.reject(new RegionUnreachable("no route"));
  }

  /** Starts a node with an election timeout of 2 s. `member` responds to its queries. */
  async function start(region: RegionInProcess, member?: ActiveRegion) {
    const { parts, service } = region;
    Object.assign(parts.membership, { list: [{ nodeId: "n2" }] });
    const timers = new Set<() => void>();
    const later = (_ms: number, callback: () => void) => {
      timers.add(callback);
      return () => void timers.delete(callback);
    };
    const sendToMember: ServiceDeps["sendToMember"] = (node, request) =>
      member?.serve({ ...request, from: nodeId("n2") }) ?? parts.sendToMember(node, request);
    const job = {
      ...service,
      services: { ...parts, sendToMember },
      later,
      onJobError: assert.ifError,
    };
    const activity = new ActiveRegion(job, (await region.pushParts()).wire, 2_000);
    const stateAfter = async (ms: number): Promise<string> => {
      regions.fleet.clock.advance(ms);
      for (const callback of timers) callback();
      activity.poll();
      await nextTurn();
      if (activity.isUnconfirmed()) return "unconfirmed";
      return activity.isActive() ? "active" : "inactive";
    };
    return { activity, stateAfter, initially: await stateAfter(0) };
  }

  it("is true once the standby confirms it, and false in the standby", async () => {
    assert.equal((await start(regions.america)).initially, "active");
    assert.equal((await start(regions.europe)).initially, "inactive");
  });

  it("is false if the standby has taken over meanwhile", async () => {
    await regions.europe.call("FailOver", {});
    assert.equal((await start(regions.america)).initially, "inactive");
    assert.equal((await start(regions.europe)).initially, "active");
  });

  it("stays true during a switchover until the standby has become active", async () => {
    const { stateAfter } = await start(regions.america);

    await regions.america.call("SwitchOver", { to: regions.europe.name });
    assert.equal(await stateAfter(0), "active");

    await regions.settle();
    assert.equal(await stateAfter(0), "inactive");
  });

  it("is false while the region is on hold", async () => {
    await regions.fleet.restoreOnHold(regions.america, regions.america.keep());
    const { stateAfter } = await start(regions.america);
    assert.equal(await stateAfter(5_000), "inactive");
  });

  it("outlasts an election, but needs a new confirmation after an outage", async () => {
    const { stateAfter } = await start(regions.america);
    cutOff();
    regions.america.group.follow();
    assert.deepEqual([await stateAfter(9_999), await stateAfter(1)], ["active", "inactive"]);
    regions.america.group.lead();
    assert.equal(await stateAfter(0), "inactive");
    assert.deepEqual([await stateAfter(4_999), await stateAfter(1)], ["inactive", "unconfirmed"]);
  });

  it("counts the time without keys as an outage", async () => {
    const { stateAfter } = await start(regions.america);
    regions.america.lock();
    await stateAfter(5_000);
    assert.equal(await stateAfter(5_000), "inactive");
  });

  it("is confirmed only by a member that is confirmed, and has had no outage since", async () => {
    const { america, fleet } = regions;
    const confirmed = await start(america);
    cutOff();
    const unconfirmed = await start(america);
    assert.equal(await unconfirmed.stateAfter(5_000), "unconfirmed");
    assert.equal((await start(america, unconfirmed.activity)).initially, "inactive");
    assert.equal((await start(america, confirmed.activity)).initially, "active");
    fleet.clock.advance(5_000);
    assert.equal((await start(america, confirmed.activity)).initially, "inactive");
  });

  it("leaves a member's other queries to other features", async () => {
    const { activity } = await start(regions.america);
    assert.equal(activity.serve({ operation: "ConfirmCa" } as ReceivedRequest), undefined);
  });

  it("does not wait for a standby that was rebuilt empty", async () => {
    await regions.fleet.rebuild(regions.europe);
    await regions.relink();
    cutOff();
    assert.equal((await start(regions.america)).initially, "active");
  });
});
