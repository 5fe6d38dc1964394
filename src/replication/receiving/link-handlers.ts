// What a region answers others. Only its leader does: whoever asks another node is told so, and
// asks the next. Every call is by a region that is known, but for the one that makes it known.
import { createHash } from "node:crypto";
import { hasSameBytes, utf8 } from "../../base/bytes.ts";
import { epochMs } from "../../base/ids.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { LinkKeys } from "../../crypto/curve-keys.ts";
import { OpenError } from "../../crypto/open-error.ts";
import { openParcel, parcelDigest, type ParcelPlace } from "../../crypto/region-parcel.ts";
import type { KnownRegion, RegionCursor } from "../../generated/record-types.ts";
import type { RecordWrite } from "../../machine/change-records.ts";
import { toldReads } from "../copy-reads.ts";
import { differentBuckets } from "../document-digests.ts";
import { forgottenFrom } from "../forgotten-times.ts";
import {
  ownAddresses,
  publicKeysOf,
  cardFrom,
  ownCard,
  type RegionServiceParts,
} from "../known-regions.ts";
import {
  type LinkAnswer,
  type LinkCall,
  type LinkRequest,
  outcomes,
  type ItemAnswer,
} from "../region-wire.ts";
import { missingVersions } from "../offered-secret.ts";
import { answerReadiness } from "../protection/target-status.ts";
import { noteAnnounced, stillAnnounced } from "./announced-secrets.ts";
import { receiveItem, type ReceivedItem } from "./receive-items.ts";
import { takeAdoption } from "./take-adoption.ts";
import { standingFor, takeIdentities } from "./take-identities.ts";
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

/** Answers one call. `from`: the region that the certificate of the caller is of. */
export type LinkHandler<Call extends LinkCall> = (
  deps: RegionServiceParts,
  request: LinkRequest<Call>,
  from: KnownRegion,
) => Promise<LinkAnswer<Call>>;

const anyOrphan = { table: recordTables.orphan.name, prefix: "", after: undefined };
const patienceMs = 20_000;
/** What is kept aside at once: a command has to fit into a message between nodes. */
const orphanBytesMost = 1_048_576;

export const linkHandlers: {
  readonly [Call in Exclude<LinkCall, "join">]: LinkHandler<Call>;
} = {
  offer: async (deps, offer, from) => {
    const { secrets = [], owed, failed } = offer;
    const { view, call } = await prepareLeaderCall(deps);
    deps.onHeard(from.region);
    const names = (secrets ?? []).map(({ name }) => textOr(name));
    // Who owes something and names nothing only asks whether anybody answers.
    const isAnnouncement = names.length > 0 || counterOf(owed, "a count of documents") === 0;
    const missing = new Set([...names, ...(failed ?? []).slice(0, maxNamedFailures)]);
    if (isAnnouncement) await noteAnnounced(call, from.region, [...missing]);
    const cursor = cursorOf(deps, from.region);
    return {
      sequence: cursor.sequence,
      previous: cursor.previous,
      wanted: await wantedOf(call, from.region, secrets ?? []),
      addresses: [...(await ownAddresses(view))],
      identities: await standingFor(view, from, offer),
      hasOrphans: (await view.records({ ...anyOrphan, limit: 1 })).length > 0,
    };
  },

  deliver: async (deps, parcel, from) => {
    const { keys, call } = await prepareLeaderCall(deps);
    const cursor = cursorOf(deps, from.region);
    const place: ParcelPlace = {
      from: from,
      to: { clusterId: deps.clusterId, region: deps.services.identity.region },
      sequence: cursor.sequence + 1,
      previous: cursor.previous,
    };
    const isNext =
      counterOf(parcel.sequence, "the place of a parcel") === place.sequence &&
      hasSameBytes(bytesOr(parcel.previous), place.previous);
    if (!isNext) throw refuseCall("region_parcel_refused", { reason: "out_of_order" });
    const sealed = {
      freshKey: bytesOr(parcel.freshKey),
      box: bytesOr(parcel.box),
      signature: bytesOr(parcel.signature),
    };
    const content = opened(() =>
      openParcel(place, { own: keys, sender: publicKeysOf(from) }, sealed),
    );
    const { received, identities, adoption } = await receivedFrom(call, from, content);
    await keepOrphans(call, received);
    const heard = { sequence: place.sequence, previous: parcelDigest(place, sealed) };
    const changed = await writeDown(call, { from, heard, identities }, received);
    if (identities !== undefined) {
      deps.services.trail.tell("ReceiveIdentities", { region: from.region });
    }
    tellReceived(deps.services, from.region, received, changed);
    return { answers: adoption ? [adoption] : received.map((item) => answerOf(item, changed)) };
  },

  compare: async (deps, digests, from) => {
    const { view } = await prepareLeaderCall(deps);
    const different = await differentBuckets(view, from.region, digests, deps.signal);
    return { ...different, tellsReads: true };
  },

  reads: async (deps, request, from) => {
    await prepareLeaderCall(deps);
    return toldReads(deps.services, from.region, request, deps.signal);
  },

  readiness: async (deps, request, from) => {
    const { call } = await prepareLeaderCall(deps);
    return answerReadiness(call, from.region, request);
  },
};

