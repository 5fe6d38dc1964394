// Plans the rename of a variable in several environments, for the command line and the console.
//
// The value moves to a secret with the new name, and the references in the renamed environments
// follow it. The plan is then judged by its outcome: no other variable may get another value, also
// in an environment that only includes a renamed one. A reference that would stop resolving is left
// to the server's check of the batch, which also sees the environments that the caller may not.
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import { hazard, type Hazard } from "../../../contract/hazards.ts";
import { pagesOf } from "../../../contract/pages.ts";
import { ResolveError, nameOf } from "../../../contract/references.ts";
import type { SecretChange } from "../../../generated/public-contract.ts";
import { prepareRename, protectRestored } from "./carried-settings.ts";
import { isSameContent, planVariableChanges, type Wanted } from "./changes.ts";
import { createRenderer } from "./links.ts";
import { foldersIn } from "./load.ts";
import { findEnvironmentFolders, ignoreErrorCodes } from "./read-definitions.ts";
import { followRename, type Rename } from "./renamed-references.ts";
import {
  formatOrigin,
  hasUnreadVariables,
  lastFolder,
  variablesOf,
  type Content,
  type Folder,
  type Variable,
  type VariableOrigin,
} from "./variables.ts";
import type { ApiClient } from "../../../contract/api-client.ts";

type Wishes = ReadonlyMap<string, Wanted>;
export interface RenameTarget {
  /** The environment's folders, with every value that the caller may read. */
  readonly folders: readonly Folder[];
  /** The console renames on top of the edits that the user has not saved yet. */
  readonly staged?: Wishes | undefined;
}

export interface RenamePlan {
  /** By folder. Besides the two names, it has the variables whose references follow. */
  readonly wanted: ReadonlyMap<string, Wishes>;
  readonly changes: readonly SecretChange[];
  readonly warnings: readonly string[];
  /** The effect of the changes may have further hazards. */
  readonly hazards: readonly Hazard[];
}

export interface RenameRefusal {
  readonly reason: string;
  /** This is true if the rename would have to cover a further folder. */
  readonly isTooNarrow?: boolean;
  /** This is that further folder, if it overrides the variable. */
  readonly overrider?: string;
  /** This is true if the caller may not read the variable in one of the environments. */
  readonly isUnreadable?: boolean;
}

export async function planRename(
  client: ApiClient,
  targets: readonly RenameTarget[],
  rename: Rename,
): Promise<RenamePlan | RenameRefusal> {
  const choices = { marksSettings: true };
  const edits = targets.flatMap(
    ({ folders, staged = new Map() }) => planVariableChanges(folders, staged, choices).changes,
  );
  const known = new Map(
    targets.map(({ folders }) => [lastFolder(folders).prefix, lastFolder(folders)]),
  );
  const homes = [...known.keys()];
  const wanted = new Map<string, Wishes>();
  const changes: SecretChange[] = [];
  const environments: (readonly Folder[])[] = [];
  for (const target of targets) {
    // An overridden value has been read only in its own environment.
    const read = target.folders.map((folder) => known.get(folder.prefix) ?? folder);
    const folders = withChanges(read, edits);
    environments.push(folders);
    const folder = lastFolder(folders).prefix;
    const outside = originsOf(folders, rename.from).find(({ prefix }) => !homes.includes(prefix));
    if (outside) {
      const reason = `${folder} inherits ${rename.from} from ${outside.prefix}; rename it there`;
      return { reason, isTooNarrow: true };
    }
    const variable = variablesOf(folders).get(rename.from);
    if (variable?.prefix === folder && variable.value === undefined) {
      const reason = `${rename.from} has no value that you can read in ${folder}`;
      return { reason, isUnreadable: true };
    }
    const wishes = await wishesFor(client, { ...target, folders }, rename);
    if (typeof wishes === "string") return { reason: wishes };
    const plan = planVariableChanges(folders, wishes, choices);
    const impossible = plan.steps.find(({ action }) => action === "cannot");
    if (impossible) return { reason: `${folder}${impossible.name}: ${impossible.notes.join()}` };
    if (wishes.size > 0) wanted.set(folder, wishes);
    changes.push(...plan.changes);
  }
  const renamed = environments.map(lastFolder);
  const includers = await loadIncluders(client, [...wanted.keys()], renamed, rename);
  for (const folders of [...environments, ...includers]) {
    const folder = lastFolder(folders).prefix;
    const changed = findChangedValue(folders, changes, rename);
    if (changed === undefined) continue;
    const reason = `${changed} would get another value in ${folder}`;
    const overrider = variablesOf(folders).get(rename.from)?.prefix;
    if (overrider === undefined || homes.includes(overrider)) {
      return { reason: `${reason}, where a reference would lead to another ${rename.to}` };
    }
    const remedy = `rename both together, or first give ${rename.to} the same value there`;
    return {
      reason: `${reason}, because ${overrider} overrides ${rename.from}; ${remedy}`,
      isTooNarrow: true,
      overrider,
    };
  }
  const hazards = await findOlderGrants(client, wanted, rename);
  return { wanted, changes, hazards, warnings: warnOfClash(includers, homes, rename) };
}

