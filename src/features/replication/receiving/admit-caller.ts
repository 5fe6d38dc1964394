// Refuses the calls of a region below feature level 19. region-levels.ts has the rules.
import { describeRefusal, refuseCall } from "../../../contract/errors/errors.ts";
import { oldestFeatureLevel } from "../../../contract/feature-levels.ts";
import type { KnownRegion } from "../../../generated/record-types.ts";
import { requireKnown, type RegionServiceDeps } from "../known-regions.ts";
import { isLevelSupported, noteFeatureLevel } from "../region-levels.ts";
import type { LinkRequest } from "../region-wire.ts";
import { prepareLeaderCall } from "./take-batch.ts";

/** The identity format in the offers of `oldestFeatureLevel`. */
const oldestFormat = 8;

/** Uses `malformed_request`, because every release prints the reason of that error as it is. */
function callerTooOld(region: string): Error {
  const reason = describeRefusal({ code: "region_too_old", facts: { region } });
  return refuseCall("malformed_request", { reason });
}

export function requireCallerLevel(region: string, level: number | null | undefined): void {
  if (!isLevelSupported(level)) throw callerTooOld(region);
}

/** Checks a linked caller, and stores its level if its offer shows that it has been upgraded. */
export async function admitCaller(
  deps: RegionServiceDeps,
  from: KnownRegion,
  offer: LinkRequest<"offer"> | undefined,
): Promise<void> {
  // The format is 0 in a probe of 0.9.0, and for every call but an offer.
  const format = offer?.identityFormat ?? 0;
  if (format > 0 && format < oldestFormat) throw callerTooOld(from.region);
  if (isLevelSupported(from.featureLevel)) return;
  // A follower's record may be stale, so only the leader decides.
  const { call } = await prepareLeaderCall(deps);
  if (format > 0) await noteFeatureLevel(call, from, oldestFeatureLevel);
  requireCallerLevel(from.region, requireKnown(call, from.region).featureLevel);
}
