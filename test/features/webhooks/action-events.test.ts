// The events of actions: ending and overriding protection, deleting a key, and creating a token.
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { DraftOf } from "../../../src/contract/operations.ts";
import type { Principal } from "../../../src/core/access/principal.ts";
import { actionQueue } from "../../../src/core/machine/action-events.ts";
import { nextPosition } from "../../../src/core/machine/journal.ts";
import { dayMs } from "../../../src/core/secrets/limits.ts";
import { decodeEnvelope, encodeEnvelope } from "../../../src/core/storage/codecs/command-codec.ts";
import { withProtectionEvents } from "../../../src/features/environments/protection-events.ts";
import { addUser, callOn } from "../../core/services/access/known-user.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { until } from "../../support/waiting.ts";
import { WebhookReceiver } from "../../support/webhook-receiver.ts";
import { define, denyOn, openShop, put, type Shop } from "../environments/shop.ts";
import { openWithStandby } from "../replication/orphan-steps.ts";
import { allow, deny } from "../replication/protected-fleet.ts";
import { deliver } from "./shop-delivery.ts";

const eventTypes = ["protection.*", "key.deletion_scheduled", "token.created"];
const override = { overrideProtection: true };
const definition = { secretId: "dev/.environment", ...override };

let shop: Shop;
let receiver: WebhookReceiver;
let markers = 0;

function createWebhook(request: DraftOf<"CreateWebhook"> = {}, by?: Principal) {
  shop.clock.advance(10);
  return shop.call(
    "CreateWebhook",
    { name: "hook", url: receiver.url, eventTypes, ...request },
    by,
  );
}

function turnProtection(state: "on" | "off", name = "dev/") {
  return shop.call("SetEnvironmentProtection", { name, isProtected: state === "on" });
}

function createToken(prefix: string, name = "ci") {
  return shop.call("CreateServiceToken", { prefix, name });
}

async function deleteNewKey(): Promise<string> {
  const { keyMetadata } = await shop.call("CreateKey", { aliasName: "alias/old" });
  const keyId = keyMetadata?.keyId ?? assert.fail();
  await shop.call("ScheduleKeyDeletion", { keyId, pendingWindowInDays: 7 });
  return keyId;
}

/** Runs a new leader's delivery. Events arrive in order, so a last token marks their end. */
async function deliverAll() {
  const marker = `marker${(markers += 1)}`;
  await createToken("dev/", marker);
  const first = receiver.deliveries.length;
  const errors: unknown[] = [];
  const delivery = deliver(shop, errors);
  const arrived = () => receiver.deliveries.slice(first);
  await until("the marker arrives", () =>
    arrived().some(({ body }) => body.includes(marker)),
  ).finally(() => delivery.close());
  assert.deepEqual(errors, []);
  return arrived().filter(({ body }) => !/marker\d/.test(body));
}

/** Returns each event as its type and its folder. */
async function listEvents(): Promise<readonly string[]> {
  return (await deliverAll()).map(({ event: { detail = {} } }) =>
    [detail["type"], detail["folder"]].filter((each) => typeof each === "string").join(" "),
  );
}

function countStored({ parts }: Pick<Shop, "parts">): number {
  return nextPosition(parts.group.view, actionQueue);
}

