// The record of a permanent deletion is history that has no document to travel with. It is sent to
// the regions that held the secret or were about to, such as one that has been rebuilt since.
import { arnIn, arnSuffix, storedSecretArn } from "../../base/arn.ts";
import { decodePurged, purgedTable } from "../../core/machine/history.ts";
import type { QueryView } from "../../core/machine/state-view.ts";
import { isEmptied } from "../../core/secrets/commands/delete-secret.ts";
import { purgedName, type PurgedRecord } from "../../core/secrets/history-entry.ts";
import { contentsOf, recordsOf } from "../../core/services/all-records.ts";
import { propose, type ProposingCall } from "../../core/services/operation-call.ts";
import { purgedFrom, purgedTo } from "../../core/storage/codecs/history-fields.ts";
import type { Fields } from "../../core/storage/codecs/internal-codec.ts";
import type { KnownRegion } from "../../generated/record-types.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import { lastDeletion } from "./deleted-secrets.ts";
import { isSharedWith } from "./peer-gaps.ts";
import type { RegionWire } from "./region-wire.ts";

/** In one offer. */
const maxRecords = 1_000;

/** Throws the transport's errors. */
export async function sendPurged(
  view: QueryView,
  wire: RegionWire,
  to: KnownRegion,
): Promise<void> {
  if (!isSharedWith(view, to.region)) return;
  const purged: Fields<"PurgedItem">[] = [];
  const send = () => wire.ask(to, "offer", { owed: 1, purged: purged.splice(0) });
  for await (const record of recordsOf(view, purgedTable)) {
    const each = decodePurged(record);
    if (each.regions?.includes(to.region) !== true || isLive(view, each.name, each.arn)) continue;
    // Only a replication batch may carry the family.
    if (purged.push(purgedTo({ ...each, id: record.id, family: undefined })) === maxRecords) {
      await send();
    }
  }
  if (purged.length > 0) await send();
}

/** Stores the records of an offer. Throws `MalformedBytesError`. */
export async function takePurged(
  call: ProposingCall,
  from: string,
  offer: Fields<"RegionOffer">,
): Promise<void> {
  const { group, identity } = call.deps;
  const purged = await unknownPurged({ view: group.view, from, ...identity }, offer.purged);
  if (purged.length === 0) return;
  await propose(call, { kind: "place_secrets", expected: [], writes: [], secrets: [], purged });
}

/** The received records that this region lacks. Throws `MalformedBytesError`. */
export async function unknownPurged(
  {
    view,
    from,
    region,
  }: { readonly view: QueryView } & Readonly<Record<"from" | "region", string>>,
  items: readonly Fields<"PurgedItem">[] | null | undefined,
): Promise<readonly PurgedRecord[]> {
  if (!items?.length || !isSharedWith(view, from)) return [];
  const unknown = new Map<string, PurgedRecord>();
  for (const record of items.slice(0, maxRecords).map(purgedFrom)) {
    const { id, arn } = record;
    const name = purgedName(id);
    if (name === undefined || view.record({ table: purgedTable, id }) !== undefined) continue;
    // A deletion that was repeated after a restore has two IDs.
    if (isLive(view, name, arn) || (await lastDeletion(view, name, suffixOf(arn)))) continue;
    unknown.set(id, { ...record, arn: arnIn(arn, from, region) });
  }
  return [...unknown.values()];
}

/** Replication of the secret itself decides whether the deletion holds. */
export function isLive(view: QueryView, name: string, arn: string): boolean {
  const secret = view.secret(name, "once");
  return secret !== undefined && !isEmptied(secret) && arnSuffix(secret.arn) === suffixOf(arn);
}

/**
 * Returns the time before which every document of a deleted secret is obsolete.
 *
 * That is usually the time of the deletion. But a former primary may write after its successor has
 * deleted the secret, and send that write to a third region. Once it learns of the deletion, it
 * retains the write as an orphan, and the third region's replica is obsolete too.
 */
export async function obsoleteBefore(
  view: QueryView,
  { name, arn, deletedAt }: Pick<ReturnType<typeof decodePurged>, "name" | "arn" | "deletedAt">,
): Promise<number> {
  if (isLive(view, name, arn)) return deletedAt;
  let before: number = deletedAt;
  for await (const [orphan] of contentsOf(view, recordTables.orphan, `${name} `)) {
    if (suffixOf(orphan.arn) === suffixOf(arn)) before = Math.max(before, orphan.writtenAt + 1);
  }
  return before;
}

function suffixOf(arn: string): string {
  return arnSuffix(storedSecretArn(arn));
}
