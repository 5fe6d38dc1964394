// The follower's side of shared identities. One round has three steps:
//
//   1. The follower reports its source's term and its cursor. Until it has every record of that
//      source, the report also has its revocations, which the source may never have seen.
//   2. The source applies those revocations, and sends the next batch (sending/send-identities.ts).
//   3. The follower commits the batch together with its cursor. The report's `fence` comes back in
//      the batch, and a batch is dropped if the follower has revoked something in between.
import { hasSameBytes } from "../../../base/bytes.ts";
import type { EpochMs } from "../../../base/ids.ts";
import type { Keyring } from "../../../core/crypto/keyring.ts";
import type { IdentityHome, KnownRegion } from "../../../generated/record-types.ts";
import type { ForgottenTime, QueryView } from "../../../core/machine/state-view.ts";
import {
  sourceCluster,
  resetIdentityCursor,
} from "../../../core/services/regions/identity-home.ts";
import { PlannedRecords } from "../../../core/services/change-records.ts";
import { counterOf, type Fields } from "../../../core/storage/codecs/internal-codec.ts";
import { bytesOr, textOr } from "../../../core/storage/codecs/message-fields.ts";
import { unsentPeople } from "../unsent-people.ts";
import { isForgottenTime } from "../forgotten-times.ts";
import {
  followingLaterSource,
  identityHome,
  isLater,
  isSameTerm,
  withSource,
  type SourceTerm,
} from "../identity-source.ts";
import { linkedTables, type RecordTarget, type LinkedTable } from "../linked-tables.ts";
import { identityFormat } from "../region-wire.ts";
import { maxRevocations, recordKeyOf } from "../sending/send-identities.ts";
import { isParticipant, putGaps } from "../peer-gaps.ts";
import { noteUndone } from "../../../core/services/regions/access-changes.ts";
import { narrowedRecord } from "../../../core/services/access/narrowings.ts";
import { maxKnownRegions } from "../known-regions.ts";
import { narrowingBatch } from "../sending/merge-revocations.ts";
import { beginTakeover, markClosed } from "../takeover.ts";
import { recordsOf } from "../../../core/services/all-records.ts";
import { recordTables, identityHomeId } from "../../../core/storage/codecs/record-tables.ts";
import { sealUnsentKeys, type Follower } from "../returned-keys.ts";
import { requireKeyring } from "../../../core/services/deps.ts";

type Sender = Pick<KnownRegion, "region" | "clusterId" | "lacksTables">;
type Batch = Fields<"IdentityBatch">;

/** The maximum number of records listed as replaced; the most recent are kept. */
const maxListed = 1_000;
const { identityHome: homes, revocation, principal, accessKey, accessToken } = recordTables;
/** A record deleted from these tables cannot reappear: the source applies its revocation first. */
const revocable = [principal, accessKey, accessToken].map(({ name }) => name);

/** This region's cursor for `from`; undefined if the two do not share identities. */
export async function cursorFor(
  follower: Follower,
  from: KnownRegion,
  offer: Pick<Fields<"RegionOffer">, "identityEpoch">,
): Promise<Fields<"FollowerReport"> | undefined> {
  const { view } = follower.services.group;
  const keyring = requireKeyring(follower.services.keys);
  const home = identityHome(view);
  if (home === undefined || !isParticipant(view, from.region)) return undefined;
  const { region, epoch, revision, digest, expectsReturn } = home;
  const isSameSequence = home.heardFrom === sequenceOf(from);
  const cursor = {
    region,
    epoch,
    expectsReturn,
    // Without this flag, 0.9.0 sends the keys of all records instead of the deletions.
    acceptsDeletions: true,
    ...(isSameSequence && { revision, digest }),
  };
  const term = { region: from.region, epoch: counterOf(offer.identityEpoch, "an epoch") };
  if (term.epoch === 0 || isLater(home, term)) return cursor;
  const keys = await sealUnsentKeys(follower, from);
  const report = { ...cursor, people: await unsentPeople(view), keys };
  if (!mayHaveUnsentRevocations(home, from)) return report;
  const fence = fenceOf(view);
  const revocations: Uint8Array[] = [];
  for await (const { content } of recordsOf(view, revocation.name)) revocations.push(content);
  const retained = from.lacksTables === true ? await retainedRecords(view, keyring) : [];
  return { ...report, fence, retained, revocations: revocations.slice(0, 2 * maxRevocations) };
}

