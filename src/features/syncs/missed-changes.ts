// Finds whether the destination of a paused sync has missed a change. A paused sync sends no
// request, so this compares the time of the pause with the history of the environment's secrets.
import { RefusedError } from "../../contract/errors/errors.ts";
import { historyOf } from "../../core/machine/history-records.ts";
import type { StateView } from "../../core/machine/state-view.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import { isSelected } from "../../core/services/access/sync-records.ts";
import type { OperationCall } from "../../core/services/operation-call.ts";
import { revocationId } from "../../core/services/regions/revocation-records.ts";
import { recordsIn, type RecordReader } from "../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../core/storage/codecs/record-tables.ts";
import type { Sync } from "../../generated/record-types.ts";
import {
  findLastPurge,
  isNamedByValue,
  isProblem,
  Outline,
  ownFolder,
  takeSnapshot,
  type Snapshot,
} from "../environments/api.ts";
import { findTokenUser } from "../grants/api.ts";
import { findLastRecovery } from "./blocks.ts";
import { syncTables } from "./tables.ts";

export type Missed = "nothing" | "unknown" | "a change";

export async function findMissed(call: OperationCall, sync: Sync): Promise<Missed> {
  const records = recordsIn(call.deps.group.view);
  const pausedAt = findPauseTime(records, sync);
  const missed = await findChangeAfter(call, sync, pausedAt ?? sync.resumedAt).catch(
    (error: unknown): Missed => {
      if (error instanceof RefusedError || isProblem(error)) return "unknown";
      throw error;
    },
  );
  // Without the time of the pause, the sync may have delivered the change before it.
  if (missed !== "nothing") return pausedAt === undefined ? "unknown" : missed;
  const wasBehind = records.get(syncTables.syncStatus, sync.id)?.failingSince !== undefined;
  return wasBehind ? "unknown" : "nothing";
}

/** A person pauses a sync by disabling its user. Otherwise a recovery has paused it. */
function findPauseTime(records: RecordReader, sync: Sync): number | undefined {
  const user = findTokenUser(records, sync.folder, sync.name);
  const disabling = user && revocationId({ kind: "principal-disabled", subject: user.uniqueId });
  const at =
    disabling !== undefined && user?.disabled === true
      ? records.get(recordTables.revocation, disabling)?.at
      : findLastRecovery(records);
  return at !== undefined && at >= sync.resumedAt ? at : undefined;
}

async function findChangeAfter(call: OperationCall, sync: Sync, time: number): Promise<Missed> {
  const snapshot = await takeSnapshot(call, sync.folder);
  const { folders, used, nestedDefinitions } = snapshot;
  const hasChanged = (secret: SecretRecord | undefined): secret is SecretRecord =>
    secret !== undefined && hasNewValue(call.deps.group.view, secret, time);
  const changed = [...folders.flatMap(({ members }) => members), ...used.values()].filter(
    hasChanged,
  );
  const missed = changed.length === 0 ? "nothing" : await findCopied(call, sync, snapshot, changed);
  if (missed !== "nothing") return missed;
  // The records no longer say which variables an earlier definition or a purged secret gave.
  const definitions = [...folders.map(({ definedBy }) => definedBy), ...nestedDefinitions];
  const purges = await Promise.all(
    folders.map(({ prefix }) => findLastPurge(call, snapshot, prefix)),
  );
  return definitions.some(hasChanged) || purges.some((at) => at > time) ? "unknown" : "nothing";
}

/** A deletion and its cancellation count, but a change of the tags or the policy does not. */
function hasNewValue(view: StateView, secret: SecretRecord, time: number): boolean {
  if (secret.deletion !== undefined) return secret.deletion.requestedAt > time;
  if (secret.changedAt <= time) return false;
  const { since, entries } = historyOf(view, secret);
  return (
    since > time ||
    entries.some(
      ({ at, changes, labels = [] }) =>
        at > time &&
        (changes.includes("undeleted") || labels.some(([label]) => label === currentLabel)),
    )
  );
}

/** Finds whether the sync copies any of the changed secrets, directly or through a reference. */
async function findCopied(
  call: OperationCall,
  sync: Sync,
  snapshot: Snapshot,
  changed: readonly SecretRecord[],
): Promise<Missed> {
  const { prefix, members } = ownFolder(snapshot);
  const copiesAll = sync.only.length + sync.except.length === 0;
  const isOwnCopy = (secret: SecretRecord): boolean =>
    members.includes(secret) &&
    (copiesAll ||
      (!isNamedByValue(prefix, secret) && isSelected(sync, secret.name.slice(prefix.length))));
  if (changed.some(isOwnCopy)) return "a change";
  // Only the values say what refers to what, and an outline has those that the caller may read.
  const outline = await Outline.buildFromStore(call, sync.folder);
  if (outline === undefined) return "unknown";
  const selected = [...outline.variables.keys()].filter((name) => isSelected(sync, name));
  const links = selected.flatMap((name) => [...outline.chainOf(name).values()]);
  const linked = new Set(links.map(({ name }) => name));
  if (changed.some(({ name }) => linked.has(name))) return "a change";
  const isComplete =
    links.length > 0 &&
    outline.opaqueSecrets.length === 0 &&
    links.every(({ isOpen }) => isOpen) &&
    changed.every(({ deletion }) => deletion === undefined);
  return isComplete ? "nothing" : "unknown";
}
