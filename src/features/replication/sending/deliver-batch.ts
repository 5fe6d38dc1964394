// Sends one replication batch, encrypted for its region alone, and records the responses.
import { regionOf } from "../../../base/arn.ts";
import { without } from "../../../base/objects.ts";
import { describeRefusal } from "../../../contract/errors/errors.ts";
import {
  regionBatchDigest,
  encryptRegionBatch,
  type BatchAddress,
} from "../../../core/crypto/region-batch.ts";
import type { KnownRegion } from "../../../generated/record-types.ts";
import { forgottenTo } from "../forgotten-times.ts";
import { publicKeysOf } from "../known-regions.ts";
import { outcomes, probe, retryConflicts } from "../region-wire.ts";
import type { ItemAnswer, LinkResponse } from "../region-wire.ts";
import type { PackedItem } from "./packed-item.ts";
import type { PushDeps } from "./push-documents.ts";
import {
  compareMarks,
  withNewHome,
  type Placement,
  type RegionCopy,
} from "../../../core/secrets/placement.ts";
import type { SecretRecord } from "../../../core/secrets/secret.ts";
import type { ServiceDeps } from "../../../core/services/deps.ts";
import { placeSecrets } from "../../../core/services/secrets/place-secrets.ts";
import {
  counterOf,
  encodeAs,
  internal,
  type Fields,
} from "../../../core/storage/codecs/internal-codec.ts";
import { bytesOr, textOr } from "../../../core/storage/codecs/message-fields.ts";
import { markFrom } from "../../../core/storage/codecs/placement-row.ts";
import { repeatDeletions, orphanCreations } from "../deleted-secrets.ts";
import { batchParts, type PendingBatch } from "../torn-batches.ts";

/** The result for a value that cannot be decrypted here, as when its key is unavailable. */
const unreadable: ItemAnswer = {
  outcome: outcomes.ITEM_OUTCOME_FAILED,
  reason: describeRefusal({ code: "decryption_failed", facts: {} }),
};

/** A batch's sequence number, and the digest of the batch before it. */
export type BatchPosition = Pick<BatchAddress, "sequence" | "previous">;

export interface Delivery {
  readonly position: BatchPosition;
  readonly items: readonly PackedItem[];
  readonly batches?: readonly PendingBatch[];
  /** `deliver` wipes these records as soon as it has encrypted them. */
  readonly identities?: Fields<"IdentityBatch">;
}

export interface Delivered {
  /** In the order of the items. */
  readonly answers: readonly ItemAnswer[];
  readonly next: BatchPosition;
}

type Answered = Pick<Delivery, "items"> & Pick<Delivered, "answers">;

/** The position of the next batch, from the response to an offer. */
export function nextPosition({ sequence, previous }: LinkResponse<"offer">): BatchPosition {
  return {
    sequence: counterOf(sequence, "the place of a parcel") + 1,
    previous: bytesOr(previous),
  };
}

function encryptContent(
  { call, clusterId, keys }: Omit<PushDeps, "wire">,
  to: KnownRegion,
  position: BatchPosition,
  message: Fields<"ParcelContent">,
) {
  const { identity, entropy, group } = call.deps;
  const place = { ...position, from: { clusterId, region: identity.region }, to };
  const forgotten = group.view.forgottenTimes().map(forgottenTo);
  const content = encodeAs(internal.ParcelContent, { ...message, forgotten });
  const sealed = encryptRegionBatch(
    place,
    { own: keys, receiver: publicKeysOf(to) },
    content,
    entropy,
  );
  content.fill(0);
  return { place, sealed };
}

/**
 * Sends one batch outside the link's rounds, such as an adopted orphan to its secret's primary
 * region. Throws the transport's errors.
 */
export async function deliverAlone(
  deps: PushDeps,
  to: KnownRegion,
  content: Fields<"ParcelContent">,
): Promise<readonly ItemAnswer[]> {
  return retryConflicts(async () => {
    const position = nextPosition(await probe(deps.wire, to));
    const { sealed } = encryptContent(deps, to, position, content);
    return (await deps.wire.ask(to, "deliver", { ...position, ...sealed })).answers ?? [];
  });
}

