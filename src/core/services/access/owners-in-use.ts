// Records the first use of the grant level `own` or of a service token. A linked region on 0.9.0
// reads this record, to refuse a follower that would give an owner no access at all, and would
// treat a service token as an ordinary user.
import { recordTables } from "../../storage/codecs/record-tables.ts";
import type { PlannedRecords } from "../change-records.ts";

const recordId = "owners-in-use";

export function noteOwnersInUse(records: PlannedRecords, at: number): void {
  const { firstStart } = recordTables;
  if (records.get(firstStart, recordId) === undefined) records.put(firstStart, recordId, { at });
}
