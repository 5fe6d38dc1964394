// Decides what an adoption by prefix does to one secret. This file changes no state.
//
// A secret that loses writes leaves one value orphan for each lost version, and one settings orphan
// with its whole record and its policy. The latest settings orphan is the secret's "lost state".
// The plan compares that state with the "present" secret, which has the name now:
//
//   lost state   present secret         change
//   exists       none                   create
//   exists       exists                 update, unless nothing differs
//   deleted      the same secret        delete, unless it is already deleted
//   deleted      none, or another one   none
//
// The plan also says whether the change would replace later work. For example, a failover loses
// Dana's new value of `shop/prod/API_KEY`, and Lee writes another one in the region that took over.
// The plan is an update to Dana's value with `isChangedSince`, so the operator must force it.
import { refuseCall } from "../../contract/errors/errors.ts";
import { historyOf } from "../../core/machine/history-records.ts";
import { purgedTable, decodePurged } from "../../core/machine/history.ts";
import type { QueryView, StateView } from "../../core/machine/state-view.ts";
import { isEmptied } from "../../core/secrets/commands/delete-secret.ts";
import { isByNode, type HistoryEntry, labelsBefore } from "../../core/secrets/history-entry.ts";
import { dayMs } from "../../core/secrets/limits.ts";
import { type DocumentMark, homeRegionOf, isSameHomeEpoch } from "../../core/secrets/placement.ts";
import { currentLabel, type SecretRecord } from "../../core/secrets/secret.ts";
import { recordsOf } from "../../core/services/all-records.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { standbyStatus } from "../../core/services/regions/new-secrets.ts";
import { decodeSecret } from "../../core/storage/codecs/row-codec.ts";
import { invalidChange } from "../proposals/api.ts";
import type { AdoptionPlan, ListedOrphan, LostState, ValueOrphan } from "./adoption-plan.ts";
import { planWrite } from "./lost-write.ts";
import { isExempt } from "./orphans.ts";

/** Plans the adoption of a name's orphans. Throws `orphans_of_replica` and `invalid_change`. */
export async function planAdoption(
  { group: { view }, identity }: ServiceDeps,
  name: string,
  orphans: readonly ListedOrphan[],
): Promise<AdoptionPlan> {
  const present = findWritableSecret(view, name, identity.region);
  if (orphans.every(({ settings }) => settings === undefined)) {
    return { obstacle: "the orphan with its settings was deleted" };
  }
  const lost = findLostState(orphans, present);
  if (lost === undefined) return {};
  const { record } = lost;
  if (isExempt(record) || (present && isExempt(present))) {
    return { obstacle: "it is rotated, leased or managed" };
  }

  const later = present && findLaterChanges(view, present, record);
  // A present secret that has no past in common with the lost state counts as a later change.
  const isChangedSince = present
    ? later === undefined || later.length > 0
    : await wasPurgedByClient(view, record);
  if (record.deletion) return { ...planDeletion(lost, record.deletion, present), isChangedSince };

  requireOneLoss(lost);
  const labelsAtFork =
    present && later ? labelsBefore(present.labels, later) : new Map<string, string>();
  return { ...planWrite(view, { lost, present, isChangedSince, labelsAtFork }), isChangedSince };
}

/**
 * Returns the secret that has the name now, if there is one. Throws `orphans_of_replica` if only
 * another region may write that secret or, if the name is free, create it.
 */
function findWritableSecret(view: StateView, name: string, here: string): SecretRecord | undefined {
  const stored = view.secret(name);
  const secret = stored && !isEmptied(stored) ? stored : undefined;
  const region = secret ? homeRegionOf(secret) : standbyStatus(view).standby?.activeRegion;
  if (region && region !== here) throw refuseCall("orphans_of_replica", { name, region });
  return secret;
}

/**
 * Reads the lost state from the latest settings orphan. An orphan that records a permanent deletion
 * counts only if it deleted the present secret, and not some other secret that once had the name.
 */
