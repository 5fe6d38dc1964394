// Plans the return of one secret to an earlier time or version. Only planner.ts calls this.
import { regionOf, type SecretArn } from "../../../base/arn.ts";
import type {
  ChangeSecretsRequest,
  PastState,
  SecretListEntry,
} from "../../../generated/public-contract.ts";
import { isLeased, leasedReason } from "../../../contract/skip-leased.ts";
import { hazard, type Hazard } from "../../../contract/hazards.ts";
import { markIn, plainTag, toMarkChange } from "../../../contract/sensitive.ts";
import type { History, MarkedValue, UndoSource } from "./values.ts";
import { isSameValue } from "../../../contract/secret-value.ts";
import { labelsOf } from "../../../contract/version-labels.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";

type Change = NonNullable<ChangeSecretsRequest["changes"]>[number];

type Written = Pick<Change, "tags" | "removeTagKeys"> & {
  versions: NonNullable<Change["versions"]>;
};

export interface ToTime {
  readonly at: number;
  readonly deleteNew?: boolean | undefined;
  /** The caller undoes only this change, which follows `at`. Undoing a later one is a hazard. */
  readonly changeId?: string | undefined;
}

export interface ToVersion {
  readonly versionId: string;
  /** This is the secret's state at the time by which the caller has chosen the version. */
  readonly stateAt?: PastState | undefined;
}

/** One line of a plan. Only `change` may hold a value. */
export interface RestoreItem {
  readonly name: string;
  /** `keep` leaves a secret alone on purpose. */
  readonly action: "delete" | "restore" | "keep" | "cannot";
  readonly detail: string;
  readonly change?: Change;
  readonly hazard?: Hazard | undefined;
  /** It is kept because it cannot be restored here, and not because the caller wants that. */
  readonly isSkipped?: true;
  /** It is kept because it did not exist at that time. */
  readonly isNewer?: true;
}

export type ListedSecret = Partial<SecretListEntry> & { readonly name: string };

const current = "AWSCURRENT";
const asSecret = "as secret as it was";

export function planRestore(
  source: UndoSource,
  secret: ListedSecret,
  target: ToTime,
): Promise<readonly RestoreItem[]> {
  return planSecret(source, secret, target).catch((error: unknown) => [
    { name: secret.name, action: "cannot", detail: source.problem(error) },
  ]);
}

/** Returns why the secret is not the caller's to restore here. */
function findExemption(secret: ListedSecret): RestoreItem | undefined {
  const region = regionOf(secret.arn as SecretArn);
  const { name, primaryRegion = region, owningService } = secret;
  if (isLeased(secret)) return { name, action: "keep", detail: leasedReason };
  if (owningService !== undefined) {
    return { name, action: "keep", detail: `managed by ${owningService}`, isSkipped: true };
  }
  const detail = `a replica; restore it in ${primaryRegion}`;
  return primaryRegion === region ? undefined : { name, action: "keep", detail, isSkipped: true };
}

export async function planRollback(
  source: UndoSource,
  secret: ListedSecret,
  { versionId, stateAt }: ToVersion,
): Promise<readonly RestoreItem[]> {
  const { name, arn = name } = secret;
  const expectedVersionId = labelsOf(secret.secretVersionsToStages).get(current) ?? "";
  const stored = await source.value(arn, versionId);
  const present = await source.value(arn, expectedVersionId);
  const value = { ...stored, ...(stateAt && { plain: stateAt.plain }) };
  const isSame = isSameValue(value, present);
  const written = isSame ? toUnmarking(present.plain, value.plain) : toReturn(value, present);
  if (written === undefined) return [];
  const detail = isSame ? asSecret : `the value of version ${versionId}${estimateNote(stateAt)}`;
  const change = { name, action: "update", expectedVersionId, ...written };
  return [{ name, action: "restore", detail, change }];
}

export function unknown(reason: string): string {
  return `its state at that time is unknown, because ${reason}`;
}

function estimateNote(stateAt: PastState | undefined): string {
  return stateAt?.isEstimate === true ? " (inferred from the dates of the versions)" : "";
}

export function isRotated(
  secret: Pick<ListedSecret, "rotationEnabled" | "lastRotatedDate">,
): boolean {
  return secret.rotationEnabled === true || secret.lastRotatedDate !== undefined;
}

