// When a region trusts the key with which regions that share identities issue role sessions.
import type { SessionKey } from "../../generated/record-types.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import type { PlannedRecords } from "../change-records.ts";
import { identityHomeId } from "../identity-home.ts";

/** The ID of the only record of table `session-key`. */
export const sessionKeyId = "shared";

/** Undefined once any region that has the key is forgotten here, or no longer shares identities. */
export function trustedSessionKey(records: Pick<PlannedRecords, "get">): SessionKey | undefined {
  const key = records.get(recordTables.sessionKey, sessionKeyId);
  const home = records.get(recordTables.identityHome, identityHomeId);
  if (key === undefined || home === undefined) return undefined;
  const holders = key.holders.map(({ region }) => region);
  const unlinked = holders.filter(
    (region) => records.get(recordTables.region, region) === undefined,
  );
  // This region is a holder too, and has no link to itself.
  return unlinked.length <= 1 && holders.every((each) => home.regions.includes(each))
    ? key
    : undefined;
}
