// The home's side of a link, one round at a time: see what the other region is owed, ask what it
// lacks, send that, and write down what it answered. Nothing of a round has to be remembered.
import type { ClusterId } from "../../base/ids.ts";
import type { LinkKeys } from "../../crypto/curve-keys.ts";
import type { KnownRegion } from "../../generated/record-types.ts";
import type { IndexedName, IndexPlace } from "../../machine/state-view.ts";
import { owedTerm } from "../../secrets/queries/index-entries.ts";
import { replicaKeyId } from "../../secrets/placement.ts";
import type { OperationCall } from "../../services/operation-call.ts";
import { WorkSlices } from "../../services/search/work-slices.ts";
import { identityHome } from "../identity-standing.ts";
import { ownAddresses } from "../known-regions.ts";
import { type LinkAnswer, outcomes, type ItemAnswer, type RegionWire } from "../region-wire.ts";
import { identityFormat } from "../linked-tables.ts";
import { offerBytes, offerOf } from "../offered-secret.ts";
import { deliver, nextPosition, recordResponses, type ParcelPosition } from "./deliver-parcel.ts";
import { failedReplicas, maxNamedFailures } from "./failed-replicas.ts";
import {
  packBatch,
  type OfferedSecret,
  type OfferedSecrets,
  type PackedParcel,
} from "./packed-item.ts";
import { identitiesFor } from "./tell-identities.ts";

export interface PushParts {
  readonly call: Pick<OperationCall, "deps" | "caller">;
  readonly clusterId: ClusterId;
  readonly keys: LinkKeys;
  readonly wire: RegionWire;
}

export interface PushRound {
  /** How many secrets the region answered for. */
  readonly answered: number;
  /** Whether it could not take some of them, such as for a key that is disabled. */
  readonly hasFailed: boolean;
  /** Whether there may be more at once. */
  readonly hasMore: boolean;
  /** Behind which secret the next round goes on; nothing: it begins with the first. */
  readonly goOnAfter: IndexPlace | undefined;
  /** Where the other region is reached now. */
  readonly addresses: readonly string[];
  /** Whether it retains orphans. */
  readonly hasOrphans: boolean;
  /** Whether it counts this region among those that share its identities. */
  readonly sharesIdentities: boolean;
}

type RemoteState = Pick<PushRound, "addresses" | "hasOrphans" | "sharesIdentities">;

/** What is offered at once: several parcels. */
const secretsMost = 1_024;
/** What an offer may weigh before the next secret waits: some have very many versions. */
const offerBytesMost = 1_048_576;
/** After so long no other parcel follows: there may be other news by then. */
const roundMs = 5_000;
/** Beyond these they are not counted. */
const countedMost = 10_000;

/**
 * Rounds go through all that is owed in turns, so that what the region cannot take, and what
 * changes all the time, holds up nothing behind it. Throws what the wire throws, and
 * `RefusedError`. Whatever happened, a later round mends it.
 */
export async function pushRound(
  deps: PushParts,
  to: KnownRegion,
  after?: IndexPlace,
): Promise<PushRound> {
  const offer = await offerSecrets(deps, to, after);
  const { position, remote } = offer;
  const identities = await identitiesFor(deps, to.region, offer.identities);
  if (identities === undefined) return deliverSecrets(deps, to, offer);
  // Secrets that name them come after them.
  const isWhole = identities.isWhole === true;
  await deliver(deps, to, { position, items: [], identities });
  // There may be other changes by now, again and again: secrets do not wait for those.
  if (isWhole) return deliverSecrets(deps, to, await offerSecrets(deps, to, after));
  return { answered: 0, hasFailed: false, hasMore: true, goOnAfter: after, ...remote };
}

interface AnsweredOffer extends OfferedSecrets {
  /** The last place that was looked at. */
  readonly end: IndexPlace | undefined;
  readonly position: ParcelPosition;
  readonly remote: RemoteState;
  readonly identities: LinkAnswer<"offer">["identities"];
}

async function offerSecrets(
  deps: PushParts,
  to: KnownRegion,
  after: IndexPlace | undefined,
): Promise<AnsweredOffer> {
  const { view } = deps.call.deps.group;
  const range = { index: "owed", prefix: owedTerm(to.region), direction: "ascending" } as const;
  const owed = await view.indexed({ ...range, after: undefined, limit: countedMost });
  const ahead =
    after === undefined ? owed : await view.indexed({ ...range, after, limit: secretsMost + 1 });
  // As they are now: what changes while the other region answers is owed again.
  const secrets = await offeredSecrets(deps.call, to.region, ahead.slice(0, secretsMost));
  const home = identityHome(view);
  const offer = await deps.wire.ask(to, "offer", {
    secrets: secrets.map(({ offered }) => offered),
    addresses: [...(await ownAddresses(view))],
    owed: owed.length,
    failed: [...(await failedReplicas(view, to.region, maxNamedFailures))],
    identityFormat,
    identityEpoch: home?.region === deps.call.deps.identity.region ? home.epoch : 0,
  });
  return {
    secrets,
    wanted: offer.wanted ?? [],
    end: ahead.at(-1),
    position: nextPosition(offer),
    remote: {
      addresses: offer.addresses ?? [],
      hasOrphans: offer.hasOrphans === true,
      sharesIdentities: Boolean(offer.identities),
    },
    identities: offer.identities,
  };
}

