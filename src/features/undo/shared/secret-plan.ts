// Plans the return of secrets to an earlier time, for the command line and the console. An old
// value comes back as a new version. Nothing is written here.
import type {
  ChangeSecretsRequest,
  PurgedSecret,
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

export interface RestoreTarget {
  readonly at: number;
  /** The region that makes the changes. */
  readonly region: string | undefined;
  readonly deleteNew?: boolean;
  /** The caller undoes only the change of this time, so undoing a later one is a hazard. */
  readonly undoneAt?: number | undefined;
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

export type ListedSecret = SecretListEntry & { readonly name: string };

const current = "AWSCURRENT";

export async function planRestore(
  source: UndoSource,
  secret: ListedSecret,
  target: RestoreTarget,
): Promise<readonly RestoreItem[]> {
  const { name, primaryRegion = target.region, owningService } = secret;
  if (isLeased(secret)) return [{ name, action: "keep", detail: leasedReason }];
  if (owningService !== undefined) {
    return [{ name, action: "keep", detail: `managed by ${owningService}`, isSkipped: true }];
  }
  if (primaryRegion !== target.region) {
    const detail = `a replica; restore it in ${primaryRegion}`;
    return [{ name, action: "keep", detail, isSkipped: true }];
  }
  return planSecret(source, secret, target).catch((error: unknown) => [
    { name, action: "cannot", detail: source.problem(error) },
  ]);
}

/** The secrets that existed at that time, and were deleted permanently since. */
export function planPurged(purged: readonly PurgedSecret[], at: number): readonly RestoreItem[] {
  return purged
    .filter(({ createdDate = 0, deletedDate = 0 }) => createdDate <= at && at < deletedDate)
    .map(({ name = "", deletedDate = 0 }) => ({
      name,
      action: "cannot",
      detail: `deleted permanently (${new Date(deletedDate).toISOString()}); try ${quotedCommand("backup restore-secret")}`,
    }));
}

export function unknown(reason: string): string {
  return `its state at that time is unknown, because ${reason}`;
}

export function estimateNote({ stateAt }: History): string {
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
  options: RestoreTarget,
): Promise<readonly RestoreItem[]> {
  const { name, arn } = secret;
  const past = await source.history(arn ?? name, options.at);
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

function planNewer(
  secret: ListedSecret,
  options: RestoreTarget,
  past: History,
): readonly RestoreItem[] {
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
  { undoneAt = Infinity }: RestoreTarget,
): Hazard | undefined {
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
  options: RestoreTarget,
): Promise<readonly RestoreItem[]> {
  const { name } = secret;
  const isDeleted = secret.deletedDate !== undefined;
  const { labels, ...value } = await valueAndLabels(source, secret, past);
  const unmarking = value.versions.length === 0 && toUnmarking(secret, past, options.at);
  const written = { ...value, ...unmarking };
  const changesValue = written.versions.length > 0 || labels.some(({ label }) => label === current);
  const implied = changesValue ? [current, "AWSPREVIOUS"] : [];
  const moved = labels.map(({ label }) => label).filter((label) => !implied.includes(label));
  const parts = Object.entries({
    "cancel the deletion": isDeleted,
    [`value${estimateNote(past)}`]: changesValue,
    "as secret as it was": Boolean(unmarking),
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

/**
 * Takes back a mark that was set since. One that was removed stays so: it may have been a mistake.
 */
function toUnmarking({ tags }: ListedSecret, { entries, stateAt }: History, at: number) {
  const [present, then] = [markIn(tags), stateAt?.plain];
  const isChanged = entries.some(
    ({ date = 0, tagKeys }) => date > at && tagKeys.includes(plainTag),
  );
  const isWider = present !== undefined && present !== then && then !== "true";
  return isChanged && isWider && toMarkChange(present, then);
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
export function toReturn(value: MarkedValue, present: MarkedValue, versionId?: string): Written {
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
  // A mark comes back with its value, and a later one is taken back.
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
