// The tables that only this feature reads and writes.
import { recordTable } from "../../core/storage/codecs/record-table.ts";

export const leaseTables = {
  lease: recordTable("journal-lease", "Lease", "leases", (lease) => ({
    ...lease,
    sealedLogin: undefined,
    state: "exposed",
  })),
  leaseRevocation: recordTable("journal-lease-revocation", "LeaseRevocation", "leases", "keep"),
  leaseStatus: recordTable("journal-lease-status", "LeaseStatus", "leases", "keep"),
};
