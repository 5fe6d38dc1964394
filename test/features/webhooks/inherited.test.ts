import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { until } from "../../support/waiting.ts";
import { WebhookReceiver } from "../../support/webhook-receiver.ts";
import { define, denyOn, openShop, put } from "../environments/shop.ts";
import { deliver } from "./shop-delivery.ts";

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

  for (const [inherited, expected] of [
    [true, ["secret.expiring shared/HOST"]],
    [undefined, []],
  ] as const) {
    it(`announces the expiries [${expected.join()}] if inherited is ${inherited}`, async () => {
      const shop = await openShop();
      await using receiver = await WebhookReceiver.start();
      await shop.store(define("preview/", { include: ["shared/"] }), put("preview/last"));
      await shop.store(put("shared/HOST"), put("keys/UNUSED"));
      for (const [secretId, value] of [
        ["shared/HOST", "2025-12-30"],
        ["keys/UNUSED", "2025-12-29"],
        ["preview/last", "2001-01-01"],
      ] as const) {
        await shop.call("TagResource", { secretId, tags: [{ key: "holdfast:expires-at", value }] });
      }
      const filters = { secretPrefixes: ["preview/"], eventTypes: ["secret.expiring"], inherited };
      await shop.call("CreateWebhook", { name: "hook", url: receiver.url, ...filters });

      const delivery = deliver(shop, []);
      await until("the last event arrives", () => receiver.seen().join().includes("last")).finally(
        () => delivery.close(),
      );

      assert.deepEqual(receiver.seen().slice(0, -1), expected);
    });
  }
});
