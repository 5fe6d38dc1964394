// Refuses the calls of a region below feature level 19. region-levels.ts says how its level is known.
import { describeRefusal, refuseCall } from "../../../contract/errors/errors.ts";
import { oldestFeatureLevel } from "../../../contract/feature-levels.ts";
import type { KnownRegion } from "../../../generated/record-types.ts";
import { requireKnown, type RegionServiceDeps } from "../known-regions.ts";
import { isSupported, noteFeatureLevel } from "../region-levels.ts";
import type { LinkRequest } from "../region-wire.ts";
import { prepareLeaderCall } from "./take-batch.ts";

/** The identity format in the offers of `oldestFeatureLevel`. */
const oldestFormat = 8;

/** Throws `malformed_request`, because every release prints the reason of that error as it is. */
export function requireCallerLevel(region: string, level: number | null | undefined): void {
  if (isSupported(level)) return;
  const reason = describeRefusal({ code: "region_too_old", facts: { region } });
  throw refuseCall("malformed_request", { reason });
}

/** Checks a linked caller, and stores its level if its offer shows that it has been upgraded. */
export async function admitCaller(
  deps: RegionServiceDeps,
  from: KnownRegion,
  offer: LinkRequest<"offer"> | undefined,
): Promise<void> {
  const format = offer?.identityFormat ?? 0;
  if (format > 0) requireCallerLevel(from.region, format < oldestFormat ? 0 : oldestFeatureLevel);
  if (isSupported(from.featureLevel)) return;
  // Only the leader's record is certain to be current, and the caller tries another node otherwise.
  const { call } = await prepareLeaderCall(deps);
  if (format > 0) await noteFeatureLevel(call, from, oldestFeatureLevel);
  requireCallerLevel(from.region, requireKnown(call, from.region).featureLevel);
}
