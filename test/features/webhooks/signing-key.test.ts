import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { assertRefused, serviceNode } from "../../core/services/service-node.ts";
import { isSigned, WebhookReceiver } from "../../support/webhook-receiver.ts";

describe("a webhook that is given a signing key", () => {
  it("signs with it, and rejects one of another form", async () => {
    const node = await serviceNode();
    await using receiver = await WebhookReceiver.start();
    const create = (signingKey: string) =>
      node.call("CreateWebhook", { name: "hook", url: receiver.url, signingKey });
    const key = `whsec_${Buffer.alloc(32, 7).toString("base64")}`;
    for (const other of ["whsec_c2hvcnQ=", key.slice(6), `${key} `]) {
      await assertRefused(create(other), "webhook_invalid");
    }
    await create(key);

    await node.call("TestWebhook", { name: "hook" });

    assert.deepEqual(
      receiver.deliveries.map((each) => isSigned(each, key)),
      [true],
    );
  });
});