interface ToldParcel extends Pick<PushRound, "answered" | "hasFailed"> {
  readonly next: ParcelPosition;
  /** Whether some are to be told again at once. */
  readonly hasLeft: boolean;
}

/** One parcel after the other: while the region takes one, the next is packed here. */
async function deliverSecrets(
  deps: PushParts,
  to: KnownRegion,
  { secrets, wanted, end, position, remote }: AnsweredOffer,
): Promise<PushRound> {
  const { clock } = deps.call.deps;
  const endsMs = clock.monotonicMs() + roundMs;
  const pack = (after: number) => packBatch(deps.call, to.region, { secrets, wanted, after });
  const told: ToldParcel[] = [];
  let through = 0;
  for (let parcel: PackedParcel | undefined = await pack(0); parcel !== undefined;) {
    through = parcel.through;
    const isLast = through === secrets.length || clock.monotonicMs() >= endsMs;
    const telling = tellParcel(deps, to, { position: told.at(-1)?.next ?? position, parcel });
    const [answer, next] = await bothEnded(telling, isLast ? undefined : pack(through));
    told.push(answer);
    parcel = next;
  }
  const last = secrets[through - 1]?.place;
  const goOnAfter = last === end ? undefined : last;
  return {
    answered: told.reduce((sum, { answered }) => sum + answered, 0),
    hasFailed: told.some(({ hasFailed }) => hasFailed),
    hasMore: goOnAfter !== undefined || told.some(({ hasLeft }) => hasLeft),
    goOnAfter,
    ...remote,
  };
}

/** Throws what either throws, once both have ended: no value stays in the clear. */
async function bothEnded(
  telling: Promise<ToldParcel>,
  packing: Promise<PackedParcel> | undefined,
): Promise<readonly [ToldParcel, PackedParcel | undefined]> {
  const [told, packed] = await Promise.allSettled([telling, packing]);
  if (told.status === "rejected") {
    if (packed.status === "fulfilled") packed.value?.[Symbol.dispose]();
    throw told.reason;
  }
  if (packed.status === "rejected") throw packed.reason;
  return [told.value, packed.value];
}

async function tellParcel(
  deps: PushParts,
  to: KnownRegion,
  { position, parcel }: { readonly position: ParcelPosition; readonly parcel: PackedParcel },
): Promise<ToldParcel> {
  using packed = parcel;
  const { items, hasOutdated } = packed;
  if (items.length === 0) {
    return { answered: 0, hasFailed: false, hasLeft: hasOutdated, next: position };
  }
  const { answers, next } = await deliver(deps, to, { position, items });
  const answered = await recordResponses(deps, to.region, { items, answers });
  const isFailed = ({ outcome }: ItemAnswer): boolean => outcome === outcomes.ITEM_OUTCOME_FAILED;
  // Who cannot take over now is asked again after a rest.
  const areResting = items.every(
    ({ copy }, at) => copy.task === "lead" && isFailed(answers[at] ?? {}),
  );
  const hasLeft = hasOutdated || !areResting;
  return { answered, hasFailed: answers.some(isFailed), hasLeft, next };
}

/** As many as fit into an offer; the others come with the next. */
async function offeredSecrets(
  { deps: { group, clock }, caller }: PushParts["call"],
  to: string,
  owed: readonly IndexedName[],
): Promise<readonly OfferedSecret[]> {
  const { view } = group;
  const slices = new WorkSlices(clock, caller.deadlineMs);
  const secrets: OfferedSecret[] = [];
  let bytes = 0;
  for (const place of owed) {
    if (bytes > offerBytesMost) break;
    if (slices.isOver()) await slices.rest();
    const secret = view.secret(place.name);
    if (secret === undefined) continue;
    const copy = secret.placement?.copies.find(({ region }) => region === to);
    const offered = { kmsKeyId: (copy && replicaKeyId(secret, copy)) ?? "", ...offerOf(secret) };
    secrets.push({ place, secret, policy: view.resourcePolicy(place.name), offered });
    bytes += offerBytes(offered);
  }
  return secrets;
}
