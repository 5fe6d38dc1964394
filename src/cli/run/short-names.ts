// Resolves the short name of an environment, for every parameter that takes a folder.
//
// In the project of `shop/`, the name `prod` means `shop/prod/`, and `previews/12` means
// `shop/previews/12/`. Scripts also use such names for folders at the top level, and a grant or a
// write must not move to another folder. A name is therefore replaced only if both of these hold
// for its first component:
//
// 1. The caller finds it in the project.
// 2. The caller finds nothing by that name at the top level, and has no rights there that it could
//    use without seeing the folder.
import { Argument } from "commander";
import type { HoldfastClient } from "../../client/client.ts";
import { definitionName } from "../../contract/environment-definition.ts";
import { pagesOf } from "../../contract/pages.ts";
import { checkAll } from "../../contract/permissions.ts";
import type { CliCommand } from "../core/command.ts";
import { allPages, connect, peekClientOptions } from "../core/connection.ts";
import { isCallError, isSettingsError, unlessDenied, UsageError } from "../core/errors.ts";
import { findShortName, type FolderParameter, type Reading } from "../core/folder-parameters.ts";
import { printNotice, printWarning } from "../core/output.ts";
import type { Project } from "./project-file.ts";
import { findFolderProject, findProject, foldersNamed } from "./project.ts";

export async function expandIn(
  command: CliCommand,
  parameters: readonly FolderParameter[],
): Promise<void> {
  const project = await findProjectOf(command);
  if (project === undefined) return;
  for (const { declared, reading, values } of parameters) {
    const expanded: string[] = [];
    for (const value of values) {
      const name = findShortName(reading, value);
      const full = name === undefined ? undefined : await resolve(command, project, reading, name);
      if (name === undefined || full === undefined) {
        expanded.push(value);
        continue;
      }
      if (reading !== "environment") printNotice(`Using ${full} for ${name}.`, command);
      expanded.push(value.slice(0, -name.length) + full);
    }
    const inShapeOf = (given: unknown) => (Array.isArray(given) ? expanded : expanded[0]);
    if (declared instanceof Argument) {
      const at = command.registeredArguments.indexOf(declared);
      command.processedArgs[at] = inShapeOf(command.processedArgs[at]);
    } else {
      const key = declared.attributeName();
      command.setOptionValueWithSource(key, inShapeOf(command.getOptionValue(key)), "cli");
    }
  }
}

/** A broken project file must not stop a command that can do without one. */
async function findProjectOf(command: CliCommand): Promise<Project | undefined> {
  const { project: named } = command.opts<{ project?: string | false }>();
  if (named === false) return undefined;
  try {
    return (await (named === undefined ? findFolderProject() : findProject(named)))?.project;
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    return undefined;
  }
}

/** Returns the folder that `-e` would take for the name, whether or not it exists. */
function folderIn(project: Project, name: string): string | undefined {
  const { application } = project;
  const isFull =
    application !== undefined &&
    (name.startsWith(`${application.split("/")[0]}/`) || `${name}/` === application);
  return isFull ? undefined : foldersNamed(project, name)?.at(-1);
}

/** The search for the meaning of one name. */
interface Search {
  readonly client: HoldfastClient;
  readonly command: CliCommand;
  /** Whether the caller may list any secrets at all. */
  readonly mayList: boolean;
  readonly reading: Reading;
  /** The name as it was typed, such as `previews/12`. */
  readonly name: string;
  /** Its first component, such as `previews`. */
  readonly first: string;
  /** What it would mean in the project, such as `shop/previews/12/`. */
  readonly folder: string;
}

/** Returns the full name, or undefined if the name keeps its literal meaning. */
async function resolve(
  command: CliCommand,
  project: Project,
  reading: Reading,
  name: string,
): Promise<string | undefined> {
  const [first = name] = name.split("/");
  const folder = folderIn(project, name);
  const outer = folderIn(project, first);
  if (folder === undefined || outer === undefined) return undefined;
  try {
    // A workload must name its environment even in this look-up, and previews are the project's.
    const presumed = reading === "environment" && first === "previews" ? folder : undefined;
    const options = { ...peekClientOptions(command), onAnswer: () => undefined };
    using client = await connect(options, presumed);
    // A denied call is audited and could raise an alarm.
    const [mayList = false] = await checkAll(client, [{ action: "holdfast:ListFolder" }]);
    const search = { client, command, mayList, reading, name, first, folder };
    const isInProject = project.listed.has(first) || (await isFoundInProject(search, outer));
    if (!isInProject) {
      await warnOfNewFolder(search);
      return undefined;
    }
    if (await isFoundAtTopLevel(search)) {
      if (command.path === "access grant") warnOfTopLevel(search);
      return undefined;
    }
    if (await hasRightsAtTopLevel(search)) return undefined;
    const secret = folder.slice(0, -1);
    const isSecret = name !== first && (await findFirstName(search, secret)) === secret;
    return isSecret ? secret : folder;
  } catch (error) {
    const isDenied = isCallError(error) && error.code === "access_denied";
    if (isDenied || isSettingsError(error)) return undefined;
    // `run` only reads, and may have an offline copy of the folder that was named.
    if (isCallError(error) && command.path === "run") return undefined;
    // An outage stops the command, because its next call might succeed on the wrong folder.
    throw error;
  }
}