/** Finds the grants on exactly the new secrets, as far as the caller may list them. */
async function findOlderGrants(
  client: ApiClient,
  wanted: RenamePlan["wanted"],
  { to }: Rename,
): Promise<Hazard[]> {
  const hazards: Hazard[] = [];
  for (const [folder, wishes] of wanted) {
    if (!wishes.has(to)) continue;
    const name = folder + to;
    const listing = pagesOf((nextToken) => client.listGrants({ prefix: name, nextToken }));
    const pages = await ignoreErrorCodes(["access_denied"], Array.fromAsync(listing));
    for (const { prefix, level, holder = "WHO" } of pages?.flatMap(({ grants }) => grants) ?? []) {
      if (prefix !== name) continue;
      const revocation = quotedCommand("access revoke", holder, name);
      const grant = `${level} to ${holder}`;
      hazards.push(hazard("older_grant_applies", { name, grant, revocation }));
    }
  }
  return hazards;
}

function originsOf(folders: readonly Folder[], name: string): readonly VariableOrigin[] {
  const variable = variablesOf(folders).get(name);
  return variable ? [variable, ...variable.covered] : [];
}

/** Returns what one environment's own folder must change, or why it cannot. */
async function wishesFor(
  client: ApiClient,
  { folders, staged }: RenameTarget,
  rename: Rename,
): Promise<Wishes | string> {
  const { from, to } = rename;
  const home = lastFolder(folders).prefix;
  const variables = variablesOf(folders);
  const variable = variables.get(from);
  const origins = originsOf(folders, from);
  const taken = variable && variables.get(to);
  // An override that the rename of an included folder has left behind may take the inherited name.
  if (taken && (taken.prefix === home || variable.prefix !== home)) {
    return `${formatOrigin(taken)} sets ${to} already; remove it first`;
  }
  const own = origins.filter(({ prefix }) => prefix === home);
  if (own.length > 1) return `${own.map(formatOrigin).join(" and ")} both set ${from}; keep one`;

  const wishes = new Map<string, Wanted>();
  const follow = ({ value, secret }: Variable): Content | undefined =>
    typeof value === "string" ? followRename(value, { folders, secret, origins }, rename) : value;
  if (variable?.prefix === home) {
    const wish = await prepareMove(client, { folders, staged }, variable, to);
    if ("reason" in wish) return wish.reason;
    wishes.set(to, { ...wish, value: follow(variable) });
    wishes.set(from, { value: undefined });
  }
  for (const each of variables.values()) {
    if (each.prefix !== home || each === variable) continue;
    const value = follow(each);
    if (value === each.value) continue;
    wishes.set(each.name, { ...(staged?.get(each.name) ?? { isRewritten: true }), value });
  }
  return wishes;
}

/** Returns what the new name takes over besides the value, and what the plan says of it. */
async function prepareMove(
  client: ApiClient,
  { folders, staged }: RenameTarget,
  variable: Variable,
  to: string,
): ReturnType<typeof prepareRename> {
  const isUnsaved = variable.secret.versionId === unsaved;
  const carried = isUnsaved
    ? (staged?.get(variable.name) ?? {})
    : await prepareRename(client, [variable]);
  if ("reason" in carried) return carried;
  const target = lastFolder(folders).secrets.find(({ name }) => name === variable.prefix + to);
  const wish = target?.isDeleted ? await protectRestored(client, target, carried) : carried;
  const inherited = variablesOf(folders).get(to);
  if (inherited === undefined) return wish;
  return { ...wish, notes: [`now overrides ${formatOrigin(inherited)}`, ...(wish.notes ?? [])] };
}

