// Finds the project file, and the environment in it that `holdfast run` uses.
import { closeSync, constants, fstatSync, lstatSync, openSync } from "node:fs";
import { dirname, join } from "node:path";
import { oneLine, printErr } from "../../base/terminal.ts";
import { readFailure, readTextFile, TextError } from "../../base/text-file.ts";
import { UsageError } from "../core/errors.ts";
import { inFile, readText } from "../core/input.ts";
import { inheritedReference, soleReference } from "./environment.ts";
import { attempt } from "./processes.ts";
import type { Project, ProjectEnvironment } from "./project-file.ts";

export const projectFileName = "holdfast.yaml";
const input = { what: "the project file", limitBytes: 64 * 1024 };

export interface ProjectChoice {
  readonly environment?: string;
  /** A file, or false for --no-project. */
  readonly project?: string | false;
}

/**
 * A command that names secrets itself, in `flagSources` or in an inherited variable, uses the file
 * only if an option asks for it. Throws `UsageError`.
 */
export async function projectEnvironment(
  { environment, project }: ProjectChoice,
  flagSources: readonly unknown[],
): Promise<ProjectEnvironment | undefined> {
  if (typeof project === "string") {
    return load(project, await readText(project, input), environment);
  }
  if (environment === undefined) {
    const file = project === false || flagSources.length > 0 ? undefined : impliedFile();
    return file === undefined ? undefined : load(file, readFound(file), undefined);
  }
  if (project === false) throw new UsageError("--environment cannot be used with --no-project");
  const file = nearestFile();
  if (file !== undefined) return load(file, readFound(file), environment);
  throw new UsageError(
    `--environment needs a ${projectFileName} in this folder or above it: create one with "holdfast project init"`,
  );
}

function impliedFile(): string | undefined {
  const file = nearestFile();
  const variable = file === undefined ? undefined : inheritedReference(process.env);
  if (variable === undefined) return file;
  const reason = `Not using "${file}", because ${variable} refers to a secret`;
  printErr(`holdfast: ${oneLine(reason)}. Choose with --environment or --no-project.\n`);
  return undefined;
}

function nearestFile(folder = attempt(() => process.cwd())): string | undefined {
  if (folder === undefined) return undefined;
  const file = join(folder, projectFileName);
  if (attempt(() => lstatSync(file)) !== undefined) return file;
  return dirname(folder) === folder ? undefined : nearestFile(dirname(folder));
}

/** Any user can put a file into a folder such as /tmp, and a repository can hold any link. */
function readFound(file: string): string {
  let descriptor: number | undefined;
  try {
    // Without O_NONBLOCK, opening a named pipe would wait for a writer.
    descriptor = openSync(file, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
    const found = fstatSync(descriptor);
    if (!found.isFile()) throw new TextError("it is not a regular file");
    if (![0, process.geteuid?.()].includes(found.uid)) {
      throw new TextError("it belongs to another user; if you trust it, name it with --project");
    }
    return readTextFile(descriptor, input.limitBytes);
  } catch (error) {
    const link = "it is a symbolic link; if you trust it, name it with --project";
    const reason = readFailure(error).replace(/^ELOOP$/, link);
    throw new UsageError(`Cannot use ${input.what}: ${reason} (in "${file}")`, { cause: error });
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

/** Reports the secrets, since the file's author chose them and the user's rights read them. */
async function load(
  file: string,
  text: string,
  requested: string | undefined,
): Promise<ProjectEnvironment> {
  const { parseProject } = await import("./project-file.ts");
  const [name, chosen] = inFile(file, input, () => choose(parseProject(text), requested));
  const { from = [], fromPrefix = [], env = {} } = chosen;
  const secrets = new Set([
    ...[...from, ...Object.values(env)].map((each) => soleReference(each)?.secretId),
    ...fromPrefix.map((prefix) => `${prefix}*`),
  ]);
  printErr(`holdfast: ${oneLine(`Using ${name} of "${file}": ${[...secrets].join(", ")}`)}\n`);
  return chosen;
}

function choose(project: Project, requested: string | undefined): [string, ProjectEnvironment] {
  const names = Object.keys(project.environments);
  const name = requested ?? project.default ?? (names.length === 1 ? names[0] : undefined);
  const found = Object.entries(project.environments).find(([each]) => each === name);
  if (found !== undefined) return found;
  const missing = name === undefined ? "default environment" : `environment "${name}"`;
  throw new TextError(`it has no ${missing}; --environment takes ${names.join(", ")}`);
}
