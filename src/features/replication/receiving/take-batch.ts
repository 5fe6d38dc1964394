// Decrypts a batch from another region, and commits its content together with the cursor.
import { hasSameBytes } from "../../../base/bytes.ts";
import { epochMs } from "../../../base/ids.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import type { LinkKeys } from "../../../core/crypto/curve-keys.ts";
import { OpenError } from "../../../core/crypto/open-error.ts";
import {
  decryptRegionBatch,
  regionBatchDigest,
  type BatchAddress,
} from "../../../core/crypto/region-batch.ts";
import type { KnownRegion, RegionCursor } from "../../../generated/record-types.ts";
import { forgottenFrom } from "../forgotten-times.ts";
import { publicKeysOf, type RegionServiceDeps } from "../known-regions.ts";
import { type LinkRequest, outcomes, type ItemAnswer } from "../region-wire.ts";
import { stillAnnounced } from "./announced-secrets.ts";
import { receiveItem, type ReceivedItem } from "./receive-items.ts";
import { takeAdoption } from "./take-adoption.ts";
import { takeIdentities } from "./take-identities.ts";
import { ownLinkKeys } from "../sending/own-link-keys.ts";
import { homeRegionOf } from "../../../core/secrets/placement.ts";
import type { Caller } from "../../../core/services/authorization/caller.ts";
import { type PlannedRecords } from "../../../core/services/change-records.ts";
import { keySearch } from "../../../core/services/keys/find-key.ts";
import { propose } from "../../../core/services/operation-call.ts";
import { requireKeyring, type ServiceDeps } from "../../../core/services/deps.ts";
import { WorkSlices } from "../../../core/services/work-slices.ts";
import {
  counterOf,
  decodeAs,
  internal,
  MalformedBytesError,
  type Fields,
} from "../../../core/storage/codecs/internal-codec.ts";
import { bytesOr } from "../../../core/storage/codecs/message-fields.ts";
import { readRecord } from "../../../core/storage/codecs/record-table.ts";
import { tryLogins } from "../../../core/services/follow-ups.ts";
import { storeOrphans } from "../orphans.ts";
import { predatesDeletion } from "../deleted-secrets.ts";
import { receiveDeletion } from "./receive-deletion.ts";
import { takeForcedDeletion } from "../sending/forced-deletions.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";
import type { PurgedRecord } from "../../../core/secrets/history-entry.ts";
import { unknownPurged } from "../purged-records.ts";
import { receiveRestrictions } from "./receive-restrictions.ts";
import { judgeLostCreation } from "./lost-creations.ts";
import { beginDelivery } from "../../../core/services/webhook-records.ts";

type Service = Omit<RegionServiceDeps, "onContact">;
/** `fetched`: this region asked for it, so it may have any primary's documents. */
type BatchKind = "pushed" | "fetched";

const timeoutMs = 20_000;

