// The operations that make several regions have the same principals, policies and keys, and what a
// takeover of secrets does to who decides about those.
import { refuseCall } from "../../contract/errors/errors.ts";
import type { IdentityHome } from "../../generated/record-types.ts";
import {
  decidingRegion,
  identityHomeId,
  requireDecidesHere,
} from "../../services/identity-home.ts";
import { changeRecords, type PlannedRecords } from "../../services/change-records.ts";
import type { Handler, OperationCall, Handlers } from "../../services/operation-call.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import { identityHome, takenOver, underReign, withoutRegion } from "../identity-standing.ts";

const { identityHome: table, region: regions } = recordTables;

/** Lets another region have what this one knows of identities, credentials included. */
export const shareIdentities: Handler<"ShareIdentities"> = async (call, { region: other }) => {
  const { region } = call.deps.identity;
  await changeRecords(call, (records) => {
    requireDecidesHere(records, region);
    requireKnown(records, other);
    const home =
      records.get(table, identityHomeId) ?? underReign({ regions: [region] }, { region, epoch: 1 });
    if (home.regions.includes(other)) return;
    records.put(table, identityHomeId, { ...home, regions: [...home.regions, other] });
  });
  return {};
};

/** What is here alone is replaced, once the other region has been heard. */
const followIdentities: Handler<"FollowIdentities"> = async (call, { region: other, force }) => {
  const { region } = call.deps.identity;
  await changeRecords(call, (records) => {
    if (other !== region) requireKnown(records, other);
    if (force !== true) requireNotFollowed(records, { region, other });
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

/**
 * Throws `identities_decided_here`: in the wrong region, or repeated after a failover, the command
 * would end the sharing or give up the newer identities.
 */
function requireNotFollowed(
  records: PlannedRecords,
  { region, other }: { readonly region: string; readonly other: string },
): void {
  const home = records.get(table, identityHomeId);
  if (home === undefined || decidingRegion(home) !== region) return;
  if (home.regions.length < 2 || !home.regions.includes(other)) return;
  throw refuseCall("identities_decided_here", { region });
}

export const identityHandlers: Handlers = {
  ShareIdentities: shareIdentities,
  FollowIdentities: followIdentities,
};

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

/**
 * Given away, it is nobody's until the other region has everything, so it is given only to one that
 * responds and follows. Without `to` it goes back to where it came from. Returns whether no
 * handover is in progress.
 */
export async function giveIdentityHome(
  call: OperationCall,
  to: string | undefined,
  isFollower: (region: string) => Promise<boolean>,
): Promise<boolean> {
  const { group, identity } = call.deps;
  const heirOf = (home: IdentityHome | undefined): string | undefined => {
    const isGivable = home?.region === identity.region && home.givenTo === undefined;
    return isGivable ? home.regions.find((each) => each === (to ?? home.before)) : undefined;
  };
  const givenTo = heirOf(identityHome(group.view));
  if (givenTo !== undefined && (await isFollower(givenTo))) {
    await changeIdentityHome(call, (home) =>
      heirOf(home) === givenTo ? { ...home, givenTo, returnable: to !== undefined } : undefined,
    );
  }
  return identityHome(group.view)?.givenTo === undefined;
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
    const changed = home && change(home, call.deps.identity.region);
    if (changed !== undefined) records.put(table, identityHomeId, changed);
  });
}
