// Plans the batches that create, change and delete an environment's definition, for the command
// line and the console. Nothing here writes to the server. A change of an existing secret expects
// the version that was loaded, so the batch fails if another writer has replaced that version.
//
// Includes are not transitive. If `shop/staging/` includes `shared/`, then a preview that includes
// staging needs the list `["shared/", "shop/staging/"]`. This file copies staging's list when
// staging is added, and warns that such copies do not follow later changes.
import { batchLimits } from "../../../contract/batch-limits.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import { folderOf } from "../../../contract/references.ts";
import { labelsOf } from "../../../contract/version-labels.ts";
import {
  findEnvironmentFolders,
  ignoreErrorCodes,
  type DefinitionSubject,
  type Change,
} from "./read-definitions.ts";
import {
  definitionName,
  definitionTag,
  definitionText,
  type Definition,
} from "../../../contract/environment-definition.ts";
import { hazard, type Hazard } from "../../../contract/hazards.ts";
import { foldersIn } from "./load.ts";
import { hasUsualName } from "./stages.ts";
import { hasVariables } from "./variables.ts";
import { someOf } from "../../../base/text.ts";
import type { ApiClient } from "../../../contract/api-client.ts";

/** As `expectedVersionId`, the empty string requires that the secret has no current version. */
const noVersion = "";

const notFoundCodes = ["secret_not_found"];

export interface DefinitionPlan {
  readonly changes: readonly Change[];
  /** The remarks describe consequences that the author of the change may not expect. */
  readonly remarks: readonly string[];
  /** The effect of the changes may have further hazards. */
  readonly hazards: readonly Hazard[];
}

/** Returns the change that stores `wanted`, whether or not the folder has a definition already. */
export async function definitionChange(
  subject: DefinitionSubject,
  wanted: Definition,
): Promise<Change> {
  const versions = [{ secretString: definitionText(wanted) }];
  return subject.definition
    ? { ...storedDefinition(subject), action: "update", versions }
    : planFirstDefinition(subject.client, subject.home, wanted);
}

export async function planDefinition(
  subject: DefinitionSubject,
  wanted: Definition,
): Promise<DefinitionPlan> {
  const change = await definitionChange(subject, wanted);
  const hazards = [
    ...(await findLostVariables(subject)),
    ...(await findSubfolders(subject, wanted)),
  ];
  return { changes: [change], remarks: await warnOfCopiedIncludes(subject, wanted), hazards };
}

type Deletion =
  | { readonly changes: readonly Change[]; readonly leased: readonly string[] }
  | { readonly code: "access_denied" | "command_failed"; readonly problem: string };

/**
 * Plans one batch that deletes the definition and the folder's secrets. Leased secrets are not
 * deleted, and the result names them.
 */
export function planDeletion(subject: DefinitionSubject): Deletion {
  const { home, folders } = subject;
  const { secrets = [], isPartial = false } = folders.at(-1) ?? {};
  if (isPartial) {
    return { code: "access_denied", problem: `you may not see every secret of ${home}` };
  }
  const live = secrets.filter(({ isDeleted }) => isDeleted !== true);
  const deletable = live.filter(({ isLeased }) => isLeased !== true);
  // Deleting the definition takes one of the batch's changes.
  const maxSecrets = batchLimits.changes - 1;
  if (deletable.length > maxSecrets) {
    const problem = `${home} has ${deletable.length} secrets, and one batch can delete ${maxSecrets}`;
    return { code: "command_failed", problem };
  }
  const targets = [
    storedDefinition(subject),
    ...deletable.map(({ name, versionId }) => ({
      name,
      expectedVersionId: versionId ?? noVersion,
    })),
  ];
  const changes = targets.map((target) => ({ ...target, action: "delete" }));
  const leased = live.filter(({ isLeased }) => isLeased).map(({ name }) => name);
  return { changes, leased };
}

/**
 * Plans definitions for folders that have none. Returns a message instead if the caller may not
 * write them.
 */
