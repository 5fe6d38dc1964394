// What the options of `holdfast run` and the project file say that the program should get.
import { lstatSync } from "node:fs";
import { resolve } from "node:path";
import type { Dialect } from "../../base/dotenv-dialects.ts";
import { oneLine, printErr } from "../../base/terminal.ts";
import { keyValue, type KeyValue } from "../core/command.ts";
import { UsageError } from "../core/errors.ts";
import { projectOverrides, readEnvFiles, type FileChoices } from "./env-files.ts";
import { inheritedReferences, soleReference, type EnvFile, type Sources } from "./environment.ts";
import { nearestFile } from "../core/found-file.ts";
import type { NamedSources } from "./project-file.ts";
import {
  chosenIn,
  findFolderProject,
  findProject,
  folderEnvironment,
  noProject,
  withProject,
  type Environment,
  type FoundProject,
} from "./project.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { parsePrefix } from "../../contract/name-prefix.ts";
import { requireUtf8 } from "../core/typed-values.ts";

export interface SourceOptions {
  readonly environment?: string | undefined;
  /** A file, or false for --no-project. */
  readonly project?: string | false;
  readonly from?: readonly string[];
  readonly fromPrefix?: readonly string[];
  readonly env?: readonly KeyValue[];
  readonly envFile?: readonly string[];
  readonly fromFile?: readonly string[];
  readonly resolveInherited?: true;
  readonly file?: readonly string[];
  readonly set?: readonly string[];
  readonly overrides?: readonly string[];
  readonly overridesIfExists?: readonly string[];
  readonly dialect?: Dialect;
  readonly upcase?: true;
}

/** Throws `UsageError`. */
export async function sourcesOf(
  options: SourceOptions,
  tokens: readonly string[],
): Promise<Omit<Sources, "inherited">> {
  const { dialect, envFile, fromFile, overridesIfExists = [] } = options;
  const warn = warnOnce();
  const { environment, older } = await projectSources(options, warn);
  if ((environment ?? older ?? otherSource(options)) === undefined) throw noSource(options);
  const values = (options.set ?? []).map(plainVariable);
  const kind = environment === undefined ? "foreign" : "own";
  const fileNames = joined(envFile, fromFile);
  const files = await readEnvFiles(fileNames, { kind, dialect, tokens, readByNode: envFile });
  const present = overridesIfExists.filter((file) => lstatSync(file, { throwIfNoEntry: false }));
  const overrideNames = joined(present, options.overrides);
  const own = { kind: "own", dialect, tokens } as const;
  const named = joined(fileNames, overrideNames);
  const local = environment === undefined ? [] : localOverrides(environment, named, own);
  const variables = Object.entries(older?.env ?? {}).map(([key, value]) => ({ key, value }));
  return {
    warn,
    tokens,
    resolveInherited: options.resolveInherited,
    files,
    values,
    asFiles: (options.file ?? []).map(fileVariable),
    environment,
    local,
    overrides: await readEnvFiles(overrideNames, own),
    from: joined(older?.from, options.from),
    prefixes: joined(older?.fromPrefix, options.fromPrefix?.map(parsePrefix)),
    explicit: joined(variables, options.env),
    upcase: (options.upcase ?? older?.upcase) === true,
    project: older && { prefixes: older.fromPrefix ?? [], names: variables.map(({ key }) => key) },
  };
}

/** A file that the user names is read as that, also if the project names it too. */
function localOverrides(
  environment: Environment,
  named: readonly string[],
  choices: FileChoices,
): EnvFile[] {
  const { root = "", path = "" } = environment.overrides ?? {};
  const isNamed = named.some((file) => resolve(file) === resolve(root, path));
  return isNamed ? [] : projectOverrides(environment, choices);
}

