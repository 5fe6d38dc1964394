// The source region's side of shared identities. It keeps no state for a follower: the follower
// reports its revision and receives the changes since.
import { createHash } from "node:crypto";
import { hasSameBytes } from "../../../base/bytes.ts";
import type { IdentityHome, KnownRegion } from "../../../generated/record-types.ts";
import type { FoundRecord } from "../../../core/machine/record-place.ts";
import type { QueryView } from "../../../core/machine/state-view.ts";
import { changeRecords } from "../../../core/services/change-records.ts";
import { requireKeyring } from "../../../core/services/deps.ts";
import { counterOf, type Fields } from "../../../core/storage/codecs/internal-codec.ts";
import { bytesOr, textOr } from "../../../core/storage/codecs/message-fields.ts";
import {
  followingLaterSource,
  identityHome,
  isLater,
  isSameTerm,
  type SourceTerm,
} from "../identity-source.ts";
import { linkedTables, type LinkedTable } from "../linked-tables.ts";
import { identityFormat } from "../region-wire.ts";
import type { Keyring } from "../../../core/crypto/keyring.ts";
import type { PushDeps } from "./push-documents.ts";
import { shareSessionKey } from "./session-key.ts";
import { pruneAccessChanges } from "../../../core/services/regions/access-changes.ts";
import { mergeRevocations, revocationBatch } from "./merge-revocations.ts";
import { isRebuilt, putGaps } from "../peer-gaps.ts";
import { mergePeople } from "../unsent-people.ts";
import { recordsOf } from "../../../core/services/all-records.ts";
import { beginTakeover, markClosed } from "../takeover.ts";
import { recordTables, identityHomeId } from "../../../core/storage/codecs/record-tables.ts";
import { hasUnsentSecret } from "./backlog.ts";
import { shareWebhooks } from "../shared-webhooks.ts";
import { mergeReturnedKeys } from "../returned-keys.ts";

/** A batch exceeds this by one change at most. */
const maxBatchBytes = 524_288;

/** The most revocation records that are kept, so that they fit into the response to an offer. */
export const maxRevocations = 10_000;
const { revocation: revocations } = recordTables;

/**
 * Returns the next batch of records for the follower, which the caller must wipe. Undefined if this
 * region is not its source or it is up to date. Throws `node_locked`.
 */
export async function identitiesFor(
  deps: PushDeps,
  follower: KnownRegion,
  report: Fields<"FollowerReport"> | null | undefined,
): Promise<Fields<"IdentityBatch"> | undefined> {
  const [{ call }, to] = [deps, follower.region];
  const { group, keys } = call.deps;
  const home = identityHome(group.view);
  if (home?.regions.includes(to) !== true || !report) return undefined;
  const theirs = { region: textOr(report.region), epoch: counterOf(report.epoch, "an epoch") };
  if (!(await isSourceFor(call, to, { theirs, home }))) return undefined;
  const term = await termFor(group.view, home, to);
  await mergeRevocations(deps, follower, report);
  await mergePeople(call, report.people ?? []);
  await mergeReturnedKeys(deps, follower, report);
  await shareSessionKey(deps, follower);
  await shareWebhooks(call);
  await mergeRetained(call, to, report);
  const listing = await listShared(group.view);
  const theirDigest = bytesOr(report.digest);
  if (isSameTerm(theirs, term) && hasSameBytes(listing.digest, theirDigest)) return undefined;
  const known = counterOf(report.revision, "a revision");
  // A follower whose revision is ahead of ours followed this region before a restore. Send
  // everything again.
  const since = known > (group.view.counters().recordRevision ?? 0) ? 0 : known;
  const deleted = deletedSince(listing, report);
  const changes = changesSince(since, { listing, deleted, keyring: requireKeyring(keys) });
  const { before, included } = identityHome(group.view) ?? home;
  const lineage = { before, included: [...included] };
  const state = { format: identityFormat, fence: report.fence, atMs: listing.at, ...lineage };
  await pruneRevocations(call, listing);
  await pruneAccessChanges(call);
  return { ...term, regions: [...home.regions], ...state, ...changes };
}

/**
 * Whether this region is the source for `to`. Also records what that region's term reveals: that
 * there is a later source, or that its rebuild is complete.
 */
async function isSourceFor(
  call: PushDeps["call"],
  to: string,
  { theirs, home }: Readonly<Record<"theirs" | "home", SourceTerm>>,
): Promise<boolean> {
  if (!(await mayReceive(call, to, { theirs, home }))) return false;
  if (!isLater(theirs, home)) return home.region === call.deps.identity.region;
  // A new follower leaves epoch 0 with its last batch, so that it is not ready before that.
  if (home.epoch > 0 || theirs.region !== home.region) await followLater({ call }, theirs);
  return false;
}

