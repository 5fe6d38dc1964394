// A secret's replication state: which regions hold it, and which is its primary (`home`). A
// document is a secret's whole state; every change makes a new one, and the later mark wins.
import { regionOf, arnIn, type SecretArn } from "../../base/arn.ts";
import type { EpochMs } from "../../base/ids.ts";
import { without } from "../../base/objects.ts";
import type { SecretChange, SecretRecord } from "./secret.ts";
import { withVersion } from "./versions.ts";

/** Identifies one document of a secret, and orders it among the others. */
export interface DocumentMark {
  /** Rises whenever the primary moves. */
  readonly epoch: number;
  /** The primary region in this epoch. */
  readonly home: string;
  /** The previous primary after a handover; the new primary itself after a failover. */
  readonly grantedBy: string;
  /** Rises by one with every change. */
  readonly generation: number;
}

/** A secret's replication state. Absent if the secret was never in more than one region. */
export interface Placement extends DocumentMark {
  /**
   * A keyed digest that only the secret's holders know, and by which they recognize each other. It
   * changes when a replica becomes standalone, although the name and the ARN's suffix stay.
   */
  readonly family: string;
  /** For each earlier primary, the last document that its successor had. */
  readonly lineage: readonly DocumentMark[];
  /**
   * In the primary: each replica and its acknowledged document. In a replica: the other holders.
   */
  readonly copies: readonly RegionCopy[];
  /** Another region has reported a later primary, whose document has not arrived yet. */
  readonly supersededBy?: DocumentMark;
  /** Which regions hold it only by a replication rule. From feature level 13. */
  readonly byRule?: RuleReplicas;
  /** The primary got the secret by a failback, so another failback leaves it there. */
  readonly returned?: true;
  /** Where a failback returns it, if that is not its previous primary. From feature level 15. */
  readonly began?: string;
  /** Oldest first, and never empty. From feature level 19. */
  readonly retired?: readonly RetiredHolder[];
}

/** A region that held the secret, and was lost permanently. See retired-holders.ts. */
export interface RetiredHolder {
  readonly region: string;
  readonly hadSameKey: boolean;
  /** The regions in which its policies decide, because they held the secret only by its rule. */
  readonly governs: readonly string[];
}

/**
 * What the region is to do: keep a replica (`copy`), become the primary (`lead`), delete its
 * replica (`remove`), or learn that the replica here became standalone (`release`).
 */
export type CopyTask = "copy" | "lead" | "remove" | "release";

export interface RegionCopy {
  readonly region: string;
  readonly task: CopyTask;
  /** The replica's key; absent: that region's default key. */
  readonly kmsKeyId: string | undefined;
  /** Whether the first document may replace another secret of the same name. */
  readonly overwrites?: true;
  /** With `overwrites`: the encoded principal that asked for it, whom that region authorizes. */
  readonly overwrittenBy?: string;
  /** The last document that the region responded to. */
  readonly answered: DocumentMark | undefined;
  /** Why the region rejected that document. */
  readonly failure: string | undefined;
  /** When the replica fell behind; absent if it is up to date. */
  readonly behindSince: EpochMs | undefined;
  /** When it was last read there, in whole days since the Unix epoch, as of the last comparison. */
  readonly accessedDay?: number;
}

/**
 * Negative if `one` is earlier. When a failover races with a switchover to the same region, the
 * failover's mark is later: the region wrote under it without the document in flight.
 */
export function compareMarks(one: DocumentMark, other: DocumentMark): number {
  const isOneHome = one.epoch === other.epoch && one.home === other.home;
  if (isOneHome && one.grantedBy !== other.grantedBy) {
    if (one.grantedBy === one.home) return 1;
    if (other.grantedBy === other.home) return -1;
  }
  return compareMemberwise(one, other);
}

function compareMemberwise(one: DocumentMark, other: DocumentMark): number {
  if (one.epoch !== other.epoch) return one.epoch - other.epoch;
  if (one.home !== other.home) return one.home < other.home ? -1 : 1;
  if (one.grantedBy !== other.grantedBy) return one.grantedBy < other.grantedBy ? -1 : 1;
  return one.generation - other.generation;
}

/**
 * Whether one primary wrote both documents in one epoch, so that their generations are comparable.
 */
export function isSameHomeEpoch(one: DocumentMark, other: DocumentMark): boolean {
  return compareMarks({ ...one, generation: 0 }, { ...other, generation: 0 }) === 0;
}

export function markOf({ epoch, home, grantedBy, generation }: DocumentMark): DocumentMark {
  return { epoch, home, grantedBy, generation };
}

/** The secret's primary region, as far as this region knows. */
export function homeRegionOf({ arn, placement }: Pick<SecretRecord, "arn" | "placement">): string {
  return placement?.supersededBy?.home ?? placement?.home ?? regionOf(arn);
}