/** For each secret the versions that are to come along with it. */
async function wantedOf(
  { deps: { group, clock }, caller }: SettledLeader["call"],
  from: string,
  secrets: readonly Fields<"OfferedSecret">[],
): Promise<Fields<"WantedValues">[]> {
  const slices = new WorkSlices(clock, caller.deadlineMs);
  const wanted: Fields<"WantedValues">[] = [];
  for (const offered of secrets) {
    if (slices.isOver()) await slices.rest();
    const local = group.view.secret(textOr(offered.name));
    // Who is not known to have it shows by all of its values that it has.
    const shared = local && isHolder(local, from) && keepsKey(local, offered) ? local : undefined;
    wanted.push({ versionIds: [...missingVersions(shared, offered)] });
  }
  return wanted;
}

/** A copy that gets another key asks for its values again, and seals them under that one. */
function keepsKey({ kmsKeyId = "" }: SecretRecord, offered: Fields<"OfferedSecret">): boolean {
  return (offered.kmsKeyId ?? kmsKeyId) === kmsKeyId;
}

/** Lets a region in that shows a ticket. Known already with the same keys, it is answered again. */
export async function welcomeRegion(
  deps: RegionServiceParts,
  { token, card }: LinkRequest<"join">,
): Promise<LinkAnswer<"join">> {
  const { keys, call } = await prepareLeaderCall(deps);
  const { identity, clock } = deps.services;
  const joining = cardFrom(present(card, "who a region is"), identity, clock.now());
  const ticket = ticketId(textOr(token));
  const { region: regions, "region-ticket": tickets } = recordTables;
  await changeRecords(call, (records) => {
    const known = records.get(regions, joining.region);
    const isAgain =
      known?.clusterId === joining.clusterId && hasSameBytes(known.signingKey, joining.signingKey);
    const shown = records.get(tickets, ticket);
    if (shown === undefined && isAgain) return;
    if (shown === undefined) throw refuseCall("region_ticket_refused", { reason: "unknown" });
    if (shown.expiresAt < clock.now()) {
      throw refuseCall("region_ticket_refused", { reason: "expired" });
    }
    if (hasEndedWithCreator(call.deps, "InviteRegion", ticket)) {
      throw refuseCall("region_ticket_refused", { reason: "revoked" });
    }
    records.remove(tickets, ticket);
    // Its cursor stays for ever: what it was sent once must never open again.
    records.put(regions, joining.region, joining);
  });
  const { region, clusterId } = joining;
  deps.services.trail.tell("AdmitRegion", { region, clusterId });
  return ownCard(deps, keys);
}

export function ticketId(token: string): string {
  return createHash("sha256").update(utf8(token)).digest("hex");
}

interface SettledLeader {
  readonly view: ServiceDeps["group"]["view"];
  readonly keys: LinkKeys;
  readonly call: { readonly deps: ServiceDeps; readonly caller: Caller };
}

/** Throws `no_leader` on any node but the leader, and `node_locked`. */
async function prepareLeaderCall({ services, caller }: RegionServiceParts): Promise<SettledLeader> {
  const { group, keys: source, clock } = services;
  if (group.leadership().kind !== "leader") throw refuseCall("no_leader", {});
  const options = { deadlineMs: clock.monotonicMs() + patienceMs };
  const call = { deps: services, caller: caller(options) };
  await group.readBarrier(options);
  const keyring = requireKeyring(source);
  return { view: group.view, keys: await ownLinkKeys(call, keyring), call };
}

function cursorOf({ services }: RegionServiceParts, region: string): RegionCursor {
  const known = readRecord(services.group.view, recordTables["region-cursor"], region);
  return known ?? { sequence: 0, previous: new Uint8Array(), heardAt: 0 };
}

function opened(open: () => Uint8Array): Uint8Array {
  try {
    return open();
  } catch (error) {
    if (!(error instanceof OpenError)) throw error;
    throw refuseCall("region_parcel_refused", { reason: "not_authentic" });
  }
}

interface Received {
  readonly received: readonly ReceivedItem[];
  readonly identities: PlannedRecords | undefined;
  readonly adoption?: ItemAnswer;
}

