// Finds the project file, and the environment in it that a command uses.
import { lstatSync, realpathSync } from "node:fs";
import { dirname, join, sep } from "node:path";
import { folderRule } from "../../contract/environment-definition.ts";
import { folderNamed } from "../../features/environments/shared/variables.ts";
import { UsageError } from "../core/errors.ts";
import { inFile, readText, type Input } from "../core/input.ts";
import {
  isEnvironmentName,
  nameRule,
  nearestFile,
  nearestText,
  projectFileName,
  projectInput as input,
  readFound,
} from "../core/found-file.ts";
import { attempt } from "../core/attempt.ts";
import type { EnvironmentRequest } from "./personal-overrides.ts";
import type { NamedSources, Project } from "./project-file.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

const invalidName = "Invalid environment: expected a name such as dev, or a folder: shop/dev/";

export interface FoundProject {
  readonly file: string;
  readonly project: Project;
}

/** An environment of a project, or a folder that was named in its place. */
export interface Environment {
  readonly name: string;
  /** The last takes the writes. Only a project file of version 2 lists others, and a later wins. */
  readonly folders: readonly string[];
  /** Whether its own folder must or may have a definition. Absent: definitions are ignored. */
  readonly definition?: "required" | "optional" | undefined;
  /** If a command needs values, they are loaded with the folders, from one state. */
  readonly needs?: Pick<EnvironmentRequest, "only" | "overridden" | "personal">;
  /** The one variable that a command needs. The others may then remain unknown. */
  readonly only?: string;
  /** It is the project's default, and the command named none. */
  readonly isDefault?: true;
  /** The command needs no variable, so no value is read. */
  readonly isUnread?: true;
  /** The file of personal overrides, which need not exist. Only the default environment has one. */
  readonly overrides?: { readonly root: string; readonly path: string } | undefined;
  /** This is absent if the command names a folder that is not one of the project's. */
  readonly project?: { readonly file: string; readonly allow: readonly string[] };
}

/** The file that the user has named, or else the nearest. Throws `UsageError`. */
export async function findProject(
  named?: string,
  alternative = "name the environment by its folder, such as shop/dev/",
): Promise<FoundProject | undefined> {
  const file = named ?? nearestFile();
  if (file === undefined) return undefined;
  const text =
    named === undefined ? readFound(file, input, alternative) : await readText(file, input);
  const { parseProject } = await import("./project-file.ts");
  return { file, project: inFile(file, input, () => parseProject(text)) };
}

/**
 * For a command line that release 0.4.0 ran without reading the file: only a file that says
 * `version: 2` or 3 changes its meaning, or makes it fail.
 */