/** Encrypts a batch, and audits that its content leaves. Throws `audit_unavailable`. */
export async function sealBatch(
  deps: Omit<PushDeps, "wire">,
  to: KnownRegion,
  { position, items, batches = [], identities }: Delivery,
): Promise<ReturnType<typeof encryptContent>> {
  const { call } = deps;
  const { trail } = call.deps;
  const sent = items.flatMap(({ item }) => item ?? []);
  const parts = batchParts(
    batches,
    sent.map(({ name }) => textOr(name)),
  );
  const message = { items: sent, batches: parts, identities };
  const { place, sealed } = encryptContent(deps, to, position, message);
  for (const record of identities?.records ?? []) record.content?.fill(0);
  if (identities !== undefined) await trail.recordFirst("SendIdentities", [{ region: to.region }]);
  await auditSending(call.deps, to.region, items);
  return { place, sealed };
}

export async function deliver(
  deps: PushDeps,
  to: KnownRegion,
  delivery: Delivery,
): Promise<Delivered> {
  const [{ call, wire }, { position, items }] = [deps, delivery];
  const { place, sealed } = await sealBatch(deps, to, delivery);
  const { answers } = await wire.ask(to, "deliver", { ...position, ...sealed });
  const remaining = [...(answers ?? [])];
  const responses = items.map(({ item, lacksUnreadable, isInquiry }) => {
    const response = item === undefined ? unreadable : (remaining.shift() ?? {});
    if (isInquiry === true && response.outcome === outcomes.ITEM_OUTCOME_AGAIN) return unreadable;
    const isPartial = response.outcome === outcomes.ITEM_OUTCOME_PARTIAL;
    return lacksUnreadable && isPartial ? unreadable : response;
  });
  auditResponses(call.deps, to.region, { items, answers: responses });
  const next = { sequence: position.sequence + 1, previous: regionBatchDigest(place, sealed) };
  return { answers: responses, next };
}

/** Stores each response in its secret's placement. Returns how many placements changed. */
export async function recordResponses(
  { call }: Pick<PushDeps, "call">,
  region: string,
  { items, answers }: Answered,
): Promise<number> {
  const byName = new Map(
    items.map((item, place) => [item.secret.name, { item, answer: answers[place] }]),
  );
  const plan = (secret: SecretRecord) => {
    const entry = byName.get(secret.name);
    if (entry?.answer === undefined || entry.item.secret.arn !== secret.arn) return undefined;
    const placement = afterResponse(secret, { region, sent: entry.item, answer: entry.answer });
    return placement && ({ kind: "placed", placement } as const);
  };
  const reported = (field: "deleted" | "lost"): readonly SecretRecord[] =>
    items.flatMap(({ secret }, at) => (answers[at]?.[field] === true ? secret : []));
  // A lost creation stays in the backlog until it is an orphan, because a failback waits for that.
  await orphanCreations(call, region, reported("lost"));
  const placed = await placeSecrets(call, [...byName.keys()], plan);
  await repeatDeletions(call, region, reported("deleted"));
  return placed.length;
}

/** Audits the items that carry values, before they are sent. Throws `audit_unavailable`. */
function auditSending(
  { trail }: ServiceDeps,
  region: string,
  items: readonly PackedItem[],
): Promise<void> {
  const leaving = items.flatMap((item) => {
    const versionIds = versionsIn(item);
    const entry = { SecretId: item.secret.arn, region, versionIds };
    return versionIds.length === 0 ? [] : [entry];
  });
  return trail.recordFirst("ReplicationStarted", leaving);
}

/** Audits the region's response to each item. */
function auditResponses(
  { trail }: ServiceDeps,
  region: string,
  { items, answers }: Answered,
): void {
  for (const [at, item] of items.entries()) {
    if (versionsIn(item).length === 0) continue;
    const { outcome, reason } = answers[at] ?? {};
    const entry = { SecretId: item.secret.arn, region };
    if (outcome === outcomes.ITEM_OUTCOME_DONE || outcome === outcomes.ITEM_OUTCOME_PARTIAL) {
      trail.record("ReplicationSucceeded", entry);
    } else {
      const errorMessage = textOr(reason) || "The replica region did not accept the secret.";
      trail.record("ReplicationFailed", entry, { errorMessage });
    }
  }
}

function versionsIn({ item }: PackedItem): readonly string[] {
  return (item?.document?.values ?? []).map(({ versionId }) => textOr(versionId));
}

// How a region's response changes a secret's placement.

export interface ItemResponse {
  readonly region: string;
  readonly sent: Pick<PackedItem, "copy" | "mark">;
  readonly answer: ItemAnswer;
}

