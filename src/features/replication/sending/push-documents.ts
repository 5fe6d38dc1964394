// One round of a link in the primary region: offer the backlog, send the values that the other
// region lacks, and record its responses. A round has no durable state.
import type { ClusterId } from "../../../base/ids.ts";
import type { LinkKeys } from "../../../core/crypto/curve-keys.ts";
import type { KnownRegion } from "../../../generated/record-types.ts";
import { historyReader } from "../../../core/machine/history-records.ts";
import type { IndexedName, IndexPlace, StateView } from "../../../core/machine/state-view.ts";
import { owedTerm } from "../../../core/secrets/queries/index-entries.ts";
import { replicaKeyId } from "../../../core/secrets/placement.ts";
import type { OperationCall } from "../../../core/services/operation-call.ts";
import { WorkSlices } from "../../../core/services/work-slices.ts";
import { identityHome } from "../identity-source.ts";
import { ownAddresses } from "../known-regions.ts";
import {
  identityFormat,
  type LinkResponse,
  outcomes,
  type ItemAnswer,
  type RegionWire,
} from "../region-wire.ts";
import { offerBytes, offerOf } from "../offered-secret.ts";
import { deliver, nextPosition, recordResponses, type BatchPosition } from "./deliver-batch.ts";
import { failedReplicas, maxNamedFailures } from "./failed-replicas.ts";
import {
  packBatch,
  type OfferedSecret,
  type OfferedSecrets,
  type PackedBatch,
} from "./packed-batch.ts";
import { withdrawSessionKey } from "./session-key.ts";
import { identitiesFor } from "./send-identities.ts";
import { isRebuilt } from "../peer-gaps.ts";
import { noteOwnRebuild } from "../region-past.ts";
import { sendCopy } from "../rules-copy.ts";
import { noteContact } from "../../../core/services/follow-ups.ts";
import { sendForcedDeletion } from "./forced-deletions.ts";
import { groupOf, stillPending } from "./batch-groups.ts";
import { counterOf } from "../../../core/storage/codecs/internal-codec.ts";
import { sendRestrictions } from "./send-restrictions.ts";
import { noteOfferLevel } from "../region-levels.ts";

export interface PushDeps {
  readonly call: Pick<OperationCall, "deps" | "caller">;
  readonly clusterId: ClusterId;
  readonly keys: LinkKeys;
  readonly wire: RegionWire;
}

export interface PushRound {
  /** How many secrets the region acknowledged. */
  readonly answered: number;
  /** Whether the region failed to apply a secret, for example because its key is disabled. */
  readonly hasFailed: boolean;
  /** Whether the next round should start immediately. */
  readonly hasMore: boolean;
  /** The backlog position after which the next round continues; undefined to start over. */
  readonly resumeAfter: IndexPlace | undefined;
  /** The other region's current addresses. */
  readonly addresses: readonly string[];
  /** Whether the other region holds orphans. */
  readonly hasOrphans: boolean;
  /** Whether the other region is set up to share identities with this one. */
  readonly sharesIdentities: boolean;
  /** Whether this region was rebuilt empty and the other still has the identities they shared. */
  readonly awaitsRebuild: boolean;
  /** How many batches the other region had applied when the round began. */
  readonly appliedBatches: number;
}

type RemoteState = Pick<
  PushRound,
  "addresses" | "hasOrphans" | "sharesIdentities" | "awaitsRebuild" | "appliedBatches"
>;

/** The maximum number of secrets in one offer, which may take several batches to deliver. */
const maxOffered = 1_024;
/** Limits an offer of secrets with very many versions. */
const maxOfferBytes = 1_048_576;
/** A round packs no new batch after this long, so that newer changes are not starved. */
const roundMs = 5_000;
/** The backlog is counted up to this size. */
const maxCounted = 10_000;
/** A steady stream of new secrets must not hold an offer back. */
const maxListings = 3;

/**
 * Successive rounds go through the backlog round-robin, so a secret that fails or changes
 * constantly delays no other. Throws the transport's errors and `RefusedError`; a later round sends
 * whatever is left.
 */
export async function pushRound(
  deps: PushDeps,
  to: KnownRegion,
  after?: IndexPlace,
): Promise<PushRound> {
  const hasRepeated = await sendRestrictions(deps, to);
  const round = await pushBacklog(deps, to, after);
  return hasRepeated ? { ...round, hasMore: true } : round;
}

