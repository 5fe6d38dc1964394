// Who learns of a stored proposal, and what ends it without a decision.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { beforeEach, describe, it } from "mocha";
import type { Principal } from "../../../src/core/access/principal.ts";
import { allOf } from "../../../src/core/services/all-records.ts";
import { changeRecords } from "../../../src/core/services/change-records.ts";
import { proposalEvents } from "../../../src/features/proposals/events.ts";
import { leaversProposals } from "../../../src/features/proposals/leavers-proposals.ts";
import { startProposalSweep } from "../../../src/features/proposals/sweep.ts";
import { proposalTables as tables } from "../../../src/features/proposals/tables.ts";
import { Subscription } from "../../../src/features/webhooks/registry.ts";
import { encodePrincipal } from "../../../src/core/services/principal-codec.ts";
import type { Webhook } from "../../../src/generated/record-types.ts";
import { policyText } from "../../core/access/example-policy.ts";
import { callOn } from "../../core/services/access/known-user.ts";
import { assertRefused, callerOf } from "../../core/services/service-node.ts";
import { SetTimers } from "../../support/set-timers.ts";
import { define, denyOn, openShop, put, times, type Shop } from "../environments/shop.ts";
import { allow } from "../replication/protected-fleet.ts";
import { extend } from "../../../src/core/feature/feature.ts";

const [secretId, dayMs] = ["dev/KEY", 86_400_000];

let shop: Shop;
let ann: Principal;
beforeEach(async () => {
  shop = await openShop();
  ann = await shop.user();
});

async function propose(by = ann): Promise<string> {
  const request = {
    clientRequestToken: randomUUID(),
    folder: "dev/",
    reason: "Why",
    changes: [put(secretId)],
  };
  return (await shop.call("CreateProposal", request, by)).proposal?.proposalId ?? "";
}
const statusOf = async (proposalId: string) =>
  (await shop.call("GetProposal", { proposalId })).proposal?.status;
const firstRecord = async () =>
  (await allOf(shop.group.view, tables.proposal))[0]?.[0] ?? assert.fail();

describe("a stored proposal", () => {
  it("is listed, and sent to a webhook, only with the rights to describe and to list it", async () => {
    await propose();
    const unused = {
      region: "",
      clusterId: "",
      consoleUrl: "",
      signal: AbortSignal.any([]),
      examined: 0,
    };
    const [event = assert.fail()] = await proposalEvents({
      ...unused,
      view: shop.group.view,
      now: shop.clock.now(),
    });
    const counts = {
      "secretsmanager:GetSecretValue": 1,
      "secretsmanager:DescribeSecret": 0,
      "holdfast:ListProposals": 0,
    };
    for (const [action, count] of Object.entries(counts)) {
      const by = await shop.user(denyOn(secretId, action));
      const webhook = { creator: encodePrincipal(by, {}) } as Webhook;
      assert.equal((await shop.call("ListProposals", {}, by)).proposals?.length, count);
      assert.equal(new Subscription(shop.parts, webhook).maySee(event), count === 1);
    }
  });

  for (const ending of [{}, { forceDeleteWithoutRecovery: true }]) {
    it(`is outdated once its environment is deleted with ${JSON.stringify(ending)}`, async () => {
      const proposalId = await propose();
      await shop.store(define("dev/"));
      assert.equal(await statusOf(proposalId), "pending");

      await shop.call("DeleteSecret", { secretId: "dev/.environment", ...ending });
      assert.equal(await statusOf(proposalId), "outdated");
      await shop.store({ ...define("dev/"), restore: true });

      await assertRefused(shop.call("ApproveProposal", { proposalId }), "proposal_outdated");
      assert.equal(await statusOf(await propose()), "pending");
    });
  }

  it("is listed in pages of at most 100 proposals or 2,000 secrets", async () => {
    await propose();
    const model = await firstRecord();
    for (const [secrets, page] of [
      [1, 100],
      [500, 4],
    ] as const) {
      const copy = {
        ...model,
        targets: times(secrets, () => model.targets).flat(),
        status: "rejected",
      };
      await changeRecords(callOn(shop), (records) => {
        for (let at = 0; at < page; at += 1) records.put(tables.proposal, `${1000 + at}`, copy);
      });
      const { proposals } = await shop.call("ListProposals", { includeClosed: true }, ann);
      assert.equal(proposals?.length, page);
    }
  });

  it("is outdated by a new policy or key in the same millisecond", async () => {
    await shop.call("CreateKey", { aliasName: "alias/own" });
    const resourcePolicy = policyText({
      ...allow("secretsmanager:GetSecretValue"),
      Principal: { AWS: ann.arn },
    });
    for (const change of [{ resourcePolicy }, { kmsKeyId: "alias/own" }]) {
      const id = await propose();
      await shop.store({ name: secretId, action: "update", ...change });
      assert.equal(await statusOf(id), "outdated");
    }
  });

  it("is cancelled by the offboarding of its proposer, but not by a preview", async () => {
    extend(shop.parts.extensions, { holdings: [leaversProposals] });
    const ids = [await propose(), await propose(await shop.user())];
    for (const dryRun of [true, false]) {
      await shop.call("Offboard", { who: ann.arn, dryRun });
      assert.deepEqual(await Promise.all(ids.map(statusOf)), [
        dryRun ? "pending" : "cancelled",
        "pending",
      ]);
    }
  });

  it("is cancelled by a restore, and by new keys", async () => {
    const [id, now, table] = [await propose(), shop.clock.now(), tables.proposal];
    shop.group.view.forgottenTimes = () => [{ after: now, until: now }];
    assert.equal(await statusOf(id), "cancelled");
    assert.ok(typeof table.withNewKeys === "function");
    const converted = table.withNewKeys(
      table.encode(await firstRecord()),
      { proposedNames: new Set() } as never,
      "",
    );
    assert.equal(table.decode(converted ?? assert.fail()).status, "cancelled");
  });

  it("loses its values when it expires, and its records after 30 days", async () => {
    await propose();
    const timers = new SetTimers();
    const job = startProposalSweep({
      services: shop.parts,
      caller: () => callerOf(shop.clock),
      later: timers.later,
      onJobError: assert.ifError,
    });
    for (const [days, left] of [
      [6, 3],
      [1, 2],
      [24, 0],
    ] as const) {
      shop.clock.advance(days * dayMs);
      await timers.run();
      const records = Object.values(tables).map((table) => allOf<unknown>(shop.group.view, table));
      assert.equal((await Promise.all(records)).flat().length, left);
    }
    await job.close();
  });
});