/**
 * A rebuilt region receives identities only once an operator makes it follow, and counts as rebuilt
 * until it has them. One in a later epoch has them already: this region's backup predates that.
 * So has one that a third region has since made the source.
 */
async function mayReceive(
  call: PushDeps["call"],
  to: string,
  { theirs, home }: Readonly<Record<"theirs" | "home", SourceTerm>>,
): Promise<boolean> {
  if (!isRebuilt(call.deps.group.view, to)) return true;
  // A first epoch proves nothing: a region that starts empty can begin one by itself.
  const hasTakenBack = isSameTerm(theirs, home) && home.epoch > 1;
  if (theirs.region === to && theirs.epoch <= home.epoch && !hasTakenBack) return false;
  if (theirs.epoch === 0) return true;
  await changeRecords(call, (records) => {
    putGaps(records, to, { rebuilt: false, wasForgotten: undefined });
  });
  return true;
}

/**
 * Restores from the follower the records that this region could not store while it ran 0.1.0.
 * Throws `MalformedBytesError`.
 */
async function mergeRetained(
  call: PushDeps["call"],
  from: string,
  { retained, expectsReturn }: Fields<"FollowerReport">,
): Promise<void> {
  const { group, keys, clock } = call.deps;
  const lacksPreviousSource =
    expectsReturn === true && identityHome(group.view)?.before === undefined;
  if (!retained?.length && !lacksPreviousSource) return;
  await changeRecords(call, (records) => {
    const home = records.get(recordTables.identityHome, identityHomeId);
    if (home !== undefined && lacksPreviousSource) {
      records.put(recordTables.identityHome, identityHomeId, { ...home, before: from });
      beginTakeover(records, group.view, from);
    }
    const target = { view: group.view, records, keyring: requireKeyring(keys), now: clock.now() };
    for (const record of retained ?? []) {
      const place = { table: textOr(record.table), id: textOr(record.id) };
      const table = linkedTables.find(({ name, isRetained }) => isRetained && name === place.table);
      if (group.view.record(place) === undefined) {
        table?.take(target, place.id, bytesOr(record.content));
      }
    }
  });
}

/** Deletes the oldest revocations over the limit, one batch per call. Deletions replicate. */
async function pruneRevocations(call: PushDeps["call"], { rows }: Listing): Promise<void> {
  // No other record says that a person is offboarded, so deleting this one would reinstate them.
  const kept = rows.filter(
    ({ table, id }) => table.name === revocations.name && !id.startsWith("person-disabled "),
  );
  if (kept.length < maxRevocations + revocationBatch) return;
  const oldest = kept
    .map(({ id, content }) => ({ id, at: revocations.decode(content).at }))
    .sort((one, other) => one.at - other.at);
  await changeRecords(call, (records) => {
    for (const { id } of oldest.slice(0, revocationBatch)) records.remove(revocations, id);
  });
}

/** The term to send. In a handover it names the successor, effective with the last batch. */
async function termFor(
  view: QueryView,
  { region, epoch, givenTo, returnable = false }: IdentityHome,
  to: string,
): Promise<SourceTerm & { readonly returnable?: boolean }> {
  // The successor must have the new secrets first, or it could create their names again.
  const isDue = givenTo === to && !(await hasUnsentSecret(view, to));
  return isDue ? { region: to, epoch: epoch + 1, returnable } : { region, epoch };
}

/** Packs as many changes as fit. The last batch also says which records to delete. */
function changesSince(
  since: number,
  {
    listing: { rows, digest, revision: listed },
    deleted,
    keyring,
  }: {
    readonly listing: Listing;
    readonly deleted: readonly string[] | undefined;
    readonly keyring: Keyring;
  },
): Fields<"IdentityBatch"> {
  const changed = rows.filter(({ revision }) => revision > since);
  const packed = packedRows(changed, since, keyring);
  // A change made during the listing may be only partly included. Cap the revision to resend it.
  const batch = { ...packed, revision: Math.min(packed.revision, listed) };
  if (changed.some(({ revision }) => revision > packed.revision)) return batch;
  const deletions =
    deleted === undefined
      ? { present: rows.map(recordKeyOf) }
      : { listsDeletions: true, deleted: [...deleted] };
  return { ...batch, digest, isLast: true, ...deletions };
}

