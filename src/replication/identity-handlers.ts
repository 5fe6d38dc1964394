// The operations that make several regions have the same principals, policies and keys, and what a
// takeover of secrets does to who decides about those.
import { refuseCall } from "../base/errors.ts";
import type { IdentityHome } from "../generated/record-types.ts";
import { featureLevel, linkedFeatureLevel } from "../machine/feature-level.ts";
import { requireUnlimited } from "../services/access/change-access.ts";
import {
  decidingRegion,
  identityHomeId,
  requireDecidesHere,
} from "../services/access/identity-home.ts";
import { changeRecords, type PlannedRecords } from "../services/change-records.ts";
import { requireAllowed, type Handler, type OperationCall } from "../services/operation-call.ts";
import type { Handlers } from "../services/secrets/secret-handlers.ts";
import { recordTables } from "../storage/codecs/record-table.ts";
import { takenOver, underReign, withoutRegion } from "./identity-standing.ts";

const { identityHome: table, region: regions } = recordTables;

/** Lets another region have what this one knows of identities, credentials included. */
export const shareIdentities: Handler<"ShareIdentities"> = async (call, { region: other }) => {
  const { region } = call.parts.identity;
  await requireAskable(call, "ShareIdentities");
  await changeRecords(call, (records) => {
    requireDecidesHere(records, region);
    requireKnown(records, other);
    requireUnlimited(call, records);
    const home =
      records.get(table, identityHomeId) ?? underReign({ regions: [region] }, { region, epoch: 1 });
    if (home.regions.includes(other)) return;
    records.put(table, identityHomeId, { ...home, regions: [...home.regions, other] });
  });
  return {};
};

/** What is here alone is replaced, once the other region has been heard. */
const followIdentities: Handler<"FollowIdentities"> = async (call, { region: other }) => {
  const { region } = call.parts.identity;
  await requireAskable(call, "FollowIdentities");
  await changeRecords(call, (records) => {
    if (other !== region) requireKnown(records, other);
    requireUnlimited(call, records);
    // Whoever follows itself has no part in it any more, and keeps what it has.
    if (other === region) {
      records.remove(table, identityHomeId);
      return;
    }
    if (records.get(table, identityHomeId)?.region === other) return;
    const followed = underReign({ regions: [other, region] }, { region: other, epoch: 0 });
    records.put(table, identityHomeId, followed);
  });
  return {};
};

export const identityHandlers: Handlers = {
  ShareIdentities: shareIdentities,
  FollowIdentities: followIdentities,
};

async function requireAskable(
  call: OperationCall,
  operation: "ShareIdentities" | "FollowIdentities",
): Promise<void> {
  const { group } = call.parts;
  await group.readBarrier(call.caller);
  requireAllowed(call, operation, undefined);
  // A release before would change what another region decides about.
  if (featureLevel(group.view) < linkedFeatureLevel) throw refuseCall("upgrade_under_way", {});
}

/** Throws `region_unknown`. */
function requireKnown(records: PlannedRecords, region: string): void {
  if (records.get(regions, region) === undefined) throw refuseCall("region_unknown", { region });
}

/** With all secrets of a region that does not answer goes who decides about identities. */
export function takeIdentityHome(call: OperationCall, from: string): Promise<void> {
  return changeIdentityHome(call, (home, region) =>
    decidingRegion(home) === from ? takenOver(home, { region, from }) : undefined,
  );
}

/** Given away, it is nobody's until the other region has everything. */
export function giveIdentityHome(call: OperationCall, to: string | undefined): Promise<void> {
  return changeIdentityHome(call, (home, region) => {
    const givenTo = to ?? home.before;
    const isGivable = home.region === region && home.givenTo === undefined && givenTo !== undefined;
    if (!isGivable || !home.regions.includes(givenTo)) return undefined;
    return { ...home, givenTo, returnable: to !== undefined };
  });
}

/** Whoever joins under its name one day is not told for that reason. */
export function forgetIdentities(records: PlannedRecords, region: string): void {
  const home = records.get(table, identityHomeId);
  if (home?.regions.includes(region) !== true) return;
  const left = withoutRegion(home, region);
  if (left === undefined) records.remove(table, identityHomeId);
  else records.put(table, identityHomeId, left);
}

function changeIdentityHome(
  call: OperationCall,
  change: (home: IdentityHome, region: string) => IdentityHome | undefined,
): Promise<void> {
  return changeRecords(call, (records) => {
    const home = records.get(table, identityHomeId);
    const changed = home && change(home, call.parts.identity.region);
    if (changed !== undefined) records.put(table, identityHomeId, changed);
  });
}
