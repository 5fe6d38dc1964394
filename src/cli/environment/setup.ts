// `holdfast setup`: defines an application's environments, and writes its project file.
import { lstatSync } from "node:fs";
import { resolve } from "node:path";
import type { Command } from "commander";
import { printErr } from "../../base/terminal.ts";
import { readFailure, TextError } from "../../base/text-file.ts";
import { writeWholeFile } from "../../base/whole-file.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import {
  defaultOffline,
  isDevelopment,
  isUsualEnvironment,
  usualEnvironments,
} from "../../features/environments/shared/stages.ts";
import { folderRule } from "../../contract/environment-definition.ts";
import { folderNamed } from "../../features/environments/shared/variables.ts";
import { findDefinable } from "../../features/environments/shared/plan-definition.ts";
import { pagesOf } from "../../contract/pages.ts";
import { loginAddress } from "../core/connection.ts";
import { CommandFailure, UsageError } from "../core/errors.ts";
import type { PlanOptions } from "../core/input.ts";
import type { Output } from "../core/output.ts";
import { projectText, type Project } from "../run/project-file.ts";
import { projectFileName } from "../core/found-file.ts";
import { findProject } from "../run/project.ts";
import { planConversion, planDefinitions, type Application } from "./conversion.ts";
import { ignoreOverrides } from "./gitignore.ts";
import {
  fetchDefinitions,
  emptyDefinition,
} from "../../features/environments/shared/read-definitions.ts";
import { namesIn } from "../core/list-definitions.ts";
import { withShares } from "../../features/environments/shared/shares.ts";
import type { BatchEffect } from "../../generated/public-contract.ts";
import { consentTo, effectJson } from "../changes/effect.ts";
import { hazard } from "../../contract/hazards.ts";
import { passHazards } from "../core/hazards.ts";
import { copyLike, type CopyOutput } from "./copy.ts";

export interface SetupOptions extends PlanOptions {
  readonly force?: true;
  readonly like?: string;
}

interface Setup extends Application, SetupOptions {
  /** The environments that the caller can see or request, with or without a definition. */
  readonly found: readonly string[];
  readonly server: string | undefined;
}

export async function setup(
  client: HoldfastClient,
  application: string,
  options: SetupOptions,
  self: Command,
): Promise<Output> {
  const prefix = parseApplication(application);
  const defined = await fetchDefinitions(client, { prefix });
  const found = await environmentsIn({ client, prefix, defined, self });
  const task = { ...options, client, prefix, defined, found, server: loginAddress(self), self };
  // The project file is examined first, so that a command which must fail copies nothing.
  const setUpProject = await chooseProjectSetup(task);
  const copied = await copyOriginal(task);
  const output = await setUpProject(withDefinitions(task, copied?.definitions));
  if (!options.dryRun) await ignoreOverrides(self);
  return {
    json: { ...output.json, ...copied?.json },
    text: [...(copied ? [copied.text] : []), output.text].join("\n"),
    isFailure: output.isFailure === true || copied?.isFailure === true,
  };
}

function parseApplication(text: string): string {
  const folder = folderNamed(text);
  if (folder !== undefined) return folder;
  throw new UsageError(`Expected an application's folder, such as shop; ${folderRule}`);
}

async function copyOriginal(task: Setup): Promise<CopyOutput | undefined> {
  const { client, prefix, like, self } = task;
  if (like === undefined) return undefined;
  const original = parseApplication(like);
  if ((await fetchDefinitions(client, { prefix: original })).has(original)) {
    throw new UsageError(`${original} is an environment: --like needs an application`);
  }
  return copyLike(client, { original, copy: prefix }, task, self);
}

/** Adds the environments that a copy has defined, or would define without --dry-run. */
function withDefinitions(task: Setup, added: CopyOutput["definitions"] | undefined): Setup {
  if (added === undefined) return task;
  const { prefix, defined, found } = task;
  const folders = [...found.map((name) => `${prefix}${name}/`), ...added.keys()];
  return { ...task, defined: new Map([...defined, ...added]), found: namesIn(prefix, folders) };
}

