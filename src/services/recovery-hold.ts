// A restored or forced cluster starts on hold, because the original may still be running and its
// state may be out of date. It serves requests, but does nothing that reaches outside it or cannot
// be undone: no rotation, purge, key maintenance, scheduled backup or contact with other regions.
import { refuseCall } from "../contract/errors/errors.ts";
import { epochMs, type EpochMs } from "../base/ids.ts";
import type { StateView } from "../machine/state-view.ts";
import { recordTables, readRecord } from "../storage/codecs/record-table.ts";
import { holdPlace } from "../storage/new-cluster.ts";

type RecordView = Pick<StateView, "record">;

interface ClusterHold {
  readonly reason: string;
  readonly formerClusterId: string;
  readonly since: EpochMs;
  readonly backupCreatedAt?: EpochMs;
}

export function isOnHold(view: RecordView): boolean {
  return view.record(holdPlace) !== undefined;
}

/** Throws `cluster_on_hold`. */
export function requireNotOnHold(view: RecordView): void {
  if (isOnHold(view)) throw refuseCall("cluster_on_hold", {});
}

/** The hold as callers see it. */
export function holdOf(view: RecordView): ClusterHold | undefined {
  const hold = readRecord(view, recordTables.recoveryHold, holdPlace.id);
  if (hold === undefined) return undefined;
  const { reason, formerClusterId, since, backupCreatedAt } = hold;
  return {
    reason,
    formerClusterId,
    since: epochMs(since),
    ...(backupCreatedAt === undefined ? {} : { backupCreatedAt: epochMs(backupCreatedAt) }),
  };
}
