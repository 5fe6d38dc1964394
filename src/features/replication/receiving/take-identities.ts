// The follower's side of shared identities: it reports its cursor, and applies the source's
// records. Each batch and its cursor commit together.
import { hasSameBytes } from "../../../base/bytes.ts";
import type { EpochMs } from "../../../base/ids.ts";
import type { Keyring } from "../../../core/crypto/keyring.ts";
import type { IdentityHome, KnownRegion } from "../../../generated/record-types.ts";
import type { ForgottenTime, QueryView } from "../../../core/machine/state-view.ts";
import { sourceCluster, identityHomeId } from "../../../core/services/regions/identity-home.ts";
import { PlannedRecords } from "../../../core/services/change-records.ts";
import { counterOf, type Fields } from "../../../core/storage/codecs/internal-codec.ts";
import { bytesOr, textOr } from "../../../core/storage/codecs/message-fields.ts";
import { unsentPeople } from "../unsent-people.ts";
import { isForgottenTime } from "../forgotten-times.ts";
import {
  afterLearningOf,
  identityHome,
  isLater,
  isSameTerm,
  underSource,
  type SourceTerm,
} from "../identity-source.ts";
import {
  identityFormat,
  lineageFormat,
  linkedTables,
  type RecordTarget,
  type LinkedTable,
} from "../linked-tables.ts";
import { maxRevocations, placeOf } from "../sending/send-identities.ts";
import { isParticipant, putGaps } from "../peer-gaps.ts";
import { noteUndone } from "../../../core/services/regions/access-changes.ts";
import { narrowablePlace } from "../../../core/services/access/narrowings.ts";
import { maxKnownRegions } from "../known-regions.ts";
import { narrowingBatch } from "../sending/merge-revocations.ts";
import { beginTakeover } from "../takeover.ts";
import { recordsOf } from "../../../core/services/all-records.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";

type Sender = Pick<KnownRegion, "region" | "clusterId" | "lacksTables">;
type Piece = Fields<"IdentityPiece">;

/** The maximum number of records listed as replaced; the most recent are kept. */
const maxListed = 1_000;
const { identityHome: homes, revocation, principal, accessKey, accessToken } = recordTables;
/** A record deleted from these tables cannot reappear: the source applies its revocation first. */
const revocable = [principal, accessKey, accessToken].map(({ name }) => name);

/** This region's cursor for `from`; undefined if the two do not share identities. */
export async function cursorFor(
  { view, keyring }: Pick<IdentityContext, "view" | "keyring">,
  from: Sender,
  offer: Pick<Fields<"RegionOffer">, "identityFormat" | "identityEpoch">,
): Promise<Fields<"IdentityStanding"> | undefined> {
  const home = identityHome(view);
  if (home === undefined || !isParticipant(view, from.region)) return undefined;
  const { region, epoch, revision, digest, lent } = home;
  const format = offer.identityFormat ?? 0;
  const isCurrentSource = home.heardFrom === sourceOf(from, format);
  const cursor = {
    region,
    epoch,
    lent,
    takesGone: true,
    ...(isCurrentSource && { revision, digest }),
  };
  const term = { region: from.region, epoch: counterOf(offer.identityEpoch, "an epoch") };
  if (term.epoch === 0 || isLater(home, term)) return cursor;
  const standing = { ...cursor, people: await unsentPeople(view, format) };
  if (!isUnsettled(home, from, format)) return standing;
  const fence = fenceOf(view);
  const revocations: Uint8Array[] = [];
  for await (const { content } of recordsOf(view, revocation.name)) revocations.push(content);
  const retained = from.lacksTables === true ? await retainedRecords(view, keyring) : [];
  return { ...standing, fence, retained, revocations: revocations.slice(0, 2 * maxRevocations) };
}

/** The response to an offer's `narrowed`. */
export function narrowedRecords(
  view: QueryView,
  from: string,
  { narrowed }: Fields<"RegionOffer">,
): Fields<"LinkedRecord">[] {
  const places = isParticipant(view, from) ? (narrowed ?? []).slice(0, narrowingBatch) : [];
  return places.flatMap((text) => {
    const place = narrowablePlace(text);
    return place ? [{ ...place, content: view.record(place)?.content ?? new Uint8Array() }] : [];
  });
}

async function retainedRecords(view: QueryView, keyring: Keyring) {
  const retained: Fields<"LinkedRecord">[] = [];
  for (const { name, pack } of linkedTables.filter(({ isRetained }) => isRetained)) {
    for await (const { id, content } of recordsOf(view, name)) {
      const packed = pack(content, keyring);
      if (packed !== undefined) retained.push({ table: name, id, content: packed });
    }
  }
  return retained;
}