async function chooseProjectSetup({
  prefix,
  force,
  self,
}: Setup): Promise<(task: Setup) => Promise<Output>> {
  if (!lstatSync(projectFileName, { throwIfNoEntry: false })) return fresh;
  const { project } = (await findProject().catch(() => undefined)) ?? {};
  if (project?.application === prefix) {
    return (task) => completed(task, project);
  }
  if (
    !force &&
    project !== undefined &&
    foldersOf(project).some((each) => each.startsWith(prefix))
  ) {
    return (task) => converted(task, project);
  }
  await passHazards([hazard("file_exists", { file: resolve(projectFileName) })], self);
  return fresh;
}

function foldersOf({ listed }: Project): readonly string[] {
  return [...listed.values()].flat();
}

async function environmentsIn({ client, prefix, defined }: Application): Promise<string[]> {
  const [folders, known] = [[] as string[], [...defined.keys()]];
  let hasSecrets = known.includes(prefix);
  for await (const page of pagesOf((nextToken) => client.listFolder({ prefix, nextToken }))) {
    folders.push(...page.folders, ...page.requestableFolders);
    hasSecrets ||= page.secretList.length > 0;
  }
  if (folders.length === 0 && hasSecrets && /.\/./.test(prefix)) {
    const parent = prefix.replace(/\/[^/]*\/$/, "");
    throw new UsageError(
      `${prefix} looks like one environment, and setup needs the folder of the whole application: run ${quotedCommand("setup", parent)}`,
    );
  }
  // A folder such as shop/previews/ only holds other environments.
  const plain = folders.filter((folder) => !known.some((each) => each.startsWith(folder)));
  return namesIn(prefix, [...known, ...plain]);
}

interface Defined {
  readonly names: readonly string[];
  readonly notes: readonly string[];
  readonly effect?: BatchEffect | undefined;
}

/** Once an application has definitions, a folder with an unusual name was left out on purpose. */
async function defineMissing(task: Setup): Promise<Defined> {
  const { client, prefix, defined, found, dryRun } = task;
  const present = namesIn(prefix, defined.keys());
  const names = (found.length > 0 ? found : usualEnvironments).filter(
    (name) => present.length === 0 || present.includes(name) || isUsualEnvironment(name),
  );
  const missing = names.filter((name) => !present.includes(name));
  if (missing.length === 0) return { names, notes: [] };
  const folderOf = (name: string): string => `${prefix}${name}/`;
  const writable = await findDefinable(client, missing.map(folderOf));
  const wanted = new Map(
    missing
      .filter((name) => writable.includes(folderOf(name)))
      .map((name) => [folderOf(name), { ...emptyDefinition, offline: defaultOffline(name) }]),
  );
  const denied = `You may not write ${missing
    .map(folderOf)
    .filter((each) => !wanted.has(each))
    .join(", ")}.`;
  const batch = wanted.size > 0 ? await planDefinitions(task, wanted) : denied;
  if (typeof batch === "string") {
    const note = `No definition was made for ${missing.join(", ")}. ${batch}`;
    if (present.length > 0) return { names, notes: [note] };
    throw new CommandFailure(
      wanted.size > 0 ? "command_failed" : "access_denied",
      `Nothing was changed: ${prefix} has no environment that you may see or define. ${batch}`,
      `Check the name, or ask someone who may write ${prefix} to run this command. Until then, name a folder, as in -e ${prefix}dev/.`,
    );
  }
  const left = missing.filter((name) => !wanted.has(folderOf(name)));
  const { changes, effect } = batch;
  const folders = [...wanted.keys()].join(", ");
  const summary = `Would define ${folders}.`;
  const { shares, lines, writer } = await consentTo(
    client,
    { ...batch, changed: changes, summary, isCreation: true },
    task.self,
  );
  if (!dryRun) await withShares(client, shares, () => writer.apply(changes));
  return {
    names,
    effect,
    notes: [
      dryRun ? summary : `Defined ${folders}.`,
      ...lines,
      ...(left.length > 0 ? [`No definition was made for ${left.join(", ")}. ${denied}`] : []),
    ],
  };
}

