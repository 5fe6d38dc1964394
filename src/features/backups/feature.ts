// Backups of the region: on request, and on a schedule.
import { type NodeParts, defineFeature } from "../../core/feature/feature.ts";
import type { BackupSettings } from "./settings.ts";
import type { RequirementTable } from "../../core/services/requirements.ts";
import { toBackUp, BackupService } from "./create-backup.ts";
import { backupTables } from "./tables.ts";
import { ScheduledBackups } from "./scheduled-backups.ts";
import { notCheckedYet, warningOf } from "../../contract/health/finding.ts";
import { openStore } from "./open-store.ts";
import type { Caller } from "../../core/services/authorization/caller.ts";
import { failedBackup, backupMetrics, backupStatusOf } from "./backup-status.ts";

interface Settings {
  readonly dataDir: string;
  readonly backup?: BackupSettings | undefined;
}

interface Node extends NodeParts<Settings> {
  /** The settings that a restore applies, for the backup's header. */
  readonly regionSettings: string;
}

const requirements: RequirementTable<"CreateBackup"> = { CreateBackup: () => [toBackUp] };

const unread = notCheckedYet("the leader has not finished reading the newest backup");
const outdated = warningOf(
  "The newest backup opens only with the previous unseal key.",
  "Keep that key. The leader is taking another backup.",
);

export const backups = defineFeature({
  name: "backups",
  dependents: {},
  requirements,
  tables: backupTables,
  start(node: Node) {
    const { configuration, raft, clock } = node;
    const { clusterId, region, nodeId, dataDir, backup: settings } = configuration;
    const identity = { clusterId, region, nodeId };
    const shared = {
      group: raft,
      identity,
      settings: node.regionSettings,
      openSnapshot: () => raft.openSnapshot(),
      clock,
      onCorruption: node.onFatal,
    };
    const onRequest = new BackupService({ ...shared, authorize: node.services.authorize });
    // Its own service, so that a caller who reads a backup slowly cannot delay the schedule.
    const own = new BackupService({ ...shared, authorize: () => undefined });
    const schedule =
      settings &&
      new ScheduledBackups({ ...node, identity, dataDir, backups: own, openStore, settings });
    const reported = { configuration, node: raft, clock };
    return {
      streams: { CreateBackup: (caller: Caller) => onRequest.create(caller) },
      hooks: { conditions: [failedBackup] },
      metrics: backupMetrics(reported),
      status() {
        const backup = backupStatusOf(reported);
        return backup ? { backup } : {};
      },
      checks: async () => ({
        backups: [
          [
            schedule?.isUnread ? unread : undefined,
            schedule?.needsPreviousKey ? outdated : undefined,
          ],
          "The newest backup reads back.",
        ] as const,
      }),
      recheck: async () => schedule?.recheck(),
      poll: () => schedule?.poll(),
      close: async () => schedule?.close(),
    };
  },
});
