// The tables that only this feature reads and writes.
import { recordTable } from "../../core/storage/codecs/record-table.ts";

export const backupTables = {
  backupSchedule: recordTable("backup-schedule", "BackupSchedule", "backups", "keep"),
};