async function fresh(task: Setup): Promise<Output> {
  const { prefix, found, server, dryRun } = task;
  const defined = await defineMissing(task);
  const { names } = defined;
  // Production must not become the default by accident.
  const development = names.find(isDevelopment);
  const used = development ?? soleOf(names);
  write(task, () =>
    projectText({ application: prefix, default: used, overrides: ".env.local", server }),
  );
  const next = `Next, run ${quotedCommand("import", ".env")} or ${quotedCommand("set", "NAME=VALUE")}.`;
  const lines = [
    `${dryRun ? "Would write" : "Wrote"} ${projectFileName} for ${found.length > 0 ? "" : "the new application "}${prefix}, with ${names.join(", ")}.`,
    ...defined.notes,
    used === undefined
      ? "It has no default, so name an environment with -e."
      : `Commands use ${used} unless -e names another.`,
    ...(found.length > 0 ? [] : [next]),
  ];
  const project = { application: prefix, default: development };
  return result(project, names, lines, effectJson(defined.effect));
}

function soleOf(names: readonly string[]): string | undefined {
  return names.length === 1 ? names[0] : undefined;
}

/** The file stays as it is, but this region may lack definitions. */
async function completed(task: Setup, project: Project): Promise<Output> {
  const { names, notes, effect } = await defineMissing(task);
  const lines = [alreadySetUp(names), ...notes];
  if (project.server === undefined && task.server !== undefined) {
    lines.push(`So that colleagues can sign in, add this line to it: server: ${task.server}`);
  }
  return result(project, names, lines, effectJson(effect));
}

function alreadySetUp(names: readonly string[]): string {
  return `${projectFileName} is already set up, with ${names.join(", ") || "no environment"}.`;
}

async function converted(task: Setup, project: Project): Promise<Output> {
  const { client, prefix, server, yes, dryRun } = task;
  const names = [...project.listed.keys()];
  // A script that repeats the command must neither wait at a prompt nor read any value.
  if ((yes ?? dryRun) === undefined && !process.stdin.isTTY) {
    const advice = `To see what version 3 would change, run ${quotedCommand("setup", prefix, { dryRun: true })}. With --yes, it converts the file.`;
    return kept(task, project, advice);
  }
  const plan = await planConversion(task, project);
  if (typeof plan === "string") {
    const output = kept(task, project, `It cannot be converted to version 3. ${plan}`);
    return { ...output, isFailure: (yes ?? dryRun) === true };
  }
  const { lines, changes, effect } = plan;
  const changed = { ChangedValues: plan.changedValues, ...effectJson(effect) };
  const consent = await consentTo(
    client,
    { ...plan, changed: changes, lines, mustConfirm: !yes && !dryRun },
    task.self,
  );
  if (dryRun) return result(project, names, consent.lines, changed);
  for (const line of consent.lines) printErr(`${line}\n`);
  await withShares(client, consent.shares, () => consent.writer.apply(changes));
  const next = {
    ...project,
    application: prefix,
    server,
  };
  write(task, () => projectText(next));
  const done = `Converted ${projectFileName} to version 3, with ${names.join(", ")}. Commit it.`;
  return result(next, names, [done], changed);
}

function kept({ prefix, found }: Setup, project: Project, note: string): Output {
  const names = [...project.listed.keys()];
  const lacking = found
    .map((name) => `${prefix}${name}/`)
    .filter((each) => !foldersOf(project).includes(each));
  const more =
    lacking.length > 0 ? ` It lacks ${lacking.join(", ")}: edit it, or use --force.` : "";
  return result(project, names, [alreadySetUp(names) + more, note]);
}

function write({ dryRun }: Setup, content: () => string): void {
  const file = resolve(projectFileName);
  try {
    const text = content();
    if (!dryRun) writeWholeFile(file, text, "everybody");
  } catch (error) {
    const message = `Cannot write "${file}": ${readFailure(error)}`;
    if (error instanceof TextError) throw new UsageError(message);
    throw new CommandFailure("command_failed", message, "Check the folder.");
  }
}

function result(
  project: Pick<Project, "default" | "application">,
  names: readonly string[],
  lines: readonly string[],
  more?: object,
): Output {
  const json = { File: resolve(projectFileName), Default: project.default, Environments: names };
  return {
    json: { ...json, Version: project.application === undefined ? 2 : 3, ...more },
    text: lines.join("\n"),
  };
}