/** Returns the answer to each item, in their order and by their names. */
export async function takeBatch(
  deps: Service,
  batch: LinkRequest<"deliver">,
  from: KnownRegion,
  kind: BatchKind,
): Promise<ReadonlyMap<string, ItemAnswer>> {
  const { keys, call } = await prepareLeaderCall(deps);
  const cursor = cursorOf(deps, from.region);
  const place: BatchAddress = {
    from: from,
    to: { clusterId: deps.clusterId, region: deps.services.identity.region },
    sequence: cursor.sequence + 1,
    previous: cursor.previous,
  };
  const isNext =
    counterOf(batch.sequence, "the place of a parcel") === place.sequence &&
    hasSameBytes(bytesOr(batch.previous), place.previous);
  if (!isNext) throw refuseCall("region_parcel_refused", { reason: "out_of_order" });
  const sealed = {
    freshKey: bytesOr(batch.freshKey),
    box: bytesOr(batch.box),
    signature: bytesOr(batch.signature),
  };
  const content = decrypted(() =>
    decryptRegionBatch(place, { own: keys, sender: publicKeysOf(from) }, sealed),
  );
  const { received, alone, ...rest } = await receivedFrom(call, from, content, kind);
  await storeOrphans(
    call,
    received.flatMap(({ orphans }) => orphans),
  );
  const position = { sequence: place.sequence, previous: regionBatchDigest(place, sealed) };
  const changed = await commitBatch(call, { from, position, ...rest }, received);
  const isRotated = ({ name }: ReceivedItem) => deps.services.group.view.secret(name)?.rotation;
  if (received.some((each) => each.orphans.length > 0 && isRotated(each))) await tryLogins(call);
  const here = deps.services.identity.region;
  const isOwnRemoved = ({ placed }: ReceivedItem): boolean =>
    placed?.change.kind === "removed" && placed.found?.placement?.home === here;
  if (received.some(isOwnRemoved)) deps.onSuperseded?.();
  const isHandedOver = ({ placed }: ReceivedItem): boolean =>
    placed?.change.kind === "document" && placed.change.secret.placement?.home === here;
  deps.onHandover?.(received.filter(isHandedOver).map(({ name }) => name));
  if (rest.identities !== undefined) {
    deps.services.trail.record("ReceiveIdentities", { region: from.region });
  }
  auditReceived(deps.services, from.region, received, changed);
  return new Map(
    alone ? [["", alone]] : received.map((item) => [item.name, responseTo(item, changed)]),
  );
}

export interface LeaderCall {
  readonly view: ServiceDeps["group"]["view"];
  readonly keys: LinkKeys;
  readonly call: { readonly deps: ServiceDeps; readonly caller: Caller };
}

/** Throws `no_leader` on any node but the leader, and `node_locked`. */
export async function prepareLeaderCall({ services, caller }: Service): Promise<LeaderCall> {
  const { group, keys: source, clock } = services;
  if (group.leadership().kind !== "leader") throw refuseCall("no_leader", {});
  const options = { deadlineMs: clock.monotonicMs() + timeoutMs };
  const call = { deps: services, caller: caller(options) };
  await group.readBarrier(options);
  const keyring = requireKeyring(source);
  return { view: group.view, keys: await ownLinkKeys(call, keyring), call };
}

export function cursorOf({ services }: Service, region: string): RegionCursor {
  const known = readRecord(services.group.view, recordTables["region-cursor"], region);
  return known ?? { sequence: 0, previous: new Uint8Array(), heardAt: 0 };
}

function decrypted(decrypt: () => Uint8Array): Uint8Array {
  try {
    return decrypt();
  } catch (error) {
    if (!(error instanceof OpenError)) throw error;
    throw refuseCall("region_parcel_refused", { reason: "not_authentic" });
  }
}

interface Received {
  readonly received: readonly ReceivedItem[];
  readonly batches: readonly Fields<"BatchPart">[];
  readonly identities: PlannedRecords | undefined;
  /** From the removals of replicas that this region does not have. */
  readonly purged?: readonly PurgedRecord[];
  /** The answer to an adoption or to a forced deletion, which come alone. */
  readonly alone?: ItemAnswer;
}

/**
 * Re-encrypts the values and wipes `content`. That can take longer than an election timeout, so it
 * works in slices. Throws `node_locked`.
 */
