// Runs a scan and reports it. The result is a success only if nothing was found and nothing missed.
import { isVariableName } from "../../features/environments/shared/changes.ts";
import { folderOf } from "../../contract/references.ts";
import { fstatSync } from "node:fs";
import { oneLine, withoutCredentials } from "../../base/terminal.ts";
import { codeOf } from "../../client/call-errors.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { referencesIn } from "../../features/environments/shared/links.ts";
import {
  describeGaps,
  nameOf,
  ValueLoader,
  type Coverage,
  type Gap,
  type LoadDeps,
} from "../../features/scan/shared/load-values.ts";
import { maxFindings, Scanner, type Finding } from "../../features/scan/shared/scanner.ts";
import { KnownValues, type Origin } from "../../features/scan/shared/values.ts";
import { leftOutNote, plainTag } from "../../contract/sensitive.ts";
import { readProblem } from "../changes/read-secrets.ts";
import { UsageError } from "../core/errors.ts";
import { showProgress, type Output } from "../core/output.ts";
import { readContent } from "./containers.ts";
import { committedObjects, gitInputs, stagedObjects } from "./git.ts";
import { exclusionOf, pathInputs, type Exclusion, type Input } from "./inputs.ts";
import { commandLine } from "../../contract/commands/remedy.ts";

export interface ScanOptions {
  readonly staged?: true;
  readonly commit?: string;
  readonly history?: true;
  readonly prefix?: readonly string[];
  readonly secret?: readonly string[];
  readonly ignoreField?: readonly string[];
  readonly includePlain?: true;
  readonly exclude?: readonly string[];
  readonly readableOnly?: true;
  readonly reuse?: true;
  readonly installHook?: true;
  readonly hook?: string | true;
}

interface Scanned {
  readonly findings: (Finding & { readonly file: string; readonly commit: string | undefined })[];
  readonly gaps: Gap[];
  files: number;
}

export async function scan(
  client: HoldfastClient,
  paths: readonly string[],
  options: ScanOptions,
): Promise<Output> {
  const isExcluded = exclusionOf(options.exclude ?? []);
  const inputs = inputsOf(paths, options, isExcluded);
  const values = new KnownValues(options.ignoreField, options.includePlain);
  const coverage = await load(client, values, options);
  const scanner = new Scanner(values);
  const { findings, files, gaps: unread } = await scanAll(scanner, inputs, isExcluded);
  const reused =
    options.reuse === true ? values.reused().map((group) => group.toSorted(byOrigin)) : [];
  const gaps = [...coverage.gaps, ...unread];
  const accepted: Gap["kind"][] = options.readableOnly ? ["skipped", "denied"] : ["skipped"];
  const missed: Gap["kind"][] = options.readableOnly ? ["failed"] : ["denied", "failed"];
  const missing = describeGaps(gaps, missed);
  const isScoped = Boolean(options.prefix) || Boolean(options.secret);
  if (!isScoped && coverage.gaps.some(({ kind }) => missed.includes(kind))) missing.push(scopeHint);
  const isAllExcluded = files === 0 && unread.some(({ reason }) => reason === "excluded");
  if (isAllExcluded && paths.length > 0) {
    missing.push("No file was read: --exclude matches them all.");
  }
  const count = findings.length + reused.length;
  const lines = [
    ...findings.map(findingLine),
    ...(scanner.isTruncated ? [`After ${maxFindings} findings, each value is listed once.`] : []),
    ...reused.map((group) => `Same value: ${group.map(nameOf).join(", ")}`),
    ...describeGaps(gaps, accepted),
    ...[values.plainCount].filter(Boolean).map((count) => leftOutNote(count)),
    `Files read: ${files}. Secrets read: ${coverage.secrets}.`,
  ];
  const json = {
    Findings: findings.map(capitalized),
    Reused: options.reuse && reused.map((group) => group.map(capitalized)),
    NotChecked: gaps.map(({ kind, name, reason }) => capitalized({ kind, name, reason })),
    Plain: values.plainCount,
    Files: files,
    Secrets: coverage.secrets,
    Complete: missing.length === 0,
    Truncated: scanner.isTruncated,
  };
  const verdict = { findings: count, gaps: missing };
  return { json, text: lines.map(oneLine).join("\n"), verdict };
}

function findingLine(each: Scanned["findings"][number]): string {
  const location = [each.commit?.slice(0, 12), each.file, each.line].filter(Boolean).join(":");
  return `${location}: ${each.token === undefined ? nameOf(each) : `Holdfast ${each.token}`}`;
}

const removalAdvice =
  "Remove each secret from its file, and stage the file again. If others may have seen one, replace it too.";

