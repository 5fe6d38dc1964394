// A secret's history travels with its documents, so that undo gives the same result in every
// region. The response to an offer names the replica's newest entry, and the primary sends those
// after it. If the primary does not have that entry, as after a failover that lost writes, its
// history replaces the replica's.
import { arnIn } from "../../base/arn.ts";
import { digestOf } from "../../core/crypto/digest.ts";
import { decodePurged, purgedTable } from "../../core/machine/history.ts";
import {
  historyOf,
  maxEntries,
  newestEntry,
  type HistoryReader,
} from "../../core/machine/history-records.ts";
import type { QueryView, StateView } from "../../core/machine/state-view.ts";
import { isEmptied } from "../../core/secrets/commands/delete-secret.ts";
import type { PlacedSecret } from "../../core/secrets/commands/place-secret.ts";
import {
  isByNode,
  labelsBefore,
  type History,
  type HistoryEntry,
  type HistoryUpdate,
  purgedName,
} from "../../core/secrets/history-entry.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import { historyFrom, historyTo } from "../../core/storage/codecs/history-fields.ts";
import { MalformedBytesError, type Fields } from "../../core/storage/codecs/internal-codec.ts";

/** Older entries are dropped beyond this size; only hundreds of labels or tag keys reach it. */
const maxBytes = 262_144;
/** How many earlier secrets of one name are sent. */
const maxPurged = 100;

interface PackedHistory {
  /** Absent for a region that accepts no history. */
  readonly update?: Fields<"HistoryUpdate">;
  readonly bytes: number;
}

function entryDigest({ at, by, changes, versions, labels, generation }: HistoryEntry): string {
  return digestOf(JSON.stringify([at, by, changes, versions, labels, generation])).slice(0, 24);
}

/** The entries of `own` after the last one that `other` has too; undefined if they share none. */
export function entriesAfterFork(
  own: History,
  other: History,
): readonly HistoryEntry[] | undefined {
  const known = new Set(other.entries.map(entryDigest));
  const fork = own.entries.findLastIndex((entry) => known.has(entryDigest(entry)));
  return fork === -1 ? undefined : own.entries.slice(fork + 1);
}

/** The digest of the newest history entry: empty if there is none. */
export function historyCursor(view: StateView, secret: SecretRecord | undefined): string {
  const newest = secret && newestEntry(view, secret);
  return newest === undefined ? "" : entryDigest(newest);
}

export async function packHistory(
  view: QueryView,
  { secret, read }: { readonly secret: SecretRecord; readonly read: HistoryReader },
  cursor: string | null | undefined,
): Promise<PackedHistory> {
  if (typeof cursor !== "string") return { bytes: 0 };
  const history = read((entry) => cursor !== "" && entryDigest(entry) === cursor);
  const { since, entries, bytes } = newestThatFit(history);
  const isTail = history.isTail && entries.length === history.entries.length;
  // Send deletion records only if the replica may be of a secret that has since been deleted.
  const mayHaveEnded = isEmptied(secret) || (cursor !== "" && !history.isTail);
  const range = { table: purgedTable, prefix: `${secret.name} `, after: undefined };
  const found = mayHaveEnded ? await view.records({ ...range, limit: maxPurged }) : [];
  const purged = found.map((record) => ({ ...decodePurged(record), id: record.id }));
  return {
    update: historyTo({ after: isTail ? cursor : "", since, entries, purged }),
    bytes: bytes + JSON.stringify(purged).length,
  };
}

function newestThatFit({ since, entries }: History): History & { readonly bytes: number } {
  let bytes = 0;
  const last = entries.findLastIndex((entry) => (bytes += JSON.stringify(entry).length) > maxBytes);
  return {
    since: Math.max(since, entries[last]?.at ?? 0),
    entries: entries.slice(last + 1),
    bytes,
  };
}

/**
 * Attaches the received history to the change. Returns undefined if the local history has changed
 * since the offer. Throws `MalformedBytesError`.
 */
export function withHistory(
  {
    view,
    from,
    region,
  }: { readonly view: StateView; readonly from: string; readonly region: string },
  placed: PlacedSecret,
  field: Fields<"HistoryUpdate">,
): PlacedSecret | undefined {
  const { name, change } = placed;
  const local = view.secret(name);
  const cursor = historyCursor(view, local);
  if (change.kind === "placed") return placed;
  const update = requireValid(name, historyFrom(field));
  if (update.after !== "" && update.after !== cursor) return undefined;
  const purged = update.purged.map((each) => ({
    ...each,
    arn: arnIn(each.arn, from, region),
  }));
  const isReplaced =
    update.after === "" && change.kind === "document" && local?.arn === change.secret.arn;
  const own = isReplaced ? withOwnPast(historyOf(view, local), update, [local, change.secret]) : {};
  return { ...placed, history: { ...update, ...own, purged } };
}

function requireValid(name: string, update: HistoryUpdate): HistoryUpdate {
  const { entries, purged } = update;
  const ids = new Set(purged.map(({ id }) => id).filter((id) => purgedName(id) === name));
  if (entries.length <= maxEntries && purged.length <= maxPurged && ids.size === purged.length) {
    return update;
  }
  throw new MalformedBytesError("Invalid replicated secret: its history is too long or misnamed");
}

/**
 * A sender that received documents without their history does not know who made those changes. If
 * the local history leads to the same labels, it replaces those first, unattributed entries.
 */
function withOwnPast(
  own: History,
  received: History,
  [local, incoming]: readonly [SecretRecord, SecretRecord],
): History {
  const { entries } = received;
  const authored = entries.findIndex((entry) => !isByNode(entry));
  for (let end = authored === -1 ? entries.length : authored; end > 0; end -= 1) {
    const rest = entries.slice(end);
    const until = entries[end - 1]?.at ?? 0;
    const kept = own.entries.findLastIndex(({ at }) => at <= until) + 1;
    const here = labelsBefore(local.labels, own.entries.slice(kept));
    const there = labelsBefore(incoming.labels, rest);
    const isSame =
      here.size === there.size && [...here].every(([label, id]) => there.get(label) === id);
    if (isSame && kept > 0) {
      return { since: own.since, entries: [...own.entries.slice(0, kept), ...rest] };
    }
  }
  return received;
}
