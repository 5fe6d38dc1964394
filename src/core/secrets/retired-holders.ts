// What a secret keeps of a holder that was lost permanently. Clients and policies go on using the
// name of that region, so the secret must still be found, and authorized, under it.
import { regionOf } from "../../base/arn.ts";
import type { EpochMs } from "../../base/ids.ts";
import { without } from "../../base/objects.ts";
import {
  grown,
  hasSameKeyIn,
  isHolder,
  isReplica,
  originOf,
  ruleOrigin,
  type Placement,
  type RetiredHolder,
} from "./placement.ts";
import type { SecretRecord } from "./secret.ts";

type Placed = Pick<SecretRecord, "arn" | "placement" | "kmsKeyId">;

export function findRetiredHolder(
  placement: Placement | undefined,
  region: string,
): RetiredHolder | undefined {
  return placement?.retired?.find((each) => each.region === region);
}

/** Whether a request that is addressed to `region` finds the secret. */
export function isKnownIn(secret: Placed, region: string): boolean {
  return isHolder(secret, region) || findRetiredHolder(secret.placement, region) !== undefined;
}

/** Whether `region` has, or had until it was retired, the key that the secret has here. */
export function sharesKeyWith(secret: Placed, region: string): boolean {
  return findRetiredHolder(secret.placement, region)?.hadSameKey ?? hasSameKeyIn(secret, region);
}

/**
 * The other region whose policies decide who may use the secret in `region`, if there is one.
 *
 * For example, us-east-1 was retired, and its standby eu-west-1 has since given ap-south-1 a
 * replica by a rule. That replica is authorized as in eu-west-1, and therefore as in us-east-1.
 */
export function governingRegion(
  placement: Placement | undefined,
  region: string,
): string | undefined {
  const origin = ruleOrigin(placement, region);
  if (placement?.retired === undefined) return origin;
  return placement.retired.reduceRight(
    (found, { region: retired, governs }) =>
      governs.some((each) => each === region || each === found) ? retired : found,
    origin,
  );
}

/**
 * Returns the secret as it is once its replica in the retired `region` has been removed. This
 * region takes its place as the rule's origin, and as the region to which a failback leads.
 * Undefined if there is nothing to change, or another region is the primary.
 */
export function withHolderRetired(
  secret: Placed,
  region: string,
  now: EpochMs,
): Placement | undefined {
  const { placement } = secret;
  const copy = placement?.copies.find((each) => each.region === region);
  if (placement === undefined || copy === undefined || isReplica(secret)) return undefined;
  const here = regionOf(secret.arn);
  const governs = placement.byRule?.origin === region ? placement.byRule.regions : [];
  const copies = placement.copies.filter((each) => each !== copy);
  let next = grown(placement, now, copies);
  if (governs.length > 0) {
    const regions = governs.filter((each) => each !== here);
    next = without(next, "byRule");
    if (regions.length > 0) next = { ...next, byRule: { origin: here, regions } };
  }
  if (originOf(placement) === region) next = { ...without(next, "began"), returned: true };
  // A client had asked for this replica's removal, so the name no longer leads to the secret.
  if (copy.task !== "copy" && governs.length === 0) return next;
  const holder = { region, hadSameKey: hasSameKeyIn(secret, region), governs };
  return withRetiredHolders(next, [...otherRetiredHolders(next, region), holder]);
}

export function otherRetiredHolders(placement: Placement, region: string): RetiredHolder[] {
  return placement.retired?.filter((each) => each.region !== region) ?? [];
}

export function withRetiredHolders(
  placement: Placement,
  retired: readonly RetiredHolder[],
): Placement {
  return retired.length === 0 ? without(placement, "retired") : { ...placement, retired };
}