async function pushBacklog(
  deps: PushDeps,
  to: KnownRegion,
  after: IndexPlace | undefined,
): Promise<PushRound> {
  const offer = await offerSecrets(deps, to, after);
  const { position, remote } = offer;
  const unfinished = {
    answered: 0,
    hasFailed: false,
    hasMore: true,
    resumeAfter: after,
    ...remote,
  };
  if (!offer.identities) await withdrawSessionKey(deps, to);

  await sendCopy(deps, to, offer.protectionDigest);
  const identities = await identitiesFor(deps, to, offer.identities);
  if (identities === undefined) {
    if (offer.end !== undefined) return deliverSecrets(deps, to, offer);
    // Nothing is left after that position, but secrets before it may be pending.
    if (after !== undefined) return { ...unfinished, resumeAfter: undefined };
    // By now that region knows what this one has done to the secrets that it had.
    if (await sendForcedDeletion(deps, to)) return unfinished;
    await noteContact(deps.call, to.region, "current");
    return deliverSecrets(deps, to, offer);
  }
  // Identities go first, because secrets refer to them. A rebuilt region gets no secrets until the
  // next round has confirmed that it has the identities.
  const isWhole = identities.isLast === true && !isRebuilt(deps.call.deps.group.view, to.region);
  await deliver(deps, to, { position, items: [], identities });
  // Do not wait for further identity changes: a stream of them would starve the secrets.
  if (isWhole) return deliverSecrets(deps, to, await offerSecrets(deps, to, after));
  return unfinished;
}

interface AcceptedOffer extends OfferedSecrets {
  /** The last backlog entry that was read. */
  readonly end: IndexPlace | undefined;
  readonly position: BatchPosition;
  readonly remote: RemoteState;
  readonly identities: LinkResponse<"offer">["identities"];
  readonly protectionDigest: LinkResponse<"offer">["protectionDigest"];
}

interface Backlog extends Pick<OfferedSecrets, "secrets"> {
  readonly owed: readonly IndexedName[];
  /** The part of `owed` from this round's position on. */
  readonly ahead: readonly IndexedName[];
}

/** The secrets are read after the index, so one may refer to a secret that was created between. */
async function readBacklog(
  deps: PushDeps,
  to: KnownRegion,
  after: IndexPlace | undefined,
  attempts = maxListings,
): Promise<Backlog> {
  const { view } = deps.call.deps.group;
  const { nextOrder } = view.counters();
  const range = { index: "owed", prefix: owedTerm(to.region), direction: "ascending" } as const;
  const owed = await view.indexed({ ...range, after: undefined, limit: maxCounted });
  const next =
    after === undefined ? owed : await view.indexed({ ...range, after, limit: maxOffered + 1 });
  // Send a rebuilt region no secrets: its own, unrelated principals could read the values.
  const ahead = isRebuilt(view, to.region) ? [] : next;
  // A snapshot: a secret that changes during the round is pending again afterwards.
  const secrets = await offeredSecrets(deps.call, to.region, ahead.slice(0, maxOffered));
  const isOvertaken = view.counters().nextOrder !== nextOrder && secrets.length >= ahead.length;
  return isOvertaken && attempts > 1
    ? readBacklog(deps, to, after, attempts - 1)
    : { owed, ahead, secrets };
}

async function offerSecrets(
  deps: PushDeps,
  to: KnownRegion,
  after: IndexPlace | undefined,
): Promise<AcceptedOffer> {
  const { view } = deps.call.deps.group;
  const { owed, ahead, secrets } = await readBacklog(deps, to, after);
  const home = identityHome(view);
  const named = new Set(secrets.map(({ offered }) => offered.name));
  const left = owed.flatMap(({ name }) => (named.size === 0 || named.has(name) ? [] : name));
  const failed = await failedReplicas(view, to.region, maxNamedFailures);
  const sent = deps.wire.ask(to, "offer", {
    secrets: secrets.map(({ offered }) => offered),
    addresses: [...(await ownAddresses(view))],
    owed: owed.length,
    failed: [...failed, ...left].slice(0, maxNamedFailures),
    identityFormat,
    identityEpoch: home?.region === deps.call.deps.identity.region ? home.epoch : 0,
  });
  const offer = await noteOfferLevel(deps.call, to, sent);
  await noteOwnRebuild(deps.call, counterOf(offer.rebuiltAtMs, "a time"));
  return {
    secrets,
    wanted: offer.wanted ?? [],
    end: ahead.at(-1),
    position: nextPosition(offer),
    remote: {
      addresses: offer.addresses ?? [],
      hasOrphans: offer.hasOrphans === true,
      sharesIdentities: Boolean(offer.identities),
      awaitsRebuild: offer.isRebuilt === true,
      appliedBatches: counterOf(offer.sequence, "a sequence"),
    },
    identities: offer.identities,
    protectionDigest: offer.protectionDigest,
  };
}

interface SentBatch extends Pick<PushRound, "answered" | "hasFailed"> {
  readonly next: BatchPosition;
  /** Whether some secrets may still be pending, so that the next round should not wait. */
  readonly hasLeft: boolean;
}

