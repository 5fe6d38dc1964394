// The tables that only this feature reads and writes.
import { recordTable } from "../../core/storage/codecs/record-table.ts";

export const replicationTables = {
  readinessReport: recordTable("region-readiness", "ReadinessReport", "cluster", "drop"),
  "region-announcement": recordTable(
    "region-announcement",
    "RegionAnnouncement",
    "cluster",
    "keep",
  ),
  // It names its secret by a keyed digest.
  lostRestriction: recordTable("lost-restriction", "LostRestriction", "orphans", "drop"),
  // The region generates it again when it first needs it.
  "region-identity": recordTable("region-identity", "RegionIdentity", "cluster", "drop"),
};