/** The pre-commit hook. It says nothing of an environment that is empty or closed to the caller. */
export async function scanCommit(client: HoldfastClient, project: string): Promise<Output> {
  const { isExampleDefault, scopeOf } = await import("./hook.ts");
  const values = new KnownValues();
  const scope = await scopeOf(client, project);
  const coverage = await load(client, values, { ...scope, referencesIn });
  const objects = stagedObjects();
  const isExcluded = exclusionOf([]);
  const staged = await scanAll(new Scanner(values), gitInputs(objects, isExcluded), isExcluded);
  const findings = staged.findings.filter(
    ({ file, line, token }) => token !== undefined || !isExampleDefault(file, line),
  );
  const gaps = [...coverage.gaps.filter(({ isEmpty }) => isEmpty !== true), ...staged.gaps];
  const missing = describeGaps(gaps, ["failed"]);
  const personal = objects
    .filter(({ name }) => name === scope.overrides)
    .map(({ name }) => `${name}: it holds your own overrides; add it to .gitignore`);
  const absent = (scope.shared ?? [])
    .filter((folder) => coverage.gaps.some(({ name, isEmpty }) => isEmpty && name === `${folder}*`))
    .map((folder) => `The shared folder ${folder} has no secret in this region to look for.`);
  const isBlind = values.searched.length === 0;
  const marks = findings.slice(0, 100).flatMap((each) => markCommand(values, each) ?? []);
  const lines = [
    ...findings.map(findingLine),
    ...(findings.length > 0 ? [removalAdvice] : []),
    ...personal,
    ...missing,
    ...absent,
    ...(isBlind
      ? [
          `Holdfast compared this commit with no value of ${project}: it has none that you may read and that a scan can find.`,
        ]
      : []),
    ...(marks.length > 0 ? ["If a value is no secret, mark it as a setting:"] : []),
    ...[...new Set(marks)].slice(0, 10),
  ];
  const isFailure = findings.length + personal.length + missing.length > 0;
  return { text: lines.map(oneLine).join("\n"), isFailure };
}

/** None if the mark would also hide a value that was not found, such as a URL's password. */
function markCommand(values: KnownValues, { secret, label, field }: Finding): string | undefined {
  if (secret === undefined || label !== "AWSCURRENT") return undefined;
  const isCovered = (each: Origin): boolean =>
    each.secret === secret && each.label === label && (field === undefined || each.field === field);
  if ([...values.origins.values()].filter((all) => all.some(isCovered)).length > 1) {
    return undefined;
  }
  const environment = folderOf(secret);
  const name = secret.slice(environment.length);
  const command =
    field === undefined && isVariableName(name)
      ? commandLine("set", name, { environment, keepValue: true, plain: true })
      : commandLine("secret update", secret, { tag: `${plainTag}=${field ?? "true"}` });
  return `  ${command}`;
}

const scopeHint = "Choose the secrets with --prefix, --secret or --readable-only.";

function inputsOf(
  paths: readonly string[],
  options: ScanOptions,
  isExcluded: Exclusion,
): Iterable<Input | Gap> {
  const { staged, commit, history, reuse } = options;
  const chosen = [paths[0], staged, commit, history].filter((each) => each !== undefined);
  if (chosen.length > 1) {
    throw new UsageError("Use only one of paths, --staged, --commit and --history");
  }
  if (paths.length > 0) return pathInputs(paths, isExcluded);
  if (chosen.length > 0) {
    return gitInputs(staged ? stagedObjects() : committedObjects(commit), isExcluded);
  }
  if (reuse) return [];
  // Scanning the current folder would pass for a scan of what was piped or redirected in.
  const standardInput = fstatSync(0);
  if (standardInput.isFIFO() || standardInput.isFile()) {
    throw new UsageError('Name what to scan: "-" for standard input, or "."');
  }
  return pathInputs(["."], isExcluded);
}

async function load(
  client: HoldfastClient,
  values: KnownValues,
  { prefix, secret, referencesIn: follow }: ScanOptions & Pick<LoadDeps, "referencesIn">,
): Promise<Coverage> {
  using progress = showProgress("Reading secrets");
  const loader = new ValueLoader(values, {
    client,
    concurrency: 25,
    referencesIn: follow,
    codeOf: (error) => {
      readProblem(error);
      return codeOf(error);
    },
    onProgress: (count) => {
      progress.update(count);
    },
  });
  return await loader.load(prefix ?? (secret === undefined ? [""] : []), secret);
}

async function scanAll(
  scanner: Scanner,
  inputs: Iterable<Input | Gap>,
  isExcluded: Exclusion,
): Promise<Scanned> {
  using progress = showProgress("MiB scanned");
  const result: Scanned = { findings: [], gaps: [], files: 0 };
  for (const input of inputs) {
    const nameIn = (path: readonly string[]): string =>
      [input.name, ...path].map((each) => safeName(scanner, each)).join("!");
    if ("kind" in input) {
      result.gaps.push({ ...input, name: nameIn([]) });
      continue;
    }
    let isWhole = true;
    await readContent(input.chunks, {
      isExcluded,
      onGap: (path, kind, reason) => {
        isWhole &&= kind === "skipped";
        result.gaps.push({ kind, name: nameIn(path), reason });
      },
      onFile: async (path, chunks) => {
        try {
          for await (const chunk of chunks) {
            scanner.push(chunk);
            progress.advance(chunk.length / 2 ** 20);
          }
        } finally {
          for (const each of scanner.end()) {
            result.findings.push({ commit: input.commit, file: nameIn(path), ...each });
          }
        }
      },
    });
    result.files += Number(isWhole);
  }
  return result;
}

/** A file may be named after a value, and a value may have been typed in place of a path. */
function safeName(scanner: Scanner, path: string): string {
  if (!scanner.reveals(path)) return withoutCredentials(path);
  const masked = path.replace(/[^/]+/g, (part) => (scanner.reveals(part) ? "*****" : part));
  return scanner.reveals(masked) ? "*****" : withoutCredentials(masked);
}

function byOrigin(one: Origin, other: Origin): number {
  return nameOf(one) < nameOf(other) ? -1 : 1;
}

function capitalized(fields: object): object {
  return Object.fromEntries(
    Object.entries(fields).map(([key, value]) => [
      key.charAt(0).toUpperCase() + key.slice(1),
      value,
    ]),
  );
}
