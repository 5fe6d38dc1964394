import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { describe, it } from "mocha";
import { dayMs } from "../../../src/core/secrets/limits.ts";
import { changeRecords } from "../../../src/core/services/change-records.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";
import { addUser, callOn } from "../../core/services/access/known-user.ts";
import { until } from "../../support/waiting.ts";
import { WebhookReceiver } from "../../support/webhook-receiver.ts";
import { openShop } from "../environments/shop.ts";
import { deliver } from "./shop-delivery.ts";

describe("the event credential.expiring", () => {
  /** The events of a webhook whose creator has these actions, for a token on its last day. */
  async function eventsFor(Action: readonly string[], filters = {}) {
    const shop = await openShop();
    await using receiver = await WebhookReceiver.start();
    const principal = "user/ci";
    await shop.call("CreatePrincipal", { principal });
    const { tokenId = "" } = await shop.call("CreateToken", {
      principal,
      lifetimeSeconds: 8 * 86_400,
    });
    shop.clock.advance(7.5 * dayMs);
    await changeRecords(callOn(shop), (records) => {
      const stored = records.get(recordTables.accessToken, tokenId) ?? assert.fail();
      const lastUsedDay = Math.floor(shop.clock.now() / dayMs);
      records.put(recordTables.accessToken, tokenId, { ...stored, lastUsedDay });
    });
    // A secret's expiry is announced after a token's, so it marks the end.
    const tags = [{ key: "holdfast:expires-at", value: "2001-01-01" }];
    await shop.call("CreateSecret", { name: "last", tags, clientRequestToken: randomUUID() });
    const statements = [{ Effect: "Allow", Action, Resource: "*" }];
    const creator = await addUser(shop, "alice", { statements });
    await shop.call(
      "CreateWebhook",
      { name: "hook", url: receiver.url, ...filters },
      creator.principal,
    );

    const delivery = deliver(shop, []);
    const hasEnded = () => receiver.seen().includes("secret.expiring last");
    await until("the last event arrives", hasEnded).finally(() => delivery.close());
    return receiver.deliveries.slice(0, -1).map(({ event }) => event.detail ?? {});
  }

  const usual = ["holdfast:CreateWebhook", "secretsmanager:*"];

  it("names the token and the command that renews it", async () => {
    const [event = {}, ...others] = await eventsFor([...usual, "holdfast:ListCredentials"]);

    assert.deepEqual(
      [event["type"], event["principal"], others],
      ["credential.expiring", "user/ci", []],
    );
    assert.match(String(event["renewal"]), /access token create user\/ci --for 8d/);
  });

  it("is not sent to a webhook whose creator may not list the token", async () => {
    assert.deepEqual(await eventsFor(usual), []);
  });

  it("is sent to a webhook with a prefix only if that names the event", async () => {
    const actions = [...usual, "holdfast:ListCredentials"];
    const secretPrefixes = ["last"];
    const eventTypes = ["credential.expiring", "secret.expiring"];

    assert.deepEqual(await eventsFor(actions, { secretPrefixes }), []);
    assert.equal((await eventsFor(actions, { secretPrefixes, eventTypes })).length, 1);
  });
});
