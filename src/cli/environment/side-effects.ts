// What a change does to definitions, or leaves in them, that its author would not expect.
import { codeOf } from "../../client/call-errors.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import type { Plan } from "../../contract/environment/changes.ts";
import {
  definitionName,
  definitionText,
  type Definition,
} from "../../contract/environment/definition.ts";
import { hasVariables } from "../../contract/environment/variables.ts";
import { folderOf } from "../../contract/references.ts";
import { isCallError, unlessDenied } from "../core/errors.ts";
import { definitionsOf } from "../core/list-definitions.ts";
import type { Session } from "./session.ts";

/** Each costs a dry run. */
const maxUsesChecked = 10;
const maxNamed = 5;

export function unlessMissing(error: unknown): undefined {
  if (!["secret_not_found", "unknown_operation"].includes(codeOf(error))) throw error;
  return undefined;
}

/** Empty for a folder without a definition. */
export async function includesOf(client: HoldfastClient, name: string): Promise<readonly string[]> {
  const source = await client.getEnvironment({ name, view: "secrets" }).catch(unlessMissing);
  return source?.folders.at(-1)?.definition?.include ?? [];
}

async function foldersWith(
  client: HoldfastClient,
  filter: Parameters<typeof definitionsOf>[1],
): Promise<string[]> {
  return [...((await unlessDenied(definitionsOf(client, filter)))?.keys() ?? [])];
}

function someOf(names: readonly string[]): string {
  const more = names.length > maxNamed ? ` and ${names.length - maxNamed} more` : "";
  return names.slice(0, maxNamed).join(", ") + more;
}

/** A first definition takes the folder's secrets out of the environments around it. */
export async function lossesAround({
  client,
  home,
  definition,
  folders,
}: Session): Promise<readonly string[]> {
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
export async function copiedIncludes(
  { client, home, definition }: Session,
  { include }: Definition,
): Promise<readonly string[]> {
  if (definition === undefined || definition.include.join() === include.join()) return [];
  const notes: string[] = [];
  for (const removed of definition.include.filter((each) => !include.includes(each))) {
    const copied = (await unlessDenied(includesOf(client, removed))) ?? [];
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

/** Call it after the plan was applied. `--with-sources` would still grant such a secret. */
export async function unusedSources(session: Session, plan: Plan): Promise<readonly string[]> {
  const { client, home, variables } = session;
  const { definition = session.definition } = plan;
  const replaced = plan.steps.flatMap(({ name, action }) =>
    action === "unchanged" ? [] : (variables.get(name) ?? []),
  );
  const doubtful = definition?.uses.filter((used) =>
    replaced.some(({ prefix, value = used }) => prefix === home && String(value).includes(used)),
  );
  const notes: string[] = [];
  for (const used of doubtful?.slice(0, maxUsesChecked) ?? []) {
    const uses = definition?.uses.filter((each) => each !== used) ?? [];
    const versions = [{ secretString: definitionText({ ...definition, uses }) }];
    const changes = [{ name: definitionName(home), action: "update", versions }];
    try {
      await client.changeSecrets({ changes, dryRun: true, checkEnvironments: true });
      const remedy = quotedCommand("env update", home, { removeUse: used });
      notes.push(
        `No value needs ${used}, but it still counts as a source in grants. Run ${remedy}.`,
      );
    } catch (error) {
      if (!isCallError(error)) throw error;
    }
  }
  return notes;
}

/** For the first variables of a folder, in an application whose environments have definitions. */
export async function missingDefinition({
  client,
  home,
  isBareFolder,
  isUpgraded,
  variables,
}: Session): Promise<readonly string[]> {
  if (!isBareFolder || !isUpgraded || variables.size > 0) return [];
  const others = await foldersWith(client, { prefix: home.slice(0, home.indexOf("/") + 1) });
  if (others.length === 0 || others.some((each) => home.startsWith(each))) return [];
  return [
    `${home} has no definition in this region, so it inherits nothing and other clients cannot read it as one. If it is an environment, run ${quotedCommand("env create", home)}.`,
  ];
}
