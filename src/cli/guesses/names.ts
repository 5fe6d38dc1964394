// The names that exist, for each placeholder of the command table. They give a mistyped name its
// near match, and the shell its completions.
import type { Command } from "commander";
import { secretNameIn } from "../../base/arn.ts";
import { closestWord } from "../../base/closest-word.ts";
import type { HoldfastError } from "../../client/call-errors.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { knownHolders, namesOfKind } from "../core/bare-names.ts";
import { allPages, clientOptionsOf, connect } from "../core/connection.ts";
import { isCallError, isSettingsError } from "../core/errors.ts";
import { environmentOf, findFolderProject } from "../run/project.ts";
import { fetchDefinitions } from "../../features/environments/shared/read-definitions.ts";
import { usualEnvironments } from "../../features/environments/shared/stages.ts";
import { namesIn } from "../core/list-definitions.ts";
import { printWarning } from "../core/output.ts";
import { holderKinds, parametersOf } from "../core/parameters.ts";

type Source = (client: HoldfastClient) => Promise<readonly (string | undefined)[]>;

function holdersOf(placeholder: string, kind = ""): Source {
  return async (client) =>
    namesOfKind(placeholder, await knownHolders(client))
      .filter((name) => name.startsWith(kind))
      .map((name) => name.slice(kind.length));
}

const nodes: Source = async (client) =>
  (await client.clusterStatus()).members.map(({ nodeId }) => nodeId);

export const sources: Readonly<Partial<Record<string, Source>>> = {
  ...Object.fromEntries(Object.keys(holderKinds).map((kind) => [kind, holdersOf(kind)])),
  role: holdersOf("holder", "role/"),
  group: holdersOf("holder", "group/"),
  provider: async (client) =>
    (await client.listIdentityProviders({})).providers.map((each) =>
      each.provider?.replace("provider/", ""),
    ),
  policy: async (client) =>
    (await allPages("policies", (nextToken) => client.listPolicies({ nextToken }))).policies.map(
      ({ policyName }) => policyName,
    ),
  "kms-key": aliases,
  alias: aliases,
  function: async (client) =>
    (await client.listRotationFunctions()).functions.map(({ name }) => name),
  webhook: async (client) => (await client.listWebhooks()).webhooks.map(({ name }) => name),
  service: async (client) =>
    (await client.listManagingServices({})).services.map(({ name }) => name),
  region: async (client) => {
    const { region, regions } = await client.listRegions({});
    return [region, ...regions.map((each) => each.region)];
  },
  node: nodes,
  "new-node": nodes,
};

async function aliases(client: HoldfastClient): Promise<(string | undefined)[]> {
  return (await client.listAliases({ limit: 100 })).aliases.map(({ aliasName }) => aliasName);
}

/** The placeholders for a secret or a folder. */
export const pathKinds = ["secret", "prefix", "location", "left", "right", "environment"];

/** Whether the placeholder also takes the name of an environment of the project. */
export function isEnvironmentKind(kind: string): boolean {
  return ["environment", "left", "right", "destination"].includes(kind);
}

/** Of a folder, so that a mistyped name costs a bounded number of calls. */
const maxPages = 10;

async function entriesOf(client: HoldfastClient, prefix: string): Promise<string[]> {
  const names: string[] = [];
  let nextToken: string | undefined;
  for (let pages = 0; pages === 0 || (nextToken !== undefined && pages < maxPages); pages++) {
    const page = await client.listFolder({ prefix, nextToken });
    names.push(
      ...page.folders,
      ...page.requestableFolders,
      ...page.secretList.map(({ name = "" }) => name),
    );
    ({ nextToken } = page);
  }
  return names.map((name) => name.slice(prefix.length));
}

/** Corrects one component after the other. */
async function closestPath(client: HoldfastClient, typed: string): Promise<string | undefined> {
  const components = typed.match(/[^/]*\/|[^/]+/g) ?? [];
  let path = "";
  for (const [at, component] of components.entries()) {
    const isLast = at === components.length - 1;
    const names = (await entriesOf(client, path)).filter((name) => isLast || name.endsWith("/"));
    const stem = (name: string): string => name.replace(/\/$/, "");
    const near = closestWord(stem(component), names.map(stem));
    const found = names.includes(component) ? component : names.find((name) => stem(name) === near);
    if (found === undefined) return undefined;
    path += found;
  }
  return path;
}

async function closestDeleted(client: HoldfastClient, typed: string): Promise<string | undefined> {
  const filters = [{ key: "name", values: [typed.slice(0, typed.lastIndexOf("/") + 2)] }];
  const page = await client.listSecrets({ filters, includePlannedDeletion: true, maxResults: 100 });
  const deleted = page.secretList.filter(({ deletedDate }) => deletedDate !== undefined);
  return closestWord(
    typed,
    deleted.map(({ name = "" }) => name),
  );
}

/**
 * Node IDs differ by one digit, so `eu-west-1-n4` is another node than `eu-west-1-n1` and not a
 * misspelling of it. A user who took that suggestion would remove or replace a healthy member.
 */
function withSameNumbers(typed: string, nodeIds: readonly string[]): string[] {
  const numbersIn = (id: string): string | undefined => id.match(/\d+/g)?.join();
  return nodeIds.filter((id) => numbersIn(id) === numbersIn(typed));
}

/** The existing name that is most like `typed`, which may be `typed` itself. */
async function closestName(
  client: HoldfastClient,
  kind: string,
  typed: string,
): Promise<string | undefined> {
  try {
    if (pathKinds.includes(kind)) {
      const name = secretNameIn(typed);
      return (await closestPath(client, name)) ?? (await closestDeleted(client, name));
    }
    const names = ((await sources[kind]?.(client)) ?? []).filter((name) => name !== undefined);
    const forms = [typed, `alias/${typed}`];
    const candidates = sources[kind] === nodes ? withSameNumbers(typed, names) : names;
    return names.find((name) => forms.includes(name)) ?? closestWord(typed, candidates);
  } catch (error) {
    if (!isCallError(error)) throw error;
    return undefined;
  }
}

