// The other regions that hold the same keys, and whether this region may create versions for them.
import type { PlannedRecords } from "../../core/services/change-records.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import type { KeyReport } from "../../core/services/extensions.ts";
import { decidingRegion } from "../../core/services/regions/identity-home.ts";
import type { RecordReader } from "../../core/storage/codecs/record-table.ts";
import { identityHomeId, recordTables } from "../../core/storage/codecs/record-tables.ts";

const { firstStart, identityHome, region: knownRegions } = recordTables;
/** The table of one-time events replicates, and only the presence of this record matters. */
const inUseId = "keys-in-use";

export function areKeysInUse(records: RecordReader): boolean {
  return records.get(firstStart, inUseId) !== undefined;
}

/** Every region writes the same record, so that none has to replace another's. */
export function noteKeysInUse(records: PlannedRecords): void {
  if (!areKeysInUse(records)) records.put(firstStart, inUseId, { at: 0 });
}

export function managingRegion({ identity }: ServiceDeps, records: RecordReader): string {
  const home = records.get(identityHome, identityHomeId);
  return home === undefined ? identity.region : decidingRegion(home);
}

/** Leaves out a region that was stolen or rebuilt empty, until it follows again. */
export function otherRegions({ identity }: ServiceDeps, records: RecordReader): readonly string[] {
  const { regions = [] } = records.get(identityHome, identityHomeId) ?? {};
  return regions.filter(
    (each) => each !== identity.region && records.get(knownRegions, each)?.rebuilt !== true,
  );
}

/** Has the reports of each region by key ID, or undefined for a region that did not respond. */
export type Reports = ReadonlyMap<string, ReadonlyMap<string, KeyReport> | undefined>;

export async function askOtherRegions(
  deps: ServiceDeps,
  keyIds: readonly string[],
): Promise<Reports> {
  const ask = deps.extensions.otherRegions?.askAboutKeys;
  const asked = otherRegions(deps, deps.access.known.records).map(
    async (region) => [region, await ask?.(region, keyIds)] as const,
  );
  return new Map(await Promise.all(asked));
}

/**
 * Returns the regions that have not reported the version. One that destroyed the key needs none.
 */
export function regionsLacking(reports: Reports, keyId: string, versionId: string): string[] {
  return [...reports].flatMap(([region, byKey]) => {
    const { state, versionIds = [] } = byKey?.get(keyId) ?? {};
    return state === "Destroyed" || versionIds.includes(versionId) ? [] : region;
  });
}
