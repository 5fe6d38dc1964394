// Webhooks: the leader sends the changes of secrets, and every feature's conditions.
import { type NodeParts, defineFeature } from "../../core/feature/feature.ts";
import type { ExpiringCertificates } from "../../generated/record-types.ts";
import { environments } from "../environments/feature.ts";
import { grants } from "../grants/feature.ts";
import { rotation } from "../rotation/feature.ts";
import { replication } from "../replication/feature.ts";
import { webhookRequirements } from "./requirements.ts";
import { webhookTables } from "./tables.ts";
import { findActionEvents } from "./action-events.ts";
import { findStoredExpiries } from "./expiries.ts";
import { WebhookDelivery, webhookMetrics } from "./delivery.ts";
import { webhookHandlers, webhookChecks } from "./handlers.ts";
import { jobCall } from "../../core/services/background-job.ts";
import { findSilenced } from "./followed-folders.ts";

interface Node extends NodeParts {
  readonly certificates: { expiring(): ExpiringCertificates };
  readonly consoleSettings: { readonly enabled: boolean; readonly url: string };
}

export const webhooks = defineFeature({
  name: "webhooks",
  dependents: {},
  needs: [environments, grants, rotation, replication],
  calls: ["conditions", "expiries"],
  requirements: webhookRequirements,
  tables: webhookTables,
  start(node: Node) {
    const {
      configuration: { nodeId, clusterId },
      consoleSettings,
    } = node;
    const delivery = new WebhookDelivery({
      ...node,
      nodeId,
      clusterId,
      consoleUrl: consoleSettings.enabled ? consoleSettings.url : undefined,
      wire: node.providedBy(replication).wire,
      memberReports: () => node.health.reports(jobCall(node)),
      expiringCertificates: () => node.certificates.expiring(),
    });
    return {
      handlers: webhookHandlers,
      checks: webhookChecks,
      hooks: { conditions: [findActionEvents], expiries: [findStoredExpiries], findSilenced },
      metrics: webhookMetrics(delivery),
      beforeStop: () => delivery.close(),
    };
  },
});