/** Sends batches in order, and packs the next while the region applies one. */
async function deliverSecrets(
  deps: PushDeps,
  to: KnownRegion,
  { secrets, wanted, end, position, remote }: AcceptedOffer,
): Promise<PushRound> {
  const { clock } = deps.call.deps;
  const endsMs = clock.monotonicMs() + roundMs;
  const pack = (after: number) => packBatch(deps.call, to.region, { secrets, wanted, after });
  const sent: SentBatch[] = [];
  let through = 0;
  for (let batch: PackedBatch | undefined = await pack(0); batch !== undefined;) {
    through = batch.through;
    const isLast = through === secrets.length || clock.monotonicMs() >= endsMs;
    const sending = sendBatch(deps, to, { position: sent.at(-1)?.next ?? position, batch });
    const [response, next] = await settleBoth(sending, isLast ? undefined : pack(through));
    sent.push(response);
    batch = next;
  }
  const last = secrets[through - 1]?.place;
  const resumeAfter = last === end ? undefined : last;
  return {
    answered: sent.reduce((sum, { answered }) => sum + answered, 0),
    hasFailed: sent.some(({ hasFailed }) => hasFailed),
    hasMore: resumeAfter !== undefined || sent.some(({ hasLeft }) => hasLeft),
    resumeAfter,
    ...remote,
  };
}

/** Waits for both before it throws, so that every packed value is wiped. */
async function settleBoth(
  sending: Promise<SentBatch>,
  packing: Promise<PackedBatch> | undefined,
): Promise<readonly [SentBatch, PackedBatch | undefined]> {
  const [sent, packed] = await Promise.allSettled([sending, packing]);
  if (sent.status === "rejected") {
    if (packed.status === "fulfilled") packed.value?.[Symbol.dispose]();
    throw sent.reason;
  }
  if (packed.status === "rejected") throw packed.reason;
  return [sent.value, packed.value];
}

async function sendBatch(
  deps: PushDeps,
  to: KnownRegion,
  { position, batch }: { readonly position: BatchPosition; readonly batch: PackedBatch },
): Promise<SentBatch> {
  using packed = batch;
  const { items, batches, hasOutdated } = packed;
  if (items.length === 0) {
    return { answered: 0, hasFailed: false, hasLeft: hasOutdated, next: position };
  }
  const { answers, next } = await deliver(deps, to, {
    position,
    items,
    batches: batches.map((each) => stillPending(deps.call.deps.group.view, each, to.region)),
  });
  const answered = await recordResponses(deps, to.region, { items, answers });
  const isFailed = ({ outcome }: ItemAnswer): boolean => outcome === outcomes.ITEM_OUTCOME_FAILED;
  // A handover that the region rejected is retried after a delay.
  const areResting = items.every(
    ({ copy }, at) => copy.task === "lead" && isFailed(answers[at] ?? {}),
  );
  const hasLeft = hasOutdated || !areResting;
  return { answered, hasFailed: answers.some(isFailed), hasLeft, next };
}

/** Returns as many whole groups as fit into one offer. A group shares one backlog position. */
async function offeredSecrets(
  { deps: { group: raft, clock }, caller }: PushDeps["call"],
  to: string,
  owed: readonly IndexedName[],
): Promise<readonly OfferedSecret[]> {
  const { view } = raft;
  const slices = new WorkSlices(clock, caller.deadlineMs);
  const secrets: OfferedSecret[] = [];
  const seen = new Set<string>();
  let bytes = 0;
  for (const place of owed) {
    if (bytes > maxOfferBytes || secrets.length >= maxOffered) break;
    if (slices.isOver()) await slices.rest();
    const first = seen.has(place.name) ? undefined : view.secret(place.name);
    if (first === undefined) continue;
    const group = groupOf(view, first, to, clock.now());
    // A new atomic batch connects this secret to a group already read. Leave it to the next round.
    if (group.secrets.some(({ name }) => seen.has(name))) break;
    for (const { name } of group.secrets) seen.add(name);
    const added = offeredGroup(view, to, { place, group });
    secrets.push(...added);
    bytes += added.reduce((sum, { offered }) => sum + offerBytes(offered), 0);
  }
  return secrets;
}

function offeredGroup(
  view: StateView,
  to: string,
  { place, group }: Pick<OfferedSecret, "place" | "group">,
): readonly OfferedSecret[] {
  return (group.isIncomplete ? [] : group.secrets).map((secret) => {
    const copy = secret.placement?.copies.find(({ region }) => region === to);
    const offered = { kmsKeyId: (copy && replicaKeyId(secret, copy)) ?? "", ...offerOf(secret) };
    const [policy, history] = [view.resourcePolicy(secret.name), historyReader(view, secret)];
    return { place, group, secret, policy, history, offered };
  });
}
