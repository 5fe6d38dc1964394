// The tables that only this feature reads and writes.
import { recordTable } from "../../core/storage/codecs/record-table.ts";

export const webhookTables = {
  webhookProgress: recordTable("journal-webhook-progress", "WebhookProgress", "webhooks", "keep"),
  webhookConditions: recordTable(
    "journal-webhook-conditions",
    "AnnouncedConditions",
    "webhooks",
    "keep",
  ),
  expiringCertificates: recordTable(
    "journal-expiring-certificates",
    "ExpiringCertificates",
    "cluster",
    "drop",
  ),
};