/**
 * Identifies the sequence that a cursor's revision belongs to. A restore of the source invalidates
 * the revision, and after an upgrade of either region the cursor may have skipped a table.
 */
function sourceOf({ clusterId }: Sender, format: number): string {
  return format === 0 ? clusterId : `${clusterId} ${Math.min(format, identityFormat)}`;
}

/** Whether this region may know revocations that the sender lacks and can apply. */
function isUnsettled(home: IdentityHome, from: Sender, format: number): boolean {
  return format > 0 && (home.heardFrom !== sourceOf(from, format) || home.digest.length === 0);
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
  piece: Piece,
): Promise<PlannedRecords | undefined> {
  const { view, region } = context;
  const records = new PlannedRecords(view);
  const home = records.get(homes, identityHomeId);
  const term = { region: textOr(piece.region), epoch: counterOf(piece.epoch, "an epoch") };
  const format = piece.format ?? 0;
  if (home === undefined || !isFollowed(view, home, from.region, term)) return undefined;
  if (isUnsettled(home, from, format) && counterOf(piece.fence, "a fence") !== fenceOf(view)) {
    return undefined;
  }
  if (isSameTerm(home, term) && isAheadOf(from, home, context.forgotten)) {
    const own = underSource(home, { region, epoch: home.epoch + 1 });
    records.put(homes, identityHomeId, { ...own, before: home.before, givenTo: from.region });
    return records;
  }
  // A former source stops accepting changes at the first batch. Otherwise a local change to a
  // record that the cursor has passed would never be overwritten.
  const isNewReign = term.region === from.region && home.region === region;
  const before = isNewReign ? afterLearningOf(term, home, region) : home;
  const replaced = await takePiece({ ...context, records }, { home: before, from }, piece);
  const after = homeAfter(before, { here: region, from, term }, piece);
  const included = piece.isWhole === true ? includedIn(piece, from, context) : home.included;
  records.put(homes, identityHomeId, {
    ...after,
    included,
    replaced: [...new Set([...home.replaced, ...replaced])].slice(-maxListed),
  });
  afterLastBatch({ view, records }, { from, here: region }, piece);
  // While this region follows one cluster, it makes no changes and loses none.
  if (piece.isWhole === true && isUnsettled(home, from, format)) {
    await noteUndone(
      { view, records },
      {
        region,
        known: home.included,
        included: format >= lineageFormat ? included : undefined,
        replaced,
      },
    );
  }
  return records;
}

/** Whose changes the sender's records include, and how far. */
function includedIn(
  piece: Piece,
  { region }: Sender,
  { forgotten }: IdentityContext,
): IdentityHome["included"] {
  const others = (piece.included ?? [])
    .filter((each) => each.region !== region)
    .map((each) => ({
      region: textOr(each.region),
      restoredAt: counterOf(each.restoredAt, "the time of a restore"),
      revision: counterOf(each.revision, "a revision"),
    }));
  const revision = counterOf(piece.revision, "a revision");
  return [
    ...others.slice(-maxKnownRegions),
    { region, restoredAt: forgotten.at(-1)?.until ?? 0, revision },
  ];
}

function afterLastBatch(
  { view, records }: Pick<RecordTarget, "view" | "records">,
  { from, here }: { readonly from: Sender; readonly here: string },
  piece: Piece,
): void {
  if (piece.isWhole !== true) return;
  const lender = records.get(homes, identityHomeId)?.before;
  if (piece.region === here && piece.returnable === true) {
    beginTakeover(records, view, lender ?? from.region);
  }
  if (from.lacksTables === true && !lacksTables(from, piece)) {
    putGaps(records, from.region, { lacksTables: false });
  }
}

/** Whether the batch lacks the newer tables. From format 2, a source merges those in first. */
function lacksTables(from: Sender, { format }: Piece): boolean {
  return from.lacksTables === true && (format ?? 0) < 2;
}

/**
 * Whether the sender was restored from a backup that is older than what it had sent here. This
 * region then returns its records, as in a failback, instead of losing them.
 */
function isAheadOf(from: Sender, home: IdentityHome, forgotten: readonly ForgottenTime[]): boolean {
  const { sentAt } = home;
  return sourceCluster(home) !== from.clusterId && isForgottenTime(sentAt ?? 0, forgotten);
}

/**
 * Applies a batch and returns the keys of the records to list as replaced. Returns none for routine
 * updates from the cluster that this region already follows.
 */