/**
 * The content is wiped: all that is left of its values is sealed. That takes longer than a follower
 * waits for its leader. Throws `node_locked`.
 */
async function receivedFrom(
  { deps: services, caller }: SettledLeader["call"],
  from: KnownRegion,
  content: Uint8Array,
): Promise<Received> {
  const { identity, group, clock, limits, keys } = services;
  const { lastAt } = group.view.counters();
  const now = epochMs(Math.max(clock.now(), lastAt));
  const { versions: versionsMost } = limits.secret;
  const place = { ...identity, services, from: from.region, versionsMost };
  const here = { view: group.view, now, restoredAt: group.view.forgottenTimes().at(-1)?.until };
  const slices = new WorkSlices(clock, caller.deadlineMs);
  try {
    const said = decodeAs(internal.ParcelContent, content, "the content of a parcel");
    if (said.adoption) {
      const adoption = await takeAdoption({ deps: services, caller }, from.region, said.adoption);
      return { received: [], identities: undefined, adoption };
    }
    const forgotten = said.forgotten.map(forgottenFrom);
    const hearing = { ...here, ...place, keys: keySearch(services), forgotten };
    const received: ReceivedItem[] = [];
    for (const item of said.items) {
      if (slices.isOver()) await slices.rest();
      received.push(receiveItem({ ...hearing, keyring: requireKeyring(keys) }, item));
    }
    requireOnce(received);
    const hearingIdentities = { ...hearing, keyring: requireKeyring(keys) };
    const identities =
      said.identities && (await takeIdentities(hearingIdentities, from, said.identities));
    return { received, identities: identities ?? undefined };
  } finally {
    content.fill(0);
  }
}

/** Each is judged by what is here before the parcel: a second word on a secret would be too. */
function requireOnce(received: readonly ReceivedItem[]): void {
  const names = new Set<string>();
  for (const { name } of received) {
    if (names.has(name)) {
      throw new MalformedBytesError(`Invalid replication batch: "${name}" appears twice`);
    }
    names.add(name);
  }
}

/** Before anything takes their place. Once more does no harm. */
async function keepOrphans(
  call: SettledLeader["call"],
  received: readonly ReceivedItem[],
): Promise<void> {
  let batch: RecordWrite[] = [];
  let bytes = 0;
  const write = async (): Promise<void> => {
    if (batch.length === 0) return;
    await propose(call, { kind: "change_records", expected: [], writes: batch });
    batch = [];
    bytes = 0;
  };
  for (const orphan of received.flatMap(({ orphans }) => orphans)) {
    batch.push(orphan);
    bytes += orphan.content?.length ?? 0;
    if (bytes > orphanBytesMost) await write();
  }
  await write();
}

interface HeardParcel {
  readonly from: KnownRegion;
  readonly heard: Pick<RegionCursor, "sequence" | "previous">;
  readonly identities: PlannedRecords | undefined;
}

/** The secrets and how far their home was heard, together. Gives those that were left alone. */
async function writeDown(
  call: SettledLeader["call"],
  { from, heard, identities }: HeardParcel,
  received: readonly ReceivedItem[],
): Promise<readonly string[]> {
  const { group, clock } = call.deps;
  const { "region-cursor": table } = recordTables;
  const place = { table: table.name, id: from.region };
  const known = group.view.record(place);
  // Another parcel with the same place was written down while this one was opened.
  const isStale = known !== undefined && table.decode(known.content).sequence >= heard.sequence;
  if (isStale) throw refuseCall("region_parcel_refused", { reason: "out_of_order" });
  const { changed } = await propose(call, {
    kind: "place_secrets",
    expected: [{ ...place, revision: known?.revision ?? 0 }, ...(identities?.expected ?? [])],
    writes: [
      { ...place, content: table.encode({ ...heard, heardAt: clock.now() }) },
      ...stillAnnounced(call, from.region, received),
      ...(identities?.writes ?? []),
    ],
    secrets: received.flatMap(({ placed }) => placed ?? []),
  });
  return changed;
}

function answerOf({ name, answer }: ReceivedItem, changed: readonly string[]): ItemAnswer {
  return changed.includes(name) ? { outcome: outcomes.ITEM_OUTCOME_AGAIN } : answer;
}

/** `unchanged`: names of those that were left alone. */
function tellReceived(
  { trail, group }: ServiceDeps,
  from: string,
  received: readonly ReceivedItem[],
  unchanged: readonly string[],
): void {
  for (const { name, placed } of received) {
    if (placed === undefined || unchanged.includes(name)) continue;
    const secret = group.view.secret(name);
    const home = secret && homeRegionOf(secret);
    trail.tell("ReceiveSecret", { SecretId: secret?.arn ?? name, region: from, home });
  }
}
