// Decides whether a region accepts another region's version of a secret. The decision depends on
// which version is later, and on whether a write would be lost.
import { arnSuffix, regionOf } from "../../../base/arn.ts";
import { isOfForgottenTime } from "../forgotten-times.ts";
import { isSameVersion } from "../offered-secret.ts";
import type { ReceiveContext } from "./receive-items.ts";
import type { IncomingDocument } from "./take-document.ts";
import { owningServiceOf } from "../../../core/secrets/owning-service.ts";
import {
  compareMarks,
  firstPlacement,
  homeRegionOf,
  isLinkedByRule,
  isOpenFamily,
  ruleOrigin,
  type RegionCopy,
  isSameHomeEpoch,
  isReplica,
  markOf,
  type DocumentMark,
  type Placement,
  owedByNewHome,
  owedCopy,
  withNewHome,
} from "../../../core/secrets/placement.ts";
import { type SecretRecord, currentLabel, pendingLabel } from "../../../core/secrets/secret.ts";
import { isParticipant } from "../peer-gaps.ts";
import { activeRegion, isTakeoverOpen } from "../../../core/services/regions/new-secrets.ts";
import {
  isMatched,
  rulesFor,
  rulesFrom,
  standbyRules,
} from "../../../core/services/authorization/replication-rules.ts";

export interface IncomingSecret {
  /** The sending region. */
  readonly from: string;
  readonly suffix: string;
  readonly family: string;
  readonly mark: DocumentMark;
  /**
   * Whether `family` is the one that the local secret would get when first replicated. If so, and
   * the secret has no placement, this region has lost its record of that replication.
   */
  readonly isOwnFamily: boolean;
  /** Whether the sender is a known holder of the secret. */
  readonly isByHolder: boolean;
  /** Whether it may replace another secret of the same name. */
  readonly overwrites: boolean;
  /** Whether the principal that requested the overwrite may delete `local` and recreate it. */
  readonly mayReplace: (local: SecretRecord) => boolean;
}

export type Judgement =
  | { readonly kind: "take" }
  /** The secret does not exist here. */
  | { readonly kind: "nothing" }
  | { readonly kind: "name_exists" }
  | { readonly kind: "overwrite_denied" }
  /** The local document comes from a later primary. */
  | { readonly kind: "superseded"; readonly mark: DocumentMark }
  /** The same primary has already sent a later document, so it must have lost writes. */
  | { readonly kind: "ahead"; readonly mark: DocumentMark };

export function judgeDocument(
  local: SecretRecord | undefined,
  incoming: IncomingSecret,
): Judgement {
  if (local === undefined) return { kind: "take" };
  const known = sameSecret(local, incoming);
  if (known !== undefined && mayDecide(incoming)) return judgeOrder(known, incoming.mark);
  if (!incoming.overwrites || !standsAlone(local, incoming.from)) return { kind: "name_exists" };
  if (owningServiceOf(local) !== undefined) return { kind: "name_exists" };
  return incoming.mayReplace(local) ? { kind: "take" } : { kind: "overwrite_denied" };
}

/** For the removal of a replica: `take` means that it is removed. */
export function judgeRemoval(local: SecretRecord | undefined, incoming: IncomingSecret): Judgement {
  const known = local && sameSecret(local, incoming);
  if (known === undefined) return { kind: "nothing" };
  if (!mayDecide(incoming)) return { kind: "name_exists" };
  const judged = judgeOrder(known, incoming.mark);
  // A removal applies even if the primary has lost writes: it refers to the same secret.
  return judged.kind === "ahead" ? { kind: "take" } : judged;
}

/** A sender that knows the family holds the secret, even if this region has no record of that. */
function mayDecide({ isByHolder, family }: IncomingSecret): boolean {
  return isByHolder || !isOpenFamily(family);
}

function judgeOrder(known: Placement, mark: DocumentMark): Judgement {
  if (compareMarks(mark, known) >= 0) return { kind: "take" };
  return { kind: isSameHomeEpoch(mark, known) ? "ahead" : "superseded", mark: markOf(known) };
}

/** Returns the local placement if the local secret is the one that the sender refers to. */
function sameSecret(
  { arn, placement }: SecretRecord,
  { suffix, family, isOwnFamily }: IncomingSecret,
): Placement | undefined {
  if (placement === undefined && isOwnFamily && arnSuffix(arn) === suffix) {
    return { ...firstPlacement(arn), family };
  }
  // A secret created over a replication rule's tombstone keeps the family but has a new ARN.
  const isSame = arnSuffix(arn) === suffix || !isOpenFamily(family);
  return isSame && placement?.family === family ? placement : undefined;
}

/**
 * Whether the secret neither is a replica nor has one; AWS allows overwriting such a secret. A
 * replica listed for `from` does not count, because a different secret has that name there.
 */
function standsAlone(secret: SecretRecord, from: string): boolean {
  return (
    !isReplica(secret) && (secret.placement?.copies ?? []).every(({ region }) => region === from)
  );
}

/**
 * Whether the local secret had not reached the region that took over, and was then created again
 * there. Applications use the new one, so the local one becomes an orphan.
 */
export function isCreatedAgain(
  context: ReceiveContext,
  local: SecretRecord | undefined,
  document: IncomingDocument,
): boolean {
  const [{ view, from, region }, { secret, placement }] = [context, document];
  const origin = placement.byRule?.origin;
  if (local === undefined || origin === undefined || !isParticipant(view, from)) return false;
  if (local.placement?.family === placement.family) return false;
  if (isOfStandby(context, local, origin) && yieldsTo(context, local, document)) return true;
  if (origin === region) return yieldsToBorrower(context, local, document);
  // A third region that the failover could not ask. Generation 0 was never written in the origin.
  const isStandIns = placement.lineage[0]?.generation === 0 && secret.createdAt > local.createdAt;
  return (
    isStandIns && local.placement?.home === origin && ruleOrigin(local.placement, region) === origin
  );
}