export async function findFolderProject(): Promise<FoundProject | undefined> {
  return /\bversion["']?\s*:\s*["']?[23]\b/.test(nearestText() ?? "")
    ? await findProject()
    : undefined;
}

/** Undefined if the file does not exist. Throws `UsageError`. */
export function overridesText({ overrides }: Environment, limits: Input): string | undefined {
  if (overrides === undefined) return undefined;
  const file = join(overrides.root, overrides.path);
  if (attempt(() => lstatSync(file)) === undefined) return undefined;
  const [root, folder] = [overrides.root, dirname(file)].map((each) => realpathSync(each) + sep);
  if (folder?.startsWith(root ?? "") === true) return readFound(file, limits);
  throw new UsageError(`Cannot use ${limits.what}: a link leads out of the project (in "${file}")`);
}

/** Returns the folders that a short name stands for, whether or not they exist. */
export function foldersNamed(project: Project, name: string): readonly string[] | undefined {
  const { application, listed } = project;
  return application === undefined ? listed.get(name) : [`${application}${name}/`];
}

/** An environment of the project, or the flags of `run` that a name means. Throws `UsageError`. */
export function chosenIn(
  { file, project }: FoundProject,
  requested: string | undefined,
): Environment | { readonly name: string; readonly sources: NamedSources } {
  const name = requested ?? project.default;
  if (name === undefined) throw lacking({ file, project }, "default environment");
  if (!isEnvironmentName(name)) throw new UsageError(`${invalidName}; a name ${nameRule}`);
  const sources = project.sources.get(name);
  if (sources !== undefined) return { name, sources };
  const folders = foldersNamed(project, name);
  if (folders === undefined) throw lacking({ file, project }, `environment "${name}"`);
  const { allow } = project;
  const path = name === project.default ? project.overrides : undefined;
  return {
    name,
    folders,
    definition: project.listed.has(name) ? undefined : "required",
    overrides: path === undefined ? undefined : { root: dirname(file), path },
    project: { file, allow },
    ...(requested === undefined && { isDefault: true }),
  };
}

function lacking({ file, project }: FoundProject, what: string): UsageError {
  const names = [...project.listed.keys(), ...project.sources.keys()];
  const choice =
    names.length > 0
      ? `${names.join(", ")}, or add a line to it`
      : `${quotedCommand("env list")} with -e`;
  return new UsageError(
    `Cannot use ${input.what}: it has no ${what}; name one of ${choice} (in "${file}")`,
  );
}

/** No environment's name has a slash. Throws `UsageError`. */
export function folderEnvironment(requested: string | undefined): Environment | undefined {
  if (requested?.includes("/") !== true) return undefined;
  const folder = folderNamed(requested);
  if (folder !== undefined) return { name: folder, folders: [folder], definition: "optional" };
  throw new UsageError(`${invalidName}; ${folderRule}`);
}

/** Returns `prod` for `shop/prod/`, and undefined for a folder that the project has no name for. */
export function shortNameOf(project: Project, folder: string): string | undefined {
  if (project.application === undefined) {
    return [...project.listed].find(([, each]) => each.at(-1) === folder)?.[0];
  }
  if (!folder.startsWith(project.application)) return undefined;
  const name = folder.slice(project.application.length, -1);
  return isEnvironmentName(name) ? name : undefined;
}

/**
 * Gives a folder of the project the project's `allow`, as its short name has. The overrides stay
 * out, because they would change the values that a script gets. `named` is the value of --project.
 */
export async function withProject(
  environment: Environment,
  named?: string | false,
): Promise<Environment> {
  if (named === false) return environment;
  try {
    const found = await (named === undefined ? findFolderProject() : findProject(named));
    if (found === undefined) return environment;
    const { file, project } = found;
    const isInside =
      project.application === undefined
        ? shortNameOf(project, environment.name) !== undefined
        : environment.name.startsWith(project.application);
    return isInside ? { ...environment, project: { file, allow: project.allow } } : environment;
  } catch (error) {
    // A broken project file must not stop a command that can do without one.
    if (!(error instanceof UsageError)) throw error;
    return environment;
  }
}

export function noProject(requested: string | undefined): UsageError {
  const what = requested === undefined ? "This command" : `The environment "${requested}"`;
  return new UsageError(
    `${what} needs a ${projectFileName} in this folder or above it: run ${quotedCommand("setup", "APPLICATION")}, or name a folder, as in -e shop/dev/`,
  );
}

/** Throws `UsageError`. */
export async function environmentOf(requested: string | undefined): Promise<Environment> {
  const folder = folderEnvironment(requested);
  if (folder !== undefined) return withProject(folder);
  const found = await findProject();
  if (found === undefined) throw noProject(requested);
  const chosen = chosenIn(found, requested);
  if ("folders" in chosen) return chosen;
  throw new UsageError(
    `"${found.file}" has version 1, which names variables by an older rule: replace it with ${quotedCommand("setup", "APPLICATION", { force: true })}, or name a folder, as in -e shop/dev/`,
  );
}

/** Such as `dev (shop/dev/)`. */
export function labelOf({ name, folders }: Environment): string {
  return name.includes("/") ? name : `${name} (${folders.join(", ")})`;
}
