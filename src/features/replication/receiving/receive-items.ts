// Converts each item from another region into a change to propose, a response, and the orphans to
// store before the change.
import { arnSuffix } from "../../../base/arn.ts";
import { describeRefusal, RefusedError } from "../../../contract/errors/errors.ts";
import type { RecordWrite } from "../../../core/machine/change-records.ts";
import type { ForgottenTime } from "../../../core/machine/state-view.ts";
import { deletionOf } from "../deleted-secrets.ts";
import { missingVersions, offeredVersions, offerOf } from "../offered-secret.ts";
import {
  judgeDocument,
  judgeRemoval,
  type IncomingSecret,
  type Judgement,
  hasNewerCredential,
  returnedPlacement,
  isCreatedAgain,
  isDeletedAgain,
} from "./judge-document.ts";
import {
  bringsKnownValue,
  incomingDocument,
  takeDocument,
  type IncomingDocument,
  type Receiver,
} from "./take-document.ts";
import { withHistory } from "../shared-history.ts";
import { type ItemAnswer, outcomes } from "../region-wire.ts";
import type { PlacedSecret, PlacementChange } from "../../../core/secrets/commands/place-secret.ts";
import {
  compareMarks,
  grown,
  homeRegionOf,
  isHolder,
  isReplica,
  owedCopy,
  withNewHome,
  owedByNewHome,
  type Placement,
} from "../../../core/secrets/placement.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import { MalformedBytesError, type Fields } from "../../../core/storage/codecs/internal-codec.ts";
import { textOr } from "../../../core/storage/codecs/message-fields.ts";
import { markFrom, markTo } from "../../../core/storage/codecs/placement-row.ts";
import { stolenValuesIn } from "./stolen-values.ts";
import { mayReplace, type OverwriteDeps } from "./may-replace.ts";
import { historyFrom } from "../../../core/storage/codecs/history-fields.ts";
import { replacedBy, orphansLeftBehind } from "./replaced-writes.ts";
import { lostRestrictions } from "../restrictions/find-lost.ts";
import { type LostCreation, exemptionWrites } from "./lost-creations.ts";

export interface ReceivedItem {
  readonly name: string;
  readonly answer: ItemAnswer;
  /** Absent if the item changes nothing. */
  readonly placed?: PlacedSecret;
  /** With the digests of stolen values. They must be stored before `placed` is committed. */
  readonly orphans: readonly RecordWrite[];
  /** Lost restrictions, or a follow-up. They are committed with `placed`, which they describe. */
  readonly lost?: readonly RecordWrite[];
}

export interface ReceiveContext extends Receiver, Pick<OverwriteDeps, "services" | "account"> {
  /** How many versions a secret has before old ones are pruned. */
  readonly maxVersions: number;
  /** The time ranges whose changes the sending region lost in restores. */
  readonly forgotten: readonly ForgottenTime[];
  /** When this region was last restored from a backup. */
  readonly restoredAt: number | undefined;
  /** Whether this region has recorded a deletion that is later than the item. */
  readonly isDeleted: boolean;
  /** Whether this region asked for it, and so accepts a third region's document. */
  readonly isFetched: boolean;
  readonly lostCreation: LostCreation | undefined;
}
const done: ItemAnswer = { outcome: outcomes.ITEM_OUTCOME_DONE };

/** Throws `MalformedBytesError`. */
export function receiveItem(context: ReceiveContext, item: Fields<"ParcelItem">): ReceivedItem {
  const name = textOr(item.name);
  const local = context.view.secret(name);
  if (!item.document && item.removed !== true) return receiveRelease(context, local, item);
  const received = (item.document ? receiveDocument : receiveRemoval)(context, local, item);
  if (received.placed === undefined || !item.history) return received;
  const placed = withHistory(context, received.placed, item.history);
  return placed === undefined ? { name, answer: again, orphans: [] } : { ...received, placed };
}

function receiveDocument(
  context: ReceiveContext,
  local: SecretRecord | undefined,
  item: Fields<"ParcelItem">,
): ReceivedItem {
  const name = textOr(item.name);
  const document = incomingDocument(item.document ?? {});
  requireAnnounced(context, item, document);
  if (isRevived(context, local, document)) return rejectRevived(context, local, document);
  if (context.lostCreation && !local && !context.isFetched) {
    return receiveLostCreation(context, document, item);
  }
  if (isCreatedAgain(context, local, document)) {
    return acceptDocument(context, local, document, item);
  }
  const isByHolder = isFromHolder(context, local, document);
  const judged = judgeDocument(local, { ...incomingSecret(context, local, item), isByHolder });
  if (local?.placement !== undefined && hasNewerCredential(context, local, { document, judged })) {
    return keepCredential(
      context,
      local,
      returnedPlacement(context, local.placement, document.placement),
    );
  }
  if (judged.kind !== "take") {
    return { name, answer: responseTo(judged, context, name), orphans: [] };
  }
  return acceptDocument(context, local, document, item);
}

