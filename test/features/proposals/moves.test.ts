// Proposals stay in their region, so a move between regions cancels those that are pending.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { denyOn, duringListing } from "../environments/shop.ts";
import { allow, from, ProtectedFleet, to } from "../replication/protected-fleet.ts";
import type { RegionInProcess } from "../replication/region-in-process.ts";

describe("proposals in two regions", () => {
  let both: ProtectedFleet;
  let ann: Principal;
  beforeEach(async () => {
    both = await ProtectedFleet.open();
    ann = await both.user("ann", allow("secretsmanager:*"));
    for (const name of ["a/OLD", "b/OLD"]) await both.create(name);
    await both.protect();
  });

  async function propose(region: RegionInProcess, name: string): Promise<string> {
    const action = name.endsWith("OLD") ? "update" : "create";
    const request = {
      clientRequestToken: randomUUID(),
      folder: name.slice(0, 2),
      reason: "Maps",
      changes: [{ name, action, versions: [{ secretString: "proposed" }] }],
    };
    return (await region.call("CreateProposal", request, ann)).proposal?.proposalId ?? "";
  }

  async function assertCancelled(region: RegionInProcess, ids: readonly string[]): Promise<void> {
    for (const proposalId of ids) {
      const { proposal } = await region.call("GetProposal", { proposalId });
      assert.equal(proposal?.status, "cancelled");
      await assert.rejects(region.call("ApproveProposal", { proposalId }));
    }
  }

  for (const move of ["failover", "switchover"]) {
    it(`are cancelled for good by a ${move} and by its failback`, async () => {
      const { america, europe } = both;
      const first = [await propose(america, "a/OLD"), await propose(america, "a/NEW")];
      const plan = await america.call("SwitchOver", { to, dryRun: true });
      assert.deepEqual(
        plan.cancelledProposals?.toSorted(),
        first.map((id) => `${id} for a/`).sort(),
      );
      if (move === "failover") await both.fleet.failOver(to, { from });
      else while (!(await america.call("SwitchOver", { to })).complete) await both.settle();
      await both.settle();

      const second = [await propose(europe, "b/OLD"), await propose(europe, "b/NEW")];
      assert.equal((await europe.call("FailBack", { dryRun: true })).cancelledProposals?.length, 2);
      await assertCancelled(america, first);
      await both.failBack();
      await both.settle();

      await assertCancelled(america, first);
      await assertCancelled(europe, second);
      await america.call("ApproveProposal", { proposalId: await propose(america, "a/OLD") });
    });
  }

  it("outlast a move of other secrets, and name their proposer in the replica's history", async () => {
    const { america, europe } = both;
    const [moved, proposalId] = [await propose(america, "a/OLD"), await propose(america, "b/OLD")];
    const plan = await america.call("SwitchOver", { to, prefix: "a/", dryRun: true });
    assert.deepEqual(plan.cancelledProposals, [`${moved} for a/`]);
    await america.call("SwitchOver", { to, prefix: "a/" });
    await america.call("ApproveProposal", { proposalId });
    await both.settle();

    await assertCancelled(america, [moved]);
    const { entries = [] } = await europe.call("GetSecretHistory", { secretId: "b/OLD" });
    assert.equal(entries[0]?.proposedBy, "user/ann");
  });

  it("are named without their folder in the plan of a caller who may not see them", async () => {
    const [id, by] = [
      await propose(both.america, "a/NEW"),
      await both.user("op", allow("*"), denyOn("a/NEW")),
    ];
    const plan = await both.america.call("SwitchOver", { to, dryRun: true }, by);
    assert.deepEqual(plan.cancelledProposals, [id]);
  });

  it("are neither stored nor looked up in a standby, even if it became one meanwhile", async () => {
    const { america } = both;
    await both.protect({ standby: true });
    duringListing(america.group.view, async () => {
      while (!(await america.call("SwitchOver", { to })).complete) await both.settle();
    });
    await assert.rejects(propose(america, "a/NEW"));
    await assertRefused(propose(america, "a/OLD"), "region_inactive");
    const proposalId = await propose(both.europe, "a/OLD");
    await assertRefused(america.call("GetProposal", { proposalId }), "region_inactive");
  });
});
