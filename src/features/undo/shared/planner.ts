// Plans the undo of one change of an environment, or its return to an earlier time, for the command
// line and the console. Both change only the environment's own folder. Nothing is written here.
import { byName } from "../../../base/objects.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import { definedFolder, parseDefinition } from "../../../contract/environment-definition.ts";
import type {
  EnvironmentChange,
  GetPastEnvironmentResponse,
  PurgedSecret,
  RestoreObstacle,
} from "../../../generated/public-contract.ts";
import {
  planPurged,
  planRestore,
  type ListedSecret,
  type RestoreItem,
  type RestoreTarget,
} from "./restore-plan.ts";
import type { UndoSource } from "./values.ts";

/** The secrets below the environment's folder, with the deleted ones and the definitions. */
export interface FolderSource extends UndoSource {
  readonly secrets: readonly ListedSecret[];
  readonly purged: readonly PurgedSecret[];
  /** Runs the work for each secret, a few at a time. */
  readonly forEach: <Result>(
    secrets: readonly ListedSecret[],
    work: (secret: ListedSecret) => Promise<Result>,
  ) => Promise<readonly Result[]>;
}

/** An undo brings back values and definitions, but no rotated password, and no tag but the mark. */
const undoable =
  /^(?:added|changed|rewritten|removed|restored|overridden|inherited|followed|marked|mark_changed|.*defined|(?:include|uses|allow)_.*)$/;

/**
 * Returns the secrets whose change can be undone, by their folders. The definition that a first
 * write has stored stays, because the readers of later variables need it.
 */
export function findUndoable({ items }: EnvironmentChange): ReadonlyMap<string, Set<string>> {
  const byFolder = new Map<string, Set<string>>();
  for (const { folder = "", secret = "", action = "" } of items) {
    const isImplicit =
      action === "defined" &&
      items.some((each) => each.folder === folder && each.secret !== secret);
    if (isImplicit || !undoable.test(action)) continue;
    byFolder.set(folder, new Set(byFolder.get(folder)).add(secret));
  }
  return byFolder;
}

export function planUndo(
  source: FolderSource,
  { date = 0 }: EnvironmentChange,
  { names, region }: { readonly names: ReadonlySet<string>; readonly region: string | undefined },
): Promise<readonly RestoreItem[]> {
  return planSecrets(source, names, { at: date - 1, undoneAt: date, region, deleteNew: true });
}

export function planEnvironmentRestore(
  source: FolderSource,
  { ownSecrets }: GetPastEnvironmentResponse,
  target: RestoreTarget,
): Promise<readonly RestoreItem[]> {
  return planSecrets(source, new Set(ownSecrets), target);
}

async function planSecrets(
  source: FolderSource,
  names: ReadonlySet<string>,
  target: RestoreTarget,
): Promise<readonly RestoreItem[]> {
  const secrets = source.secrets.filter(({ name }) => names.has(name));
  const planned = await source.forEach(secrets, async (secret) => {
    const items = await planRestore(source, secret, target);
    return items.flatMap((item): readonly RestoreItem[] => {
      if (!item.isSkipped) return [item];
      // A prefix may hold secrets that are not ours to restore, but an environment must be whole.
      return (secret.lastChangedDate ?? Infinity) > target.at
        ? [{ ...item, action: "cannot" }]
        : [];
    });
  });
  const purged = source.purged.filter(({ name = "" }) => names.has(name));
  const items = [...planned.flat(), ...planPurged(purged, target.at)].sort(byName);
  const refusals = await Promise.all(items.map((item) => refuseDeclaration(source, item)));
  // The values alone would not resolve without their declaration, so none is brought back.
  return refusals.flat().length > 0 ? refusals.flat() : items;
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

/** Says why the environment would still differ after its restore. */
export function describeDifferences(
  { gaps, obstacles }: GetPastEnvironmentResponse,
  home: string,
): string[] {
  const unknown = gaps.map((gap) => `${gap} So ${home} may still differ.`);
  return [...unknown, ...describeObstacles(obstacles, home)];
}

/** The secrets of one change share a sentence. */
export function describeObstacles(obstacles: readonly RestoreObstacle[], home: string): string[] {
  const start = `${home} would still differ from that time, because`;
  const sentences = obstacles.map(
    ({ secret, folder: environment, changeId, isKept, isRotated }) => {
      if (secret === undefined) return `${start} a secret that you may not see has changed.`;
      if (isRotated) return `${secret} has been rotated since, and stays as it is.`;
      if (isKept) return `${start} of the newer ${secret}, unless that is deleted too.`;
      if (changeId === undefined) return `${start} ${secret} has changed.`;
      const same = obstacles.filter(
        (each) => each.changeId === changeId && each.folder === environment,
      );
      const force = same.some(({ isChangedAgain }) => isChangedAgain);
      const undo = quotedCommand("undo", changeId, { environment, force });
      return `${start} of the change ${changeId} of ${same.map((each) => each.secret).join(", ")}. Someone who may change ${environment} can undo that for all who use it, with ${undo}.`;
    },
  );
  return [...new Set(sentences)];
}
