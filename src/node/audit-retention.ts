// Keeps a node's audit log within its limits: before the node starts, and while it runs.
import { existsSync } from "node:fs";
import type { AuditTrail } from "../core/audit/audit-trail.ts";
import { TrailRetention } from "../core/audit/trail-retention.ts";
import { trailFolderAt } from "../core/audit/trail-writer.ts";
import type { Log } from "../core/observability/log.ts";
import { BackgroundJob, type JobDeps } from "../core/services/background-job.ts";
import { diskSizeAt, spaceLimitsFor } from "../core/storage/disk-space.ts";
import type { Configuration } from "./config/config.ts";

interface Deps {
  readonly configuration: Configuration;
  readonly log: Log;
}

const mebibyte = 1_048_576;
/** Other writers fill the disk too, so the limits are not only applied when a file is full. */
const intervalMs = 5_000;

export function auditDirectory({ audit, dataDir }: Configuration): string {
  return audit.directory ?? `${dataDir}-audit`;
}

export function createRetention({ configuration, log }: Deps): TrailRetention {
  const { audit, disk, nodeId } = configuration;
  const directory = auditDirectory(configuration);
  const wanted = { reserveBytes: 0, lowBytes: disk.lowSpaceMiB * mebibyte };
  return new TrailRetention({
    folder: trailFolderAt(directory),
    nodeId,
    limits: { fileBytes: audit.fileMiB * mebibyte, keptBytes: audit.keptMiB * mebibyte },
    measureDisk: async () => {
      const { freeBytes, totalBytes } = await diskSizeAt(directory);
      return { freeBytes, lowBytes: spaceLimitsFor(totalBytes, wanted).lowBytes };
    },
    onRemoved: (files) => {
      log.notice("Deleted the oldest audit files, to stay within audit.keptMiB and the disk", {
        reason: `${files.length} files, up to ${String(files.at(-1))}`,
      });
    },
  });
}

/** Ignores errors of the file system, because opening the log reports them later. */
export async function makeRoomToStart(deps: Deps): Promise<void> {
  const { configuration } = deps;
  if (!configuration.audit.enabled || !existsSync(auditDirectory(configuration))) return;
  try {
    await createRetention(deps).makeRoomToStart();
  } catch (error) {
    if (!isSystemError(error)) throw error;
  }
}

/** Call it while the features start, so that every destination is known before the first round. */
export function startRetentionJob(
  deps: JobDeps,
  { trail, retention }: { readonly trail: AuditTrail; readonly retention: TrailRetention },
): BackgroundJob {
  const job = new BackgroundJob(deps, {
    name: "audit-retention",
    round: () => retention.apply(trail).then(() => intervalMs),
    firstMs: 0,
    retryMs: intervalMs,
  });
  trail.onNewFile(() => {
    job.wake(0);
  });
  return job;
}

function isSystemError(error: unknown): boolean {
  return error instanceof Error && "syscall" in error;
}