function findLostState(
  orphans: readonly ListedOrphan[],
  present: SecretRecord | undefined,
): LostState | undefined {
  const values = orphans.filter((each): each is ValueOrphan => each.versionId !== undefined);
  const oldestFirst = orphans.toSorted(
    (one, other) => one.writtenAt - other.writtenAt || one.generation - other.generation,
  );
  const states = oldestFirst.flatMap(({ settings, policy }) =>
    settings ? { record: decodeSecret(settings), policy, values } : [],
  );
  return states.findLast(({ record }) => !isEmptied(record) || isSameSecret(record, present));
}

/** `family` identifies a secret in all regions. A later secret of its name gets another one. */
function isSameSecret({ placement }: SecretRecord, present: SecretRecord | undefined): boolean {
  return placement !== undefined && placement.family === present?.placement?.family;
}

/**
 * Throws `invalid_change` if an earlier failover lost a current value that the lost state lacks.
 * For example, one failover loses a new password, and the next loses only a new description.
 * Adopting the second state would delete the orphaned password without restoring it.
 */
function requireOneLoss({ record, values }: LostState): void {
  const earlier = values.find(
    ({ versionId, labels }) => labels.includes(currentLabel) && !record.versions.has(versionId),
  );
  if (earlier === undefined) return;
  throw invalidChange(
    record.name,
    `It lost changes on two occasions, so nothing was adopted. Adopt or delete the orphan "${earlier.id}" first.`,
  );
}

/**
 * Returns the changes in the present secret's history that the lost state does not include. Returns
 * undefined if the two have no common past.
 */
function findLaterChanges(
  view: StateView,
  present: SecretRecord,
  lost: SecretRecord,
): readonly HistoryEntry[] | undefined {
  const forkGeneration = findForkGeneration(present, lost);
  if (forkGeneration === undefined || !isSameSecret(lost, present)) return undefined;
  return historyOf(view, present).entries.filter((entry) => {
    // A change that a node made counts only if it moved a label, as a rotation does.
    if (isByNode(entry) && entry.labels === undefined) return false;
    // An entry has no generation if it was written before the secret's first replica.
    return (entry.generation ?? 0) > forkGeneration || entry.at > lost.changedAt;
  });
}

/**
 * Returns the last generation that both states include. A generation counts a secret's changes. If
 * the old primary had reached generation 9 and its successor had received 7, the result is 7.
 */
function findForkGeneration(present: SecretRecord, lost: SecretRecord): number | undefined {
  const lostMarks = listMarks(lost);
  for (const mark of listMarks(present).toReversed()) {
    const lostMark = lostMarks.find((each) => isSameHomeEpoch(each, mark));
    if (lostMark) return Math.min(mark.generation, lostMark.generation);
  }
  return undefined;
}

/** Lists the secret's primary regions, oldest first, each with its last known generation. */
function listMarks({ placement }: SecretRecord): readonly DocumentMark[] {
  return placement === undefined ? [] : [...placement.lineage, placement];
}

/**
 * Tests whether a client has permanently deleted the lost secret, or a later one of its name. A
 * node's deletion does not count, because a node removes every secret whose creation was lost.
 */
async function wasPurgedByClient(view: QueryView, lost: SecretRecord): Promise<boolean> {
  for await (const record of recordsOf(view, purgedTable, `${lost.name} `)) {
    const purged = decodePurged(record);
    const isLater = purged.arn === lost.arn || purged.deletedAt > lost.createdAt;
    if (isLater && !isByNode(purged)) return true;
  }
  return false;
}

function planDeletion(
  { record, values }: LostState,
  { requestedAt, scheduledFor }: NonNullable<SecretRecord["deletion"]>,
  present: SecretRecord | undefined,
): AdoptionPlan {
  const { name } = record;
  const warnings: string[] = [];
  if (values.length > 0) {
    warnings.push(
      `${name} was deleted after its lost values were written, so the adoption deletes them permanently.`,
    );
  }
  if (!isSameSecret(record, present) || present?.deletion !== undefined) return { warnings };
  // A permanent deletion had a recovery window of 0 days. The adoption uses the default window
  // instead, so that the operator can undo the deletion.
  const lostWindowInDays = Math.round((scheduledFor - requestedAt) / dayMs);
  const recoveryWindowInDays = lostWindowInDays === 0 ? undefined : lostWindowInDays;
  return { change: { name, action: "delete", recoveryWindowInDays }, warnings };
}
