// The metrics of the background jobs.
import type { Metric } from "../core/observability/node-metrics.ts";
import type { BackgroundJob } from "../core/services/background-job.ts";

export function jobMetrics(jobs: readonly BackgroundJob[]): readonly Metric[] {
  const outcomes = [
    [
      "success",
      "lastSuccessAt",
      "When a round of a background job last succeeded on this node; 0 if none has.",
    ],
    [
      "failure",
      "lastFailureAt",
      "When a round of a background job last failed on this node; 0 if none has.",
    ],
  ] as const;
  return outcomes.map(([outcome, field, help]) => ({
    name: `holdfast_job_last_${outcome}_at_seconds`,
    help,
    kind: "gauge",
    // Prometheus sets a label "job" itself.
    labels: ["name"],
    read: () =>
      jobs.map(({ status }) => [{ name: status.name }, (status[field] ?? 0) / 1_000] as const),
  }));
}
