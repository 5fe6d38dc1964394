// Sends one replication batch, encrypted for its region alone, and records the responses.
import { regionOf } from "../../base/arn.ts";
import { without } from "../../base/objects.ts";
import { describeRefusal, RefusedError } from "../../contract/errors/errors.ts";
import { parcelDigest, sealParcel, type ParcelPlace } from "../../crypto/region-parcel.ts";
import type { KnownRegion } from "../../generated/record-types.ts";
import { forgottenTo } from "../forgotten-times.ts";
import { publicKeysOf } from "../known-regions.ts";
import { type LinkAnswer, outcomes, type ItemAnswer, probe } from "../region-wire.ts";
import type { PackedItem } from "./packed-item.ts";
import type { PushDeps } from "./push-documents.ts";
import {
  compareMarks,
  withNewHome,
  type Placement,
  type RegionCopy,
} from "../../secrets/placement.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import type { ServiceDeps } from "../../services/deps.ts";
import { placeSecrets } from "../../services/secrets/place-secrets.ts";
import { counterOf, encodeAs, internal, type Fields } from "../../storage/codecs/internal-codec.ts";
import { bytesOr, textOr } from "../../storage/codecs/message-fields.ts";
import { markFrom } from "../../storage/codecs/placement-row.ts";
import { repeatDeletions } from "../deleted-secrets.ts";
import { batchParts, type PendingBatch } from "../torn-batches.ts";

/** Such as a value whose key is unavailable. The secret is sent again when it changes. */
const unreadable: ItemAnswer = {
  outcome: outcomes.ITEM_OUTCOME_FAILED,
  reason: describeRefusal({ code: "decryption_failed", facts: {} }),
};

/** How often a batch that is sent alone may lose its position to another. */
const maxAttempts = 5;

/** The batch that the next one follows. */
export type BatchPosition = Pick<ParcelPlace, "sequence" | "previous">;

export interface Delivery {
  readonly position: BatchPosition;
  readonly items: readonly PackedItem[];
  readonly batches?: readonly PendingBatch[];
  /** Wiped as soon as they are encrypted. */
  readonly identities?: Fields<"IdentityPiece">;
}

export interface Delivered {
  /** In the order of the items. */
  readonly answers: readonly ItemAnswer[];
  readonly next: BatchPosition;
}

/** The position of the next batch, from the response to an offer. */
export function nextPosition({ sequence, previous }: LinkAnswer<"offer">): BatchPosition {
  return {
    sequence: counterOf(sequence, "the place of a parcel") + 1,
    previous: bytesOr(previous),
  };
}

function encryptContent(
  { call, clusterId, keys }: PushDeps,
  to: KnownRegion,
  position: BatchPosition,
  message: Fields<"ParcelContent">,
) {
  const { identity, entropy, group } = call.deps;
  const place = { ...position, from: { clusterId, region: identity.region }, to };
  const forgotten = group.view.forgottenTimes().map(forgottenTo);
  const content = encodeAs(internal.ParcelContent, { ...message, forgotten });
  const sealed = sealParcel(place, { own: keys, receiver: publicKeysOf(to) }, content, entropy);
  content.fill(0);
  return { place, sealed };
}

/**
 * Sends a batch between those of the link, such as an orphan for its secret's primary region.
 * Throws what the transport throws.
 */
export async function deliverAlone(
  deps: PushDeps,
  to: KnownRegion,
  content: Fields<"ParcelContent">,
): Promise<readonly ItemAnswer[]> {
  for (let attempt = 1; ; attempt += 1) {
    const position = nextPosition(await probe(deps.wire, to));
    const { sealed } = encryptContent(deps, to, position, content);
    try {
      return (await deps.wire.ask(to, "deliver", { ...position, ...sealed })).answers ?? [];
    } catch (error) {
      const code = error instanceof RefusedError ? error.refusal.code : undefined;
      const isOvertaken = code === "region_parcel_refused" || code === "records_changed";
      if (!isOvertaken || attempt === maxAttempts) throw error;
    }
  }
}

export async function deliver(
  deps: PushDeps,
  to: KnownRegion,
  { position, items, batches = [], identities }: Delivery,
): Promise<Delivered> {
  const { call, wire } = deps;
  const { trail } = call.deps;
  const sent = items.flatMap(({ item }) => item ?? []);
  const parts = batchParts(
    batches,
    sent.map(({ name }) => textOr(name)),
  );
  const message = { items: sent, batches: parts, identities };
  const { place, sealed } = encryptContent(deps, to, position, message);
  for (const record of identities?.records ?? []) record.content?.fill(0);
  if (identities !== undefined) await trail.tellFirst("SendIdentities", [{ region: to.region }]);
  await auditSending(call.deps, to.region, items);
  const { answers } = await wire.ask(to, "deliver", { ...position, ...sealed });
  const remaining = [...(answers ?? [])];
  const responses = items.map(({ item, lacksUnreadable, isInquiry }) => {
    const answer = item === undefined ? unreadable : (remaining.shift() ?? {});
    if (isInquiry === true && answer.outcome === outcomes.ITEM_OUTCOME_AGAIN) return unreadable;
    const isPartial = answer.outcome === outcomes.ITEM_OUTCOME_PARTIAL;
    return lacksUnreadable && isPartial ? unreadable : answer;
  });
  auditResponses(call.deps, to.region, { items, answers: responses });
  const next = { sequence: position.sequence + 1, previous: parcelDigest(place, sealed) };
  return { answers: responses, next };
}

