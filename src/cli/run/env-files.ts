// The .env files that `holdfast run` reads: those of its options, and a project's overrides.
import { statSync } from "node:fs";
import { join } from "node:path";
import type { Dialect } from "../../base/dotenv-dialects.ts";
import { DialectError, parseDotenv } from "../../base/dotenv.ts";
import { requireDotenvName } from "../../base/file-format.ts";
import { oneLine, printErr } from "../../base/terminal.ts";
import { maxFileBytes, TextError } from "../../base/text-file.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { withoutOwnCredentials } from "../../client/environment.ts";
import {
  isReservedInProject,
  describeWhatItControls,
} from "../../features/environments/shared/guarded-names.ts";
import { UsageError } from "../core/errors.ts";
import { inFile, readText } from "../core/input.ts";
import { embedded, type EnvFile, type Variables } from "./environment.ts";
import { overridesText, type Environment } from "./project.ts";

const input = { what: "the env file", limitBytes: maxFileBytes.settings };

export interface FileChoices {
  /** Unless `foreign`, it was written for Holdfast, so quotes and comments need no dialect. */
  readonly kind: "own" | "project" | "foreign";
  readonly dialect?: Dialect | undefined;
  readonly tokens: readonly string[];
  /** Those of --env-file, which Node.js reads first. */
  readonly readByNode?: readonly string[] | undefined;
}

export async function readEnvFiles(
  names: readonly string[],
  choices: FileChoices,
): Promise<EnvFile[]> {
  const files = [];
  for (const file of names) {
    const text = await readText(file, input);
    if (text === "" && choices.readByNode?.includes(file) === true) requireNoPipe(file);
    files.push({ file, variables: variablesIn(file, text, choices) });
  }
  return files;
}

/** The file may have come with the repository, so it can do no more than the project file. */
export function projectOverrides(environment: Environment, choices: FileChoices): EnvFile[] {
  const text = overridesText(environment, input);
  if (text === undefined || environment.overrides === undefined) return [];
  const { root, path } = environment.overrides;
  const variables = variablesIn(join(root, path), text, { ...choices, kind: "project" });
  for (const entry of Object.entries(variables)) {
    const [name] = entry;
    const { template } = embedded(entry, `"${path}"`);
    const problem = isReservedInProject(name)
      ? `controls ${describeWhatItControls(name)}`
      : template.length > 1 &&
        template.some((part) => typeof part !== "string") &&
        "has a reference inside other text";
    if (problem === false) continue;
    throw new UsageError(
      `${name} in "${path}" ${problem}, which a project's files may not: if you trust the file, name it with ${quotedCommand("run", { overrides: path })}`,
    );
  }
  return [{ file: path, variables }];
}

function requireNoPipe(file: string): void {
  const found = statSync(file, { throwIfNoEntry: false });
  if (found?.isFIFO() !== true && found?.isSocket() !== true) return;
  throw new UsageError(
    `Node.js has emptied the pipe "${file}", as it does with any --env-file: use --from-file`,
  );
}

function variablesIn(file: string, text: string, choices: FileChoices): Variables {
  const { kind, dialect, tokens } = choices;
  // The # of a reference begins no comment. Unicode reserves U+FDD0 for such internal use.
  const guarded = text.replace(/\{\{[ \t]*holdfast:[^\n{}]*\}\}/g, (each) =>
    each.replaceAll("#", "\ufdd0"),
  );
  const parsed = inFile(file, input, () => {
    const named = requireDotenvName(file);
    try {
      return parseDotenv(
        guarded,
        dialect ?? named ?? (kind === "foreign" ? undefined : "ordinary"),
      );
    } catch (error) {
      // Several commands read a project's overrides, and only one has --dialect.
      if (kind !== "project" || !(error instanceof DialectError)) throw error;
      throw new TextError(error.problem);
    }
  });
  const { variables: read, ignoredLines, notes } = parsed;
  const restored = (value: string): string =>
    guarded === text ? value : value.replaceAll("\ufdd0", "#");
  const variables = new Map(Array.from(read, ([name, value]) => [name, restored(value)]));
  const kept = withoutOwnCredentials(Object.fromEntries(variables), tokens);
  const withheld = [...variables.keys()].filter((name) => !Object.hasOwn(kept, name));
  if (ignoredLines.length > 0) {
    const lines =
      ignoredLines.slice(0, 10).join(", ") + (ignoredLines.length > 10 ? " and more" : "");
    printErr(`holdfast: Ignoring lines of "${file}" that set no variable: ${lines}.\n`);
  }
  for (const { name, detail } of notes) {
    printErr(`holdfast: ${oneLine(`${name} in "${file}": ${detail}`)}.\n`);
  }
  if (withheld.length > 0) {
    printErr(
      `holdfast: The program does not get ${oneLine(withheld.join(", "))} from "${file}": Holdfast's credentials are withheld.\n`,
    );
  }
  return kept;
}