export async function planFirstDefinitions(
  client: ApiClient,
  wanted: ReadonlyMap<string, Definition>,
): Promise<readonly Change[] | string> {
  const writable = await findDefinable(client, [...wanted.keys()]);
  const changes: Change[] = [];
  for (const [folder, definition] of wanted) {
    if (!writable.includes(folder)) return `You may not write ${folder}.`;
    changes.push(await planFirstDefinition(client, folder, definition));
  }
  return changes;
}

/** Returns the folders that the caller may define. A denied call could raise an alarm instead. */
export async function findDefinable(
  client: ApiClient,
  folders: readonly string[],
): Promise<string[]> {
  const writable: string[] = [];
  for (const folder of folders) {
    const checks = ["CreateSecret", "TagResource", "DescribeSecret"].map((action) => ({
      action: `secretsmanager:${action}`,
      resource: definitionName(folder),
    }));
    const { allowed } = await client.checkPermissions({ checks });
    if (!allowed.includes(false)) writable.push(folder);
  }
  return writable;
}

/**
 * Returns the definition `before`, extended with the lists of `added`. Each added folder goes to
 * the end of `include`, after the folders that its own definition includes. For example, if
 * `shop/staging/` includes `shared/`, adding it to an empty list gives `shared/, shop/staging/`.
 */
export async function extendDefinition(
  { client, home }: DefinitionSubject,
  before: Definition,
  added: Pick<Definition, "include" | "uses" | "allow">,
): Promise<Definition> {
  const include = new Set(before.include);
  for (const name of added.include) {
    const inherited = (await readIncludes(client, name)).filter((folder) => folder !== home);
    addInOrder(include, inherited);
    include.delete(name);
    include.add(name);
  }
  return {
    ...before,
    include: [...include],
    uses: [...new Set([...before.uses, ...added.uses])],
    allow: [...new Set([...before.allow, ...added.allow])],
  };
}

/**
 * Adds `folders` to `include` so that they occur in the given order. A folder that is already
 * listed moves to the end only if it is out of order, because moving it makes it override other
 * folders. For example, adding `a/, b/` to `a/, x/` gives `a/, x/, b/`, where `x/` still overrides
 * `a/`.
 */
function addInOrder(include: Set<string>, folders: readonly string[]): void {
  const positionOf = (folder: string): number => [...include].indexOf(folder);
  let previousPosition = -1;
  for (const folder of folders) {
    if (positionOf(folder) < previousPosition) include.delete(folder);
    include.add(folder);
    previousPosition = positionOf(folder);
  }
}

/**
 * Plans the definition of a folder that has none in effect. The definition's secret may still
 * exist, if it is scheduled for deletion or the server never checked its value. The change then
 * updates that secret.
 */
async function planFirstDefinition(
  client: ApiClient,
  folder: string,
  definition: Definition,
): Promise<Change> {
  const name = definitionName(folder);
  const versions = [{ secretString: definitionText(definition) }];
  const old = await ignoreErrorCodes(notFoundCodes, client.describeSecret({ secretId: name }));
  if (old?.tags?.some(({ key }) => key === definitionTag) !== true) {
    return { name, action: "create", versions, tags: [{ key: definitionTag, value: "true" }] };
  }
  const expectedVersionId = labelsOf(old.versionIdsToStages).get("AWSCURRENT") ?? noVersion;
  const restore = old.deletedDate !== undefined;
  return { name, action: "update", versions, expectedVersionId, restore };
}

function storedDefinition({
  home,
  folders,
}: DefinitionSubject): Pick<Change, "name" | "expectedVersionId"> {
  return { name: definitionName(home), expectedVersionId: folders.at(-1)?.definitionVersionId };
}

/** Returns the folders that the folder `name` includes, or none if it has no definition. */
async function readIncludes(client: ApiClient, name: string): Promise<readonly string[]> {
  const source = await ignoreErrorCodes(
    notFoundCodes,
    client.getEnvironment({ name, view: "secrets" }),
  );
  return source?.folders.at(-1)?.definition?.include ?? [];
}