/** Returns how many items are settled. */
export async function recordResponses(
  { call }: Pick<PushDeps, "call">,
  region: string,
  {
    items,
    answers,
  }: { readonly items: readonly PackedItem[]; readonly answers: readonly ItemAnswer[] },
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
  const deleted = items.flatMap(({ secret }, at) =>
    answers[at]?.deleted === true ? [secret] : [],
  );
  const placed = await placeSecrets(call, [...byName.keys()], plan);
  await repeatDeletions(call, region, deleted);
  return placed.length;
}

/** Audits the items that carry values, before they leave. Throws `audit_unavailable`. */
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
  return trail.tellFirst("ReplicationStarted", leaving);
}

/** Audits the region's response to each item. */
function auditResponses(
  { trail }: ServiceDeps,
  region: string,
  {
    items,
    answers,
  }: { readonly items: readonly PackedItem[]; readonly answers: readonly ItemAnswer[] },
): void {
  for (const [at, item] of items.entries()) {
    if (versionsIn(item).length === 0) continue;
    const { outcome, reason } = answers[at] ?? {};
    const entry = { SecretId: item.secret.arn, region };
    if (outcome === outcomes.ITEM_OUTCOME_DONE || outcome === outcomes.ITEM_OUTCOME_PARTIAL) {
      trail.tell("ReplicationSucceeded", entry);
    } else {
      const errorMessage = textOr(reason) || "The replica region did not accept the secret.";
      trail.tell("ReplicationFailed", entry, { errorMessage });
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
  // The replica's task has changed since.
  if (placement === undefined || copy?.task !== sent.copy.task) return undefined;
  const follow = successors[answer.outcome ?? outcomes.ITEM_OUTCOME_UNSPECIFIED];
  return follow?.({ here: regionOf(secret.arn), placement, copy, sent, answer });
}

interface AcknowledgedReplica extends Omit<ItemResponse, "region"> {
  readonly here: string;
  readonly placement: Placement;
  readonly copy: RegionCopy;
}

/** An outcome without a row changes nothing. */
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
    // The secret has no primary until the region accepts it, so it is sent again.
    if (copy.task === "lead") {
      return copy.failure === failure ? undefined : withCopy(placement, { ...copy, failure });
    }
    const { behindSince } = copy;
    // A request to overwrite, and who made it, stay for the next attempt.
    return withCopy(placement, { ...copy, ...acknowledged(answered), failure, behindSince });
  },
  [outcomes.ITEM_OUTCOME_SUPERSEDED]: superseded,
  [outcomes.ITEM_OUTCOME_AHEAD]: (answered) => {
    const { placement, copy } = answered;
    // It is the primary already and has moved on: only its response was lost.
    if (copy.task === "lead") return withCopy(placement, acknowledged(answered));
    // This region was restored from a backup, and starts a later epoch.
    return withNewHome(placement, { ...placement, grantedBy: placement.home });
  },
};

function superseded({ here, placement, copy, answer }: AcknowledgedReplica): Placement | undefined {
  const mark = markFrom(answer.mark);
  // The release was sent to a former primary: it goes to the successor.
  if (copy.task === "release") {
    const rest = withoutCopy(placement, copy);
    return mark.home === here ? rest : withCopy(rest, { ...copy, region: mark.home });
  }
  if (compareMarks(mark, placement) <= 0) return undefined;
  // It was to take over, but another region has since: nothing is left to send.
  const updated = copy.task === "lead" ? withCopy(placement, { ...copy, task: "copy" }) : placement;
  if (mark.home !== here) return { ...updated, supersededBy: mark };
  // The secret is on its way back here.
  if (copy.task === "lead") return updated;
  // This region was restored from a backup of before it got the secret back. No document will
  // come, so it starts a later epoch; the replica retains what only it has.
  const own = { home: here, grantedBy: here, copies: placement.copies };
  return withNewHome({ ...placement, supersededBy: mark }, own);
}

function acknowledged({ placement, copy, sent: { mark } }: AcknowledgedReplica): RegionCopy {
  const isInSync = compareMarks(mark, placement) === 0;
  return {
    ...without(without(copy, "overwrites"), "overwrittenBy"),
    // Seen from here, the new primary is one of the replicas.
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
