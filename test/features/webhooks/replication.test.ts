// Webhooks reach every region that shares identities, and each event is sent by one of them.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { DraftOf } from "../../../src/contract/operations.ts";
import { credentialSources } from "../../../src/features/incidents/exposures.ts";
import { keyReplacementId } from "../../../src/core/services/regions/revocation-records.ts";
import { changeRecords } from "../../../src/core/services/change-records.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { until } from "../../support/waiting.ts";
import { isSigned, WebhookReceiver } from "../../support/webhook-receiver.ts";
import { deliverEvents } from "../replication/oracle/events.ts";
import { failOver, openWithStandby, save } from "../replication/orphan-steps.ts";
import { from, ProtectedFleet, to } from "../replication/protected-fleet.ts";
import type { RegionInProcess } from "../replication/region-in-process.ts";
import { deliver } from "./shop-delivery.ts";

const signingKey = `whsec_${Buffer.alloc(32, 7).toString("base64")}`;
const otherUrl = "https://127.0.0.1:9/other";

describe("webhooks in regions that share identities", () => {
  let regions: ProtectedFleet;
  let america: RegionInProcess;
  let europe: RegionInProcess;
  let receiver: WebhookReceiver;

  beforeEach(async () => {
    receiver = await WebhookReceiver.start();
    regions = await openWithStandby({ "app/KEY": "first" });
    ({ america, europe } = regions);
  });

  afterEach(() => receiver[Symbol.asyncDispose]());

  const create = (region: RegionInProcess, request: DraftOf<"CreateWebhook"> = {}) =>
    region.call("CreateWebhook", { name: "hook", url: receiver.url, signingKey, ...request });

  async function namesIn(region: RegionInProcess): Promise<readonly unknown[]> {
    const { webhooks = [] } = await region.call("ListWebhooks", {});
    return webhooks.map(({ name }) => name);
  }

  async function originIn(region: RegionInProcess): Promise<string | undefined> {
    return (await region.call("DescribeWebhook", { name: "hook" })).webhook?.origin;
  }

  async function createInEurope(name: string): Promise<void> {
    await europe.call("CreateSecret", { name, clientRequestToken: randomUUID() });
  }

  /** Runs the senders of both regions, and returns the creations that have arrived so far. */
  async function listCreations(): Promise<readonly string[]> {
    for (const region of [america, europe]) await deliverEvents(region);
    return receiver.seen().filter((event) => event.startsWith("secret.created"));
  }

  it("send a change once, from the region that made it", async () => {
    await create(america);
    await regions.settle();
    await save(regions, { "app/BEFORE": "value" });
    await regions.settle();
    assert.deepEqual(await listCreations(), ["secret.created app/BEFORE"]);

    await failOver(regions);
    await createInEurope("app/AFTER");
    await regions.settle();

    assert.deepEqual((await listCreations()).slice(1), ["secret.created app/AFTER"]);
    assert.ok(receiver.deliveries.every((each) => isSigned(each, signingKey)));
  });

  it("never let the URL or the key travel in the clear", async () => {
    regions.fleet.canaries.add(signingKey).add(receiver.url);
    await create(america);
    await regions.settle();

    assert.deepEqual(await namesIn(europe), ["hook"]);
  });

  it("announce the gaps of two regions under different IDs", async () => {
    await create(america);
    await regions.settle();
    await save(regions, { "app/KEY": "lost" });
    await failOver(regions);
    await listCreations();

    const notices = receiver.deliveries.filter((each) => each.body.includes("webhook.dropped"));
    assert.equal(new Set(notices.map(({ event }) => event.id)).size, 2);
  });

  it("are deleted in the active region only, and then in all", async () => {
    await create(america);
    await regions.settle();
    await assertRefused(europe.call("DeleteWebhook", { name: "hook" }), "identities_elsewhere");

    await america.call("DeleteWebhook", { name: "hook" });
    await regions.settle();

    assert.deepEqual(await namesIn(europe), []);
  });

  it("stay deleted if a failover has lost the deletion", async () => {
    await create(america);
    await regions.settle();
    await america.call("DeleteWebhook", { name: "hook" });

    await failOver(regions);

    assert.deepEqual([await namesIn(america), await namesIn(europe)], [[], []]);
  });

  it("follow what the survivor has created and deleted, after a failback", async () => {
    await create(america);
    await regions.settle();
    await europe.call("FailOver", { from });
    await europe.call("DeleteWebhook", { name: "hook" });
    await create(europe, { name: "later", url: otherUrl });

    await regions.settle();
    await regions.failBack();

    assert.deepEqual(await namesIn(america), ["later"]);
  });

  it("come back to a region that is restored from an earlier backup", async () => {
    const backup = america.keep();
    regions.fleet.clock.advance(1_000);
    await create(america);
    await regions.settle();
    regions.fleet.clock.advance(1_000);

    const restored = await regions.fleet.restore(america, backup);
    await regions.relink();

    assert.deepEqual(await namesIn(restored), ["hook"]);
  });

  it("count as exposed by the theft of the other region, unlike a region's own", async () => {
    await create(america);
    await create(europe, { name: "own", url: otherUrl });
    await regions.settle();
    const at = regions.fleet.clock.now();
    await changeRecords((await europe.pushParts()).call, (records) => {
      const { keyReplacement: table } = recordTables;
      records.put(table, keyReplacementId, { ...table.decode(new Uint8Array()), region: from });
    });

    const pages = await Promise.all(
      credentialSources.map((source) => source(europe.parts, at, undefined)),
    );

    const webhooks = pages.flatMap((page) => page.exposures).filter((e) => e.kind === "webhook");
    assert.deepEqual(webhooks, [{ kind: "webhook", name: "hook" }]);
  });

  describe("with a hand-made twin in the standby", () => {
    for (const name of ["hook", "hook-eu"]) {
      it(`take over the backlog of the twin ${name}, and send it once with their own key`, async () => {
        europe.announceLevel(19);
        await regions.settle();
        await create(america);
        await create(europe, { name, signingKey: undefined });
        await europe.call("SetStandIn", { region: from, enabled: false });
        await america.call("UnprotectRegion", { to });
        await regions.settle();
        await createInEurope("own/WAITING");

        europe.announceLevel(20);
        await regions.settle();

        assert.deepEqual(await namesIn(europe), ["hook"]);
        assert.deepEqual(await listCreations(), ["secret.created own/WAITING"]);
        assert.ok(receiver.deliveries.every((each) => isSigned(each, signingKey)));
      });
    }

    it("replace the twin's running sender", async () => {
      const eventTypes = ["key.*"];
      const keyIds = [await regions.createKey(), await regions.createKey()];
      await regions.settle();
      await create(europe, { signingKey: undefined, eventTypes });
      const errors: unknown[] = [];
      const delivery = deliver(europe, errors);
      await europe.call("ScheduleKeyDeletion", { keyId: keyIds[0] });
      await until("the event is recorded as delivered", async () => {
        const { webhook } = await europe.call("DescribeWebhook", { name: "hook" });
        return webhook?.delivered === 1;
      });

      await create(america, { eventTypes });
      await regions.settle();
      await europe.call("ScheduleKeyDeletion", { keyId: keyIds[1] });
      await until("the second event arrives", () => receiver.deliveries.length > 1);
      await delivery.close();

      const signed = receiver.deliveries.map((each) => isSigned(each, signingKey));
      assert.deepEqual([signed, errors], [[false, true], []]);
    });

    it("let a script repeat the creation in the standby, but add no twin", async () => {
      await create(america);
      await regions.settle();

      await create(europe);

      await assertRefused(create(europe, { signingKey: undefined }), "webhook_exists");
      await assertRefused(create(europe, { eventTypes: ["key.*"] }), "webhook_exists");
      await assertRefused(create(europe, { name: "hook-eu" }), "webhook_exists");
      assert.deepEqual(await namesIn(europe), ["hook"]);
    });
  });

  describe("beside a webhook that only the standby has", () => {
    it("keep it when the region joins, and share it once the standby is active", async () => {
      regions = await ProtectedFleet.open("separate");
      ({ america, europe } = regions);
      await create(europe, { name: "own", url: otherUrl });
      await create(america);
      const { ticket } = await america.call("InviteRegion", { standby: true });
      await europe.call("JoinRegion", { ticket, standby: true });
      await regions.settle();
      assert.deepEqual(
        [await namesIn(america), await namesIn(europe)],
        [["hook"], ["hook", "own"]],
      );

      await failOver(regions);

      assert.deepEqual(await namesIn(america), ["hook", "own"]);
    });

    it("leave each region its own receiver under one name, until the standby's is deleted", async () => {
      await create(europe, { url: otherUrl });
      await create(america);
      await regions.settle();
      await failOver(regions);
      await regions.failBack();
      const origins = [receiver.url, otherUrl].map((url) => new URL(url).origin);
      assert.deepEqual([await originIn(america), await originIn(europe)], origins);

      await europe.call("DeleteWebhook", { name: "hook" });
      await regions.settle();

      assert.equal(await originIn(europe), origins[0]);
    });
  });

  describe("at mixed feature levels", () => {
    async function findMissing(): Promise<readonly string[] | undefined> {
      const { warnings = [] } = await america.call("CheckReadiness", { to });
      return warnings.find(({ kind }) => kind === "webhook_missing")?.examples;
    }

    for (const behind of [from, to]) {
      it(`wait for ${behind}, and readiness says so`, async () => {
        const region = regions.fleet.region(behind);
        region.announceLevel(19);
        await create(america);
        await regions.settle();
        assert.deepEqual([await namesIn(europe), await findMissing()], [[], ["hook"]]);

        region.announceLevel(20);
        await regions.settle();

        assert.deepEqual([await namesIn(europe), await findMissing()], [["hook"], undefined]);
      });
    }

    it("survive a failover to an older region that was linked later", async () => {
      await create(america);
      await regions.settle();
      const asia = await regions.fleet.add("ap-south-1");
      asia.announceLevel(19);
      const { ticket } = await america.call("InviteRegion", { standby: true });
      await asia.call("JoinRegion", { ticket, standby: true });
      await regions.settle();
      assert.deepEqual(await namesIn(asia), []);

      await regions.fleet.failOver(asia.name, { from });
      await regions.fleet.settle([america, asia]);

      assert.deepEqual(await namesIn(america), ["hook"]);
    });
  });
});
