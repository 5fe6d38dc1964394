// Keeps shares (grants to the readers of a folder) away from regions that do not support them.
//
// Grants replicate with the identities. A region below feature level 17 does not honour a share,
// and would delete it after a failover. So the first share can be made only if every region with
// these identities has that level, and while a share exists, no older region can join them.
import { refuseCall } from "../../contract/errors/errors.ts";
import { since } from "../../contract/feature-levels.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { identityHome } from "./identity-source.ts";
import { requireKnown } from "./known-regions.ts";
import { probe, reached, type RegionWire } from "./region-wire.ts";
import { allShares } from "../../core/services/all-records.ts";

export async function hasShares({ deps }: Pick<OperationCall, "deps">): Promise<boolean> {
  return (await allShares(deps.group.view, deps.clock.now())).length > 0;
}

/** Requests the region's feature level. Throws `region_lacks_shares` and `region_unreachable`. */
export async function requireShareSupport(
  call: OperationCall,
  wire: RegionWire,
  region: string,
): Promise<void> {
  const { featureLevel } = await reached(() => probe(wire, requireKnown(call, region)));
  if ((featureLevel ?? 0) < since.shares) throw refuseCall("region_lacks_shares", { region });
}

/**
 * Returns the check that PutGrant runs before it stores a share. `lastLevelOf` gives the feature
 * level that a region last reported. If that level is high enough, the region is not contacted.
 */
export function shareCheck(
  wire: RegionWire,
  lastLevelOf: (region: string) => number,
): (call: OperationCall) => Promise<void> {
  return async (call) => {
    const { group, identity } = call.deps;
    if (await hasShares(call)) return;
    for (const region of identityHome(group.view)?.regions ?? []) {
      if (region === identity.region || lastLevelOf(region) >= since.shares) continue;
      await requireShareSupport(call, wire, region);
    }
  };
}
