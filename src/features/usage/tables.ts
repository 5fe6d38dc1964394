// The tables that only this feature reads and writes.
import { recordTable } from "../../core/storage/codecs/record-table.ts";

export const usageTables = {
  usageCalls: recordTable("usage-calls", "UsageMonth", "usage", "keep"),
  usageSecrets: recordTable("usage-secrets", "UsageMonth", "usage", "keep"),
};
