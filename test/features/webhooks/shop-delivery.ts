// Runs the delivery of webhooks on a shop, at a fast pace.
import assert from "node:assert/strict";
import { later, systemClock } from "../../../src/base/clock.ts";
import { nodeId } from "../../../src/base/ids.ts";
import { Dispatcher } from "../../../src/core/services/dispatch/dispatcher.ts";
import { WebhookDelivery } from "../../../src/features/webhooks/delivery.ts";
import { webhookHandlers } from "../../../src/features/webhooks/handlers.ts";
import type { Shop } from "../environments/shop.ts";

export function deliver({ parts }: Pick<Shop, "parts">, errors: unknown[]): WebhookDelivery {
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
      memberReports: async () => new Map(),
      expiringCertificates: () => ({}),
      onJobError: note,
    },
    { tickMs: 12, scanMs: 12, retry: { firstMs: 4, mostMs: 20 } },
  );
}