/** The response to an offer's `narrowed`. */
export function narrowedRecords(
  view: QueryView,
  from: string,
  { narrowed }: Fields<"RegionOffer">,
): Fields<"LinkedRecord">[] {
  const places = isParticipant(view, from) ? (narrowed ?? []).slice(0, narrowingBatch) : [];
  return places.flatMap((text) => narrowedRecord(view, text));
}

async function retainedRecords(view: QueryView, keyring: Keyring) {
  const retained: Fields<"LinkedRecord">[] = [];
  for (const { name, pack } of linkedTables.filter(({ isRetained }) => isRetained)) {
    for await (const { id, content } of recordsOf(view, name)) {
      const packed = pack(content, keyring, id);
      if (packed !== undefined) retained.push({ table: name, id, content: packed });
    }
  }
  return retained;
}

/**
 * Identifies the sequence that a cursor's revision belongs to. A restore of the source invalidates
 * the revision, and a cursor that was stored under an earlier format may have skipped a table.
 */
function sequenceOf({ clusterId }: Sender): string {
  return `${clusterId} ${identityFormat}`;
}

/** Whether this region may know revocations that the sender lacks. */
function mayHaveUnsentRevocations(home: IdentityHome, from: Sender): boolean {
  return home.heardFrom !== sequenceOf(from) || home.digest.length === 0;
}

function fenceOf(view: QueryView): number {
  return view.record({ table: homes.name, id: identityHomeId })?.revision ?? 0;
}

export interface IdentityContext {
  readonly view: QueryView;
  readonly keyring: Keyring;
  readonly now: EpochMs;
  readonly region: string;
  /** The time ranges whose changes the sender lost in restores. */
  readonly forgotten: readonly ForgottenTime[];
}

/**
 * Plans the changes of one batch. Returns undefined if this region now follows another source, or
 * has revoked something since the batch was prepared. Throws `MalformedBytesError`.
 */
export async function takeIdentities(
  context: IdentityContext,
  from: Sender,
  batch: Batch,
): Promise<PlannedRecords | undefined> {
  const { view, region } = context;
  const records = new PlannedRecords(view);
  const home = records.get(homes, identityHomeId);
  const term = { region: textOr(batch.region), epoch: counterOf(batch.epoch, "an epoch") };
  if (home === undefined || !isFollowed(view, home, from.region, term)) return undefined;
  if (mayHaveUnsentRevocations(home, from) && counterOf(batch.fence, "a fence") !== fenceOf(view)) {
    return undefined;
  }
  if (!mayHaveUnsentRevocations(home, from) && (await lacksRevocation(view, batch))) {
    resetIdentityCursor(records);
    return records;
  }
  if (isSameTerm(home, term) && hasWhatSenderLost(from, home, context.forgotten)) {
    const own = withSource(home, { region, epoch: home.epoch + 1 });
    records.put(homes, identityHomeId, { ...own, before: home.before, givenTo: from.region });
    return records;
  }
  // A former source stops accepting changes at the first batch. Otherwise a local change to a
  // record that the cursor has passed would never be overwritten.
  const wasSource = term.region === from.region && home.region === region;
  const before = wasSource ? followingLaterSource(term, home, region) : home;
  if (before.deposed === true) markClosed(records, context.view, term.region);
  const replaced = await applyBatch({ ...context, records }, { home: before, from }, batch);
  const after = homeAfter(before, { here: region, from, term }, batch);
  const included = batch.isLast === true ? includedIn(batch, from, context) : home.included;
  records.put(homes, identityHomeId, {
    ...after,
    included,
    replaced: [...new Set([...home.replaced, ...replaced])].slice(-maxListed),
  });
  afterLastBatch({ view, records }, { from, here: region }, batch);
  // While this region follows one cluster, it makes no changes and loses none.
  if (batch.isLast === true && mayHaveUnsentRevocations(home, from)) {
    await noteUndone({ view, records }, { region, known: home.included, included, replaced });
  }
  return records;
}