/** Whether another region is its primary. */
export function isReplica(secret: Pick<SecretRecord, "arn" | "placement">): boolean {
  return secret.placement !== undefined && homeRegionOf(secret) !== regionOf(secret.arn);
}

/**
 * Whether the region has not responded to the current document. The index `owed` derives from this,
 * so every release must compute the same.
 */
export function isOwed(copy: RegionCopy, placement: Placement): boolean {
  return copy.answered === undefined || compareMemberwise(copy.answered, placement) < 0;
}

/** The regions to which replication of the secret is pending. */
export function pendingRegions(secret: Pick<SecretRecord, "arn" | "placement">): readonly string[] {
  const { placement } = secret;
  if (placement === undefined) return [];
  const isHome = !isReplica(secret);
  return placement.copies
    .filter((copy) => (isHome || copy.task === "lead") && isOwed(copy, placement))
    .map(({ region }) => region);
}

/** The regions whose last response to this one was a failure. */
export function failedRegions(secret: Pick<SecretRecord, "arn" | "placement">): readonly string[] {
  const isHome = !isReplica(secret);
  return (secret.placement?.copies ?? [])
    .filter(({ task, failure }) => (isHome || task === "lead") && failure !== undefined)
    .map(({ region }) => region);
}

/** Whether the region is the primary or has a replica, as far as this region knows. */
export function isHolder(
  { arn, placement = firstPlacement(arn) }: Pick<SecretRecord, "arn" | "placement">,
  region: string,
): boolean {
  const { home, supersededBy, copies } = placement;
  const holders = [home, supersededBy?.home, ...copies.map((copy) => copy.region)];
  return holders.includes(region);
}

/** The regions that have a replica, or are to get one. */
export function copyRegions({ placement }: Pick<SecretRecord, "placement">): readonly RegionCopy[] {
  return (placement?.copies ?? []).filter(({ task }) => task === "copy");
}

/** AWS's PrimaryRegion: absent for a secret without explicit replicas. */
export function primaryRegionOf(
  secret: Pick<SecretRecord, "arn" | "placement">,
): string | undefined {
  const isAlone = !isReplica(secret) && explicitCopies(secret).length === 0;
  return isAlone ? undefined : homeRegionOf(secret);
}

/** Whether the document of `placement` includes the change that was made at `mark`. */
export function isKnownTo(placement: Placement, mark: DocumentMark | undefined): boolean {
  if (mark === undefined) return true;
  return [placement, ...placement.lineage].some(
    (known) => isSameHomeEpoch(known, mark) && mark.generation <= known.generation,
  );
}

/**
 * Turns a caller's change of a replicated secret into its next document, pending for every region.
 * New versions record that document's mark.
 */
export function nextDocument(
  before: SecretRecord | undefined,
  change: SecretChange,
  at: EpochMs,
): SecretChange {
  const { secret } = change;
  if (secret?.placement === undefined || secret === before) return change;
  const placement = grown(secret.placement, at);
  const written = markOf(placement);
  let { versions } = secret;
  for (const { versionId } of change.putValues) {
    const version = versions.get(versionId);
    if (version === undefined) continue;
    versions = withVersion(versions, versionId, { ...version, written });
  }
  return { ...change, secret: { ...secret, versions, placement } };
}

/** The placement of the next document, which is pending for every region. */
export function grown(
  placement: Placement,
  at: EpochMs,
  copies: readonly RegionCopy[] = placement.copies,
): Placement {
  return {
    ...placement,
    generation: placement.generation + 1,
    copies: copies.map((copy) => ({ ...copy, behindSince: copy.behindSince ?? at })),
  };
}

/** Whether the family is guessable, as those of early releases are. */
export function isOpenFamily(family: string): boolean {
  return family === "" || family.includes(" ");
}

/** The placement of a secret that has never been replicated. */
export function firstPlacement(arn: SecretArn): Placement {
  const home = regionOf(arn);
  return { epoch: 1, home, grantedBy: home, generation: 1, family: "", lineage: [], copies: [] };
}

/** The placement under a new primary. The current mark joins the lineage. */
export function withNewHome(
  placement: Placement,
  { home, grantedBy, copies }: Pick<Placement, "home" | "grantedBy" | "copies">,
): Placement {
  const { epoch, generation, family, lineage, supersededBy, byRule, retired } = placement;
  return {
    epoch: Math.max(epoch, supersededBy?.epoch ?? 0) + 1,
    home,
    grantedBy,
    generation: generation + 1,
    family,
    lineage: [...lineage, markOf(placement)].slice(-lineageMax),
    ...(home === placement.home && placement.returned && { returned: true }),
    ...(home === placement.home && placement.began !== undefined && { began: placement.began }),
    copies,
    ...(byRule && { byRule }),
    ...(retired && { retired }),
  };
}