/** Only the active region knows that it lacks the secret, so another standby just rejects it. */
function receiveLostCreation(
  context: ReceiveContext,
  document: IncomingDocument,
  item: Fields<"ParcelItem">,
): ReceivedItem {
  const [{ view, from, lostCreation }, { name }] = [context, document.secret];
  if (lostCreation !== "exempt") {
    const reason = "A failover lost the creation of this secret, which belongs to an environment.";
    return { name, answer: { ...failed(reason), lost: lostCreation === "orphan" }, orphans: [] };
  }
  const accepted = acceptDocument(context, undefined, document, item);
  return { ...accepted, lost: accepted.placed ? exemptionWrites(view, from, name) : [] };
}

function keepCredential(
  { region }: ReceiveContext,
  local: SecretRecord,
  placement: Placement | undefined,
): ReceivedItem {
  const { name } = local;
  const placed = placement && placedSecret(name, local, { kind: "placed", placement });
  const response = placement?.home === region ? done : failed(isReturning);
  return { name, answer: response, orphans: [], ...(placed && { placed }) };
}

function isRevived(
  { isDeleted, region }: ReceiveContext,
  local: SecretRecord | undefined,
  { secret, placement }: IncomingDocument,
): boolean {
  if (!isDeleted || local?.placement?.family !== placement.family) return isDeleted;
  // A newer secret of the same family has the name. Only its primary can overrule the sender.
  return arnSuffix(local.arn) !== arnSuffix(secret.arn) && local.placement.home === region;
}

/**
 * Rejects a deleted secret that its sender still has. If its mark is not below that of the newer
 * secret of the same family here, that secret starts a later epoch so that it wins.
 */
function rejectRevived(
  { region, now }: ReceiveContext,
  local: SecretRecord | undefined,
  { secret: { name }, placement: incoming }: IncomingDocument,
): ReceivedItem {
  const rejected = { name, answer: { ...failed(wasDeleted), deleted: true }, orphans: [] };
  const own = local?.placement;
  if (own?.family !== incoming.family || compareMarks(incoming, own) < 0) return rejected;
  const home = { home: region, grantedBy: region, copies: owedByNewHome(own.copies, now) };
  const placement = withNewHome({ ...own, supersededBy: incoming }, home);
  return { ...rejected, placed: placedSecret(name, local, { kind: "placed", placement }) };
}

const wasDeleted =
  "The secret was deleted permanently while this region was away, or after the backup from which it was restored.";

const isReturning =
  "The replica was rotated after the backup from which this region was restored, and is sending " +
  "the newer value back.";

function acceptDocument(
  context: ReceiveContext,
  local: SecretRecord | undefined,
  document: IncomingDocument,
  item: Fields<"ParcelItem">,
): ReceivedItem {
  const { name } = document.secret;
  if (local !== undefined && hasAll(local, document.secret)) {
    return { name, answer: done, orphans: [] };
  }
  try {
    const stolen = stolenValuesIn(context.services, document);
    const taken = takeDocument(context, local, document);
    if (taken === undefined) return { name, answer: again, orphans: [] };
    const history = item.history && !item.history.after ? historyFrom(item.history) : undefined;
    const orphans = replacedBy(context, local, document, history);
    const winner = { secret: document.secret, history };
    return {
      name,
      lost: local && orphans.length > 0 ? lostRestrictions(context.view, local, winner) : [],
      answer: taken.isWhole ? done : { outcome: outcomes.ITEM_OUTCOME_PARTIAL },
      placed: placedSecret(name, local, taken.change),
      orphans: [...orphans, ...stolen],
    };
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
    return { name, answer: failed(describeRefusal(error.refusal)), orphans: [] };
  }
}

/** Whether the sender is a known holder, or proves it by sending a value that this region has. */
function isFromHolder(
  context: ReceiveContext,
  local: SecretRecord | undefined,
  document: IncomingDocument,
): boolean {
  if (local === undefined) return false;
  return isHolder(local, context.from) || bringsKnownValue(context, local, document);
}

function receiveRemoval(
  context: ReceiveContext,
  local: SecretRecord | undefined,
  item: Fields<"ParcelItem">,
): ReceivedItem {
  const name = textOr(item.name);
  const isByHolder = local !== undefined && isHolder(local, context.from);
  const judged = judgeRemoval(local, { ...incomingSecret(context, local, item), isByHolder });
  const lineage = (item.lineage ?? []).map(markFrom);
  const placement = { ...markFrom(item.mark), family: textOr(item.family), lineage, copies: [] };
  const versions = offeredVersions(item);
  const isTaken =
    judged.kind === "take" || (versions.size === 0 && isDeletedAgain(context, local, placement));
  if (!isTaken || local === undefined) {
    return { name, answer: responseTo(judged, context, name), orphans: [] };
  }
  // Newer versions under another ARN mean that the name was reused after a deletion. Older ones
  // come from a restored region.
  const isSucceeded =
    arnSuffix(local.arn) !== item.suffix &&
    [...versions.values()].every(({ createdAt }) => createdAt > local.createdAt);
  const isDeleted = judged.kind === "take" && (versions.size === 0 || isSucceeded);
  const successor = { placement, versions: isDeleted ? undefined : versions, isForgotten: false };
  const change: PlacementChange =
    judged.kind === "take" ? { kind: "removed" } : deletionOf(local, context.from, context.now);
  return {
    name,
    answer: done,
    placed: placedSecret(name, local, change),
    orphans: orphansLeftBehind(context, local, successor),
  };
}

