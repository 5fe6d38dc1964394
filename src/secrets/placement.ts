// In which regions a secret lives, and which one of them decides about it. A document is the whole
// of a secret: every change makes a new one, and of two documents the later mark wins.
import { regionOf, arnIn, type SecretArn } from "../base/arn.ts";
import type { EpochMs } from "../base/ids.ts";
import { withMembers, without } from "../base/objects.ts";
import type { SecretChange, SecretRecord } from "./secret.ts";
import { withVersion } from "./versions.ts";

/** A moment in the life of a document. */
export interface DocumentMark {
  /** Rises by one whenever another region becomes the home. */
  readonly epoch: number;
  /** The region that decides in this epoch. */
  readonly home: string;
  /** The region that made it the home: the one before, or itself when that did not answer. */
  readonly grantedBy: string;
  /** Rises by one with every change. */
  readonly generation: number;
}

/** Absent in a secret that was never in more than one region. */
export interface Placement extends DocumentMark {
  /**
   * A word that only regions with the secret know, and by which they know each other. It is another
   * once a copy is made a secret of its own, although the two have one name and nearly one ARN.
   */
  readonly family: string;
  /** How much of each earlier home's changes came along when the next one took over. */
  readonly lineage: readonly DocumentMark[];
  /** In the home: what it owes other regions. In a replica: who else has the secret. */
  readonly copies: readonly RegionCopy[];
  /** Another region was heard to be the home by now; its document is on its way. */
  readonly supersededBy?: DocumentMark;
  /** Which regions hold it only by a protection rule. From feature level 13. */
  readonly protection?: Protection;
  /** The home got the secret by a failback, so another failback leaves it there. */
  readonly returned?: true;
}

/**
 * - `copy`: keep a copy of the document.
 * - `lead`: take the document, and decide about it from now on.
 * - `remove`: remove the copy.
 * - `release`: hear that the copy it had here is a secret of its own now.
 */
export type CopyTask = "copy" | "lead" | "remove" | "release";

export interface RegionCopy {
  readonly region: string;
  readonly task: CopyTask;
  /** The key that seals the copy there; absent: the default key of that region. */
  readonly kmsKeyId: string | undefined;
  /** Whether the first copy may take the place of another secret of the name. */
  readonly overwrites?: true;
  /** With `overwrites`: the encoded principal that asked for it, whom that region authorizes. */
  readonly overwrittenBy?: string;
  /** The last document the region has answered for. */
  readonly answered: DocumentMark | undefined;
  /** Why the answer was no, as a sentence. */
  readonly failure: string | undefined;
  /** Since when it has been behind; absent when it is not. */
  readonly behindSince: EpochMs | undefined;
  /** When it was last read there, in whole days since the Unix epoch, as of the last comparison. */
  readonly accessedDay?: number;
}

/**
 * Negative: `one` is the earlier. Two homes of one epoch are a mistake that has one outcome. A
 * region that helped itself did so because it had not heard that it was to be the home: what it
 * decided since is later than the document that was on its way.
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

/** Whether one and the same home, in one turn, made both documents: then they are in one order. */
export function isSameHomeEpoch(one: DocumentMark, other: DocumentMark): boolean {
  return compareMarks({ ...one, generation: 0 }, { ...other, generation: 0 }) === 0;
}

export function markOf({ epoch, home, grantedBy, generation }: DocumentMark): DocumentMark {
  return { epoch, home, grantedBy, generation };
}

/** The region that decides about a secret, as far as is known here. */
export function homeRegionOf({ arn, placement }: Pick<SecretRecord, "arn" | "placement">): string {
  return placement?.supersededBy?.home ?? placement?.home ?? regionOf(arn);
}

/** Whether another region decides about it. */
export function isReplica(secret: Pick<SecretRecord, "arn" | "placement">): boolean {
  return secret.placement !== undefined && homeRegionOf(secret) !== regionOf(secret.arn);
}

/**
 * Whether the region has yet to answer for the document as it is. Every release has to find the
 * same: the index `owed` follows from it.
 */
