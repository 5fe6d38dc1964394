// An environment has no stored versions, but clients need a version ID and a date to tell whether
// it has changed. This file derives both from the records of the environment's secrets.
//
// Only replicated fields count, so regions with the same secrets derive the same ID. The ID covers
// the time of the last change, so it does not recur when a change is undone: creating
// `shop/prod/DEBUG` and deleting it later gives a third ID, not the first one again.
import { arnSuffix } from "../../base/arn.ts";
import { epochMs, type EpochMs } from "../../base/ids.ts";
import { digestOf } from "../../core/crypto/digest.ts";
import { decodePurged, purgedTable } from "../../core/machine/history.ts";
import { isEmptied } from "../../core/secrets/commands/delete-secret.ts";
import { isByNode } from "../../core/secrets/history-entry.ts";
import { hasStoredValue } from "../../core/secrets/owning-service.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import { recordsOf } from "../../core/services/all-records.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import type { Snapshot } from "./snapshot.ts";

interface EnvironmentVersion {
  readonly versionId: string;
  readonly changedAt: EpochMs;
}

const versions = new WeakMap<Snapshot, EnvironmentVersion>();

export async function deriveVersion(
  call: OperationCall,
  snapshot: Snapshot,
): Promise<EnvironmentVersion> {
  const known = versions.get(snapshot);
  if (known !== undefined) return known;
  const { folders, used, nestedDefinitions } = snapshot;
  const inFolders = folders.flatMap((each) => [each.definedBy, ...each.members]);
  const secrets = [...inFolders, ...used.values()]
    .filter((secret) => secret !== undefined)
    .filter(hasStoredValue);
  const purgeTimes = await Promise.all(
    folders.map(({ prefix }) => findLastPurge(call, snapshot, prefix)),
  );
  const changeTimes = [...secrets, ...nestedDefinitions].map(
    (each) => each.deletion?.requestedAt ?? each.changedAt,
  );
  const changedAt = epochMs(Math.max(...purgeTimes, ...changeTimes));
  const stamps = secrets.filter(({ deletion }) => deletion === undefined).map(formatStamp);
  const digest = digestOf([changedAt, ...stamps].join("\n"));
  const version = { changedAt, versionId: formatAsUuid(digest) };
  versions.set(snapshot, version);
  return version;
}

/** Identifies one state of a secret. The version ID is left empty if the secret has no value. */
function formatStamp({ name, arn, labels, changedAt }: SecretRecord): string {
  return `${name} ${arnSuffix(arn)} ${labels.get(currentLabel) ?? ""} ${changedAt}`;
}

function formatAsUuid(digest: string): string {
  return digest.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12}).*/, "$1-$2-$3-$4-$5");
}

/**
 * Returns the latest time of deletion among the folder's purged secrets, or 0 if it has none. A
 * purged secret is gone from the snapshot, so only the journal of purges still has that time.
 *
 * A client replaces the values that it holds when it sees a later date. After a failover, its
 * values may be newer than this region's. So these two kinds of purge must not advance the date:
 *
 * - The failover lost a secret's creation, and a node has therefore removed the secret.
 * - The failover lost the purge itself, so the secret still exists.
 */
export async function findLastPurge(
  call: OperationCall,
  { contains }: Snapshot,
  prefix: string,
): Promise<number> {
  const { view } = call.deps.group;
  let last = 0;
  for await (const record of recordsOf(view, purgedTable, prefix)) {
    const { name, arn, by, deletedAt } = decodePurged(record);
    if (!contains(name) || isByNode({ by })) continue;
    const secret = view.secret(name, "once");
    const stillExists = secret?.arn === arn && !isEmptied(secret);
    if (!stillExists) last = Math.max(last, deletedAt);
  }
  return last;
}
