// The one planner for going back, behind `undo`, `restore`, `secret rollback` and the console. An
// old value comes back as a new version. Nothing is written here.
import { byName } from "../../../base/objects.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import { definedFolder, parseDefinition } from "../../../contract/environment-definition.ts";
import { plainTag } from "../../../contract/sensitive.ts";
import type {
  EnvironmentChange,
  HistoryEntry,
  PurgedSecret,
} from "../../../generated/public-contract.ts";
import {
  planRestore,
  planRollback,
  type ListedSecret,
  type RestoreItem,
  type ToTime,
  type ToVersion,
} from "./secret-plan.ts";
import type { UndoSource } from "./values.ts";

/** `secrets` includes the deleted secrets and the definitions. */
export interface PlanSource extends UndoSource {
  readonly secrets: readonly ListedSecret[];
  readonly purged: readonly PurgedSecret[];
  /** Runs the work for each secret, a few at a time. */
  readonly forEach: <Result>(
    secrets: readonly ListedSecret[],
    work: (secret: ListedSecret) => Promise<Result>,
  ) => Promise<readonly Result[]>;
}

type Destination = ToTime | ToVersion;

/** An undo brings back values and definitions, but no rotated password, and no tag but the mark. */
const undoable =
  /^(?:added|changed|rewritten|removed|restored|overridden|inherited|followed|marked|mark_changed|.*defined|(?:include|uses|allow)_.*)$/;

/** Returns the secrets whose change can be undone, by their folders. */
export function findUndoable({ items }: EnvironmentChange): ReadonlyMap<string, Set<string>> {
  const byFolder = new Map<string, Set<string>>();
  for (const { folder = "", secret = "", action = "" } of items) {
    if (undoable.test(action)) byFolder.set(folder, new Set(byFolder.get(folder)).add(secret));
  }
  return byFolder;
}

export function isUndoable({ changes, tagKeys }: HistoryEntry): boolean {
  const isOfValue = changes.some((each) => /^(?:created|value|labels|(?:un)?deleted)$/.test(each));
  return (isOfValue || tagKeys.includes(plainTag)) && !changes.includes("rotated");
}

export function toJustBefore(change: Pick<EnvironmentChange, "changeId" | "date">): ToTime {
  return { at: Number(change.date) - 1, deleteNew: true, changeId: change.changeId };
}

/**
 * With `names`, the plan covers exactly those secrets, and fails for any that it must skip. Without
 * them it covers the whole source, which may have secrets that are not the caller's to restore.
 */
export async function planGoingBack(
  source: PlanSource,
  destination: Destination,
  names?: ReadonlySet<string>,
): Promise<readonly RestoreItem[]> {
  const isCovered = ({ name = "" }: { name?: string | undefined }) => names?.has(name) ?? true;
  const planned = await source.forEach(source.secrets.filter(isCovered), async (secret) => {
    if ("versionId" in destination) return planRollback(source, secret, destination);
    const items = await planRestore(source, secret, destination);
    const hasChanged = (secret.lastChangedDate ?? Infinity) > destination.at;
    return items.flatMap((item): readonly RestoreItem[] => {
      if (!item.isSkipped || names === undefined) return [item];
      return hasChanged ? [{ ...item, action: "cannot" }] : [];
    });
  });
  const lost = "at" in destination ? planPurged(source.purged.filter(isCovered), destination) : [];
  const all = [...planned.flat(), ...lost];
  const items = all.filter((item) => !isFirstDefinition(item, all, destination));
  const refusals = (await Promise.all(items.map((item) => refuseDeclaration(source, item)))).flat();
  // The values alone would not resolve without their declaration, so none is brought back.
  const others = items.filter((item) => !refusals.some((each) => isInFolderOf(each, item)));
  return [...others, ...refusals].sort(byName);
}

function isInFolderOf(definition: RestoreItem, { name }: RestoreItem): boolean {
  const folder = definedFolder(definition.name);
  return folder !== undefined && name.startsWith(folder);
}

/** The undo of a first write keeps its definition, which the readers of later variables need. */
function isFirstDefinition(item: RestoreItem, all: readonly RestoreItem[], to: Destination) {
  const isUndone = "at" in to && to.changeId !== undefined && item.action === "delete";
  return isUndone && all.some((other) => other.name !== item.name && isInFolderOf(item, other));
}

/** Finds the secrets that existed at that time, and were deleted permanently since. */
function planPurged(purged: readonly PurgedSecret[], { at }: ToTime): readonly RestoreItem[] {
  return purged
    .filter(({ createdDate = 0, deletedDate = 0 }) => createdDate <= at && at < deletedDate)
    .map(({ name = "", deletedDate = 0 }) => ({
      name,
      action: "cannot",
      detail: `deleted permanently (${new Date(deletedDate).toISOString()}); try ${quotedCommand("backup restore-secret")}`,
    }));
}

/**
 * Refuses to bring back an entry of `uses`. While the entry was absent, any writer may have stored
 * a reference to that secret, and the entry would make that reference resolve.
 */
async function refuseDeclaration(
  source: UndoSource,
  { name, change }: RestoreItem,
): Promise<readonly RestoreItem[]> {
  const folder = definedFolder(name);
  const earlier = change?.versions?.[0];
  if (folder === undefined || earlier === undefined || !change?.expectedVersionId) return [];
  const usesIn = (text = ""): readonly string[] => {
    const definition = parseDefinition(folder, text);
    return typeof definition === "string" ? [] : definition.uses;
  };
  const present = usesIn((await source.value(name, change.expectedVersionId)).secretString);
  const use = usesIn(earlier.secretString).filter((each) => !present.includes(each));
  if (use.length === 0) return [];
  const remedy = quotedCommand("env update", folder, { use });
  const detail = `it would let values refer to ${use.join(", ")} again; first run ${remedy}`;
  return [{ name, action: "cannot", detail }];
}