function yieldsToBorrower(
  { view, from, region }: ReceiveContext,
  local: SecretRecord,
  { secret, message }: IncomingDocument,
): boolean {
  // This region may have created the name since it became active again, or after two failovers
  // another survivor may have returned a later secret of that name.
  const isInUse = activeRegion(view) === region || local.placement?.returned === true;
  if (isInUse && local.createdAt > secret.createdAt) return false;
  return message.takenOver === true && wasNeverStored({ view, from }, local);
}

/** Whether a standby rule of `origin` covers the secret. None covers a standby's own secrets. */
function isOfStandby(
  { view, from, region }: ReceiveContext,
  local: SecretRecord,
  origin: string,
): boolean {
  if ((local.placement?.byRule?.origin ?? homeRegionOf(local)) !== origin) return false;
  const rules = origin === region ? rulesFor(view, from) : rulesFrom(view, origin);
  return isMatched(standbyRules(rules), local);
}

/**
 * Of two secrets that a region and its standbys have created under one name, the active region's
 * wins, or else the later one. The exception is a later one that a failback has yet to deliver,
 * which wins in its lender by `yieldsToBorrower`.
 */
function yieldsTo(
  { view }: ReceiveContext,
  local: SecretRecord,
  { secret, placement: { home, byRule } }: IncomingDocument,
): boolean {
  const isOlder = local.createdAt < secret.createdAt;
  const active = activeRegion(view);
  if (home !== active) return isOlder && homeRegionOf(local) !== active;
  return isOlder || isReplica(local) || home !== byRule?.origin || !isTakeoverOpen(view, home);
}

/** Like `isCreatedAgain`, for a new secret that has since been deleted permanently. */
export function isDeletedAgain(
  { view, from, region }: ReceiveContext,
  local: SecretRecord | undefined,
  { family, lineage: [first] }: Placement,
): boolean {
  if (local === undefined || local.placement?.family === family || local.placement?.returned) {
    return false;
  }
  const isStandIns = first?.home === region && first.generation === 0;
  return isStandIns && isParticipant(view, from) && wasNeverStored({ view, from }, local);
}

/** Whether a rule was to replicate the secret to `from`, and has not. */
function wasNeverStored(
  { view, from }: Pick<ReceiveContext, "view" | "from">,
  secret: SecretRecord,
): boolean {
  const isLeft = ({ region, answered, failure }: RegionCopy): boolean =>
    region === from
      ? answered === undefined || failure !== undefined
      : isLinkedByRule(secret, region);
  return (
    !isReplica(secret) &&
    (secret.placement?.copies ?? []).every(isLeft) &&
    isMatched(rulesFor(view, from), secret)
  );
}

// A primary region restored from a backup normally wins, and its replicas keep what they lose as
// orphans. A rotated secret is the exception: its target has a newer credential, so the restored
// value no longer works. The replica sends its newer document back instead, as in a failback.

/** Whether the replica has a credential that its restored primary lacks and has not replaced. */
export function hasNewerCredential(
  { from, forgotten }: ReceiveContext,
  local: SecretRecord,
  { document, judged }: { readonly document: IncomingDocument; readonly judged: Judgement },
): boolean {
  if (local.rotation === undefined) return false;
  const isLater = judged.kind !== "take" || isOfForgottenTime(local, forgotten);
  return isLater && isReplicaOf(from, local, document) && isAhead(local, document.secret);
}

function isReplicaOf(
  from: string,
  { arn, placement }: SecretRecord,
  incoming: IncomingDocument,
): boolean {
  if (placement?.home !== from || placement.supersededBy !== undefined) return false;
  const isSame = arnSuffix(arn) === arnSuffix(incoming.secret.arn);
  const { home, grantedBy, family } = incoming.placement;
  const isHandedOver = home === regionOf(arn) && grantedBy === from;
  return isSame && (home === from || isHandedOver) && family === placement.family;
}

function isAhead(local: SecretRecord, { labels, versions }: SecretRecord): boolean {
  const currentId = labels.get(currentLabel) ?? "";
  const current = versions.get(currentId);
  if (current === undefined || !isSameVersion(local.versions.get(currentId), current)) return false;
  return [currentLabel, pendingLabel].some((label) => {
    const versionId = local.labels.get(label);
    return versionId !== undefined && !versions.has(versionId);
  });
}

/**
 * Returns the placement that sends the replica back to its restored primary; undefined if that is
 * already in progress. If the restored region is handing the secret over, the replica becomes the
 * primary with its own content.
 */
export function returnedPlacement(
  { from, region, now }: ReceiveContext,
  placement: Placement,
  incoming: Placement,
): Placement | undefined {
  const outbid = { ...placement, supersededBy: incoming };
  if (incoming.home === region) {
    const copies = owedByNewHome(placement.copies, now);
    return withNewHome(outbid, { home: region, grantedBy: from, copies });
  }
  const primary = placement.copies.find((copy) => copy.region === from);
  if (primary?.task === "lead") return undefined;
  const copies = [
    ...placement.copies.filter((copy) => copy !== primary),
    owedCopy(primary ?? { region: from, kmsKeyId: undefined }, "lead", now),
  ];
  return withNewHome(outbid, { home: from, grantedBy: region, copies });
}
