// The calls that a region serves to other regions. Only the leader serves them; the caller tries
// the next node on `no_leader`. Every call but `join` comes from a linked region.
import { createHash } from "node:crypto";
import { hasSameBytes, utf8 } from "../../base/bytes.ts";
import { epochMs } from "../../base/ids.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { LinkKeys } from "../../crypto/curve-keys.ts";
import { OpenError } from "../../crypto/open-error.ts";
import {
  decryptRegionBatch,
  regionBatchDigest,
  type BatchAddress,
} from "../../crypto/region-batch.ts";
import type { KnownRegion, RegionCursor } from "../../generated/record-types.ts";
import { serveRelayed } from "../relayed-calls.ts";
import { listReads } from "../replica-reads.ts";
import { differentBuckets } from "../document-digests.ts";
import { forgottenFrom } from "../forgotten-times.ts";
import {
  ownAddresses,
  publicKeysOf,
  cardFrom,
  ownCard,
  type RegionServiceDeps,
} from "../known-regions.ts";
import {
  type LinkResponse,
  type LinkCall,
  type LinkRequest,
  outcomes,
  type ItemAnswer,
} from "../region-wire.ts";
import { listLostHandovers } from "../lost-handovers.ts";
import { listPrimaries } from "../primary-states.ts";
import { historyCursor } from "../shared-history.ts";
import { missingVersions } from "../offered-secret.ts";
import { serveReadiness } from "../protection/target-status.ts";
import { noteAnnounced, stillAnnounced } from "./announced-secrets.ts";
import { receiveItem, type ReceivedItem } from "./receive-items.ts";
import { takeAdoption } from "./take-adoption.ts";
import { takeBundle } from "./take-bundle.ts";
import { cursorFor, takeIdentities } from "./take-identities.ts";
import { maxNamedFailures } from "../sending/failed-replicas.ts";
import { ownLinkKeys } from "../sending/own-link-keys.ts";
import { isHolder, homeRegionOf } from "../../secrets/placement.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import type { Caller } from "../../services/authorization/caller.ts";
import { changeRecords, type PlannedRecords } from "../../services/change-records.ts";
import { keySearch } from "../../services/keys/find-key.ts";
import { propose } from "../../services/operation-call.ts";
import { requireKeyring, type ServiceDeps } from "../../services/deps.ts";
import { WorkSlices } from "../../services/search/work-slices.ts";
import {
  counterOf,
  decodeAs,
  internal,
  MalformedBytesError,
  present,
  type Fields,
} from "../../storage/codecs/internal-codec.ts";
import { bytesOr, textOr } from "../../storage/codecs/message-fields.ts";
import { readRecord, recordTables } from "../../storage/codecs/record-table.ts";
import { hasEndedWithCreator } from "../../services/cluster/join-tokens.ts";
import { noteRelease, putLinked, isRebuilt } from "../peer-gaps.ts";
import { copyDigest, storeCopy } from "../rules-copy.ts";
import { storeOrphans } from "../orphans.ts";
import { deletedFamily } from "../deleted-secrets.ts";
import { receiveDeletion } from "./receive-deletion.ts";

/** Serves one call. `from`: the region that the caller's certificate names. */
export type LinkHandler<Call extends LinkCall> = (
  deps: RegionServiceDeps,
  request: LinkRequest<Call>,
  from: KnownRegion,
) => Promise<LinkResponse<Call>>;

