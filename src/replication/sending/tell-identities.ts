// The deciding region's side: what another one lacks of the linked tables. Nothing is remembered of
// whom was told what. Who follows says how far it has come, and gets what has changed since.
import { createHash } from "node:crypto";
import { hasSameBytes } from "../../base/bytes.ts";
import type { IdentityHome } from "../../generated/record-types.ts";
import type { FoundRecord } from "../../machine/record-place.ts";
import type { QueryView } from "../../machine/state-view.ts";
import { changeRecords } from "../../services/change-records.ts";
import { requireKeyring } from "../../services/deps.ts";
import { identityHomeId } from "../../services/identity-home.ts";
import { mergeRevocation } from "../../services/access/revocations.ts";
import { counterOf, type Fields } from "../../storage/codecs/internal-codec.ts";
import { bytesOr, textOr } from "../../storage/codecs/message-fields.ts";
import { recordTables } from "../../storage/codecs/record-table.ts";
import {
  afterHearingOf,
  identityHome,
  isLater,
  isSameReign,
  type Reign,
} from "../identity-standing.ts";
import { identityFormat, linkedTables, type LinkedTable } from "../linked-tables.ts";
import type { Keyring } from "../../crypto/keyring.ts";
import type { PushParts } from "./push-documents.ts";

/** What a parcel has of them at most, and one change more. */
const pieceBytesMost = 524_288;
const pageSize = 1_000;
/** All of them fit into the answer to an offer. */
export const maxRevocations = 10_000;
const revocationBatch = 200;
const { revocation: revocations } = recordTables;

/**
 * Nothing, when `to` does not follow, or has everything. The caller wipes the records. Throws
 * `node_locked`.
 */
export async function identitiesFor(
  { call }: Pick<PushParts, "call">,
  to: string,
  standing: Fields<"IdentityStanding"> | null | undefined,
): Promise<Fields<"IdentityPiece"> | undefined> {
  const { group, identity, keys } = call.deps;
  const home = identityHome(group.view);
  if (home?.regions.includes(to) !== true || !standing) return undefined;
  const theirs = { region: textOr(standing.region), epoch: counterOf(standing.epoch, "an epoch") };
  if (isLater(theirs, home)) {
    await hearOfLater({ call }, theirs);
    return undefined;
  }
  if (home.region !== identity.region) return undefined;
  const reign = reignFor(home, to);
  await mergeRevocations(call, standing);
  const listing = await linkedRows(group.view);
  const heard = bytesOr(standing.digest);
  if (isSameReign(theirs, reign) && hasSameBytes(listing.digest, heard)) return undefined;
  const known = counterOf(standing.revision, "a revision");
  // Whoever knows more than there is knows another past of this region.
  const since = known > (group.view.counters().recordRevision ?? 0) ? 0 : known;
  const gone = goneSince(listing, standing);
  const changes = changesSince(since, { listing, gone, keyring: requireKeyring(keys) });
  const state = { format: identityFormat, fence: standing.fence, atMs: listing.at };
  await pruneRevocations(call, listing);
  return { ...reign, regions: [...home.regions], ...state, ...changes };
}

/** Before this region's records replace the follower's. Throws `MalformedBytesError`. */
async function mergeRevocations(
  call: PushParts["call"],
  standing: Fields<"IdentityStanding">,
): Promise<void> {
  const told = standing.revocations ?? [];
  for (let at = 0; at < told.length; at += revocationBatch) {
    const batch = told.slice(at, at + revocationBatch).map((bytes) => revocations.decode(bytes));
    await changeRecords(call, (records) => {
      for (const revocation of batch) mergeRevocation(records, revocation);
      const home = records.get(recordTables.identityHome, identityHomeId);
      // The fence, as for a revocation that is made here.
      if (home === undefined || records.writes.length === 0) return;
      records.put(recordTables.identityHome, identityHomeId, home);
    });
  }
}

/** Drops the oldest beyond the limit, a batch at a time. Followers drop them in turn. */
async function pruneRevocations(call: PushParts["call"], { rows }: Listing): Promise<void> {
  const kept = rows.filter(({ table }) => table.name === revocations.name);
  if (kept.length < maxRevocations + revocationBatch) return;
  const oldest = kept
    .map(({ id, content }) => ({ id, at: revocations.decode(content).at }))
    .sort((one, other) => one.at - other.at);
  await changeRecords(call, (records) => {
    for (const { id } of oldest.slice(0, revocationBatch)) records.remove(revocations, id);
  });
}

/** Whoever it is given to decides with the last word it hears. */
function reignFor(
  { region, epoch, givenTo, returnable = false }: IdentityHome,
  to: string,
): Reign & { readonly returnable?: boolean } {
  return givenTo === to ? { region: to, epoch: epoch + 1, returnable } : { region, epoch };
}

