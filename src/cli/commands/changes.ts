// `holdfast apply`, `copy`, `diff` and `restore`, and `secret history` and `rollback`. The work is
// in ../changes, which loads only when one of them runs.
import { statSync } from "node:fs";
import { Option, type Command } from "commander";
import type { CopyOptions } from "../changes/copy.ts";
import type { DiffOptions } from "../changes/diff.ts";
import type { ApplyPlanOptions } from "../changes/plan.ts";
import type { RestoreOptions, RollbackOptions } from "../changes/undo.ts";
import { command, secretArgument, failForMissing } from "../core/command.ts";
import { UsageError } from "../core/errors.ts";
import {
  planOptions,
  environmentOption,
  forceOption,
  proposeOptions,
  requireReason,
} from "../core/input.ts";
import { clientOptionsOf, connect } from "../core/connection.ts";
import { pastTime, timeExamples, atOption } from "../core/time.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { parsePrefix } from "../../contract/name-prefix.ts";
import { moveAdvice } from "../guesses/move-advice.ts";

const batchOptions = [
  forceOption,
  ...planOptions,
  new Option(
    "--atomic",
    "fail if the changes do not fit into one batch, instead of splitting them",
  ),
];
type AnyRestoreOptions = Omit<RestoreOptions, "prefix"> &
  Partial<Record<"prefix" | "environment", string>>;

/** A plan and its batch must come from the same region. */
const oneRegion = { deadlineMs: 30_000, otherRegions: [] };
const locations = `A location is [REGION:]NAME. It is a prefix if it ends with / or *, or if NAME is empty.
REGION is the name of a profile, or a region in HOLDFAST_OTHER_REGIONS.`;

export const commands = [
  command("apply", "apply a file of changes to secrets, all or none", "changes.yaml --dry-run")
    .argument("<file>", "a list of changes in YAML or JSON; - for standard input")
    .addOptions(batchOptions)
    .details(
      `Each change has a name and may have: action (put, create, update or delete), expectedVersionId,
value, binaryValue, stages, labels, description, kmsKeyId, tags, removeTags, resourcePolicy,
restore, recoveryWindowInDays and forceDeleteWithoutRecovery.`,
    )
    .run(async (file: string, options: ApplyPlanOptions, self: Command) => {
      const { applyFile } = await import("../changes/batch-file.ts");
      return applyFile({ ...clientOptionsOf(self), ...oneRegion }, file, options, self);
    }),

  command(
    "copy",
    "copy secrets to another prefix or region",
    "staging/ prod/",
    "prod/ eu:prod/ --overwrite",
    "staging/app prod/app --key API_URL TIMEOUT --overwrite",
  )
    .argument("<location>", "what to read")
    .argument("<destination>", "the location to write")
    .option("--key <key...>", "only these keys of JSON secrets, or these names after the prefix")
    .option("--overwrite", "add a version to existing secrets whose value differs")
    .option("--with-tags", "copy all tags; policies may depend on them")
    .option("--kms-key <kms-key>", "the key of new secrets; the source's by default")
    .addOptions(batchOptions)
    .details(locations)
    .run(async (source: string, destination: string, options: CopyOptions, self: Command) => {
      if (await namesEnvironment([source, destination])) {
        throw new UsageError(
          `For environments, use ${quotedCommand("promote", source, destination)}. ${moveAdvice}`,
        );
      }
      const { copy } = await import("../changes/copy.ts");
      return copy([source, destination], options, self);
    }),

  command(
    "diff",
    "compare the variables of two environments, or the secrets of two prefixes or regions",
    "staging prod",
    "prod --at 2d",
    "prod .env.example",
    "shop/staging/ shop/prod/",
    "us:prod/ eu:prod/",
  )
    .argument("<left>", "an environment of holdfast.yaml, or a location")
    .argument("[right]", "another one, or a .env file whose names the environment must have")
    .addOption(atOption("compare one environment now with itself"))
    .option("--show-values", "print the values that differ")
    .option("--exit-code", "exit with 1 if there are differences")
    .details(locations)
    .run(
      async (
        left: string,
        right: string | undefined,
        options: DiffOptions & { at?: number },
        self: Command,
      ) => {
        const { at } = options;
        if (at !== undefined) {
          if (right !== undefined) throw new UsageError("With --at, name only one environment");
          return (await import("../environment/past.ts")).diffAt(left, { ...options, at }, self);
        }
        if (right === undefined) return failForMissing(self, "right");
        const pair = await withFileLast([left, right]);
        if (pair !== undefined) {
          return (await import("../environment/diff-names.ts")).diffNames(pair, options, self);
        }
        if (await namesEnvironment([left, right])) {
          const { diffEnvironments } = await import("../environment/promote.ts");
          return diffEnvironments([left, right], options, self);
        }
        const { diff } = await import("../changes/diff.ts");
        return diff([left, right], options, self);
      },
    ),

  command(
    "restore",
    "return an environment, or the secrets in a folder, to an earlier time",
    "-e prod --at 2h",
    "--prefix prod/ --at 15m --dry-run",
    "--prefix prod/ --at 2026-01-31T12:00:00Z",
  )
    .addOption(environmentOption)
    .addOption(
      new Option("--prefix <prefix>", "the secrets in this folder; * for all").conflicts(
        "environment",
      ),
    )
    .requiredOption("--at <time>", timeExamples, pastTime)
    .option("--delete-new", "schedule the deletion of secrets that did not exist then")
    .addOptions([...proposeOptions, ...batchOptions])
    .hook("preAction", requireReason)
    .details(
      "A rotated login keeps its password. Exits with 1 if something else cannot be brought back;\n" +
        "the rest is restored. With -e, that includes a change in an included folder.",
    )
    .run(async ({ prefix, ...options }: AnyRestoreOptions, self: Command) => {
      if (options.environment !== undefined) {
        return (await import("../environment/undo.ts")).restoreEnvironment(options, self);
      }
      // The project's default is not enough for a command that changes so much.
      if (prefix === undefined) throw new UsageError("Name what to restore, with -e or --prefix");
      // An unset shell variable must not select every secret.
      if (prefix === "") throw new UsageError('--prefix is empty: use "*" for all secrets');
      using client = await connect({ ...clientOptionsOf(self), ...oneRegion });
      const { restore } = await import("../changes/undo.ts");
      const scope = { prefix: parsePrefix(prefix), folderLists: await findFolderLists() };
      return await restore(client, { ...options, ...scope }, self);
    }),
];