async function receivedFrom(
  { deps: services, caller }: LeaderCall["call"],
  from: KnownRegion,
  content: Uint8Array,
  kind: BatchKind,
): Promise<Received> {
  const { identity, group, clock, limits, keys } = services;
  const { lastAt } = group.view.counters();
  const now = epochMs(Math.max(clock.now(), lastAt));
  const { versions: maxVersions } = limits.secret;
  const place = {
    ...identity,
    services,
    from: from.region,
    maxVersions,
    isFetched: kind === "fetched",
  };
  const here = { view: group.view, now, restoredAt: group.view.forgottenTimes().at(-1)?.until };
  const slices = new WorkSlices(clock, caller.deadlineMs);
  try {
    const message = decodeAs(internal.ParcelContent, content, "the content of a parcel");
    if (message.adoption || message.forced) {
      const call = { deps: services, caller };
      const alone = await (message.adoption
        ? takeAdoption(call, from.region, message.adoption)
        : takeForcedDeletion(call, from.region, message.forced ?? {}));
      return { received: [], batches: [], identities: undefined, alone };
    }
    const forgotten = message.forgotten.map(forgottenFrom);
    const context = { ...here, ...place, keys: keySearch(services), forgotten };
    const received: ReceivedItem[] = [];
    for (const item of message.items) {
      if (slices.isOver()) await slices.rest();
      const isDeleted = await predatesDeletion(group.view, item);
      const found = { isDeleted, lostCreation: await judgeLostCreation(context, item) };
      received.push(receiveItem({ ...context, ...found, keyring: requireKeyring(keys) }, item));
    }
    const idle = message.items.filter(({ removed }, at) => removed && !received[at]?.placed);
    const purged = await unknownPurged(
      context,
      idle.flatMap(({ history }) => history?.purged ?? []),
    );
    received.push(...(await receiveRestrictions(services, from.region, message.restrictions)));
    received.push(...message.deletions.map((item) => receiveDeletion(context, item)));
    requireOnce(received);
    const identityContext = { ...context, keyring: requireKeyring(keys) };
    const identities =
      message.identities && (await takeIdentities(identityContext, from, message.identities));
    if (identities?.writes.some(({ table }) => table === recordTables.webhook.name)) {
      beginDelivery(identities, await group.readBarrier(caller));
    }
    return { received, batches: message.batches, identities: identities ?? undefined, purged };
  } finally {
    content.fill(0);
  }
}

/** Every item is judged against the state before the batch, so a name may appear only once. */
function requireOnce(received: readonly ReceivedItem[]): void {
  const names = new Set<string>();
  for (const { name } of received) {
    if (names.has(name)) {
      throw new MalformedBytesError(`Invalid replication batch: "${name}" appears twice`);
    }
    names.add(name);
  }
}

interface AppliedBatch extends Pick<Received, "batches" | "identities" | "purged"> {
  readonly from: KnownRegion;
  readonly position: Pick<RegionCursor, "sequence" | "previous">;
}

/**
 * Commits the secrets and the cursor in one entry. Returns the names of the secrets that were
 * skipped because they changed here in the meantime.
 */
async function commitBatch(
  call: LeaderCall["call"],
  { from, position, batches, identities, purged = [] }: AppliedBatch,
  received: readonly ReceivedItem[],
): Promise<readonly string[]> {
  const { group, clock } = call.deps;
  const { "region-cursor": table } = recordTables;
  const place = { table: table.name, id: from.region };
  const known = group.view.record(place);
  // Another batch took this position while this one was being decrypted.
  const isStale = known !== undefined && table.decode(known.content).sequence >= position.sequence;
  if (isStale) throw refuseCall("region_parcel_refused", { reason: "out_of_order" });
  const { changed } = await propose(call, {
    kind: "place_secrets",
    expected: [{ ...place, revision: known?.revision ?? 0 }, ...(identities?.expected ?? [])],
    writes: [
      { ...place, content: table.encode({ ...position, heardAt: clock.now() }) },
      ...stillAnnounced(call, from.region, received, batches),
      ...(identities?.writes ?? []),
      ...received.flatMap(({ lost = [] }) => lost),
    ],
    ...(purged.length > 0 && { purged }),
    secrets: received.flatMap(({ placed }) => placed ?? []),
  });
  return changed;
}

function responseTo({ name, answer }: ReceivedItem, changed: readonly string[]): ItemAnswer {
  return changed.includes(name) ? { outcome: outcomes.ITEM_OUTCOME_AGAIN } : answer;
}

/** Audits each stored secret. `unchanged` lists the secrets that the commit skipped. */
function auditReceived(
  { trail, group }: ServiceDeps,
  from: string,
  received: readonly ReceivedItem[],
  unchanged: readonly string[],
): void {
  for (const { name, placed } of received) {
    if (placed === undefined || unchanged.includes(name)) continue;
    const secret = group.view.secret(name);
    const home = secret && homeRegionOf(secret);
    trail.record("ReceiveSecret", { SecretId: secret?.arn ?? name, region: from, home });
  }
}
