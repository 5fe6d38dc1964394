// Replicas that exist only because of a protection rule (`region protect`). Clients did not ask for
// them, so they are hidden from the AWS API, never block a deletion, and grant no access of their
// own: see services/access/deciding-region.ts.
import { arnIn, regionOf } from "../base/arn.ts";
import { without } from "../base/without.ts";
import type { Placement, RegionCopy } from "./placement.ts";
import type { SecretRecord } from "./secret.ts";

export interface Protection {
  /** The region whose rule made the first such replica. Its policy decisions apply to them all. */
  readonly origin: string;
  /**
   * The regions that hold the secret only by a rule. Invariant: not empty, and without `origin`.
   */
  readonly regions: readonly string[];
}

type Placed = Pick<SecretRecord, "arn" | "placement">;

/** The origin, if `region` holds the secret only by a rule. */
export function ruleOrigin(placement: Placement | undefined, region: string): string | undefined {
  const protection = placement?.protection;
  return protection?.regions.includes(region) === true ? protection.origin : undefined;
}

/**
 * Whether only a rule connects this region with `region`. After a failover to a rule's replica,
 * that is also true of the origin.
 */
export function isLinkedByRule({ arn, placement }: Placed, region: string): boolean {
  if (placement?.protection === undefined) return false;
  return (
    ruleOrigin(placement, region) !== undefined || ruleOrigin(placement, regionOf(arn)) === region
  );
}

/** The replicas that a client asked for. */
export function explicitCopies(secret: Placed): readonly RegionCopy[] {
  return (secret.placement?.copies ?? []).filter(
    ({ task, region }) => task === "copy" && !isLinkedByRule(secret, region),
  );
}

/** A replica that no rule made any more: a client has asked for it. */
export function madeExplicit(placement: Placement, here: string, region: string): Placement {
  const { protection } = placement;
  if (protection === undefined) return placement;
  const explicit = region === protection.origin ? here : region;
  const regions = protection.regions.filter((each) => each !== explicit);
  if (regions.length === 0) return without(placement, "protection");
  return { ...placement, protection: { ...protection, regions } };
}

/** Once its origin is forgotten, a secret is an ordinary one of the regions that have it. */
export function withoutOrigin(placement: Placement, region: string): Placement {
  return placement.protection?.origin === region ? without(placement, "protection") : placement;
}

/**
 * The `KmsKeyId` of the secret in another region. A rule's replica follows the secret's own key:
 * under any other, a principal who is denied that key could read it.
 */
export function replicaKeyId(
  secret: Placed & Pick<SecretRecord, "kmsKeyId">,
  { region, kmsKeyId }: Pick<RegionCopy, "region" | "kmsKeyId">,
): string | undefined {
  if (!isLinkedByRule(secret, region)) return kmsKeyId;
  return secret.kmsKeyId && arnIn(secret.kmsKeyId, regionOf(secret.arn), region);
}

/** Whether the secret is encrypted under the same key here and in `region`. */
export function hasSameKeyIn(
  secret: Placed & Pick<SecretRecord, "kmsKeyId">,
  region: string,
): boolean {
  const copy = secret.placement?.copies.find((each) => each.region === region);
  if (copy === undefined) return false;
  const there = replicaKeyId(secret, copy);
  return (there && arnIn(there, region, regionOf(secret.arn))) === secret.kmsKeyId;
}

/**
 * A permanently deleted secret whose record remains only until its rule's replicas are removed.
 * To clients it does not exist, and its name is free.
 */
export function isHiddenTombstone(secret: SecretRecord): boolean {
  const { deletion, placement } = secret;
  if (placement?.protection === undefined || deletion === undefined) return false;
  return (
    deletion.scheduledFor === deletion.requestedAt &&
    placement.copies.every(({ region }) => isLinkedByRule(secret, region))
  );
}