/**
 * Whether the source has lost a revocation that it once sent, as when an older copy of its disk was
 * put back. It deletes revocations only above `maxRevocations`.
 */
async function lacksRevocation(view: QueryView, batch: Batch): Promise<boolean> {
  if (batch.isLast !== true || batch.listsDeletions === true) return false;
  const kept = new Set(batch.present?.filter((key) => isInTables([revocation.name], key)));
  if (kept.size >= maxRevocations) return false;
  for await (const { id } of recordsOf(view, revocation.name)) {
    if (!kept.has(`${revocation.name} ${id}`)) return true;
  }
  return false;
}

/** Whose changes the sender's records include, and how far. */
function includedIn(
  batch: Batch,
  { region }: Sender,
  { forgotten }: IdentityContext,
): IdentityHome["included"] {
  const others = (batch.included ?? [])
    .filter((each) => each.region !== region)
    .map((each) => ({
      region: textOr(each.region),
      restoredAt: counterOf(each.restoredAt, "the time of a restore"),
      revision: counterOf(each.revision, "a revision"),
    }));
  const revision = counterOf(batch.revision, "a revision");
  return [
    ...others.slice(-maxKnownRegions),
    { region, restoredAt: forgotten.at(-1)?.until ?? 0, revision },
  ];
}

function afterLastBatch(
  { view, records }: Pick<RecordTarget, "view" | "records">,
  { from, here }: { readonly from: Sender; readonly here: string },
  batch: Batch,
): void {
  if (batch.isLast !== true) return;
  const previousSource = records.get(homes, identityHomeId)?.before;
  if (batch.region === here && batch.returnable === true) {
    beginTakeover(records, view, previousSource ?? from.region);
  }
  // The source has merged the retained records before it listed its own.
  if (from.lacksTables === true) putGaps(records, from.region, { lacksTables: false });
}

/**
 * Whether the sender was restored from a backup that is older than what it had sent here. This
 * region then returns its records, as in a failback, instead of losing them.
 */
function hasWhatSenderLost(
  from: Sender,
  home: IdentityHome,
  forgotten: readonly ForgottenTime[],
): boolean {
  const { sentAt } = home;
  return sourceCluster(home) !== from.clusterId && isForgottenTime(sentAt ?? 0, forgotten);
}

/**
 * Applies a batch and returns the keys of the records to list as replaced. Returns none for routine
 * updates from the cluster that this region already follows.
 */
async function applyBatch(
  target: RecordTarget & Pick<IdentityContext, "view">,
  { home, from }: { readonly home: IdentityHome; readonly from: Sender },
  batch: Batch,
): Promise<readonly string[]> {
  const { changed, added } = applyRecords(target, batch.records ?? []);
  if (batch.listsDeletions === true) removeDeleted(target, batch.deleted ?? []);
  else if (batch.isLast === true) changed.push(...(await removeAbsent(target, target.view, batch)));
  const wasComplete = home.digest.length > 0;
  if (wasComplete && sourceCluster(home) === from.clusterId) return [];
  const isRestored = wasComplete && home.region === from.region;
  // An added record may be one that was deliberately deleted here.
  const revived = added.filter(
    (place) => isRestored || (home.deposed === true && !isInTables(revocable, place)),
  );
  const { sessionKey, person, applicationKey } = recordTables;
  const unlisted = [revocation, sessionKey, person, applicationKey].map(({ name }) => name);
  return [...changed, ...revived].filter((key) => !isInTables(unlisted, key));
}