/** A broken project file must not stop a command that can do without one. */
async function findFolderLists(): Promise<readonly (readonly string[])[]> {
  try {
    const { project } = (await (await import("../run/project.ts")).findFolderProject()) ?? {};
    return [...(project?.listed.values() ?? [])].filter(({ length }) => length > 1);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    return [];
  }
}

/**
 * Returns undefined unless one of the two is a file. A name such as `.env.example` counts even if
 * it is missing, so that a build with a wrong path fails.
 */
async function withFileLast(
  texts: readonly [string, string],
): Promise<[string, string] | undefined> {
  const [left, right] = texts;
  const [first, second] = texts.map((text) => /\.env(?:[._-][^/]*)?$/.test(text));
  if (first !== second) return first ? [right, left] : [left, right];
  const isFile = statSync(right, { throwIfNoEntry: false })?.isFile() === true;
  if (!isFile || (await namesEnvironment([right]))) return undefined;
  return left.endsWith("/") || (await namesEnvironment([left])) ? [left, right] : undefined;
}

async function namesEnvironment(texts: readonly string[]): Promise<boolean> {
  if (texts.every((text) => /[/:*]/.test(text))) return false;
  const { findFolderProject, foldersNamed } = await import("../run/project.ts");
  const found = await findFolderProject();
  return found !== undefined && texts.some((text) => foldersNamed(found.project, text));
}

export const historyCommands = [
  command("secret history", "show who changed a secret, and when", "prod/db")
    .argument(...secretArgument)
    .call(async (client, secretId: string, _options: object, self: Command) => {
      const { history } = await import("../changes/undo.ts");
      return history(client, secretId, self);
    }),

  command(
    "secret rollback",
    "make an earlier value current, as a new version",
    "prod/db",
    "prod/db --at 2h",
  )
    .argument(...secretArgument)
    .addOption(
      new Option(
        "--to <version>",
        "a version ID; by default the last value that differs",
      ).conflicts("at"),
    )
    .option("--at <time>", `the value at a time, ${timeExamples}`, pastTime)
    .addOptions([forceOption, ...proposeOptions, ...planOptions])
    .hook("preAction", requireReason)
    .details("A secret that is rotated needs --to. Its database keeps its present password.")
    .call(async (client, secretId: string, options: RollbackOptions, self: Command) => {
      const { rollback } = await import("../changes/undo.ts");
      return rollback(client, secretId, options, self);
    }, oneRegion),
];
