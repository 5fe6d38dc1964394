// Keeps the grant level `own` and service tokens away from regions that do not support them.
//
// Both replicate with the identities. A region below feature level 18 would give an owner no access
// at all, and would treat a service token as an ordinary user, who may assume roles. Their first
// use therefore needs that level in every region with these identities. It also leaves a record,
// which keeps an older region from joining later.
import type { RecordReader } from "../../storage/codecs/record-table.ts";
import { recordTables } from "../../storage/codecs/record-tables.ts";
import type { PlannedRecords } from "../change-records.ts";

const recordId = "owners-in-use";

export function areOwnersInUse(records: RecordReader): boolean {
  return records.get(recordTables.firstStart, recordId) !== undefined;
}

export function noteOwnersInUse(records: PlannedRecords, at: number): void {
  if (!areOwnersInUse(records)) records.put(recordTables.firstStart, recordId, { at });
}