const anyOrphan = { table: recordTables.orphan.name, prefix: "", after: undefined };
const timeoutMs = 20_000;
export const linkHandlers: {
  readonly [Call in Exclude<LinkCall, "join">]: LinkHandler<Call>;
} = {
  offer: async (deps, offer, from) => {
    const { secrets = [], owed, failed } = offer;
    const { view, call } = await prepareLeaderCall(deps);
    deps.onContact(from.region);
    const names = (secrets ?? []).map(({ name }) => textOr(name));
    // An offer with a backlog but no names is a probe, and keeps the last announcement. So does an
    // offer from a rebuilt region: a failover must still list what its predecessor did not deliver.
    const isAnnouncement = names.length > 0 || counterOf(owed, "a count of documents") === 0;
    const missing = new Set([...names, ...(failed ?? []).slice(0, maxNamedFailures)]);
    if (isAnnouncement && !isRebuilt(view, from.region)) {
      await noteAnnounced(call, from.region, [...missing]);
      await noteRelease(call, from, offer);
    }
    const cursor = cursorOf(deps, from.region);
    return {
      sequence: cursor.sequence,
      previous: cursor.previous,
      wanted: await wantedOf(call, from.region, secrets ?? []),
      addresses: [...(await ownAddresses(view))],
      lostHandovers: listLostHandovers(view, offer),
      primaries: listPrimaries(view, from.region, offer),
      identities: await cursorFor(
        { view, keyring: requireKeyring(deps.services.keys) },
        from,
        offer,
      ),
      hasOrphans: (await view.records({ ...anyOrphan, limit: 1 })).length > 0,
      protectionDigest: copyDigest(view, from.region),
      isRebuilt: isRebuilt(view, from.region),
    };
  },

  deliver: async (deps, batch, from) => {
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
    const { received, batches, identities, adoption } = await receivedFrom(call, from, content);
    await storeOrphans(
      call,
      received.flatMap(({ orphans }) => orphans),
    );
    const position = { sequence: place.sequence, previous: regionBatchDigest(place, sealed) };
    const changed = await commitBatch(call, { from, position, batches, identities }, received);
    if (identities !== undefined) {
      deps.services.trail.record("ReceiveIdentities", { region: from.region });
    }
    auditReceived(deps.services, from.region, received, changed);
    return { answers: adoption ? [adoption] : received.map((item) => responseTo(item, changed)) };
  },

  trust: async (deps, request, from) => {
    const { call } = await prepareLeaderCall(deps);
    await takeBundle(call, from, request);
    return {};
  },

  compare: async (deps, digests, from) => {
    const { view } = await prepareLeaderCall(deps);
    const different = await differentBuckets(view, from.region, digests, deps.signal);
    return { ...different, tellsReads: true };
  },

  relay: async (deps, request, from) => {
    await prepareLeaderCall(deps);
    return serveRelayed(deps, request, from.region);
  },

  reads: async (deps, request, from) => {
    await prepareLeaderCall(deps);
    return listReads(deps.services, from.region, request, deps.signal);
  },

  readiness: async (deps, request, from) => {
    const { call } = await prepareLeaderCall(deps);
    return serveReadiness(call, deps.health, from.region, request);
  },

  rules: async (deps, request, from) => {
    const { call } = await prepareLeaderCall(deps);
    return storeCopy(call, from, request);
  },
};

/** For each offered secret, the versions whose values this region lacks. */
async function wantedOf(
  { deps: { group, clock }, caller }: LeaderCall["call"],
  from: string,
  secrets: readonly Fields<"OfferedSecret">[],
): Promise<Fields<"WantedValues">[]> {
  const slices = new WorkSlices(clock, caller.deadlineMs);
  const wanted: Fields<"WantedValues">[] = [];
  for (const offered of secrets) {
    if (slices.isOver()) await slices.rest();
    const local = group.view.secret(textOr(offered.name));
    // A sender that is not a known holder must send all values, to prove that it is one.
    const held = local && isHolder(local, from) ? local : undefined;
    const shared = held && keepsKey(held, offered) ? held : undefined;
    const historyAfter = historyCursor(group.view, held);
    wanted.push({ versionIds: [...missingVersions(shared, offered)], historyAfter });
  }
  return wanted;
}

/** A replica whose key changes requests its values again, to encrypt them under the new key. */
function keepsKey({ kmsKeyId = "" }: SecretRecord, offered: Fields<"OfferedSecret">): boolean {
  return (offered.kmsKeyId ?? kmsKeyId) === kmsKeyId;
}