/** The replica in `from` became a standalone secret, so nothing more is sent to it. */
function receiveRelease(
  { from, now, region }: ReceiveContext,
  local: SecretRecord | undefined,
  item: Fields<"ParcelItem">,
): ReceivedItem {
  const name = textOr(item.name);
  const isSame = local !== undefined && offerOf(local).suffix === item.suffix;
  const placement = isSame ? local.placement : undefined;
  if (local === undefined || placement === undefined) return { name, answer: done, orphans: [] };
  if (isReplica(local) && homeRegionOf(local) === from) {
    // The handover's target became standalone instead, so this region becomes the primary again.
    const copies = placement.copies
      .filter((copy) => copy.region !== from)
      .map((copy) => owedCopy(copy, "copy", now));
    const back = withNewHome(placement, { home: region, grantedBy: region, copies });
    const change: PlacementChange = { kind: "placed", placement: back };
    return { name, answer: done, placed: placedSecret(name, local, change), orphans: [] };
  }
  if (isReplica(local)) {
    const mark = markTo(placement.supersededBy ?? placement);
    return { name, answer: { outcome: outcomes.ITEM_OUTCOME_SUPERSEDED, mark }, orphans: [] };
  }
  if (!isHolder(local, from)) return { name, answer: done, orphans: [] };
  const copies = placement.copies.filter(({ region }) => region !== from);
  const change: PlacementChange = { kind: "placed", placement: grown(placement, now, copies) };
  return { name, answer: done, placed: placedSecret(name, local, change), orphans: [] };
}

const again: ItemAnswer = { outcome: outcomes.ITEM_OUTCOME_AGAIN };

function failed(reason: string): ItemAnswer {
  return { outcome: outcomes.ITEM_OUTCOME_FAILED, reason };
}

function responseTo(judged: Judgement, { region }: ReceiveContext, name: string): ItemAnswer {
  switch (judged.kind) {
    case "take":
    case "nothing":
      return done;
    case "name_exists":
      // AWS: the StatusMessage of ReplicationStatus.
      return failed(`Replication failed: Secret name ${name} already exists in region ${region}.`);
    case "overwrite_denied":
      return failed(
        `Replication failed: Secret name ${name} already exists in region ${region}, and ` +
          "overwriting it needs secretsmanager:DeleteSecret and secretsmanager:CreateSecret there. " +
          "The regions must share their identities for that.",
      );
    case "superseded":
      return { outcome: outcomes.ITEM_OUTCOME_SUPERSEDED, mark: markTo(judged.mark) };
    case "ahead":
      return { outcome: outcomes.ITEM_OUTCOME_AHEAD, mark: markTo(judged.mark) };
  }
}

function incomingSecret(
  context: ReceiveContext,
  local: SecretRecord | undefined,
  { suffix, family: familyField, mark, document }: Fields<"ParcelItem">,
): Omit<IncomingSecret, "isByHolder"> {
  const family = textOr(familyField);
  return {
    suffix: textOr(suffix),
    family,
    mark: markFrom(mark),
    from: context.from,
    overwrites: document?.overwrites === true,
    mayReplace: (secret) => mayReplace(context, secret, document?.overwrittenBy ?? undefined),
    isOwnFamily: local !== undefined && context.keyring.familyOf(local.arn, 1) === family,
  };
}

/**
 * Throws `MalformedBytesError` unless the document matches the item's header, which is what gets
 * judged, and names the sender or this region as its primary.
 */
function requireAnnounced(
  { from, region, isFetched }: ReceiveContext,
  item: Fields<"ParcelItem">,
  { secret, placement }: IncomingDocument,
): void {
  const isAnnounced =
    secret.name === item.name &&
    arnSuffix(secret.arn) === item.suffix &&
    placement.family === item.family &&
    compareMarks(placement, markFrom(item.mark)) === 0 &&
    (isFetched || [from, region].includes(placement.home));
  if (isAnnounced) return;
  throw new MalformedBytesError(
    "Invalid replicated secret: its name or primary region does not match",
  );
}

function hasAll(local: SecretRecord, incoming: SecretRecord): boolean {
  const { placement } = local;
  if (placement === undefined || incoming.placement === undefined) return false;
  if (compareMarks(placement, incoming.placement) !== 0) return false;
  // A primary that was restored from a backup may issue the same mark twice.
  if (local.changedAt !== incoming.changedAt) return false;
  return missingVersions(local, offerOf(incoming)).length === 0;
}

export function placedSecret(
  name: string,
  local: SecretRecord | undefined,
  change: PlacementChange,
): PlacedSecret {
  const found = local && { arn: local.arn, placement: local.placement };
  return { name, found, change };
}
