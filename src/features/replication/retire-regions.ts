// A region that was lost permanently leaves only its name. The record of that travels with the
// identities, and each region that has it drops its own link and replicas.
import { refuseCall } from "../../contract/errors/errors.ts";
import type { StateView } from "../../core/machine/state-view.ts";
import { rulesFrom } from "../../core/services/authorization/replication-rules.ts";
import {
  retiredRegions,
  retiredRegionsId,
} from "../../core/services/authorization/retired-regions.ts";
import { sessionKeyId } from "../../core/services/authorization/session-key.ts";
import type { PlannedRecords } from "../../core/services/change-records.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { requireDecidesHere } from "../../core/services/regions/identity-home.ts";
import { keyReplacementId } from "../../core/services/regions/revocation-records.ts";
import type { RecordReader } from "../../core/storage/codecs/record-table.ts";
import { identityHomeId, recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { RetiredRegion } from "../../generated/record-types.ts";
import { withoutRegion } from "./identity-source.ts";
import { putRule, writeStandIn } from "./stored-rules.ts";
import { replicationTables } from "./tables.ts";

const { region: regions, identityHome: homes, keyReplacement: replacements } = recordTables;

/** Retires forgotten regions in the active one. `trusted` are the regions that remain. */
export function retireRegions(
  records: PlannedRecords,
  { group: { view }, identity }: ServiceDeps,
  { lost, trusted }: { readonly lost: readonly string[]; readonly trusted: readonly string[] },
): void {
  for (const region of lost) {
    const retired = { region, rules: rulesFrom(view, region), isDisabled: false };
    putRetired(records, [...retiredRegions(records), retired]);
    inheritStandbys(records, view, { region, trusted });
    forgetIdentities(records, region, identity.region);
    dropLink(records, region);
  }
  const home = records.get(homes, identityHomeId);
  if (home !== undefined) records.put(homes, identityHomeId, { ...home, before: undefined });
}

/** The lost region's other standbys must go on receiving new secrets. */
function inheritStandbys(
  records: PlannedRecords,
  view: StateView,
  { region, trusted }: { readonly region: string; readonly trusted: readonly string[] },
): void {
  const standbys = records.get(recordTables.rulesCopy, region)?.otherStandbys ?? [];
  const rule = { prefix: "", tags: [], standby: true, createdAt: view.counters().lastAt };
  for (const each of trusted) {
    if (standbys.includes(each)) putRule(records, each, rule);
  }
}

function putRetired(records: PlannedRecords, retired: readonly RetiredRegion[]): void {
  records.put(recordTables.retiredRegions, retiredRegionsId, { regions: retired });
}

/**
 * Changes the record of a retired region, or removes it if `change` returns undefined. Throws
 * `identities_elsewhere`.
 */
export function changeRetired(
  records: PlannedRecords,
  { region, here }: Readonly<Record<"region" | "here", string>>,
  change: (retired: RetiredRegion) => RetiredRegion | undefined,
): void {
  requireDecidesHere(records, here);
  putRetired(
    records,
    retiredRegions(records).flatMap((each) =>
      each.region === region ? (change(each) ?? []) : each,
    ),
  );
}

/** Throws `region_retired`: a request for that name could not say which region it means. */
export function requireNotRetired(records: RecordReader, region: string): void {
  if (retiredRegions(records).some((each) => each.region === region)) {
    throw refuseCall("region_retired", { region });
  }
}

/** Stops sharing with a region, so that one that later joins under its name gets no identities. */
export function forgetIdentities(records: PlannedRecords, region: string, here: string): void {
  const home = records.get(homes, identityHomeId);
  if (home?.regions.includes(region) !== true) return;
  const left = withoutRegion(home, region);
  if (left === undefined) records.remove(homes, identityHomeId);
  else records.put(homes, identityHomeId, left);
  // A follower keeps the session key's record, but distrusts it until the source replaces it.
  if (left !== undefined && left.region !== here) return;
  records.remove(recordTables.sessionKey, sessionKeyId);
}

/** Deletes this region's own records of another, so a later region of that name inherits none. */
export function dropLink(records: PlannedRecords, region: string): void {
  records.remove(regions, region);
  records.remove(recordTables.takeover, region);
  records.remove(recordTables.replicationRules, region);
  records.remove(recordTables.rulesCopy, region);
  records.remove(replicationTables.readinessReport, region);
  writeStandIn(records, region, []);
  // No secret says any more whether that region had it.
  const replaced = records.get(replacements, keyReplacementId);
  if (replaced?.region === region) {
    records.put(replacements, keyReplacementId, { ...replaced, region: "" });
  }
}
