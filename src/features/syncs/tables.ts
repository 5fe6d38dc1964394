// The table that only this feature reads and writes. The syncs themselves are in the core's tables.
import type { StateView } from "../../core/machine/state-view.ts";
import { readRecord, recordTable } from "../../core/storage/codecs/record-table.ts";
import type { Sync, SyncStatus } from "../../generated/record-types.ts";

export const syncTables = {
  // A journal's changes leave the cache of environments valid.
  syncStatus: recordTable("journal-sync-status", "SyncStatus", "syncStates", "drop"),
};

export const noStatus: SyncStatus = {
  copies: [],
  repaired: [],
  notes: [],
  kept: [],
  missing: [],
  vanished: [],
};

export function readStatus(view: Pick<StateView, "record">, { id }: Sync): SyncStatus {
  return readRecord(view, syncTables.syncStatus, id) ?? noStatus;
}
