// Finds the keys whose state in a standby contradicts their state in the managing region, for
// `region readiness`.
import { mayDo } from "../../core/keys/key-states.ts";
import { defaultKeyAlias } from "../../core/keys/keyring-record.ts";
import { allOf } from "../../core/services/all-records.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import type { KeyReport } from "../../core/services/extensions.ts";
import { decidesHere } from "../../core/services/regions/identity-home.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { Key } from "../../generated/record-types.ts";
import { otherRegions } from "./regions.ts";

export interface StateDifferences {
  /** The keys that the standby will destroy, although this region keeps them. */
  readonly doomed: readonly Key[];
  /** The keys that the standby can use, although they are disabled here. */
  readonly enabled: readonly Key[];
}

/** Lists the keys whose state this region decides for the standby. */
export async function listManagedKeys(deps: ServiceDeps, standby: string): Promise<readonly Key[]> {
  const { records } = deps.access.known;
  const isManager = decidesHere(records, deps.identity.region);
  if (!isManager || !otherRegions(deps, records).includes(standby)) return [];
  return (await allOf(deps.group.view, recordTables.key))
    .map(([key]) => key)
    .filter(({ state, aliases }) => state !== "Destroyed" && !aliases.includes(defaultKeyAlias));
}

export function compareStates(
  keys: readonly Key[],
  reports: ReadonlyMap<string, KeyReport> | undefined,
): StateDifferences {
  const stateThere = ({ id }: Key) => reports?.get(id)?.state;
  return {
    doomed: keys.filter((key) => mayDo(key, "change") && stateThere(key) === "PendingDeletion"),
    enabled: keys.filter((key) => !mayDo(key, "use") && stateThere(key) === "Enabled"),
  };
}
