// A permanent deletion wins over a backup. Regions record deletions in the history of secrets, so a
// region restored from an earlier backup learns of the deletion from a region that kept running.
import { arnSuffix, storedSecretArn } from "../../base/arn.ts";
import { decodePurged, purgedTable } from "../../core/machine/history.ts";
import { newestEntry } from "../../core/machine/history-records.ts";
import type { QueryView } from "../../core/machine/state-view.ts";
import { emptied } from "../../core/secrets/commands/delete-secret.ts";
import type { PlacementChange } from "../../core/secrets/commands/place-secret.ts";
import { grown, isReplica, owedCopy, firstPlacement } from "../../core/secrets/placement.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import type { ProposingCall } from "../../core/services/operation-call.ts";
import { placeSecrets } from "../../core/services/secrets/place-secrets.ts";
import { orphansOf, storeOrphans } from "./orphans.ts";
import type { EpochMs } from "../../base/ids.ts";
import type { RecordWrite } from "../../core/machine/change-records.ts";
import type { Fields } from "../../core/storage/codecs/internal-codec.ts";
import { textOr } from "../../core/storage/codecs/message-fields.ts";
import { recordsOf } from "../../core/services/all-records.ts";

/** The last permanent deletion of the replicated secret with this name and suffix. */
export async function lastDeletion(
  view: QueryView,
  name: string,
  suffix: string,
): Promise<ReturnType<typeof decodePurged> | undefined> {
  let last: ReturnType<typeof decodePurged> | undefined;
  for await (const record of recordsOf(view, purgedTable, `${name} `)) {
    const purged = decodePurged(record);
    if (arnSuffix(storedSecretArn(purged.arn)) === suffix) last = purged;
  }
  return last;
}

/** Only its history shows that a secret was recreated with its old ARN and dates. */
export function touchedAt(view: QueryView, secret: SecretRecord): number {
  return Math.max(secret.changedAt, newestEntry(view, secret)?.at ?? 0);
}

/** Whether the secret is unchanged since the backup that this region was last restored from. */
export function isFromBackup(view: QueryView, secret: SecretRecord): boolean {
  const backupAt = view.forgottenTimes().at(-1)?.after;
  return backupAt !== undefined && touchedAt(view, secret) <= backupAt;
}

/** Whether this region knows of a deletion that the sender lost in a restore, or never heard of. */
export async function predatesDeletion(
  view: QueryView,
  { name, suffix, family, document }: Fields<"ParcelItem">,
): Promise<boolean> {
  const { fromBackup, touchedAtMs } = document ?? {};
  const mayBeStale = (touchedAtMs ?? 0) > 0 && view.secret(textOr(name)) === undefined;
  if (fromBackup !== true && !mayBeStale) return false;
  const deletion = await lastDeletion(view, textOr(name), textOr(suffix));
  if (deletion === undefined || deletion.family !== textOr(family)) return false;
  return fromBackup === true || Number(touchedAtMs) < deletion.deletedAt;
}

/** Retains all versions and settings as orphans: the restore may have been to recover them. */
export function allAsOrphans(
  view: QueryView,
  secret: SecretRecord,
  now: EpochMs,
): readonly RecordWrite[] {
  const placement = secret.placement ?? firstPlacement(secret.arn);
  const successor = { placement, versions: new Map(), maxVersions: Infinity, isForgotten: true };
  return orphansOf(view, secret, { successor, now });
}

/** Deletes the secrets that this region's backup brought back and `region` reports as deleted. */
export function repeatDeletions(
  call: ProposingCall,
  region: string,
  reported: readonly SecretRecord[],
): Promise<void> {
  return retainAndDelete(call, region, reported, (now) => isFromBackup(call.deps.group.view, now));
}

/** Replaces the secrets whose creation `region` reports as lost by their orphans. */
export function orphanCreations(
  call: ProposingCall,
  region: string,
  reported: readonly SecretRecord[],
): Promise<void> {
  // A secret that has changed since it was sent is sent, and reported, again.
  return retainAndDelete(
    call,
    region,
    reported,
    (now, sent) => now.placement?.generation === sent.placement?.generation,
  );
}

async function retainAndDelete(
  call: ProposingCall,
  region: string,
  reported: readonly SecretRecord[],
  isUnchanged: (now: SecretRecord, sent: SecretRecord) => boolean,
): Promise<void> {
  const { group, clock } = call.deps;
  const { view } = group;
  const now = clock.now();
  const byName = new Map(reported.map((sent) => [sent.name, sent]));
  const isMeant = (secret: SecretRecord): boolean => {
    const sent = byName.get(secret.name);
    return sent?.arn === secret.arn && !isReplica(secret) && isUnchanged(secret, sent);
  };
  const meant = reported.flatMap(({ name }) => view.secret(name) ?? []).filter(isMeant);
  const orphans = meant.flatMap((secret) => allAsOrphans(view, secret, now));
  await storeOrphans(call, orphans);
  const plan = (secret: SecretRecord): PlacementChange | undefined =>
    secret.placement && isMeant(secret) ? deletionOf(secret, region, now) : undefined;
  await placeSecrets(
    call,
    meant.map(({ name }) => name),
    plan,
  );
}

/** Repeats the deletion by `region`. A tombstone stays until every other replica is removed. */
export function deletionOf(secret: SecretRecord, region: string, now: EpochMs): PlacementChange {
  const { placement } = secret;
  const others = placement?.copies.filter((copy) => copy.region !== region) ?? [];
  if (placement === undefined || others.length === 0) return { kind: "removed" };
  const removals = others.map((copy) => owedCopy(copy, "remove", now));
  const tombstone = { ...emptied(secret, now), placement: grown(placement, now, removals) };
  return { kind: "document", secret: tombstone, values: [], policy: undefined };
}