/** The own folder of each of the project's environments, by name. Empty if they are not known. */
export async function projectEnvironments(client: HoldfastClient): Promise<Map<string, string>> {
  const { project } = (await findFolderProject().catch(() => undefined)) ?? {};
  const { application: prefix, listed = [] } = project ?? {};
  if (prefix === undefined) {
    return new Map(Array.from(listed, ([name, folders]) => [name, folders.at(-1) ?? ""]));
  }
  const defined = await fetchDefinitions(client, { prefix }).catch((error: unknown) => {
    if (!isCallError(error)) throw error;
  });
  return new Map(namesIn(prefix, defined?.keys() ?? []).map((name) => [name, `${prefix}${name}/`]));
}

/** For a command that accepts a folder which has no secret yet, because it may get some. */
export async function warnIfMistyped(
  client: HoldfastClient,
  folder: string,
  self: Command,
): Promise<void> {
  const own = folder.includes("/") ? undefined : (await projectEnvironments(client)).get(folder);
  const near = own ?? (await nearName(client, "prefix", folder));
  if (near === undefined || near === `${folder}/`) return;
  printWarning(
    `${folder} ${own === undefined ? "matches no secret" : "is taken as a folder"}. Did you mean ${near}?`,
    self,
  );
}

/** For a command that still has a result if one of its folders is empty. */
export async function warnOfEmpty(
  client: HoldfastClient,
  folder: string,
  self: Command,
): Promise<void> {
  const near = await nearName(client, "prefix", folder);
  printWarning(
    `${folder} matches no secret.${near === undefined ? "" : ` Did you mean ${near}?`}`,
    self,
  );
}

/** Undefined if `typed` exists, if nothing is near, or if the caller may not list such names. */
async function nearName(
  client: HoldfastClient,
  kind: string,
  typed: string,
): Promise<string | undefined> {
  const near = await closestName(client, kind, typed);
  return near === typed ? undefined : near;
}

/** The secret of a variable, for a user who names the variable. */
async function inProject(client: HoldfastClient, name: string): Promise<string | undefined> {
  if (name.includes("/") || (await findFolderProject().catch(() => undefined)) === undefined) {
    return undefined;
  }
  const { folders = [] } = (await environmentOf(undefined).catch(() => undefined)) ?? {};
  return folders.length === 0
    ? undefined
    : closestName(client, "secret", `${folders.at(-1)}${name}`);
}

function describeFolder(folder: string, command: Command): string {
  return command.name() === "who-can"
    ? `${folder} is a folder: ${quotedCommand("access grants", { prefix: folder })} lists the grants on it.`
    : `${folder} is a folder: ${quotedCommand("secret list", folder)} shows its secrets.`;
}

/** What to say of the names in a command that has failed, if any is mistyped. */
export async function nearMatches(command: Command): Promise<string> {
  const named = parametersOf(command)
    .filter(({ kind }) => kind in sources || pathKinds.includes(kind))
    .flatMap(({ kind, values }) => values.slice(0, 5).map((value) => ({ kind, value })));
  if (named.length === 0) return "";
  return adviceFrom(command, async (client) => {
    const hints = named.map(async ({ kind, value }) => {
      const near =
        isEnvironmentKind(kind) && !value.includes("/")
          ? closestWord(value, (await projectEnvironments(client)).keys())
          : ((await closestName(client, kind, value)) ??
            (kind === "secret" ? await inProject(client, value) : undefined));
      if (kind === "secret" && near?.endsWith("/") === true) return describeFolder(near, command);
      const spellings = [value, `${value}/`];
      if (kind === "person" && value.includes("@")) spellings.push(value.toLowerCase());
      const isRight = near === undefined || spellings.includes(near);
      return isRight ? "" : `Did you mean ${near}?`;
    });
    return [...new Set(await Promise.all(hints))].filter(Boolean).join(" ");
  });
}

/**
 * Lists the project's environments if the error is about another one. The server does not reveal
 * whether a denied environment exists, so the names that `setup` creates are presumed to be right.
 */
export async function unknownEnvironment(command: Command, error: HoldfastError): Promise<string> {
  const { project } = (await findFolderProject().catch(() => undefined)) ?? {};
  if (project?.application === undefined || command.name() === "create") return "";
  const typed = parametersOf(command)
    .flatMap(({ kind, values }) => (isEnvironmentKind(kind) ? values : []))
    .find((name) => error.message.includes(`${project.application}${name}/`));
  if (typed === undefined || usualEnvironments.includes(typed)) return "";
  return adviceFrom(command, async (client) => {
    const names = [...(await projectEnvironments(client)).keys()];
    if (names.length === 0 || names.includes(typed)) return "";
    const near = closestWord(typed, names);
    return `There is no environment ${typed} among those that you can see: ${names.join(", ")}.${near === undefined ? "" : ` Did you mean ${near}?`}`;
  });
}

async function adviceFrom(
  command: Command,
  lookUp: (client: HoldfastClient) => Promise<string>,
): Promise<string> {
  try {
    const options = { ...clientOptionsOf(command), onAnswer: () => undefined };
    using client = await connect({ ...options, otherRegions: [], deadlineMs: 2_000 });
    return await lookUp(client);
  } catch (error) {
    // The command needs no region.
    if (!isSettingsError(error)) throw error;
    return "";
  }
}
