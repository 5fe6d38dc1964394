// How far the collector and the archive are behind: the health check, and the metrics.
import type { Checks } from "../../core/services/extensions.ts";
import { ofMembers } from "../../core/health/member-reports.ts";
import { type ShippingStatus, type Problem, warningOf } from "../../contract/health/finding.ts";
import { spannedSites } from "../../contract/health/sites.ts";
import type { Metric } from "../../core/observability/node-metrics.ts";
import { gauge } from "../../core/observability/metric-kinds.ts";

export const shippingChecks: Checks<"audit-shipping"> = async ({ deps, reports }) => {
  const spansSites = spannedSites(deps.membership.members().members).length > 0;
  const lags = ofMembers(reports, ({ auditShipping }) => {
    if (auditShipping.length === 0 && spansSites) return unshipped;
    // A loss cannot be repaired, so it must not hide behind the lag that caused it.
    return auditShipping.flatMap((each) => shippingLoss(each) ?? shippingLag(each) ?? []);
  });
  const isShipping = [...reports.values()].some((report) => report?.auditShipping.length);
  const allIsWell = `No audit collector or archive is ${isShipping ? "behind" : "configured"}.`;
  return { "audit-shipping": [lags, allIsWell] };
};

const unshipped = warningOf(
  "The node ships its audit log nowhere, so its records would be lost with its site.",
  "Start it with --audit-archive and a bucket outside that site, or configure a collector.",
);

/** Twice the longest interval of an archive. */
const maxShippingLagSeconds = 600;

function shippingLag(status: ShippingStatus): Problem | undefined {
  if (!status.isFailing && status.lagSeconds < maxShippingLagSeconds) return undefined;
  return warningOf(
    `The audit ${status.destination} ${status.isFailing ? "fails" : "is slow"}, and is ${status.lagRecords} records behind.`,
    "Repair it before they fill the disk or exceed audit.keptMiB. The node's log has the cause.",
  );
}

function shippingLoss(status: ShippingStatus): Problem | undefined {
  if (!status.hasDroppedRecently) return undefined;
  const missed = `The audit ${status.destination} has missed ${status.dropped} records`;
  if (status.isFailing) {
    return warningOf(`${missed}, and still fails.`, "Repair it. The node's log has the cause.");
  }
  return warningOf(
    `${missed}.`,
    "The node's log names them. If they were deleted, enlarge the disk or raise audit.keptMiB. If the collector rejected them, raise its limits.",
  );
}

export function shippingMetrics(shipping: () => readonly ShippingStatus[]): readonly Metric[] {
  return [
    gauge("holdfast_audit_lag_records", "Audit records that wait to be shipped.", {
      labels: ["destination"],
      read: () => shipping().map(({ destination, lagRecords }) => [{ destination }, lagRecords]),
    }),
    gauge(
      "holdfast_audit_lag_seconds",
      "The wait of the oldest unshipped audit record, at most the node's uptime.",
      {
        labels: ["destination"],
        read: () => shipping().map(({ destination, lagSeconds }) => [{ destination }, lagSeconds]),
      },
    ),
  ];
}