/** A secret sets variables only if it has a version ID, so a planned one gets this placeholder. */
const unsaved = "";

function withChanges(folders: readonly Folder[], changes: readonly SecretChange[]): Folder[] {
  return folders.map((folder) => {
    const secrets = new Map(folder.secrets.map((each) => [each.name, each]));
    for (const { name, action, versions } of changes) {
      const before = secrets.get(name);
      const isNewHere = name.startsWith(folder.prefix) && !name.includes("/", folder.prefix.length);
      if (before === undefined && !isNewHere) continue;
      const value = versions?.[0]?.secretString ?? versions?.[0]?.secretBinary ?? before?.value;
      const versionId = before?.versionId ?? unsaved;
      secrets.set(name, {
        mark: undefined,
        ...before,
        name,
        versionId,
        value,
        isDeleted: action === "delete",
      });
    }
    return { ...folder, secrets: [...secrets.values()] };
  });
}

/**
 * Loads the other environments that include a changed folder. Their values are read only if one of
 * the two names may have a second origin there. Otherwise a reference can only follow or break.
 */
async function loadIncluders(
  client: ApiClient,
  changed: readonly string[],
  renamed: readonly Folder[],
  { from, to }: Rename,
): Promise<(readonly Folder[])[]> {
  const names = new Set<string>();
  for (const source of changed) {
    for (const name of await findEnvironmentFolders(client, { source })) names.add(name);
  }
  const known = new Map(renamed.map((folder) => [folder.prefix, folder]));
  const includers: (readonly Folder[])[] = [];
  for (const name of [...names].filter((each) => !known.has(each))) {
    const listed = await client.getEnvironment({ name, view: "secrets" });
    const others = foldersIn(listed).filter(({ prefix }) => !known.has(prefix));
    const variables = variablesOf(others);
    const mayDiffer =
      variables.has(from) ||
      variables.has(to) ||
      others.some(({ prefix, secrets }) =>
        secrets.some((each) => hasUnreadVariables(prefix, each)),
      );
    if (!mayDiffer) continue;
    const read = await ignoreErrorCodes(
      ["access_denied", "environment_unresolved"],
      client.getEnvironment({ name, view: "sources" }),
    );
    includers.push(foldersIn(read ?? listed).map((folder) => known.get(folder.prefix) ?? folder));
  }
  return includers;
}

/** Returns a variable, other than the two names, that would resolve to another value. */
function findChangedValue(
  folders: readonly Folder[],
  changes: readonly SecretChange[],
  { from, to }: Rename,
): string | undefined {
  const after = resolveAll(withChanges(folders, changes));
  for (const [name, value] of resolveAll(folders)) {
    const next = after.get(name);
    if (name !== from && name !== to && next !== undefined && !isSameContent(value, next)) {
      return name;
    }
  }
  return undefined;
}

/** An unread value stands for itself, so a reference that moves to another one is a change. */
function resolveAll(folders: readonly Folder[]): ReadonlyMap<string, Content> {
  const render = createRenderer(folders, (reference) => {
    const { secretId: name, key } = reference;
    const text = `unread ${nameOf(reference)}`;
    return { name, value: key === undefined ? text : JSON.stringify({ [key]: text }) };
  });
  const values = new Map<string, Content>();
  for (const [name, { secret, key }] of variablesOf(folders)) {
    const value = render({ secretId: secret.name, key });
    if (!(value instanceof ResolveError)) values.set(name, value);
  }
  return values;
}

function warnOfClash(
  includers: readonly (readonly Folder[])[],
  homes: readonly string[],
  { to }: Rename,
): string[] {
  const all = includers.flatMap((folders) => variablesOf(folders).get(to)?.prefix ?? []);
  const holders = [...new Set(all)].filter((prefix) => !homes.includes(prefix));
  const clash = `${to} is also set in ${holders.join(", ")}; check which value programs get there`;
  return holders.length > 0 ? [clash] : [];
}