export function isOwed(copy: RegionCopy, placement: Placement): boolean {
  return copy.answered === undefined || compareMemberwise(copy.answered, placement) < 0;
}

/** The regions that this one has something to tell of the secret. */
export function regionsToTell(secret: Pick<SecretRecord, "arn" | "placement">): readonly string[] {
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

/** Whether the region decides about the secret, or has a copy as far as is known here. */
export function isHolder(
  { arn, placement = firstPlacement(arn) }: Pick<SecretRecord, "arn" | "placement">,
  region: string,
): boolean {
  const { home, supersededBy, copies } = placement;
  const holders = [home, supersededBy?.home, ...copies.map((copy) => copy.region)];
  return holders.includes(region);
}

/** The regions that have a copy, or are to have one. */
export function copyRegions({ placement }: Pick<SecretRecord, "placement">): readonly RegionCopy[] {
  return (placement?.copies ?? []).filter(({ task }) => task === "copy");
}

/** Of a secret that is in several regions, the one that decides about it (AWS: PrimaryRegion). */
export function primaryRegionOf(
  secret: Pick<SecretRecord, "arn" | "placement">,
): string | undefined {
  const isAlone = !isReplica(secret) && explicitCopies(secret).length === 0;
  return isAlone ? undefined : homeRegionOf(secret);
}

/** Whether a document with this history knows of a change that was made at `mark`. */
export function isKnownTo(placement: Placement, mark: DocumentMark | undefined): boolean {
  if (mark === undefined) return true;
  return [placement, ...placement.lineage].some(
    (known) => isSameHomeEpoch(known, mark) && mark.generation <= known.generation,
  );
}

/**
 * What a change by a caller becomes where the secret has a placement: the next document, which
 * every region is owed. Its new versions remember in which document they came.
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
    versions = withVersion(versions, versionId, withMembers(version, { written }));
  }
  return { ...change, secret: { ...secret, versions, placement } };
}

/** The next document's placement: every region has to be told of it, also of who else has one. */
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

/** Whether anybody can guess it: releases before made them so. */
export function isOpenFamily(family: string): boolean {
  return family === "" || family.includes(" ");
}

/** The placement of a secret that was in its own region alone so far. */
export function firstPlacement(arn: SecretArn): Placement {
  const home = regionOf(arn);
  return { epoch: 1, home, grantedBy: home, generation: 1, family: "", lineage: [], copies: [] };
}

/** The same secret with another region's decisions from now on: what came before is its lineage. */
export function withNewHome(
  placement: Placement,
  { home, grantedBy, copies }: Pick<Placement, "home" | "grantedBy" | "copies">,
): Placement {
  const { epoch, generation, family, lineage, supersededBy, protection } = placement;
  return {
    epoch: Math.max(epoch, supersededBy?.epoch ?? 0) + 1,
    home,
    grantedBy,
    generation: generation + 1,
    family,
    lineage: [...lineage, markOf(placement)].slice(-lineageMax),
    ...(home === placement.home && placement.returned && { returned: true }),
    copies,
    ...(protection && { protection }),
  };
}

/** Older homes than these are forgotten: what they alone wrote is then taken for unknown. */
const lineageMax = 32;

/** A copy as a secret of its own, which has to tell so to its former home. */
export function ownSecret(
  placement: Placement,
  release: RegionCopy,
  { region, familyOf }: { readonly region: string; readonly familyOf: (epoch: number) => string },
): Placement {
  const own = { home: region, grantedBy: region, copies: [release] };
  const placed = withNewHome(placement, own);
  return { ...placed, family: familyOf(placed.epoch) };
}

/** A copy that is yet to be made. */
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

/**
 * What a new home owes the others: the document, the end of a copy that was to be removed, or word
 * of one that is a secret of its own.
 */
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

// Replicas that exist only because of a protection rule (`region protect`). Clients did not ask for
// them, so they are hidden from the AWS API, never block a deletion, and grant no access of their
// own: see services/authorization/question.ts.

interface Protection {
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
