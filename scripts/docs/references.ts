// References rendered from the tables that the server itself runs on.
import { status } from "@grpc/grpc-js";
import { globalKeyReaders } from "../../src/core/access/context-keys.ts";
import { operatorNames } from "../../src/core/access/policy-condition.ts";
import {
  keysOfSecret,
  secretActions,
  kmsReaders,
  roleKeyReaders,
  secretTagReaders,
} from "../../src/core/access/secret-actions.ts";
import { NodeMetrics } from "../../src/core/observability/node-metrics.ts";
import { limitsSection } from "../../src/node/config/sections.ts";
import { addNodeMetrics, type MeasuredNode } from "../../src/node/metrics.ts";
import { webhookMetrics, type WebhookDelivery } from "../../src/features/webhooks/delivery.ts";
import { leaseMetrics } from "../../src/features/leases/handlers.ts";
import type { Leases } from "../../src/features/leases/leases.ts";
import { wireStatus } from "../../src/core/api/wire-status.ts";
import { callNames, operations, policyActions } from "../../src/contract/operations.ts";
import { defaultRequestRates } from "../../src/core/services/rate-limits.ts";
import { storedState, type StateRow } from "../../src/contract/stored-state.ts";
import { hazard, hazardTable, type HazardCode } from "../../src/contract/hazards.ts";
import { code, table } from "./pages.ts";
import { jobMetrics } from "../../src/node/job-metrics.ts";
import { rotationMetrics } from "../../src/features/rotation/operations/rotation-counts.ts";
import {
  regionMetrics,
  type MeasuredLinks,
} from "../../src/features/replication/monitoring/link-metrics.ts";
import { shippingMetrics } from "../../src/features/audit-shipping/health.ts";
import { backupMetrics, type BackupStatusDeps } from "../../src/features/backups/backup-status.ts";

export function errorReference(): string {
  const rows = Object.entries(wireStatus)
    .sort(([one], [other]) => (one < other ? -1 : 1))
    .map(([name, { grpc, http, awsType }]) => [code(name), status[grpc], String(http), awsType]);
  return table(["Code", "gRPC status", "HTTP", "AWS exception"], rows);
}

export function actionReference(): string {
  const rows = ["secretsmanager", "kms", "sts", "holdfast"].flatMap((service) =>
    (["resource", "nothing"] as const).flatMap((kind) => {
      const actions = policyActions
        .filter(({ action, about }) => action.startsWith(`${service}:`) && about === kind)
        .map(({ action }) => action.slice(service.length + 1));
      const resource = kind === "resource" ? "ARN" : code("*");
      return actions.length === 0 ? [] : [[code(`${service}:`), resource, list(actions.sort())]];
    }),
  );
  return table(["Prefix", "Resource", "Actions"], rows);
}

export function conditionKeyReference(): string {
  const tagKeys = ["aws:RequestTag", "aws:ResourceTag", "aws:TagKeys"];
  const common: readonly string[] = keysOfSecret;
  const ofActions = Object.entries(secretActions).flatMap(([name, { keys }]) => {
    const hasCommon = common.every((key) => keys.some((each) => each === key));
    const own = keys.filter((key) => !hasCommon || !common.includes(key));
    return own.length === 0 ? [] : [[code(name), keyList(own)]];
  });
  const keys = table(
    ["Actions", "Keys"],
    [
      ["All", keyList([...Object.keys(globalKeyReaders), "aws:PrincipalTag"])],
      ["All on an existing secret", keyList(common)],
      ...ofActions,
      [
        code("kms:*"),
        keyList([...tagKeys, ...Object.keys(kmsReaders), "kms:EncryptionContext:NAME"]),
      ],
      [code("sts:*"), keyList([...tagKeys, ...Object.keys(roleKeyReaders)])],
      [code("holdfast:*"), keyList([...new Set([...tagKeys, ...common])])],
    ],
  );
  return `${keys}\n\nOperators: ${list(operatorNames)}.`;
}

export function metricReference(): string {
  const metrics = new NodeMetrics();
  // The node is only consulted when the metrics are scraped.
  addNodeMetrics(metrics, {} as MeasuredNode);
  const ofFeatures = [
    rotationMetrics({ counts: undefined }),
    regionMetrics({} as MeasuredLinks),
    shippingMetrics(() => []),
  ];
  for (const figure of ofFeatures.flat()) metrics.add(figure);
  for (const figure of webhookMetrics({} as WebhookDelivery)) metrics.add(figure);
  for (const figure of leaseMetrics({} as Leases)) metrics.add(figure);
  for (const figure of jobMetrics([])) metrics.add(figure);
  for (const figure of backupMetrics({} as BackupStatusDeps)) metrics.add(figure);
  const rows = metrics
    .definitions()
    .sort((one, other) => (one.name < other.name ? -1 : 1))
    .map(({ name, labelNames, type, help }) => {
      const labels = labelNames.length === 0 ? "" : `{${labelNames.join(",")}}`;
      return [code(`${name}${labels}`), type, help];
    });
  return table(["Metric", "Type", "Description"], rows);
}

const scopes: Readonly<Record<StateRow["scope"], string>> = {
  secret: "With the secret",
  identities: "With shared identities",
  copied: "Regional, with a copy",
  regional: "Regional",
};

export function stateReference(): string {
  const rows = Object.values(storedState).map((row) => [
    row.title,
    scopes[row.scope],
    row.failover,
    row.failback,
    row.restore,
    row.emptyRegion,
  ]);
  const events = ["Failover", "Failback", "Restore", "Rebuilt empty"];
  return table(["State", "Replicated", ...events], rows);
}

export function rateReference(): string {
  const rows = Object.entries(defaultRequestRates).map(([group, rate]) => {
    const counted = callNames.filter((name) => operations[name].rate === group);
    return [code(group), String(rate), counted.join(", ")];
  });
  return table([code("requestsPerSecond"), "Default", "Operations"], rows);
}

export function limitReference(section: "connections" | "quotas" | "failedSignIns"): string {
  const defaults: Readonly<Record<string, number>> = limitsSection.parse({})[section];
  const rows = Object.entries(limitsSection.shape[section].unwrap().shape).map(
    ([key, { description = "" }]) => [code(key), String(defaults[key]), description],
  );
  return table([code(section), "Default", "Description"], rows);
}

function keyList(keys: readonly string[]): string {
  const takesTag = (key: string): boolean => key in secretTagReaders || key === "aws:PrincipalTag";
  return list(keys.map((key) => (takesTag(key) ? `${key}/KEY` : key)));
}

function list(names: readonly string[]): string {
  return names.map(code).join(", ");
}

export function hazardReference(): string {
  const rows = Object.entries(hazardTable).map(([name, { example }]) => {
    const { message, remedy } = hazard(name as HazardCode, example);
    return [code(name), message, remedy].map((cell) =>
      cell.replaceAll(/"(holdfast .*?)"/g, "`$1`"),
    );
  });
  return table(["Code", "Example", "The safe way"], rows);
}