function isInTables(tables: readonly string[], place: string): boolean {
  return tables.some((name) => place.startsWith(`${name} `));
}

function homeAfter(
  home: IdentityHome,
  { here, from, term }: { readonly here: string; readonly from: Sender; readonly term: SourceTerm },
  batch: Batch,
): IdentityHome {
  const heardFrom = sequenceOf(from);
  const cursor = { heardFrom, revision: counterOf(batch.revision, "a revision") };
  if (batch.isLast !== true) {
    return {
      ...home,
      ...cursor,
      ...(home.heardFrom !== heardFrom && { digest: new Uint8Array() }),
    };
  }
  const next = withSource({ regions: batch.regions ?? [] }, term);
  // This region is now the source. Reset the cursor, so that a later source sends every record.
  const began = batch.before ?? undefined;
  if (term.region === here) {
    const previousSource = batch.returnable === true ? from.region : undefined;
    return { ...next, before: began === undefined || began === here ? previousSource : began };
  }
  const sentAt = counterOf(batch.atMs, "the time of a state");
  const expectsReturn = isSameTerm(home, term) && home.expectsReturn === true;
  return {
    ...next,
    ...cursor,
    digest: bytesOr(batch.digest),
    sentAt,
    expectsReturn,
    before: began,
  };
}

function isFollowed(view: QueryView, home: IdentityHome, from: string, term: SourceTerm): boolean {
  if (!isParticipant(view, from)) return false;
  return isLater(term, home) || (isSameTerm(term, home) && term.region === from);
}

/** Returns the keys of the records that were replaced, and of those that are new. */
function applyRecords(target: RecordTarget, received: readonly Fields<"LinkedRecord">[]) {
  const [changed, added]: [string[], string[]] = [[], []];
  for (const record of received) {
    // A newer release may link more tables than this one has.
    const table = linkedTables.find(({ name }) => name === record.table);
    if (table === undefined) continue;
    const [id, content] = [textOr(record.id), bytesOr(record.content)];
    const known = target.view.record({ table: table.name, id });
    const isSame = known !== undefined && isPackedAs(target, table, id, [known.content, content]);
    (isSame ? table.confirm : table.take)?.(target, id, content);
    if (isSame || !target.records.isWritten(table, id)) continue;
    (known === undefined ? added : changed).push(recordKeyOf({ table, id }));
  }
  return { changed, added };
}

function isPackedAs(
  { keyring }: RecordTarget,
  table: LinkedTable,
  id: string,
  [stored, packed]: readonly [Uint8Array, Uint8Array],
): boolean {
  const own = table.pack(stored, keyring, id);
  const isSame = own !== undefined && hasSameBytes(own, packed);
  own?.fill(0);
  return isSame;
}

function removeDeleted(target: RecordTarget, deleted: readonly string[]): void {
  for (const place of deleted) {
    const table = linkedTables.find(({ name }) => place.startsWith(`${name} `));
    if (table === undefined) continue;
    const id = place.slice(table.name.length + 1);
    const known = target.view.record({ table: table.name, id });
    if (known !== undefined && table.isRemovable(target, known.content)) {
      removeRecord(target, table, id);
    }
  }
}

function removeRecord({ records }: RecordTarget, table: LinkedTable, id: string): void {
  if (table.remove) table.remove(records, id);
  else records.remove(table, id);
}

async function removeAbsent(
  target: RecordTarget,
  view: QueryView,
  batch: Fields<"IdentityBatch">,
): Promise<readonly string[]> {
  const present = new Set(batch.present);
  const removed: string[] = [];
  for (const table of linkedTables) {
    for await (const { id, content } of recordsOf(view, table.name)) {
      const place = recordKeyOf({ table, id });
      if (present.has(place)) continue;
      if (table.isRemovable(target, content)) {
        removeRecord(target, table, id);
        removed.push(table.textOf?.(content) ?? place);
      } else table.onKept?.(target, id);
    }
  }
  return removed;
}
