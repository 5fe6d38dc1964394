// What Slack receives for a batch, on real services and real sockets.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { later, systemClock } from "../../../src/base/clock.ts";
import { nodeId } from "../../../src/base/ids.ts";
import { Dispatcher } from "../../../src/core/services/dispatch/dispatcher.ts";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { WebhookDelivery } from "../../../src/features/webhooks/delivery.ts";
import { webhookHandlers } from "../../../src/features/webhooks/handlers.ts";
import { addUser, callOn } from "../../core/services/access/known-user.ts";
import { announceAll } from "../../core/services/announced-members.ts";
import { serviceNode, token, type ServiceNode } from "../../core/services/service-node.ts";
import { until } from "../../support/waiting.ts";
import { WebhookReceiver } from "../../support/webhook-receiver.ts";

describe("a Slack webhook", () => {
  it("gets a batch once, with its author, also after a restart", async () => {
    const node = await serviceNode({ peer: { group: { view: announceAll() } } as ServiceNode });
    const services = node.parts;
    const dispatcher = new Dispatcher(services, webhookHandlers);
    const addSecret = (name: string) =>
      node.call("CreateSecret", { name, clientRequestToken: token(2) });
    const deliver = () => {
      const ignore = () => undefined;
      const delivery = new WebhookDelivery(
        {
          clock: systemClock,
          later,
          services,
          dispatcher,
          wire: { ask: () => Promise.reject(new RegionUnreachable("no link")) },
          log: { notice: ignore, warn: ignore, error: ignore },
          nodeId: nodeId("n1"),
          clusterId: "cluster-1",
          memberReports: async () => new Map(),
          expiringCertificates: () => ({}),
          onJobError: (error) => assert.fail(error as Error),
        },
        { tickMs: 12, scanMs: 12, retry: { firstMs: 4, mostMs: 20 } },
      );
      return { [Symbol.asyncDispose]: () => delivery.close() };
    };
    await using receiver = await WebhookReceiver.start();
    await using other = await WebhookReceiver.start();
    const statements = [
      { Effect: "Allow", Action: "*", Resource: "*" },
      { Effect: "Deny", Action: "*", Resource: "arn:aws:secretsmanager:*:*:secret:prod/hidden*" },
    ];
    const { principal } = await addUser(node, "ann", { statements });
    for (const name of ["prod/old", "dev/old"]) await addSecret(name);
    await dispatcher.call(
      "CreateWebhook",
      { ...callOn(node).caller, principal },
      { name: "slack", url: receiver.url, format: "slack", secretPrefixes: ["prod/"] },
    );
    await node.call("CreateWebhook", { name: "other", url: other.url });
    const names = Array.from({ length: 250 }, (_, at) => `prod/${at}${"x".repeat(200)}`);
    const created = ["dev/a", "prod/hidden", ...names].map((name) => ({ name, action: "create" }));
    const changes = [...created, { name: "prod/old", action: "delete" }];
    await node.call("ChangeSecrets", { clientRequestToken: token(1), changes });
    // The retry hangs. Otherwise another one could still be on its way when the receiver recovers.
    receiver.respond = () => (receiver.attempts.length === 1 ? 503 : "hang");
    const first = deliver();
    await until("a failed attempt is retried", () => receiver.attempts.length > 1);
    await first[Symbol.asyncDispose]();
    receiver.respond = () => 204;
    await using _second = deliver();
    await addSecret("prod/last");

    const { body, headers } = await receiver.next();
    assert.match(
      body,
      /: user\/administrator changed 251 secrets in prod\/\. Created: 0x+, 249 more\./,
    );
    assert.match(body, /Scheduled for deletion: old\."/);
    assert.doesNotMatch(body, /hidden|dev\//);
    assert.equal(headers["webhook-id"], receiver.attempts[0]?.headers["webhook-id"]);
    assert.match((await receiver.next()).body, /: user\/administrator created last in prod\/\."/);
    const value = { secretString: "new", clientRequestToken: token(3) };
    await node.call("PutSecretValue", { secretId: "prod/last", ...value });
    const changed = (await receiver.next()).body;
    assert.match(changed, /: user\/administrator changed last in prod\/\."/);
    assert.ok(!changed.includes(token(3)));
    await until(
      "the other webhook has each event",
      () => new Set(other.seen().filter((each) => each.includes("prod/"))).size === 254,
    );
  });
});