/** As many as fit; with the last of them, all that there is. */
function changesSince(
  since: number,
  {
    listing: { rows, digest, revision: listed },
    gone,
    keyring,
  }: {
    readonly listing: Listing;
    readonly gone: readonly string[] | undefined;
    readonly keyring: Keyring;
  },
): Fields<"IdentityPiece"> {
  const changed = rows.filter(({ revision }) => revision > since);
  const packed = packedRows(changed, since, keyring);
  // A change made during the listing may be in one table and missing from another: send it again.
  const piece = { ...packed, revision: Math.min(packed.revision, listed) };
  if (changed.some(({ revision }) => revision > packed.revision)) return piece;
  const left =
    gone === undefined ? { present: rows.map(placeOf) } : { tellsGone: true, gone: [...gone] };
  return { ...piece, digest, isWhole: true, ...left };
}

/** Another region has taken over: this one follows it, and says so to whoever wants a change. */
async function hearOfLater({ call }: Pick<PushParts, "call">, reign: Reign): Promise<void> {
  const { identityHome: table } = recordTables;
  await changeRecords(call, (records) => {
    const home = records.get(table, identityHomeId);
    if (home === undefined || !isLater(reign, home)) return;
    records.put(table, identityHomeId, afterHearingOf(reign, home, call.deps.identity.region));
  });
}

interface LinkedRow extends FoundRecord {
  readonly table: LinkedTable;
}

export function placeOf({ table, id }: Pick<LinkedRow, "table" | "id">): string {
  return `${table.name} ${id}`;
}

/** In the order in which they were written, with everything of one change or nothing. */
function packedRows(
  rows: readonly LinkedRow[],
  since: number,
  keyring: Keyring,
): { readonly records: Fields<"LinkedRecord">[]; readonly revision: number } {
  const records: Fields<"LinkedRecord">[] = [];
  let [bytes, last] = [0, since];
  for (const { table, id, content, revision } of rows) {
    if (bytes > pieceBytesMost && revision !== last) break;
    last = revision;
    const packed = table.pack(content, keyring);
    if (packed === undefined) continue;
    records.push({ table: table.name, id, content: packed });
    bytes += packed.length;
  }
  return { records, revision: last };
}

/** Of who takes part, too: whoever takes over has to know whom to tell. */
function digestOf(rows: readonly LinkedRow[], regions: readonly string[]): Uint8Array {
  const digest = createHash("sha256").update(`${regions.join(" ")}\n`);
  for (const row of rows) digest.update(`${placeOf(row)} ${row.revision}\n`);
  return digest.digest();
}

interface Listing {
  readonly revision: number;
  /** The time of the state that it lists. */
  readonly at: number;
  readonly rows: readonly LinkedRow[];
  readonly digest: Uint8Array;
  /** What has gone since the listings before, oldest first. */
  readonly departures: readonly Departure[];
}

interface Departure {
  /** Of the listing in which they were last. */
  readonly digest: Uint8Array;
  readonly places: readonly string[];
}

/** Who has heard none of so many listings is told of everything that there is. */
const departuresKept = 100;

/** As of a revision: most rounds find nothing new. */
const listings = new WeakMap<QueryView, Listing>();

/** The tables are read one by one, so a listing that finds a later change starts again. */
async function linkedRows(view: QueryView, retries = 2): Promise<Listing> {
  const { recordRevision: revision = 0, lastAt: at } = view.counters();
  const known = listings.get(view);
  if (known?.revision === revision) return known;
  const rows = await readRows(view);
  if (retries > 0 && rows.some((row) => row.revision > revision)) {
    return linkedRows(view, retries - 1);
  }
  const departures = known === undefined ? [] : [...known.departures, departureFrom(known, rows)];
  const digest = digestOf(rows, identityHome(view)?.regions ?? []);
  const listing = { revision, at, rows, digest, departures: departures.slice(-departuresKept) };
  listings.set(view, listing);
  return listing;
}

async function readRows(view: QueryView): Promise<readonly LinkedRow[]> {
  const rows: LinkedRow[] = [];
  for (const table of linkedTables) {
    for await (const found of recordsOf(view, table.name)) rows.push({ ...found, table });
  }
  return rows.sort((one, other) => one.revision - other.revision);
}

function departureFrom({ rows, digest }: Listing, now: readonly LinkedRow[]): Departure {
  const present = new Set(now.map(placeOf));
  return { digest, places: rows.map(placeOf).filter((place) => !present.has(place)) };
}

/** What is gone of the listing that was heard; nothing, when that is not remembered. */
function goneSince(
  { rows, departures }: Listing,
  { takesGone, digest: told }: Fields<"IdentityStanding">,
): readonly string[] | undefined {
  // A release before takes only the names of all that there is.
  if (takesGone !== true) return undefined;
  const heard = bytesOr(told);
  const first = departures.findIndex(({ digest }) => hasSameBytes(digest, heard));
  if (first < 0) return undefined;
  const gone = departures.slice(first).flatMap(({ places }) => places);
  if (gone.length === 0) return [];
  // Some may have come back.
  const present = new Set(rows.map(placeOf));
  return gone.filter((place) => !present.has(place));
}

export async function* recordsOf(view: QueryView, table: string): AsyncGenerator<FoundRecord> {
  let after: string | undefined;
  for (;;) {
    const page = await view.records({ table, prefix: "", after, limit: pageSize });
    yield* page;
    if (page.length < pageSize) return;
    after = page.at(-1)?.id;
  }
}
