// Plans a change to the definition of an environment, for the command line and the console.
import { batchLimits } from "../../../contract/batch-limits.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import { folderOf } from "../../../contract/references.ts";
import { labelsOf } from "../../../contract/version-labels.ts";
import {
  foldersWith,
  unless,
  type EnvironmentClient,
  type Subject,
  type Change,
} from "./read-definitions.ts";
import {
  definitionName,
  definitionTag,
  definitionText,
  type Definition,
} from "../../../contract/environment-definition.ts";
import { hasVariables } from "./variables.ts";
import { someOf } from "../../../base/text.ts";

const missing = ["secret_not_found", "unknown_operation"];

export interface DefinitionPlan {
  readonly changes: readonly Change[];
  /** What it does that its author may not expect. */
  readonly remarks: readonly string[];
  readonly needsConsent: boolean;
}

export async function definitionChange(subject: Subject, wanted: Definition): Promise<Change> {
  const versions = [{ secretString: definitionText(wanted) }];
  return subject.definition
    ? { ...storedDefinition(subject), action: "update", versions }
    : firstDefinition(subject.client, subject.home, wanted);
}

export async function planDefinition(
  subject: Subject,
  wanted: Definition,
): Promise<DefinitionPlan> {
  const change = await definitionChange(subject, wanted);
  const losses = await lossesAround(subject);
  const remarks = [...losses, ...(await copiedIncludes(subject, wanted))];
  return { changes: [change], remarks, needsConsent: losses.length > 0 };
}

type Deletion =
  | { readonly changes: readonly Change[]; readonly leased: readonly string[] }
  | { readonly code: "access_denied" | "command_failed"; readonly problem: string };

/** The definition and the folder's secrets, in one batch. Leased secrets stay. */
export function planDeletion(subject: Subject): Deletion {
  const { home, folders } = subject;
  const { secrets = [], isPartial = false } = folders.at(-1) ?? {};
  if (isPartial) {
    return { code: "access_denied", problem: `you may not see every secret of ${home}` };
  }
  const live = secrets.filter(({ isDeleted }) => isDeleted !== true);
  const own = live.filter(({ isLeased }) => isLeased !== true);
  if (own.length >= batchLimits.changes) {
    const problem = `${home} has ${own.length} secrets, and one batch can delete ${batchLimits.changes - 1}`;
    return { code: "command_failed", problem };
  }
  const changes = [
    storedDefinition(subject),
    ...own.map((each) => ({ name: each.name, expectedVersionId: each.versionId ?? "" })),
  ].map((each) => ({ ...each, action: "delete" }));
  return { changes, leased: live.filter(({ isLeased }) => isLeased).map(({ name }) => name) };
}

/** For folders without a definition. Returns a message instead if they cannot get one. */
export async function firstDefinitions(
  client: EnvironmentClient,
  wanted: ReadonlyMap<string, Definition>,
): Promise<readonly Change[] | string> {
  const changes: Change[] = [];
  for (const [folder, definition] of wanted) {
    // Checks first, because a denied call is audited and could raise an alarm.
    const checks = ["CreateSecret", "TagResource", "DescribeSecret"].map((action) => ({
      action: `secretsmanager:${action}`,
      resource: definitionName(folder),
    }));
    const { allowed } = await client.checkPermissions({ checks });
    if (allowed.includes(false)) return `You may not write ${folder}.`;
    changes.push(await firstDefinition(client, folder, definition));
  }
  // During an upgrade, a leader of the earlier release would store them unchecked.
  const folders = [...wanted.keys()].slice(0, 1);
  const probe = folders.length > 0 && (await client.getEnvironment({ folders, view: "secrets" }));
  if (probe && probe.isUpgraded !== true) return "The region is being upgraded.";
  return changes;
}

/** Each added folder goes last, after the folders that it includes itself, in their order. */
export async function extended(
  { client, home }: Subject,
  before: Definition,
  added: Definition,
): Promise<Definition> {
  const include = new Set(before.include);
  for (const name of added.include) {
    const inherited = (await includesOf(client, name)).filter((folder) => folder !== home);
    // A folder that is already in order stays, so that it does not override one that follows it.
    let previous = -1;
    for (const folder of inherited) {
      if ([...include].indexOf(folder) < previous) include.delete(folder);
      previous = [...include.add(folder)].indexOf(folder);
    }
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

/** For a folder without a definition. It replaces one that is deleted, or was never checked. */
async function firstDefinition(
  client: EnvironmentClient,
  folder: string,
  definition: Definition,
): Promise<Change> {
  const name = definitionName(folder);
  const versions = [{ secretString: definitionText(definition) }];
  const old = await unless(missing, client.describeSecret({ secretId: name }));
  if (old?.tags?.some(({ key }) => key === definitionTag) !== true) {
    return { name, action: "create", versions, tags: [{ key: definitionTag, value: "true" }] };
  }
  const expectedVersionId = labelsOf(old.versionIdsToStages).get("AWSCURRENT") ?? "";
  const restore = old.deletedDate !== undefined;
  return { name, action: "update", versions, expectedVersionId, restore };
}

function storedDefinition({ home, folders }: Subject): Pick<Change, "name" | "expectedVersionId"> {
  return { name: definitionName(home), expectedVersionId: folders.at(-1)?.definitionVersionId };
}

/** Empty for a folder without a definition. */
async function includesOf(client: EnvironmentClient, name: string): Promise<readonly string[]> {
  const source = await unless(missing, client.getEnvironment({ name, view: "secrets" }));
  return source?.folders.at(-1)?.definition?.include ?? [];
}

/** A first definition takes the folder's secrets out of the environments around it. */
async function lossesAround({
  client,
  home,
  definition,
  folders,
}: Subject): Promise<readonly string[]> {
  const own = folders.at(-1)?.secrets.filter(hasVariables) ?? [];
  if (definition !== undefined || own.length === 0) return [];
  const losers: string[] = [];
  for (
    let outer = folderOf(home.slice(0, -1));
    outer !== "";
    outer = folderOf(outer.slice(0, -1))
  ) {
    losers.push(...(await foldersWith(client, { source: outer })));
    if (!(await foldersWith(client, { prefix: outer })).includes(outer)) continue;
    losers.unshift(outer);
    break;
  }
  if (losers.length === 0) return [];
  return [`This takes ${someOf(own.map(({ name }) => name))} out of ${someOf(losers)}.`];
}

/** Including an environment copies its list, and the copy does not follow later changes. */
async function copiedIncludes(
  { client, home, definition }: Subject,
  { include }: Definition,
): Promise<readonly string[]> {
  if (definition === undefined || definition.include.join() === include.join()) return [];
  const notes: string[] = [];
  for (const removed of definition.include.filter((each) => !include.includes(each))) {
    const copied = (await unless(["access_denied"], includesOf(client, removed))) ?? [];
    for (const left of copied.filter((each) => include.includes(each))) {
      const remedy = quotedCommand("env update", home, { removeInclude: left });
      notes.push(
        `${home} still includes ${left}, as ${removed} does. To end that too, run ${remedy}.`,
      );
    }
  }
  const includers = await foldersWith(client, { source: home });
  if (includers.length === 0) return notes;
  return [
    ...notes,
    `The environments that include ${home} keep their own lists. Make the same change in ${someOf(includers)}.`,
  ];
}
