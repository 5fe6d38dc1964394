// The tables that only this feature reads and writes.
import { recordTable } from "../../core/storage/codecs/record-table.ts";

export const grantTables = {
  endedAccess: recordTable("ended-access", "EndedAccess", "followUps", "keep"),
};