async function takePiece(
  target: RecordTarget & Pick<IdentityContext, "view">,
  { home, from }: { readonly home: IdentityHome; readonly from: Sender },
  piece: Piece,
): Promise<readonly string[]> {
  const { changed, added } = takeRecords(target, piece.records ?? []);
  if (piece.tellsGone === true) removeGone(target, piece.gone ?? []);
  else if (piece.isWhole === true) {
    const format = lacksTables(from, piece) ? 0 : piece.format;
    changed.push(...(await removeOthers(target, target.view, { ...piece, format })));
  }
  const wasComplete = home.digest.length > 0;
  if (wasComplete && sourceCluster(home) === from.clusterId) return [];
  const isRestored = wasComplete && home.region === from.region;
  // An added record may be one that was deliberately deleted here.
  const revived = added.filter(
    (place) => isRestored || (home.deposed === true && !isIn(revocable, place)),
  );
  const unlisted = [revocation, recordTables.sessionKey, recordTables.person];
  return [...changed, ...revived].filter(
    (place) =>
      !isIn(
        unlisted.map(({ name }) => name),
        place,
      ),
  );
}

function isIn(tables: readonly string[], place: string): boolean {
  return tables.some((name) => place.startsWith(`${name} `));
}

function homeAfter(
  home: IdentityHome,
  { here, from, term }: { readonly here: string; readonly from: Sender; readonly term: SourceTerm },
  piece: Piece,
): IdentityHome {
  const heardFrom = sourceOf(from, piece.format ?? 0);
  const cursor = { heardFrom, revision: counterOf(piece.revision, "a revision") };
  if (piece.isWhole !== true) {
    return {
      ...home,
      ...cursor,
      ...(home.heardFrom !== heardFrom && { digest: new Uint8Array() }),
    };
  }
  const next = underSource({ regions: piece.regions ?? [] }, term);
  // This region is now the source. Reset the cursor, so that a later source sends every record.
  const began = piece.before ?? undefined;
  if (term.region === here) {
    const lender = piece.returnable === true ? from.region : undefined;
    return { ...next, before: began === undefined || began === here ? lender : began };
  }
  const sentAt = counterOf(piece.atMs, "the time of a state");
  const lent = isSameTerm(home, term) && home.lent === true;
  return { ...next, ...cursor, digest: bytesOr(piece.digest), sentAt, lent, before: began };
}

function isFollowed(view: QueryView, home: IdentityHome, from: string, term: SourceTerm): boolean {
  if (!isParticipant(view, from)) return false;
  return isLater(term, home) || (isSameTerm(term, home) && term.region === from);
}

/** Returns the keys of the records that were replaced, and of those that are new. */
function takeRecords(target: RecordTarget, received: readonly Fields<"LinkedRecord">[]) {
  const [changed, added]: [string[], string[]] = [[], []];
  for (const record of received) {
    // A newer release may link more tables than this one has.
    const table = linkedTables.find(({ name }) => name === record.table);
    if (table === undefined) continue;
    const [id, content] = [textOr(record.id), bytesOr(record.content)];
    const known = target.view.record({ table: table.name, id });
    const isSame = known !== undefined && isPackedAs(target, table, [known.content, content]);
    (isSame ? table.confirm : table.take)?.(target, id, content);
    if (isSame || !target.records.isWritten(table, id)) continue;
    (known === undefined ? added : changed).push(placeOf({ table, id }));
  }
  return { changed, added };
}

function isPackedAs(
  { keyring }: RecordTarget,
  table: LinkedTable,
  [stored, packed]: readonly [Uint8Array, Uint8Array],
): boolean {
  const own = table.pack(stored, keyring);
  const isSame = own !== undefined && hasSameBytes(own, packed);
  own?.fill(0);
  return isSame;
}

function removeGone(target: RecordTarget, gone: readonly string[]): void {
  for (const place of gone) {
    const table = linkedTables.find(({ name }) => place.startsWith(`${name} `));
    if (table === undefined) continue;
    const id = place.slice(table.name.length + 1);
    const known = target.view.record({ table: table.name, id });
    if (known !== undefined && table.isRemovable(target, known.content)) {
      target.records.remove(table, id);
    }
  }
}

async function removeOthers(
  target: RecordTarget,
  view: QueryView,
  piece: Fields<"IdentityPiece">,
): Promise<readonly string[]> {
  const present = new Set(piece.present);
  const removed: string[] = [];
  for (const table of linkedTables.filter(({ since = 0 }) => since <= (piece.format ?? 0))) {
    for await (const { id, content } of recordsOf(view, table.name)) {
      const place = placeOf({ table, id });
      if (present.has(place)) continue;
      if (table.isRemovable(target, content)) {
        target.records.remove(table, id);
        removed.push(table.textOf?.(content) ?? place);
      } else table.onKept?.(target, id);
    }
  }
  return removed;
}