async function planSecret(
  source: UndoSource,
  secret: ListedSecret,
  options: ToTime,
): Promise<readonly RestoreItem[]> {
  const { name, arn } = secret;
  const { at, changeId } = options;
  const exemption = findExemption(secret);
  if (exemption && changeId === undefined) return [exemption];
  const past = await source.history(arn ?? name, at);
  if (changeId && !past.entries.some((entry) => entry.changeId === changeId)) return [];
  if (exemption) return [exemption];
  const { existed, unknownReason } = past.stateAt ?? {};
  if (existed === true && (secret.lastRotatedDate ?? 0) > options.at) return planRotated(secret);
  if (unknownReason !== undefined) {
    const detail = `${unknown(unknownReason)}; use ${quotedCommand("secret rollback", "SECRET", { to: "VERSION" })}`;
    return [{ name, action: "cannot", detail }];
  }
  if (existed !== true) return planNewer(secret, options, past);
  const missing = missingValue(secret, past);
  if (missing !== undefined) return [missing];
  return [
    ...(await planReturn(source, secret, past, options)),
    ...leftOut(secret, past, options.at),
  ];
}

/** The database accepts only the present password, so at most a deletion is undone. */
function planRotated({ name, deletedDate, lastChangedDate }: ListedSecret): readonly RestoreItem[] {
  const detail = "it is rotated, and keeps its password";
  if (deletedDate === undefined) return [{ name, action: "keep", detail }];
  const undeletion = { restore: true, expectedLastChangedDate: lastChangedDate };
  const change = { name, action: "update", ...undeletion };
  return [{ name, action: "restore", detail: `cancel the deletion; ${detail}`, change }];
}

function missingValue(
  { name, secretVersionsToStages }: ListedSecret,
  { stateAt, versionIds }: History,
): RestoreItem | undefined {
  const then = stateAt?.labels[current];
  const hasValue = labelsOf(secretVersionsToStages).has(current);
  if (then === undefined ? !hasValue : versionIds.includes(then)) return undefined;
  return then !== undefined || stateAt?.isEstimate === true
    ? { name, action: "cannot", detail: "its value at that time is no longer stored" }
    : { name, action: "keep", detail: "it had no value at that time", isSkipped: true };
}

function planNewer(secret: ListedSecret, options: ToTime, past: History): readonly RestoreItem[] {
  const { name, deletedDate, lastChangedDate } = secret;
  const detail = "it did not exist at that time";
  if (deletedDate !== undefined) return [];
  if (isRotated(secret)) return planRotated(secret);
  if (options.deleteNew !== true) return [{ name, action: "keep", detail, isNewer: true }];
  const change = { name, action: "delete", expectedLastChangedDate: lastChangedDate };
  return [
    {
      name,
      action: "delete",
      detail: `${detail}; recoverable for 30 days`,
      change,
      hazard: findLaterChange(name, past, options),
    },
  ];
}

function findLaterChange(
  name: string,
  { entries }: History,
  { at, changeId }: ToTime,
): Hazard | undefined {
  const undoneAt = changeId === undefined ? Infinity : at + 1;
  const isChangedAgain = entries.some(({ date = 0, changes, labels }) => {
    const movesValue = labels.some(({ label }) => label === current);
    return (
      date > undoneAt && (movesValue || changes.some((each) => /^created$|deleted$/.test(each)))
    );
  });
  return isChangedAgain ? hazard("later_change_undone", { name }) : undefined;
}

async function planReturn(
  source: UndoSource,
  secret: ListedSecret,
  past: History,
  options: ToTime,
): Promise<readonly RestoreItem[]> {
  const { name } = secret;
  const isDeleted = secret.deletedDate !== undefined;
  const { labels, ...value } = await valueAndLabels(source, secret, past);
  const isMarkedSince = past.entries.some(
    ({ date = 0, tagKeys }) => date > options.at && tagKeys.includes(plainTag),
  );
  const unmarking =
    value.versions.length === 0 &&
    isMarkedSince &&
    toUnmarking(markIn(secret.tags), past.stateAt?.plain);
  const written = { ...value, ...unmarking };
  const changesValue = written.versions.length > 0 || labels.some(({ label }) => label === current);
  const implied = changesValue ? [current, "AWSPREVIOUS"] : [];
  const moved = labels.map(({ label }) => label).filter((label) => !implied.includes(label));
  const parts = Object.entries({
    "cancel the deletion": isDeleted,
    [`value${estimateNote(past.stateAt)}`]: changesValue,
    [asSecret]: Boolean(unmarking),
    [`labels ${moved.join(", ")}`]: moved.length > 0,
  }).flatMap(([part, isNeeded]) => (isNeeded ? [part] : []));
  if (parts.length === 0) return [];
  // Someone has replaced the password by hand, and only they know which one the database accepts.
  if (changesValue && secret.rotationEnabled === true) {
    const rollback = quotedCommand("secret rollback", name, { to: past.stateAt?.labels[current] });
    const detail = `it is rotated; if its earlier password works, run ${rollback}`;
    return [{ name, action: "cannot", detail }];
  }
  const change: Change = {
    name,
    action: "update",
    expectedVersionId: labelsOf(secret.secretVersionsToStages).get(current) ?? "",
    expectedLastChangedDate: secret.lastChangedDate,
    restore: isDeleted,
    ...written,
    labels,
  };
  const later = findLaterChange(name, past, options);
  return [{ name, action: "restore", detail: parts.join("; "), change, hazard: later }];
}

