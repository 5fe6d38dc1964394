// One parcel on its way to another region: sealed for it alone, and its answers written down.
import { describeRefusal, RefusedError } from "../../contract/errors/errors.ts";
import { parcelDigest, sealParcel, type ParcelPlace } from "../../crypto/region-parcel.ts";
import type { KnownRegion } from "../../generated/record-types.ts";
import { forgottenTo } from "../forgotten-times.ts";
import { publicKeysOf } from "../known-regions.ts";
import { type LinkAnswer, outcomes, type ItemAnswer } from "../link-codec.ts";
import { probe } from "../region-wire.ts";
import type { PackedItem } from "./packed-item.ts";
import type { PushParts } from "./push-documents.ts";
import { afterAnswer } from "./take-answer.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import type { ServiceParts } from "../../services/parts.ts";
import { placeSecrets } from "../../services/secrets/place-secrets.ts";
import { counterOf, encodeAs, internal, type Fields } from "../../storage/codecs/internal-codec.ts";
import { bytesOr, textOr } from "../../storage/codecs/message-fields.ts";

/** Such as a value whose key is not to be had: the region is told of it when it changes again. */
const unreadable: ItemAnswer = {
  outcome: outcomes.ITEM_OUTCOME_FAILED,
  reason: describeRefusal({ code: "decryption_failed", facts: {} }),
};

/** How often an adoption may lose its position to another parcel. */
const maxAttempts = 5;

/** Behind which parcel the next one comes. */
export type ParcelPosition = Pick<ParcelPlace, "sequence" | "previous">;

export interface Delivery {
  readonly position: ParcelPosition;
  readonly items: readonly PackedItem[];
  /** Wiped as soon as they are sealed. */
  readonly identities?: Fields<"IdentityPiece">;
}

export interface Delivered {
  /** In the order of the items. */
  readonly answers: readonly ItemAnswer[];
  readonly next: ParcelPosition;
}

/** The position of the next parcel, from the answer to an offer. */
export function nextPosition({ sequence, previous }: LinkAnswer<"offer">): ParcelPosition {
  return {
    sequence: counterOf(sequence, "the place of a parcel") + 1,
    previous: bytesOr(previous),
  };
}

function sealContent(
  { call, clusterId, keys }: PushParts,
  to: KnownRegion,
  position: ParcelPosition,
  said: Fields<"ParcelContent">,
) {
  const { identity, entropy, group } = call.parts;
  const place = { ...position, from: { clusterId, region: identity.region }, to };
  const forgotten = group.view.forgottenTimes().map(forgottenTo);
  const content = encodeAs(internal.ParcelContent, { ...said, forgotten });
  const sealed = sealParcel(place, { own: keys, receiver: publicKeysOf(to) }, content, entropy);
  content.fill(0);
  return { place, sealed };
}

/**
 * Sends an orphan to the primary region of its secret, between the parcels of the link. Returns no
 * answer from a release that knows no adoption. Throws what the wire throws.
 */
export async function deliverAdoption(
  parts: PushParts,
  to: KnownRegion,
  adoption: Fields<"Adoption">,
): Promise<ItemAnswer | undefined> {
  for (let attempt = 1; ; attempt += 1) {
    const position = nextPosition(await probe(parts.wire, to));
    const { sealed } = sealContent(parts, to, position, { adoption });
    try {
      return (await parts.wire.ask(to, "deliver", { ...position, ...sealed })).answers?.[0];
    } catch (error) {
      const code = error instanceof RefusedError ? error.refusal.code : undefined;
      const isOvertaken = code === "region_parcel_refused" || code === "records_changed";
      if (!isOvertaken || attempt === maxAttempts) throw error;
    }
  }
}

export async function deliver(
  parts: PushParts,
  to: KnownRegion,
  { position, items, identities }: Delivery,
): Promise<Delivered> {
  const { call, wire } = parts;
  const { trail } = call.parts;
  const said = { items: items.flatMap(({ item }) => item ?? []), identities };
  const { place, sealed } = sealContent(parts, to, position, said);
  for (const record of identities?.records ?? []) record.content?.fill(0);
  if (identities !== undefined) await trail.tellFirst("SendIdentities", [{ region: to.region }]);
  await tellLeaving(call.parts, to.region, items);
  const { answers } = await wire.ask(to, "deliver", { ...position, ...sealed });
  const given = [...(answers ?? [])];
  const told = items.map(({ item, lacksUnreadable }) => {
    const answer = item === undefined ? unreadable : (given.shift() ?? {});
    const isPartial = answer.outcome === outcomes.ITEM_OUTCOME_PARTIAL;
    return lacksUnreadable && isPartial ? unreadable : answer;
  });
  tellAnswered(call.parts, to.region, { items, answers: told });
  const next = { sequence: position.sequence + 1, previous: parcelDigest(place, sealed) };
  return { answers: told, next };
}

/** Gives how many of them are answered for. */
export async function writeAnswers(
  { call }: Pick<PushParts, "call">,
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
    const told = byName.get(secret.name);
    if (told?.answer === undefined || told.item.secret.arn !== secret.arn) return undefined;
    const placement = afterAnswer(secret, { region, sent: told.item, answer: told.answer });
    return placement && ({ kind: "placed", placement } as const);
  };
  return (await placeSecrets(call, [...byName.keys()], plan)).length;
}

/** Those that bring values along. Refuses `audit_unavailable`: they stay here then. */
export function tellLeaving(
  { trail }: ServiceParts,
  region: string,
  items: readonly PackedItem[],
): Promise<void> {
  const leaving = items.flatMap((item) => {
    const versionIds = versionsIn(item);
    const told = { SecretId: item.secret.arn, region, versionIds };
    return versionIds.length === 0 ? [] : [told];
  });
  return trail.tellFirst("ReplicationStarted", leaving);
}

/** What the region said of them, in the same order. */
export function tellAnswered(
  { trail }: ServiceParts,
  region: string,
  {
    items,
    answers,
  }: { readonly items: readonly PackedItem[]; readonly answers: readonly ItemAnswer[] },
): void {
  for (const [at, item] of items.entries()) {
    if (versionsIn(item).length === 0) continue;
    const { outcome, reason } = answers[at] ?? {};
    const told = { SecretId: item.secret.arn, region };
    if (outcome === outcomes.ITEM_OUTCOME_DONE || outcome === outcomes.ITEM_OUTCOME_PARTIAL) {
      trail.tell("ReplicationSucceeded", told);
    } else {
      const errorMessage = textOr(reason) || "The region has not taken it.";
      trail.tell("ReplicationFailed", told, { errorMessage });
    }
  }
}

function versionsIn({ item }: PackedItem): readonly string[] {
  return (item?.document?.values ?? []).map(({ versionId }) => textOr(versionId));
}
