// Which region decides about principals, policies and keys, where several have them alike. A region
// that follows another refuses to change them: its copy would be replaced with the next word.
import { refuseCall } from "../contract/errors/errors.ts";
import type { IdentityHome } from "../generated/record-types.ts";
import { recordTables } from "../storage/codecs/record-table.ts";
import type { PlannedRecords } from "./change-records.ts";

/** The id of the one record in its table. */
export const identityHomeId = "own";

/**
 * Read by the plan of the change itself, which is not carried out when another region has taken
 * over meanwhile. Throws `identities_elsewhere`.
 */
export function requireDecidesHere(records: Pick<PlannedRecords, "get">, region: string): void {
  const home = records.get(recordTables.identityHome, identityHomeId);
  const decides = home === undefined ? region : decidingRegion(home);
  if (decides !== region) throw refuseCall("identities_elsewhere", { region: decides });
}

/** While identities move to another region, nobody changes them. */
export function decidingRegion({ region, givenTo }: IdentityHome): string {
  return givenTo ?? region;
}

/** The cluster whose identities were received last; `heardFrom` has their format after it. */
export function heardCluster({ heardFrom }: IdentityHome): string {
  return heardFrom.split(" ")[0] ?? "";
}
