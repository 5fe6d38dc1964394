// A retirement in a region that has a standby.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { beforeEach, describe, it } from "mocha";
import { operations } from "../../../src/contract/operations.ts";
import { RefusedError } from "../../../src/contract/errors/errors.ts";
import type { Principal } from "../../../src/core/access/principal.ts";
import {
  describeLastRead,
  describeLeft,
  planRetirement,
  retire,
  type Send,
} from "../../../src/features/retirement/shared/retire.ts";
import { save } from "../replication/orphan-steps.ts";
import { ProtectedFleet, to } from "../replication/protected-fleet.ts";
import type { RegionInProcess } from "../replication/region-in-process.ts";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";

describe("retiring an application that has a standby", () => {
  let regions: ProtectedFleet;
  let lead: Principal;

  /** Adds what a client would: the request token, and the code of an error. */
  const sendTo =
    (region: RegionInProcess): Send =>
    async (operation, request) => {
      const hasToken = "clientRequestToken" in operations[operation].input;
      const draft = { ...request, ...(hasToken && { clientRequestToken: randomUUID() }) };
      try {
        return await region.call(operation, draft, lead);
      } catch (error) {
        throw error instanceof RefusedError ? Object.assign(error, error.refusal) : error;
      }
    };

  /** Returns the sentences about what remains. */
  async function retireIn(region: RegionInProcess): Promise<string> {
    const send = sendTo(region);
    const plan = await planRetirement(send, { folder: "shop/" });
    const { left, gaps } = await retire(send, plan);
    return describeLeft(left, gaps).join("\n");
  }

  beforeEach(async () => {
    regions = await ProtectedFleet.open();
    lead = await regions.user("lead");
    await regions.america.call("PutGrant", { holder: "user/lead", level: "own", prefix: "shop/" });
    await save(regions, { "shop/prod/KEY": "key", "shop/prod/.environment": "{}" });
  });

  it("removes explicit replicas, and the standby's own webhook", async () => {
    const addReplicaRegions = [{ region: to }];
    await regions.create("shop/prod/COPIED", { addReplicaRegions });
    await regions.europe.call("CreateWebhook", {
      name: "shop/alerts",
      url: "https://127.0.0.1:9/",
      secretPrefixes: ["shop/"],
      eventTypes: ["rotation.failed"],
    });
    await regions.settle();

    assert.equal(await retireIn(regions.america), "");
    await regions.settle();

    assert.deepEqual(await regions.replicas(), []);
    assert.deepEqual((await regions.europe.call("ListWebhooks", {})).webhooks, []);
    assert.deepEqual((await regions.america.call("ListGrants", {})).grants, []);
  });

  it("removes a shared webhook from both regions", async () => {
    const request = { name: "shop/alerts", url: "https://127.0.0.1:9/", secretPrefixes: ["shop/"] };
    await regions.america.call("CreateWebhook", request);
    await regions.settle();
    assert.equal((await regions.europe.call("ListWebhooks", {})).webhooks?.length, 1);

    assert.equal(await retireIn(regions.america), "");
    await regions.settle();

    assert.deepEqual((await regions.europe.call("ListWebhooks", {})).webhooks, []);
  });

  it("keeps the lead's grant while a replication rule names the folder", async () => {
    await regions.protect({ prefix: "shop/" });

    assert.match(await retireIn(regions.america), /replication rule that you[^]*You keep it/);
  });

  it("keeps the lead's grant while the standby cannot be checked", async () => {
    regions.fleet.network = () => Promise.reject(new RegionUnreachable("no route"));

    assert.match(
      await retireIn(regions.america),
      /You keep it[^]*eu-west-1 was not checked.*no route.*when it is back.*region forget eu-west-1/,
    );
    const plan = await planRetirement(sendTo(regions.america), { folder: "shop/" });
    assert.equal(describeLastRead({}, plan), "no recorded read in the regions that were checked");
  });

  it("removes nothing in the standby, and names the region that can", async () => {
    await regions.protect();

    assert.match(await retireIn(regions.europe), /KEY: Its primary region is us-east-1/);
    assert.equal((await regions.america.call("ListGrants", {})).grants?.length, 1);
  });
});
