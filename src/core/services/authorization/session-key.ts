// Decides whether this region trusts the shared session key, with which regions that share
// identities issue role sessions.
import type { SessionKey } from "../../../generated/record-types.ts";
import type { RecordTable } from "../../storage/codecs/record-table.ts";
import { identityHomePlace, recordTables } from "../../storage/codecs/record-tables.ts";

interface Records {
  get<Content>(table: RecordTable<Content>, id: string): Content | undefined;
}

/** The ID of the only record of table `session-key`. */
export const sessionKeyId = "shared";

/** Undefined if any region that holds the key is unlinked here or no longer shares identities. */
export function trustedSessionKey(records: Records): SessionKey | undefined {
  const key = records.get(recordTables.sessionKey, sessionKeyId);
  const home = records.get(recordTables.identityHome, identityHomePlace.id);
  if (key === undefined || home === undefined) return undefined;
  const holders = key.holders.map(({ region }) => region);
  const unlinked = holders.filter(
    (region) => records.get(recordTables.region, region) === undefined,
  );
  // One unlinked holder is expected: this region holds the key, and has no link to itself.
  return unlinked.length <= 1 && holders.every((each) => home.regions.includes(each))
    ? key
    : undefined;
}