/**
 * A folder's first definition can take variables away from other environments. The secrets of
 * `shop/prod/worker/` belong to `shop/prod/` only until that subfolder gets its own definition.
 * Then `shop/prod/` loses them, and so does every environment that includes `shop/prod/`.
 */
async function findLostVariables({
  client,
  home,
  definition,
  folders,
}: DefinitionSubject): Promise<readonly Hazard[]> {
  const own = folders.at(-1)?.secrets.filter(hasVariables) ?? [];
  if (definition !== undefined || own.length === 0) return [];
  const losers: string[] = [];
  for (let outer = parentFolder(home); outer !== ""; outer = parentFolder(outer)) {
    const includers = await findEnvironmentFolders(client, { source: outer });
    losers.push(...includers);
    const environments = await findEnvironmentFolders(client, { prefix: outer });
    if (environments.includes(outer)) {
      // The secrets belong only to the nearest enclosing environment, so the search ends here.
      losers.unshift(outer);
      break;
    }
  }
  if (losers.length === 0) return [];
  const secrets = someOf(own.map(({ name }) => name));
  return [hazard("variables_taken_away", { folder: home, losers: someOf(losers), secrets })];
}

/**
 * Including `shared/` also brings in `shared/prod/KEY`, unless `shared/prod/` is an environment. If
 * the included folder is an environment, a subfolder such as `db/` is a known part of it.
 */
async function findSubfolders(
  { client, home, definition, folders }: DefinitionSubject,
  { include }: Definition,
): Promise<readonly Hazard[]> {
  const place = { environment: home, isProtected: folders.at(-1)?.isProtected };
  const hazards: Hazard[] = [];
  for (const source of include.filter((each) => definition?.include.includes(each) !== true)) {
    const alone = { name: source, folders: [source], view: "secrets" };
    const loaded = await ignoreErrorCodes(["access_denied"], client.getEnvironment(alone));
    const { secrets = [], definition: own } = (loaded && foldersIn(loaded).at(-1)) ?? {};
    const nested = await findEnvironmentFolders(client, { prefix: source });
    const inner = new Set(secrets.filter(hasVariables).map(({ name }) => folderOf(name)));
    const found = [...inner]
      .filter((each) => each !== source && (own === undefined || hasUsualName(each)))
      .filter((each) => !nested.some((it) => it !== source && each.startsWith(it)));
    if (found.length === 0) continue;
    hazards.push(hazard("subfolder_included", { ...place, source, subfolders: someOf(found) }));
  }
  return hazards;
}

/** Returns `shop/` for `shop/prod/`, and the empty string for a top-level folder. */
function parentFolder(folder: string): string {
  return folderOf(folder.slice(0, -1));
}

/**
 * Warns of two things that a change of `include` does not do. Suppose that `shop/staging/` includes
 * `shared/`, and that a preview therefore lists both folders.
 *
 * 1. If the preview stops including `shop/staging/`, it still includes `shared/`.
 * 2. If `shop/staging/` changes its own list, the preview's list stays as it was.
 */
async function warnOfCopiedIncludes(
  { client, home, definition }: DefinitionSubject,
  { include }: Definition,
): Promise<readonly string[]> {
  if (definition === undefined || definition.include.join() === include.join()) return [];
  const notes: string[] = [];
  for (const removed of definition.include.filter((each) => !include.includes(each))) {
    const copied = (await ignoreErrorCodes(["access_denied"], readIncludes(client, removed))) ?? [];
    for (const left of copied.filter((each) => include.includes(each))) {
      const remedy = quotedCommand("env update", home, { removeInclude: left });
      notes.push(
        `${home} still includes ${left}, as ${removed} does. To end that too, run ${remedy}.`,
      );
    }
  }
  const includers = await findEnvironmentFolders(client, { source: home });
  if (includers.length === 0) return notes;
  return [
    ...notes,
    `This does not change the list of included folders in ${someOf(includers)}, where ${home} is included. If you want the same change there, make it there too.`,
  ];
}