describe("the event of an action", () => {
  beforeEach(async () => {
    receiver = await WebhookReceiver.start();
    shop = await openShop();
    await turnProtection("on");
  });
  afterEach(() => receiver[Symbol.asyncDispose]());

  describe("on protection", () => {
    beforeEach(() => createWebhook());

    it("is sent once if protection is turned off twice, and not for a dry run", async () => {
      const request = { name: "dev/", isProtected: false };
      await shop.call("SetEnvironmentProtection", { ...request, dryRun: true });
      await turnProtection("off");
      await turnProtection("off");
      await turnProtection("on");
      assert.deepEqual(await listEvents(), ["protection.ended dev/"]);
    });

    for (const [how, end] of Object.entries({
      "is deleted": () => shop.call("DeleteSecret", definition),
      "is purged": () =>
        shop.call("DeleteSecret", { ...definition, forceDeleteWithoutRecovery: true }),
      "loses its tag": () =>
        shop.call("UntagResource", { ...definition, tagKeys: ["holdfast:environment"] }),
    })) {
      it(`tells of an override and the end if the definition ${how}`, async () => {
        await end();
        assert.deepEqual(await listEvents(), [
          "protection.overridden dev/",
          "protection.ended dev/",
        ]);
      });
    }

    it("is not sent for a new definition, or the end of an unprotected environment", async () => {
      await shop.store(define("dev/", { include: ["shared/"] }), define("test/"));
      await shop.call("DeleteSecret", { secretId: "test/.environment" });
      assert.deepEqual(await listEvents(), []);
    });

    it("tells of an emergency with its reason, and of a review's early end", async () => {
      const review = (fields: object) =>
        shop.call("SetEnvironmentProtection", { name: "dev/", isProtected: true, ...fields });
      await review({ requiresReview: true });
      await shop.batch({ changes: [put("dev/KEY", "new")], ...override, overrideReason: "A leak" });
      await review({ requiresReview: true, reviewSeconds: 60 });
      await review({ requiresReview: false });

      const details = (await deliverAll()).map(({ event }) => event.detail ?? {});

      assert.deepEqual(
        details.map(({ type, reason }) => [type, reason]),
        [
          ["protection.overridden", "A leak"],
          ["protection.review_ended", undefined],
          ["protection.review_ended", undefined],
        ],
      );
      assert.match(String(details[0]?.["summary"]), /dev\/ without its required review: A leak$/);
    });

    it("is sent for each environment that a write overrides", async () => {
      await shop.store(define("prod/", { include: ["shared/"] }));
      await turnProtection("on", "prod/");
      await shop.batch({ changes: [{ name: "shared/HOST", action: "delete" }], ...override });
      assert.deepEqual((await listEvents()).toSorted(), [
        "protection.overridden dev/",
        "protection.overridden prod/",
      ]);
    });

    it("is not sent for a rejection, a dry run or an override that was not needed", async () => {
      const rejected = shop.call("DeleteSecret", { secretId: "dev/KEY" });
      await assertRefused(rejected, "environment_protected");
      const changes = [{ name: "dev/KEY", action: "delete" }] as const;
      await shop.batch({ changes, dryRun: true, ...override });
      await shop.batch({ changes: [put("dev/KEY", "new")], ...override });
      assert.deepEqual(await listEvents(), []);
    });

    it("is stored with an overriding change of records only if that is applied", async () => {
      const call = callOn(shop);
      const place = { table: "key-alias", id: "alias/none" };
      const proposeExpecting = (revision: number) => {
        const expected = [{ ...place, revision }];
        const writes = [{ ...place, content: undefined }];
        const change = { kind: "change_records", expected, writes } as const;
        const command = withProtectionEvents(call, change, { overriddenEnvironments: ["dev/"] });
        const logged = encodeEnvelope({ at: shop.group.stateTime(), command });
        return shop.group.propose(decodeEnvelope(logged).command, call.caller);
      };

      assert.equal((await proposeExpecting(1)).ok, false);
      assert.equal((await proposeExpecting(0)).ok, true);

      assert.deepEqual(await listEvents(), ["protection.overridden dev/"]);
    });
  });

  it("names the key whose deletion is scheduled, the date and the author", async () => {
    await createWebhook();
    const keyId = await deleteNewKey();
    const [{ event } = assert.fail()] = await deliverAll();
    const { alias, deletionDate, by, summary } = event.detail ?? {};
    const { keyMetadata } = await shop.call("DescribeKey", { keyId });
    assert.equal(alias, "alias/old");
    assert.ok(Math.abs(Date.parse(String(deletionDate)) - Number(keyMetadata?.deletionDate)) < 1e3);
    assert.equal(
      summary,
      `${String(by)} scheduled the deletion of the key alias/old for ${String(deletionDate)}.`,
    );
  });

  it("is a sentence in Slack, without the new token's credential", async () => {
    await createWebhook({ format: "slack" });
    const { principal } = await addUser(shop, "lee", { statements: [allow("*")] });
    await shop.call("CreateServiceToken", { prefix: "dev/", name: "ci" }, principal);
    const texts = (await deliverAll()).map(
      ({ body }) => (JSON.parse(body) as { text: string }).text,
    );
    assert.deepEqual(texts, [
      "Holdfast us-east-1: user/lee created the service token ci, which has read on dev/.",
    ]);
  });

  it("is sent only if the webhook takes its type", async () => {
    await createWebhook({ eventTypes: ["protection.ended", "token.*"] });
    await deleteNewKey();
    await shop.call("DeleteSecret", definition);
    assert.deepEqual(await listEvents(), ["protection.ended dev/"]);
  });

  it("reaches an owner's webhook only for its folder, and names nothing outside it", async () => {
    await shop.store(define("prod/", { include: ["shared/"] }));
    await turnProtection("on", "prod/");
    const { principal: owner } = await addUser(shop, "lee", { statements: [] });
    await shop.call("PutGrant", { holder: "user/lee", level: "own", prefix: "dev/" });
    await createWebhook({ secretPrefixes: ["dev/"], inherited: true }, owner);

    await shop.call("DeleteSecret", { secretId: "shared/HOST", ...override });
    await turnProtection("off", "prod/");
    await createToken("prod/");
    await deleteNewKey();

    assert.deepEqual(await listEvents(), ["protection.overridden dev/"]);
    assert.doesNotMatch(receiver.deliveries.map(({ body }) => body).join(), /shared|HOST|prod/);
  });

  it("is not sent to a creator who may not see the environment, token or key", async () => {
    await shop.store(define("prod/"));
    await turnProtection("on", "prod/");
    const statements = [allow("*"), denyOn("prod/"), deny("kms:DescribeKey")];
    await createWebhook({}, (await addUser(shop, "lee", { statements })).principal);

    await turnProtection("off", "prod/");
    await createToken("prod/");
    await deleteNewKey();
    await turnProtection("off");

    assert.deepEqual(await listEvents(), ["protection.ended dev/"]);
  });

  it("stays hidden by a tag after the definition is purged", async () => {
    const { secretId } = definition;
    await shop.call("TagResource", { secretId, tags: [{ key: "tier", value: "pci" }] });
    const isTagged = { StringEquals: { "aws:ResourceTag/tier": "pci" } };
    const statements = [allow("*"), deny("*", "*", isTagged)];
    await createWebhook({}, (await addUser(shop, "lee", { statements })).principal);
    await shop.call("DeleteSecret", { ...definition, forceDeleteWithoutRecovery: true });
    assert.deepEqual(await listEvents(), []);
  });

  it("is sent by the next leader, unless the last one has delivered it", async () => {
    await createWebhook();
    await createToken("dev/");
    assert.deepEqual(await listEvents(), ["token.created dev/"]);
    await turnProtection("off");
    assert.deepEqual(await listEvents(), ["protection.ended dev/"]);
  });

  it("is not sent to a later webhook", async () => {
    await createWebhook({ name: "earlier", eventTypes: ["backup.failed"] });
    await deleteNewKey();
    await createWebhook();
    assert.deepEqual(await listEvents(), []);
  });

  it("is not sent after a day", async () => {
    await createWebhook();
    await turnProtection("off");
    shop.clock.advance(dayMs);
    assert.deepEqual(await listEvents(), []);
  });

  it("is not stored in a region without webhooks", async () => {
    await turnProtection("off");
    assert.equal(countStored(shop), 0);
  });

  it("is stored only in the region of the action", async () => {
    const regions = await openWithStandby({ "app/.environment": "{}", "app/KEY": "text" });
    const { america, europe } = regions;
    for (const each of [america, europe]) {
      await each.call("CreateWebhook", { name: "hook", url: receiver.url });
    }
    await america.call("SetEnvironmentProtection", { name: "app/", isProtected: true });
    const keyId = await regions.createKey();
    await regions.settle();

    await america.call("DeleteSecret", { secretId: "app/.environment", ...override });
    await america.call("CreateServiceToken", { prefix: "app/", name: "ci" });
    await america.call("ScheduleKeyDeletion", { keyId });
    await regions.settle();

    assert.equal(countStored(america), 4);
    assert.equal(countStored(europe), 0);
  });
});