/** The region to which a failback returns the secret; undefined if it is where it began. */
export function originOf(placement: Placement | undefined): string | undefined {
  if (placement === undefined || placement.returned === true) return undefined;
  const { began, home, lineage, copies } = placement;
  // It may have been forgotten. In a replica, `copies` lacks that replica's own region.
  if (
    began !== undefined &&
    (copies.some(({ region }) => region === began) || copies.some(({ region }) => region === home))
  ) {
    return began;
  }
  // A restored primary appears in its own lineage, so skip it.
  return lineage.findLast((mark) => mark.home !== home)?.home;
}

/** Older primaries leave the lineage, and their writes then count as unknown. */
const lineageMax = 32;

/** The placement of a replica that becomes standalone, and must notify its former primary. */
export function ownSecret(
  placement: Placement,
  release: RegionCopy,
  { region, familyOf }: { readonly region: string; readonly familyOf: (epoch: number) => string },
): Placement {
  const own = { home: region, grantedBy: region, copies: [release] };
  const placed = withNewHome(placement, own);
  return { ...placed, family: familyOf(placed.epoch) };
}

/** A replica that has received nothing yet. */
export function owedCopy(
  { region, kmsKeyId }: Pick<RegionCopy, "region" | "kmsKeyId">,
  task: CopyTask,
  at: EpochMs,
): RegionCopy {
  return {
    region,
    task,
    kmsKeyId,
    answered: undefined,
    failure: undefined,
    behindSince: at,
  };
}

/** The replicas as a new primary sees them: each has its task pending. */
export function owedByNewHome(copies: readonly RegionCopy[], at: EpochMs): readonly RegionCopy[] {
  return copies.map((copy) => owedCopy(copy, copy.task === "lead" ? "copy" : copy.task, at));
}

export function hasSamePlacement(
  one: Placement | undefined,
  other: Placement | undefined,
): boolean {
  if (one === undefined || other === undefined) return one === other;
  return (
    compareMarks(one, other) === 0 &&
    hasSameMark(one.supersededBy, other.supersededBy) &&
    one.copies.length === other.copies.length &&
    one.copies.every((copy, place) => isSameCopy(copy, other.copies[place]))
  );
}

function isSameCopy(one: RegionCopy, other: RegionCopy | undefined): boolean {
  if (other === undefined) return false;
  return (
    hasSameMark(one.answered, other.answered) &&
    one.overwrittenBy === other.overwrittenBy &&
    (["region", "task", "kmsKeyId", "overwrites", "failure", "behindSince"] as const).every(
      (member) => one[member] === other[member],
    )
  );
}

function hasSameMark(one: DocumentMark | undefined, other: DocumentMark | undefined): boolean {
  if (one === undefined || other === undefined) return one === other;
  return compareMarks(one, other) === 0;
}

// Replicas that exist only because of a replication rule (`region protect`). Clients did not ask
// for them, so they are hidden from the AWS API, never block a deletion, and grant no access of
// their own: see services/authorization/evaluation.ts.

interface RuleReplicas {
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
  const byRule = placement?.byRule;
  return byRule?.regions.includes(region) === true ? byRule.origin : undefined;
}

/**
 * Whether only a rule connects this region with `region`. After a failover to a rule's replica,
 * that is also true of the origin.
 */
export function isLinkedByRule({ arn, placement }: Placed, region: string): boolean {
  if (placement?.byRule === undefined) return false;
  return (
    ruleOrigin(placement, region) !== undefined || ruleOrigin(placement, regionOf(arn)) === region
  );
}

/** The replicas that a client requested, as opposed to those of a replication rule. */
export function explicitCopies(secret: Placed): readonly RegionCopy[] {
  return (secret.placement?.copies ?? []).filter(
    ({ task, region }) => task === "copy" && !isLinkedByRule(secret, region),
  );
}

/** Marks a replication rule's replica as explicit, because a client has now requested it. */
export function madeExplicit(placement: Placement, here: string, region: string): Placement {
  const { byRule } = placement;
  if (byRule === undefined) return placement;
  const explicit = region === byRule.origin ? here : region;
  const regions = byRule.regions.filter((each) => each !== explicit);
  if (regions.length === 0) return without(placement, "byRule");
  return { ...placement, byRule: { ...byRule, regions } };
}

/** Drops the marks of the rules if `region` is its origin. The replicas become ordinary ones. */
export function withoutOrigin(placement: Placement, region: string): Placement {
  return placement.byRule?.origin === region ? without(placement, "byRule") : placement;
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
  if (placement?.byRule === undefined || deletion === undefined) return false;
  return (
    deletion.scheduledFor === deletion.requestedAt &&
    placement.copies.every(({ region }) => isLinkedByRule(secret, region))
  );
}