/** Links a region that presents a peering token. A repeated call with the same keys succeeds. */
export async function admitRegion(
  deps: RegionServiceDeps,
  { token, card }: LinkRequest<"join">,
): Promise<LinkResponse<"join">> {
  const { keys, call } = await prepareLeaderCall(deps);
  const { identity, clock } = deps.services;
  const joining = cardFrom(present(card, "who a region is"), identity, clock.now());
  const ticket = peeringTokenId(textOr(token));
  const { region: regions, "region-ticket": tickets } = recordTables;
  await changeRecords(call, (records) => {
    const known = records.get(regions, joining.region);
    const isAgain =
      known?.clusterId === joining.clusterId && hasSameBytes(known.signingKey, joining.signingKey);
    const presented = records.get(tickets, ticket);
    if (presented === undefined && isAgain) return;
    if (presented === undefined) throw refuseCall("region_ticket_refused", { reason: "unknown" });
    if (presented.expiresAt < clock.now()) {
      throw refuseCall("region_ticket_refused", { reason: "expired" });
    }
    if (hasEndedWithCreator(call.deps, "InviteRegion", ticket)) {
      throw refuseCall("region_ticket_refused", { reason: "revoked" });
    }
    records.remove(tickets, ticket);
    // The region's cursor is never reset, so that an earlier batch cannot be replayed.
    putLinked(records, joining);
  });
  const { region, clusterId } = joining;
  deps.services.trail.record("AdmitRegion", { region, clusterId });
  return ownCard(deps, keys);
}

export function peeringTokenId(token: string): string {
  return createHash("sha256").update(utf8(token)).digest("hex");
}

interface LeaderCall {
  readonly view: ServiceDeps["group"]["view"];
  readonly keys: LinkKeys;
  readonly call: { readonly deps: ServiceDeps; readonly caller: Caller };
}

/** Throws `no_leader` on any node but the leader, and `node_locked`. */
async function prepareLeaderCall({ services, caller }: RegionServiceDeps): Promise<LeaderCall> {
  const { group, keys: source, clock } = services;
  if (group.leadership().kind !== "leader") throw refuseCall("no_leader", {});
  const options = { deadlineMs: clock.monotonicMs() + timeoutMs };
  const call = { deps: services, caller: caller(options) };
  await group.readBarrier(options);
  const keyring = requireKeyring(source);
  return { view: group.view, keys: await ownLinkKeys(call, keyring), call };
}

function cursorOf({ services }: RegionServiceDeps, region: string): RegionCursor {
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
  readonly adoption?: ItemAnswer;
}

/**
 * Re-encrypts the values and wipes `content`. That can take longer than an election timeout, so it
 * works in slices. Throws `node_locked`.
 */
async function receivedFrom(
  { deps: services, caller }: LeaderCall["call"],
  from: KnownRegion,
  content: Uint8Array,
): Promise<Received> {
  const { identity, group, clock, limits, keys } = services;
  const { lastAt } = group.view.counters();
  const now = epochMs(Math.max(clock.now(), lastAt));
  const { versions: maxVersions } = limits.secret;
  const place = { ...identity, services, from: from.region, maxVersions };
  const here = { view: group.view, now, restoredAt: group.view.forgottenTimes().at(-1)?.until };
  const slices = new WorkSlices(clock, caller.deadlineMs);
  try {
    const message = decodeAs(internal.ParcelContent, content, "the content of a parcel");
    if (message.adoption) {
      const adoption = await takeAdoption(
        { deps: services, caller },
        from.region,
        message.adoption,
      );
      return { received: [], batches: [], identities: undefined, adoption };
    }
    const forgotten = message.forgotten.map(forgottenFrom);
    const context = { ...here, ...place, keys: keySearch(services), forgotten };
    const received: ReceivedItem[] = [];
    for (const item of message.items) {
      if (slices.isOver()) await slices.rest();
      const [name, suffix] = [textOr(item.name), textOr(item.suffix)];
      const isDeleted =
        item.document?.fromBackup === true &&
        (await deletedFamily(group.view, name, suffix)) === textOr(item.family);
      received.push(receiveItem({ ...context, isDeleted, keyring: requireKeyring(keys) }, item));
    }
    received.push(...message.deletions.map((item) => receiveDeletion(context, item)));
    requireOnce(received);
    const identityContext = { ...context, keyring: requireKeyring(keys) };
    const identities =
      message.identities && (await takeIdentities(identityContext, from, message.identities));
    return { received, batches: message.batches, identities: identities ?? undefined };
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

interface AppliedBatch extends Pick<Received, "batches" | "identities"> {
  readonly from: KnownRegion;
  readonly position: Pick<RegionCursor, "sequence" | "previous">;
}

/**
 * Commits the secrets and the cursor in one entry. Returns the names of the secrets that were
 * skipped because they changed here in the meantime.
 */
async function commitBatch(
  call: LeaderCall["call"],
  { from, position, batches, identities }: AppliedBatch,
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
    ],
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