/** Returns the first visible name with the prefix, counting deleted secrets. */
async function findFirstName(
  { client, mayList }: Search,
  prefix: string,
): Promise<string | undefined> {
  if (!mayList) return undefined;
  const request = {
    filters: [{ key: "name", values: [prefix] }],
    includePlannedDeletion: true,
    sortBy: "name",
    sortOrder: "asc",
    maxResults: 10,
  } as const;
  for await (const page of pagesOf((nextToken) => client.listSecrets({ ...request, nextToken }))) {
    const found = page.secretList.find(({ name }) => name?.startsWith(prefix));
    if (found !== undefined) return found.name;
  }
  return undefined;
}

/** `outer` is the project's folder for the name's first component. */
async function isFoundInProject(search: Search, outer: string): Promise<boolean> {
  // The first preview of an application has no folder around it yet.
  if (search.reading === "environment" && search.first === "previews") return true;
  return (await seesFolder(search, outer)) || (await mayBeRequested(search, search.folder));
}

/** A grant may precede its folder, so a name that exists in neither place could mean either. */
async function warnOfNewFolder(search: Search): Promise<void> {
  const { command, mayList } = search;
  if (command.path !== "access grant" || search.reading !== "folder" || !mayList) return;
  if (!(await isFoundAtTopLevel(search))) warnOfTopLevel(search);
}

function warnOfTopLevel({ command, name, folder }: Search): void {
  printWarning(
    `${name} is taken as a name at the top level. For this application, write ${folder}`,
    command,
  );
}

async function isFoundAtTopLevel(search: Search): Promise<boolean> {
  const { reading, name, first } = search;
  const found = await findFirstName(search, first);
  const matchesAsPrefix = reading === "prefix" && name === first && found !== undefined;
  return found === first || matchesAsPrefix || (await seesFolder(search, `${first}/`));
}

/** A list of secrets has no definitions, and an environment may inherit all of its variables. */
async function seesFolder(search: Search, prefix: string): Promise<boolean> {
  if (!search.mayList) return false;
  if ((await findFirstName(search, prefix)) !== undefined) return true;
  return (await search.client.listEnvironments({ prefix })).environments.length > 0;
}

async function hasRightsAtTopLevel(search: Search): Promise<boolean> {
  const { client, command, mayList, name, first, folder } = search;
  if (command.path.startsWith("access ") && (await hasGrantOrRule(client, `${first}/`))) {
    return true;
  }
  const prefix = `${name}/`;
  const isHidden = !mayList || (await client.listFolder({ prefix, maxResults: 0 })).isPartial;
  if (isHidden !== true) return false;
  if (await mayBeRequested(search, prefix)) {
    printWarning(`${name} is taken as a folder. Did you mean ${folder}?`, command);
    return true;
  }
  // A policy may let the caller grant or read a folder that it does not let them list.
  const allowed = await checkAll(client, [
    { action: "holdfast:PutGrant", resource: prefix },
    { action: "holdfast:DeleteGrant", resource: prefix },
    { action: "secretsmanager:GetSecretValue", resource: definitionName(prefix) },
    { action: "secretsmanager:GetSecretValue", resource: name },
  ]);
  return allowed.includes(true);
}

/** Someone who requests access often sees nothing of the folder, so its approval rule decides. */
async function mayBeRequested({ client, command }: Search, prefix: string): Promise<boolean> {
  if (command.path !== "access request") return false;
  const [level] = command.args;
  const { breakGlass } = command.opts<{ breakGlass?: true }>();
  const request = JSON.stringify({ prefix, level, breakGlass });
  const [isAllowed] = await checkAll(client, [{ action: "holdfast:RequestAccess", request }]);
  return isAllowed === true;
}

/** A folder may get its grants and approval rules before its first secret. */
async function hasGrantOrRule(client: HoldfastClient, prefix: string): Promise<boolean> {
  const granted = await unlessDenied(
    allPages("grants", (nextToken) => client.listGrants({ prefix, nextToken })),
  );
  const ruled = await unlessDenied(
    allPages("rules", (nextToken) => client.listApprovalRules({ prefix, nextToken })),
  );
  const entries = [...(granted?.grants ?? []), ...(ruled?.rules ?? [])];
  return entries.some((each) => each.prefix?.startsWith(prefix));
}