/** Reports the secrets, since the file's author chose them and the user's rights read them. */
async function projectSources(
  options: SourceOptions,
  warn: Sources["warn"],
): Promise<{ environment?: Environment; older?: NamedSources }> {
  const folder = folderEnvironment(options.environment);
  if (folder !== undefined) return { environment: await withProject(folder, options.project) };
  const found = await projectFor(options, warn);
  if (found === undefined) return {};
  const chosen = chosenIn(found, options.environment);
  const secrets = "folders" in chosen ? chosen.folders : secretsIn(chosen.sources);
  warn(`Using ${chosen.name} of "${found.file}": ${secrets.join(", ")}`);
  return "folders" in chosen ? { environment: chosen } : { older: chosen.sources };
}

function secretsIn({ from = [], fromPrefix = [], env = {} }: NamedSources): unknown[] {
  const ids = [...from, ...Object.values(env)].map((each) => soleReference(each)?.secretId);
  return [...new Set([...ids, ...fromPrefix.map((prefix) => `${prefix}*`)])];
}

/**
 * Unless an option asks for the file, --from and --from-prefix take its place. So does any other
 * way of naming a secret, if the file has version 1.
 */
async function projectFor(
  options: SourceOptions,
  warn: Sources["warn"],
): Promise<FoundProject | undefined> {
  const { environment, project } = options;
  if (project === false) {
    if (environment === undefined) return undefined;
    throw new UsageError("--environment cannot be used with --no-project");
  }
  if (project !== undefined || environment !== undefined) {
    const found = await findProject(project);
    if (found === undefined) throw noProject(environment);
    return found;
  }
  const reason = otherSource(options);
  const file = nearestFile();
  if (file === undefined) return undefined;
  if (reason === undefined) return findProject(undefined, "name it with --project");
  if ((options.from ?? options.fromPrefix) !== undefined) return undefined;
  const found = await findFolderProject();
  if (found !== undefined) return found;
  warn(`Not using "${file}", because ${reason}. Choose with --environment or --no-project.`);
  return undefined;
}

function noSource({ project }: SourceOptions): UsageError {
  const cause =
    project === false ? "no option names a secret" : "there is no holdfast.yaml here or above";
  const names = inheritedReferences(process.env).join(", ");
  const inherited =
    names && `. To resolve what looks like a reference in ${names}, add --resolve-inherited`;
  return new UsageError(
    `Nothing was started, because ${cause}. Run ${quotedCommand("setup", "APPLICATION")}, or name a folder, as in -e shop/dev/${inherited}`,
  );
}

/** --set and --overrides are no sources: a program whose project file is missing must not start. */
function otherSource(options: SourceOptions): string | undefined {
  const { from, fromPrefix, env, envFile, fromFile, resolveInherited } = options;
  const flags = {
    from,
    "from-prefix": fromPrefix,
    env,
    "env-file": envFile,
    "from-file": fromFile,
    "resolve-inherited": resolveInherited && inheritedReferences(process.env)[0],
  };
  const [flag] = Object.entries(flags).find(([, list]) => list !== undefined) ?? [];
  return flag && `--${flag} names the secrets`;
}

function joined<Item>(...lists: readonly (readonly Item[] | undefined)[]): Item[] {
  return lists.flatMap((list) => list ?? []);
}

/** Not an option's parser, whose error would quote the value. */
function plainVariable(text: string): KeyValue {
  if (text.indexOf("=") < 1) throw new UsageError("--set takes VARIABLE=VALUE, such as PORT=3001");
  return keyValue(requireUtf8(text), "VARIABLE=VALUE");
}

/** The variable's name becomes the file's, so it must not be a path. */
function fileVariable(name: string): string {
  if (/^\w[\w.-]*$/.test(name)) return name;
  throw new UsageError("--file takes a variable's name; for a .env file, use --from-file");
}

/** With --watch, the environment is built again and again. */
function warnOnce(): Sources["warn"] {
  const printed = new Set<string>();
  return (warning) => {
    if (printed.size < printed.add(warning).size) printErr(`holdfast: ${oneLine(warning)}\n`);
  };
}
