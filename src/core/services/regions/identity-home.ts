// Which region accepts changes to shared principals, policies and keys. A follower rejects them,
// because the next batch from the source would overwrite them.
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { IdentityHome } from "../../../generated/record-types.ts";
import type { PlannedRecords } from "../change-records.ts";
import { recordTables, identityHomeId } from "../../storage/codecs/record-tables.ts";

/**
 * Reads through the change's own plan, so the change fails if another region takes over meanwhile.
 * Throws `identities_elsewhere`.
 */
export function requireDecidesHere(records: Pick<PlannedRecords, "get">, region: string): void {
  const home = records.get(recordTables.identityHome, identityHomeId);
  const decides = home === undefined ? region : decidingRegion(home);
  if (decides !== region) throw refuseCall("identities_elsewhere", { region: decides });
}

export function decidesHere(records: Pick<PlannedRecords, "get">, region: string): boolean {
  const home = records.get(recordTables.identityHome, identityHomeId);
  return home === undefined || decidingRegion(home) === region;
}

/** During a handover this is the successor, so no region accepts changes. */
export function decidingRegion({ region, givenTo }: IdentityHome): string {
  return givenTo ?? region;
}

/** The cluster that last sent identities. In `heardFrom`, their format follows the cluster ID. */
export function sourceCluster({ heardFrom }: IdentityHome): string {
  return heardFrom.split(" ")[0] ?? "";
}

/**
 * Makes a follower receive every record again, and drop those that only it has. The source sends
 * only its own changes since the cursor, so it would otherwise never overwrite a local write.
 */
export function resetIdentityCursor(records: PlannedRecords): void {
  const home = records.get(recordTables.identityHome, identityHomeId);
  if (home === undefined || home.digest.length === 0) return;
  records.put(recordTables.identityHome, identityHomeId, {
    ...home,
    revision: 0,
    digest: new Uint8Array(),
  });
}
