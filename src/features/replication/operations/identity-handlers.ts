// The operations that share principals, policies and keys between regions, and the move of their
// source in a failover, switchover or failback.
import { requireKnown } from "../known-regions.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { IdentityHome } from "../../../generated/record-types.ts";
import {
  decidingRegion,
  requireDecidesHere,
} from "../../../core/services/regions/identity-home.ts";
import { sessionKeyId } from "../../../core/services/authorization/session-key.ts";
import { changeRecords, type PlannedRecords } from "../../../core/services/change-records.ts";
import type {
  Handler,
  OperationCall,
  HandlersFor,
  ProposingCall,
} from "../../../core/services/operation-call.ts";
import {
  identityHome,
  takenOver,
  putFollowed,
  putShared,
  changeIdentityHome,
} from "../identity-source.ts";
import { isLinkError, probe, type RegionWire } from "../region-wire.ts";
import { putGaps, requireNotRebuilt } from "../peer-gaps.ts";
import { recordTables, identityHomeId } from "../../../core/storage/codecs/record-tables.ts";

const { identityHome: table, region: regions } = recordTables;

/** Allows another region to receive this region's identities, credentials included. */
export const shareIdentities: Handler<"ShareIdentities"> = async (call, { region: other }) => {
  const { region } = call.deps.identity;
  await changeRecords(call, (records) => {
    requireDecidesHere(records, region);
    requireKnown(call, other);
    putShared(records, region, other);
  });
  return {};
};

/** This region's own identities are replaced when the other region's arrive. */
const followIdentities: Handler<"FollowIdentities"> = async (call, { region: other, force }) => {
  const { region } = call.deps.identity;
  await changeRecords(call, (records) => {
    if (other !== region) requireKnown(call, other);
    // After a theft, the operator chooses which of the two regions to believe.
    const isForgotten = records.get(regions, other)?.wasForgotten === true;
    if (force !== true && !isForgotten) {
      // Following a rebuilt region would overwrite the only copy of the shared identities.
      requireNotRebuilt(call, other);
      requireNotFollowed(records, region);
    } else putGaps(records, other, { rebuilt: false, wasForgotten: undefined });
    // A region that is told to follow itself stops sharing and keeps its records.
    if (other === region) {
      records.remove(table, identityHomeId);
      records.remove(recordTables.sessionKey, sessionKeyId);
      return;
    }
    if (!isForgotten && records.get(table, identityHomeId)?.region === other) return;
    putFollowed(records, region, other);
  });
  return {};
};

/**
 * Throws `identities_decided_here`: in the wrong region, or repeated after a failover, the command
 * would end the sharing or give up the newer identities.
 */
function requireNotFollowed(records: PlannedRecords, region: string): void {
  const home = records.get(table, identityHomeId);
  if (home === undefined || decidingRegion(home) !== region || home.regions.length < 2) return;
  throw refuseCall("identities_decided_here", { region });
}

/** A region may follow this one before this one shares, and then only that region knows it. */
async function requireNotFollowedBy(
  call: OperationCall,
  wire: RegionWire,
  other: string,
): Promise<void> {
  const {
    group,
    identity: { region },
  } = call.deps;
  if (other === region || identityHome(group.view)?.regions.includes(other) === true) return;
  const response = await probe(wire, requireKnown(call, other)).catch((error: unknown) => {
    if (!isLinkError(error)) throw error;
  });
  if (response?.identities?.region === region) {
    throw refuseCall("identities_decided_here", { region });
  }
}

export function identityHandlers(
  wire: RegionWire,
): HandlersFor<"ShareIdentities" | "FollowIdentities"> {
  return {
    ShareIdentities: shareIdentities,
    FollowIdentities: async (call, request) => {
      if (request.force !== true) await requireNotFollowedBy(call, wire, request.region);
      return followIdentities(call, request);
    },
  };
}

/**
 * A full failover also makes this region the source of identities. `relay` was asked to hand them
 * over and has not, so this region's epoch must be later than any that `relay` may have begun.
 */
export function takeOverIdentities(
  call: ProposingCall,
  from: string,
  relay?: string,
): Promise<void> {
  return changeIdentityHome(call, (home, region) => {
    if (![from, relay].includes(decidingRegion(home))) return undefined;
    const taken = takenOver(home, { region, from });
    return relay === undefined ? taken : { ...taken, epoch: taken.epoch + 3 };
  });
}

/**
 * Hands the role of identity source to `to`, or back to the previous source. No region accepts
 * changes until the successor has every record, so the handover starts only if the successor
 * responds and follows this region. Returns false while a handover is in progress.
 */
export async function handOverIdentities(
  call: OperationCall,
  to: string | undefined,
  isFollower: (region: string) => Promise<boolean>,
): Promise<boolean> {
  const { group, identity } = call.deps;
  const successorOf = (home: IdentityHome | undefined): string | undefined => {
    const canHandOver = home?.region === identity.region && home.givenTo === undefined;
    return canHandOver ? home.regions.find((each) => each === (to ?? home.before)) : undefined;
  };
  const givenTo = successorOf(identityHome(group.view));
  if (givenTo !== undefined && (await isFollower(givenTo))) {
    await changeIdentityHome(call, (home) =>
      successorOf(home) === givenTo
        ? { ...home, givenTo, returnable: to !== undefined }
        : undefined,
    );
  }
  return identityHome(group.view)?.givenTo === undefined;
}