/** Removes a later mark. A mark that was removed stays so, because it may have been a mistake. */
function toUnmarking(present: string | undefined, earlier: string | undefined) {
  const isWider = present !== undefined && present !== earlier && earlier !== "true";
  return isWider ? toMarkChange(present, earlier) : undefined;
}

/** A deleted secret cannot be read, so its labels return to the old versions instead. */
async function valueAndLabels(source: UndoSource, secret: ListedSecret, past: History) {
  const now = labelsOf(secret.secretVersionsToStages);
  const then = new Map(Object.entries(past.stateAt?.labels ?? {}));
  const [oldId = "", nowId = ""] = [then.get(current), now.get(current)];
  if (oldId === nowId || secret.deletedDate !== undefined) {
    return { versions: [], labels: labelMoves(past, now, then) };
  }
  const read = (versionId: string) => source.value(secret.arn ?? secret.name, versionId);
  const [value, present] = await Promise.all([read(oldId), read(nowId)]);
  // The present version stands for the old one if it has its value, as after an earlier restore.
  const versionId = isSameValue(value, present) ? nowId : crypto.randomUUID();
  const wanted = new Map([...then].map(([label, id]) => [label, id === oldId ? versionId : id]));
  const kept = { ...past, versionIds: [...past.versionIds, versionId] };
  if (versionId === nowId) return { versions: [], labels: labelMoves(kept, now, wanted) };
  const written = new Map([...now, [current, versionId], ["AWSPREVIOUS", nowId]]);
  return {
    ...toReturn({ ...value, plain: past.stateAt?.plain }, present, versionId),
    labels: labelMoves(kept, written, wanted),
  };
}

/** Returns the fields of a change that bring a value back, as secret as it was. */
function toReturn(value: MarkedValue, present: MarkedValue, versionId?: string): Written {
  const { secretString, secretBinary, plain } = value;
  const versions = [{ secretString, secretBinary, versionId }];
  return { versions, ...toMarkChange(present.plain, plain) };
}

/** AWSPENDING belongs to rotation. An estimate knows nothing of labels other than AWSCURRENT. */
function labelMoves(
  { stateAt, versionIds }: History,
  now: ReadonlyMap<string, string>,
  wanted: ReadonlyMap<string, string>,
): readonly { readonly label: string; readonly versionId: string | undefined }[] {
  const labels =
    stateAt?.isEstimate === true
      ? [...wanted.keys()]
      : [...new Set([...now.keys(), ...wanted.keys()])];
  // Moving AWSCURRENT displaces AWSPREVIOUS, even if that is where it belongs.
  const isDisplaced = (label: string): boolean =>
    label === "AWSPREVIOUS" && now.get(current) !== wanted.get(current);
  return labels
    .filter(
      (label) =>
        label !== "AWSPENDING" && (now.get(label) !== wanted.get(label) || isDisplaced(label)),
    )
    .sort()
    .map((label) => ({ label, versionId: wanted.get(label) }))
    .filter(({ versionId }) => versionId === undefined || versionIds.includes(versionId));
}

const settings = ["description", "tags", "policy", "key", "type", "rotation"];

/** Plan items for what cannot be restored: labels of pruned versions, and changed settings. */
function leftOut(
  { name, tags }: ListedSecret,
  { stateAt, versionIds, entries }: History,
  at: number,
): readonly RestoreItem[] {
  const items: RestoreItem[] = Object.entries(stateAt?.labels ?? {})
    .filter(([label, id]) => label !== "AWSPENDING" && !versionIds.includes(id))
    .map(([label]) => ({
      name,
      action: "cannot",
      detail: `the version that had the label ${label} is no longer stored`,
    }));
  // The plan already restores a mark with its value, and removes a mark that was added later.
  const later = entries
    .filter(({ date = 0 }) => date > at)
    .flatMap(({ changes, tagKeys, labels }) => {
      const isOfValue = tagKeys.join() === plainTag && (labels.length > 0 || markIn(tags));
      return changes.filter((each) => each !== "tags" || !isOfValue);
    });
  const changed = settings.filter((setting) => later.includes(setting));
  const names = changed.map((each) => (each === "tags" ? "tags (such as an expiry date)" : each));
  const detail = `changed since, and not restored: ${names.join(", ")}`;
  return changed.length === 0 ? items : [...items, { name, action: "keep", detail }];
}
