import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { later, systemClock } from "../../../src/base/clock.ts";
import { nodeId } from "../../../src/base/ids.ts";
import { Dispatcher } from "../../../src/core/services/dispatch/dispatcher.ts";
import { WebhookDelivery } from "../../../src/features/webhooks/delivery.ts";
import { webhookHandlers } from "../../../src/features/webhooks/handlers.ts";
import { announceOn } from "../../core/services/announced-members.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { until } from "../../support/waiting.ts";
import { WebhookReceiver } from "../../support/webhook-receiver.ts";
import { define, denyOn, openShop, put, type Shop } from "../environments/shop.ts";

function deliver({ parts }: Shop, errors: unknown[]): WebhookDelivery {
  const note = (error: unknown) => void errors.push(error);
  return new WebhookDelivery(
    {
      clock: systemClock,
      later,
      services: parts,
      wire: { ask: () => assert.fail() },
      log: { notice: note, warn: note, error: note },
      nodeId: nodeId("n1"),
      clusterId: "cluster-1",
      dispatcher: new Dispatcher(parts, webhookHandlers),
      expiringCertificates: () => ({}),
      onFatal: note,
    },
    { tickMs: 12, scanMs: 12, retry: { firstMs: 4, mostMs: 20 } },
  );
}

describe("a webhook on an environment", () => {
  for (const [inherited, hidden, expected] of [
    [true, "other/", ["shared/HOST", "keys/MAIL"]],
    [true, "shared/", ["keys/MAIL"]],
    [true, "preview/.environment", []],
    [undefined, "other/", []],
  ] as const) {
    it(`reports the sources [${expected.join()}] if inherited is ${inherited} and ${hidden} is hidden`, async () => {
      const shop = await openShop();
      await using receiver = await WebhookReceiver.start();
      await shop.store(define("preview/", { include: ["shared/", "dev/"] }), define("unrelated/"));
      const request = { name: "hook", url: receiver.url, secretPrefixes: ["preview/"], inherited };
      await shop.call("CreateWebhook", request, await shop.user(denyOn(hidden)));
      for (const name of ["shared/HOST", "keys/MAIL", "keys/UNUSED", "unrelated/A"]) {
        await shop.store(put(name, "new"));
      }
      assert.equal((await shop.call("DescribeWebhook", { name: "hook" })).backlog, expected.length);
      await shop.store(put("preview/last"));

      // Delivery waits until the index has been rebuilt.
      let incomplete = 10;
      shop.group.view.isIndexComplete = () => (incomplete -= 1) < 0;
      const errors: unknown[] = [];
      const delivery = deliver(shop, errors);
      await until("the last event arrives", () => receiver.seen().join().includes("last")).finally(
        () => delivery.close(),
      );

      const sources = receiver.seen().filter((each) => !each.includes("last"));
      assert.deepEqual([sources, errors], [expected.map((name) => `secret.changed ${name}`), []]);
    });
  }

  it("accepts inherited only after an upgrade", async () => {
    const shop = await openShop();
    await announceOn(shop, 16);
    const request = { name: "hook", url: "https://127.0.0.1:1/" };
    await assertRefused(
      shop.call("CreateWebhook", { ...request, inherited: true }),
      "upgrade_under_way",
    );
    await shop.call("CreateWebhook", request);
  });
});
