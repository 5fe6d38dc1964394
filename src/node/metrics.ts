// The metrics that a node reads from its current state at each scrape.
import { createHistogram } from "node:perf_hooks";
import type { RaftNode } from "../core/consensus/runtime/raft-node.ts";
import type { RegionHealth } from "../core/health/region-health.ts";
import type { Metric, NodeMetrics, Sample } from "../core/observability/node-metrics.ts";
import type { KeyringHolder, ServiceDeps } from "../core/services/deps.ts";
import type { NodeAudit } from "./node-audit.ts";
import type { NodeCertificates } from "./certificates/live-certificates.ts";
import { RunningFeatures } from "../core/feature/running-features.ts";
import { gauge, counter, only } from "../core/observability/metric-kinds.ts";
import { isOnHold } from "../core/storage/recovery-hold.ts";

export interface MeasuredNode {
  readonly node: Pick<RaftNode, "view" | "status" | "regionClock" | "membership" | "peerReports">;
  readonly nodeId: string;
  readonly keys: Pick<KeyringHolder, "status">;
  readonly audit: Pick<NodeAudit, "health">;
  readonly features: Pick<RunningFeatures, "fields">;
  readonly certificates: Pick<NodeCertificates, "states">;
  readonly health: RegionHealth;
  readonly services: ServiceDeps;
}

/** Returns a function that stops the sampling. */
export function addNodeMetrics(
  metrics: Pick<NodeMetrics, "add" | "observeLoopLag">,
  parts: MeasuredNode,
): () => void {
  const loopDelay = eventLoopDelay(metrics.observeLoopLag);
  const measured = [
    ...raftMetrics(parts),
    ...memberRoleMetrics(parts),
    ...certificateMetrics(parts),
    gauge(
      "holdfast_health_findings",
      "Findings of the health checks, from the leader and from any node that knows no leader.",
      {
        labels: ["check", "status", "member", "region", "kind"],
        read: () => parts.health.samples(parts.services),
      },
    ),
    loopDelay,
  ];
  for (const metric of measured) metrics.add(metric);
  return loopDelay.stop;
}

const roles = ["leader", "follower", "candidate"] as const;

function raftMetrics({ node, nodeId: self }: MeasuredNode): readonly Metric[] {
  const roleNow = (): string => node.status().role.replace("pre_", "");
  return [
    gauge("holdfast_raft_role", "1 for the node's current Raft role.", {
      labels: ["role"],
      read: () => roles.map((role) => [{ role }, Number(role === roleNow())]),
    }),
    gauge("holdfast_raft_has_leader", "Whether the node knows of a leader.", () =>
      Number(node.status().leader !== undefined),
    ),
    gauge("holdfast_raft_term", "The current Raft term.", () => node.status().term),
    gauge(
      "holdfast_raft_commit_index",
      "The index of the last log entry known to be committed.",
      () => node.status().commitIndex,
    ),
    gauge(
      "holdfast_raft_applied_index",
      "The index of the last applied log entry.",
      () => node.status().applied,
    ),
    gauge("holdfast_member_reachable", "Whether this node has recent contact with a member.", {
      labels: ["member"],
      read: () =>
        node.membership
          .members()
          .members.map(({ nodeId: member }) => [
            { member },
            Number(member === self || node.peerReports().has(member)),
          ]),
    }),
    gauge("holdfast_clock_skew_seconds", "A member's clock minus the majority's time.", {
      labels: ["member"],
      read: () => [...node.regionClock.skews()].map(([member, ms]) => [{ member }, ms / 1_000]),
    }),
  ];
}

function memberRoleMetrics({ node, keys, audit, features }: MeasuredNode): readonly Metric[] {
  return [
    gauge("holdfast_sealed", "Whether the node is sealed and rejects API requests.", () =>
      Number(keys.status().kind === "locked"),
    ),
    gauge("holdfast_on_hold", "Whether a restored or forced cluster waits to be resumed.", () =>
      Number(isOnHold(node.view)),
    ),
    gauge("holdfast_disk_low", "Whether the node's disk is nearly full.", () =>
      Number(node.status().space === "low"),
    ),
    gauge(
      "holdfast_audit_writable",
      "Whether the audit trail is writable; 1 if auditing is off.",
      () => Number(audit.health()?.isWritable ?? true),
    ),
    counter(
      "holdfast_audit_missed_total",
      "Audit records that could not be written to the trail.",
      () => only(audit.health()?.missed ?? 0),
    ),
    counter(
      "holdfast_audit_dropped_total",
      "Audit records that will never reach standard output, the collector or the archive.",
      () =>
        only(
          (features.fields("report").auditShipping ?? []).reduce(
            (sum, { dropped }) => sum + dropped,
            audit.health()?.dropped ?? 0,
          ),
        ),
    ),
  ];
}

function certificateMetrics({ certificates }: MeasuredNode): readonly Metric[] {
  const labels = ["certificate"];
  return [
    gauge("holdfast_certificate_expires_at_seconds", "When the certificate in use expires.", {
      labels,
      read: () =>
        certificates.states().map((each) => [{ certificate: each.use }, each.expiresAt / 1_000]),
    }),
    {
      ...counter("holdfast_certificate_replaced_total", "Certificate reloads that succeeded.", () =>
        certificates.states().map((each) => [{ certificate: each.use }, each.replaced]),
      ),
      labels,
    },
    {
      ...counter(
        "holdfast_certificate_refused_total",
        "Certificate reloads that were rejected.",
        () => certificates.states().map((each) => [{ certificate: each.use }, each.refused]),
      ),
      labels,
    },
  ];
}

// Event loop lag, which delays every request by as much. Reading the metric resets nothing, so any
// number of scrapers see the same values.

/** Sampling more often would be most of an idle node's wake-ups. */
const resolutionMs = 50;
const quantiles = [0.5, 0.99, 0.999, 1] as const;

/** Samples from now until `stop`. `onSample` is given each delay in milliseconds. */
export function eventLoopDelay(
  onSample: (ms: number) => void,
  windowMs = 60_000,
): Metric & { readonly stop: () => void } {
  // Both get every sample, and they are emptied in turn: the older covers one to two windows.
  let [older, newer] = [createHistogram(), createHistogram()];
  let sampledAt = performance.now();
  let swappedAt = sampledAt;
  const timer = setInterval(() => {
    const now = performance.now();
    const lateMs = Math.max(now - sampledAt - resolutionMs, 0);
    sampledAt = now;
    if (now - swappedAt >= windowMs) {
      swappedAt = now;
      older.reset();
      [older, newer] = [newer, older];
    }
    // In microseconds; a histogram takes positive integers only.
    const value = Math.max(Math.round(lateMs * 1_000), 1);
    older.record(value);
    newer.record(value);
    onSample(lateMs);
  }, resolutionMs).unref();
  return {
    stop: () => {
      clearInterval(timer);
    },
    name: "holdfast_event_loop_delay_seconds",
    help: "Event loop lag by quantile, over the last one to two minutes.",
    kind: "gauge",
    labels: ["quantile"],
    read: () =>
      quantiles.map((quantile): Sample => [
        { quantile: String(quantile) },
        older.percentile(quantile * 100) / 1e6,
      ]),
  };
}