/** Follows a region that took over as the source. This region then rejects identity changes. */
export async function followLater(
  { call }: Pick<PushDeps, "call">,
  term: SourceTerm,
): Promise<void> {
  const { identityHome: table } = recordTables;
  await changeRecords(call, (records) => {
    const home = records.get(table, identityHomeId);
    if (home === undefined || !isLater(term, home)) return;
    const following = followingLaterSource(term, home, call.deps.identity.region);
    records.put(table, identityHomeId, following);
    if (following.deposed === true) markClosed(records, call.deps.group.view, term.region);
  });
}

interface SharedRow extends FoundRecord {
  readonly table: LinkedTable;
}

export function recordKeyOf({ table, id }: Pick<SharedRow, "table" | "id">): string {
  return `${table.name} ${id}`;
}

/** Packs rows in revision order, and never splits the rows of one revision. */
function packedRows(
  rows: readonly SharedRow[],
  since: number,
  keyring: Keyring,
): { readonly records: Fields<"LinkedRecord">[]; readonly revision: number } {
  const records: Fields<"LinkedRecord">[] = [];
  let [bytes, last] = [0, since];
  for (const { table, id, content, revision } of rows) {
    if (bytes > maxBatchBytes && revision !== last) break;
    last = revision;
    const packed = table.pack(content, keyring, id);
    if (packed === undefined) continue;
    records.push({ table: table.name, id, content: packed });
    bytes += packed.length;
  }
  return { records, revision: last };
}

/** Covers the participants too, because a region that takes over must know where to send. */
function digestOf(rows: readonly SharedRow[], regions: readonly string[]): Uint8Array {
  const digest = createHash("sha256").update(`${regions.join(" ")}\n`);
  for (const row of rows) digest.update(`${recordKeyOf(row)} ${row.revision}\n`);
  return digest.digest();
}

interface Listing {
  readonly revision: number;
  /** The time of the last entry applied when the listing began. */
  readonly at: number;
  readonly rows: readonly SharedRow[];
  readonly digest: Uint8Array;
  /** The deletions between the earlier listings, oldest first. */
  readonly deletions: readonly Deletions[];
}

interface Deletions {
  /** The digest of the last listing that contained these records. */
  readonly digest: Uint8Array;
  readonly keys: readonly string[];
}

/** A follower that is more than this many listings behind gets all records' keys instead. */
const maxDeletionSets = 100;

/** Cached by revision, because most rounds find no change. */
const listings = new WeakMap<QueryView, Listing>();

/** Lists all shared records. Tables are read one by one, so a concurrent change causes a retry. */
async function listShared(view: QueryView, retries = 2): Promise<Listing> {
  const { recordRevision: revision = 0, lastAt: at } = view.counters();
  const known = listings.get(view);
  if (known?.revision === revision) return known;
  const rows = await readRows(view);
  if (retries > 0 && rows.some((row) => row.revision > revision)) {
    return listShared(view, retries - 1);
  }
  const deletions = known === undefined ? [] : [...known.deletions, deletionsFrom(known, rows)];
  const digest = digestOf(rows, identityHome(view)?.regions ?? []);
  const listing = { revision, at, rows, digest, deletions: deletions.slice(-maxDeletionSets) };
  listings.set(view, listing);
  return listing;
}

async function readRows(view: QueryView): Promise<readonly SharedRow[]> {
  const rows: SharedRow[] = [];
  for (const table of linkedTables) {
    for await (const found of recordsOf(view, table.name)) rows.push({ ...found, table });
  }
  return rows.sort((one, other) => one.revision - other.revision);
}

function deletionsFrom({ rows, digest }: Listing, now: readonly SharedRow[]): Deletions {
  const present = new Set(now.map(recordKeyOf));
  return { digest, keys: rows.map(recordKeyOf).filter((place) => !present.has(place)) };
}

/**
 * The records deleted since the follower's listing; undefined if that listing is no longer cached.
 */
function deletedSince(
  { rows, deletions }: Listing,
  { digest: reported }: Fields<"FollowerReport">,
): readonly string[] | undefined {
  const theirDigest = bytesOr(reported);
  const first = deletions.findIndex(({ digest }) => hasSameBytes(digest, theirDigest));
  if (first < 0) return undefined;
  const deleted = deletions.slice(first).flatMap(({ keys }) => keys);
  if (deleted.length === 0) return [];
  // Some may have been created again.
  const present = new Set(rows.map(recordKeyOf));
  return deleted.filter((place) => !present.has(place));
}