/** Undefined if the response changes nothing: the secret is sent again. */
function afterResponse(
  secret: Pick<SecretRecord, "arn" | "placement">,
  { region, sent, answer }: ItemResponse,
): Placement | undefined {
  const { placement } = secret;
  const copy = placement?.copies.find((each) => each.region === region);
  // Ignore the response if the replica's task has changed since the item was sent.
  if (placement === undefined || copy?.task !== sent.copy.task) return undefined;
  const follow = successors[answer.outcome ?? outcomes.ITEM_OUTCOME_UNSPECIFIED];
  return follow?.({ here: regionOf(secret.arn), placement, copy, sent, answer });
}

interface AcknowledgedReplica extends Omit<ItemResponse, "region"> {
  readonly here: string;
  readonly placement: Placement;
  readonly copy: RegionCopy;
}

/** The new placement for each outcome. An outcome that is not listed changes nothing. */
const successors: Readonly<
  Partial<Record<number, (answered: AcknowledgedReplica) => Placement | undefined>>
> = {
  [outcomes.ITEM_OUTCOME_DONE]: (answered) => {
    const { placement, copy } = answered;
    const isEnded = copy.task === "remove" || copy.task === "release";
    return isEnded ? withoutCopy(placement, copy) : withCopy(placement, acknowledged(answered));
  },
  [outcomes.ITEM_OUTCOME_FAILED]: (answered) => {
    const { placement, copy, answer } = answered;
    const failure = answer.reason ?? "";
    // The secret has no primary until the region accepts the handover, so it stays pending.
    if (copy.task === "lead") {
      return copy.failure === failure ? undefined : withCopy(placement, { ...copy, failure });
    }
    const { behindSince } = copy;
    // Keep the overwrite request and its requester for the next attempt.
    return withCopy(placement, { ...copy, ...acknowledged(answered), failure, behindSince });
  },
  [outcomes.ITEM_OUTCOME_SUPERSEDED]: superseded,
  [outcomes.ITEM_OUTCOME_AHEAD]: (answered) => {
    const { placement, copy } = answered;
    // The region is already the primary and has written since; its acknowledgement was lost.
    if (copy.task === "lead") return withCopy(placement, acknowledged(answered));
    // This region was restored from a backup. Start a later epoch, so that its document wins.
    return withNewHome(placement, { ...placement, grantedBy: placement.home });
  },
};

function superseded({ here, placement, copy, answer }: AcknowledgedReplica): Placement | undefined {
  const mark = markFrom(answer.mark);
  // The release notice went to a former primary. Redirect it to the current one.
  if (copy.task === "release") {
    const rest = withoutCopy(placement, copy);
    return mark.home === here ? rest : withCopy(rest, { ...copy, region: mark.home });
  }
  if (compareMarks(mark, placement) <= 0) return undefined;
  // A third region took over during the handover, so cancel the handover.
  const updated = copy.task === "lead" ? withCopy(placement, { ...copy, task: "copy" }) : placement;
  if (mark.home !== here) return { ...updated, supersededBy: mark };
  // The other region is handing the secret back to this one.
  if (copy.task === "lead") return updated;
  // This region was restored from a backup taken before the secret was handed back to it. No
  // document will arrive, so start a later epoch; the replica keeps its extra writes as orphans.
  const own = { home: here, grantedBy: here, copies: placement.copies };
  return withNewHome({ ...placement, supersededBy: mark }, own);
}

function acknowledged({ placement, copy, sent: { mark } }: AcknowledgedReplica): RegionCopy {
  const isInSync = compareMarks(mark, placement) === 0;
  return {
    ...without(without(copy, "overwrites"), "overwrittenBy"),
    // After a handover, this region lists the new primary like any other replica.
    task: copy.task === "lead" ? "copy" : copy.task,
    answered: mark,
    failure: undefined,
    behindSince: isInSync ? undefined : copy.behindSince,
  };
}

function withoutCopy(placement: Placement, { region }: RegionCopy): Placement {
  return { ...placement, copies: placement.copies.filter((copy) => copy.region !== region) };
}

function withCopy(placement: Placement, copy: RegionCopy): Placement {
  const isThere = placement.copies.some(({ region }) => region === copy.region);
  const copies = isThere
    ? placement.copies.map((each) => (each.region === copy.region ? copy : each))
    : [...placement.copies, copy];
  return { ...placement, copies };
}
