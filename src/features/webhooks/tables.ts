// The table that only this feature reads and writes.
import { recordTable } from "../../core/storage/codecs/record-table.ts";

export const webhookTables = {
  expiringCertificates: recordTable(
    "journal-expiring-certificates",
    "ExpiringCertificates",
    "cluster",
    "drop",
  ),
};
