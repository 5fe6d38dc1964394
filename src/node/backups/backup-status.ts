// Scheduled backups as every node reports them, in its status and its metrics: from the replicated
// record that the leader writes, and from the node's own configuration.
import type { Clock } from "../../base/clock.ts";
import { epochMs } from "../../base/ids.ts";
import type { BackupStatus } from "../../generated/public-contract.ts";
import type { BackupSchedule } from "../../generated/record-types.ts";
import type { StateView } from "../../machine/state-view.ts";
import type { Figure } from "../../observability/node-metrics.ts";
import { readRecord, recordTables } from "../../storage/codecs/record-table.ts";
import { isOnHold } from "../../services/recovery-hold.ts";
import { durationMs } from "../config/backup-section.ts";
import type { Configuration } from "../config/config.ts";

export const scheduleId = "schedule";

export interface BackupStatusDeps {
  readonly configuration: Pick<Configuration, "clusterId" | "backup">;
  readonly node: { readonly view: Pick<StateView, "record"> };
  readonly clock: Pick<Clock, "now">;
}

/** This cluster's own progress: the backups of the cluster it was restored from do not count. */
export function scheduleOf(view: Pick<StateView, "record">, clusterId: string): BackupSchedule {
  const stored = readRecord(view, recordTables.backupSchedule, scheduleId);
  return stored?.clusterId === clusterId ? stored : { clusterId, sequence: 0 };
}

/** Nothing when this node has no `backup` section and the cluster has never attempted a backup. */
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

export function backupFigures(deps: BackupStatusDeps): readonly Figure[] {
  const gauge = (name: string, help: string, read: () => number | undefined): Figure => ({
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
    gauge("holdfast_on_hold", "Whether a restored or forced cluster waits to be resumed.", () =>
      Number(isOnHold(deps.node.view)),
    ),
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
