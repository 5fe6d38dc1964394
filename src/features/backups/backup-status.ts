// Scheduled backups as every node reports them, in its status and its metrics: from the replicated
// record that the leader writes, and from the node's own configuration.
import type { BackupSchedule } from "../../generated/record-types.ts";
import { readRecord } from "../../core/storage/codecs/record-table.ts";
import { durationMs } from "../../base/time-text.ts";
import type { Clock } from "../../base/clock.ts";
import { epochMs } from "../../base/ids.ts";
import type { BackupStatus } from "../../generated/public-contract.ts";
import type { StateView } from "../../core/machine/state-view.ts";
import type { Metric } from "../../core/observability/node-metrics.ts";
import { backupTables } from "./tables.ts";
import type { BackupSettings } from "./settings.ts";
import { type Scan, type Condition, isoTime } from "../../core/services/conditions.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

export const scheduleId = "schedule";

export interface BackupStatusDeps {
  readonly configuration: {
    readonly clusterId: string;
    readonly backup?: BackupSettings | undefined;
  };
  readonly node: { readonly view: Pick<StateView, "record"> };
  readonly clock: Pick<Clock, "now">;
}

/** This cluster's own progress: the backups of the cluster it was restored from do not count. */
export function scheduleOf(view: Pick<StateView, "record">, clusterId: string): BackupSchedule {
  const stored = readRecord(view, backupTables.backupSchedule, scheduleId);
  return stored?.clusterId === clusterId ? stored : { clusterId, sequence: 0 };
}

/** Undefined if this node has no `backup` section and the cluster has never attempted a backup. */
export function backupStatusOf(deps: BackupStatusDeps): BackupStatus | undefined {
  const { clusterId, backup } = deps.configuration;
  const { verified, failure } = scheduleOf(deps.node.view, clusterId);
  if ((backup ?? verified ?? failure) === undefined) return undefined;
  return {
    ...(backup && { destination: backup.to, intervalSeconds: durationMs(backup.every) / 1_000 }),
    ...(verified && {
      lastVerifiedAt: epochMs(verified.createdAt),
      ageSeconds: Math.max(0, Math.floor((deps.clock.now() - verified.createdAt) / 1_000)),
      location: verified.location,
      sizeBytes: verified.sizeBytes,
    }),
    failing: (failure?.consecutive ?? 0) > 0,
    ...(failure && { lastFailureAt: epochMs(failure.at), lastFailure: failure.message }),
  };
}

export function backupMetrics(deps: BackupStatusDeps): readonly Metric[] {
  const gauge = (name: string, help: string, read: () => number | undefined): Metric => ({
    name,
    help,
    kind: "gauge",
    read: () => [read()].flatMap((value) => (value === undefined ? [] : [[{}, value] as const])),
  });
  const ofStatus = (pick: (status: BackupStatus) => number | undefined) => () => {
    const status = backupStatusOf(deps);
    return status && pick(status);
  };
  return [
    gauge(
      "holdfast_backup_age_seconds",
      "The age of the last verified scheduled backup; +Inf while there is none.",
      ofStatus(({ ageSeconds }) => ageSeconds ?? Infinity),
    ),
    gauge(
      "holdfast_backup_interval_seconds",
      "The configured interval between backups.",
      ofStatus(({ intervalSeconds }) => intervalSeconds),
    ),
    gauge(
      "holdfast_backup_failing",
      "Whether the last attempt at a scheduled backup failed.",
      ofStatus(({ failing }) => Number(failing)),
    ),
    gauge(
      "holdfast_backup_last_failure_at_seconds",
      "When a scheduled backup last failed; 0 if none has.",
      ofStatus(({ lastFailureAt = 0 }) => lastFailureAt / 1_000),
    ),
  ];
}

export function failedBackup({ view, now, clusterId }: Scan): readonly Condition[] {
  const schedule = readRecord(view, backupTables.backupSchedule, scheduleId);
  if (schedule?.clusterId !== clusterId || (schedule.failure?.consecutive ?? 0) === 0) return [];
  const lastVerifiedAt = schedule.verified ? isoTime(schedule.verified.createdAt) : null;
  const summary = `A scheduled backup failed. Last verified backup: ${lastVerifiedAt ?? "none"}. ${quotedCommand("status")} has the cause.`;
  const key = `${clusterId} ${lastVerifiedAt}`;
  return [{ type: "backup.failed", key, at: now, summary, detail: { lastVerifiedAt } }];
}
