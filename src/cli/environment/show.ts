// `holdfast get` and `list`, which show what `run` would give on this machine.
import type { Command } from "commander";
import { textOf } from "../../base/bytes.ts";
import { oneLine } from "../../base/terminal.ts";
import { isGuardedInEnvironment } from "../../features/environments/shared/guarded-names.ts";
import {
  isSetting,
  formatOrigin,
  type Variable,
} from "../../features/environments/shared/variables.ts";
import { inFolder, ResolveError, type Template } from "../../contract/references.ts";
import { printWarning, type Output } from "../core/output.ts";
import { projectOverrides } from "../run/env-files.ts";
import { embedded, type EnvFile } from "../run/environment.ts";
import { overrideVariable } from "../../features/environments/shared/binding.ts";
import { applicableOverrides } from "../run/personal-overrides.ts";
import { environmentOf, labelOf } from "../run/project.ts";
import { openEnvironment } from "./regions.ts";
import type { EnvironmentOptions, Session } from "./session.ts";

/** `files` are the project's personal overrides. */
export function overridesOf(
  files: readonly EnvFile[],
  { folders }: Session,
  self: Command,
): EnvFile {
  const [local] = applicableOverrides(files, folders, (warning) => {
    printWarning(warning, self);
  });
  return local ?? { file: "", variables: {} };
}

/** Makes the values that refer to an overridden variable resolve to its override. */
export function applyOverrides(
  session: Session,
  { file, variables }: EnvFile,
): Map<string, Template> {
  const overrides = new Map<string, Template>();
  for (const entry of Object.entries(variables)) {
    const template = inFolder(embedded(entry, `"${file}"`).template, session.home);
    const variable = session.variables.get(entry[0]);
    if (variable !== undefined) overrideVariable(variable, template, session.resolver);
    overrides.set(entry[0], template);
  }
  return overrides;
}

export async function get(
  name: string,
  options: EnvironmentOptions,
  self: Command,
): Promise<Output> {
  const environment = await environmentOf(options.environment);
  const files = projectOverrides(environment, { kind: "own", tokens: [] });
  const personal = files.flatMap(({ variables }) => Object.keys(variables));
  const only = personal.length === 0 && { only: name };
  const needs = { only: name.slice(0, 1_024), personal };
  using session = await openEnvironment({ ...environment, ...only, needs }, "read", self);
  const { file, variables } = overridesOf(files, session, self);
  const overrides = applyOverrides(session, { file, variables });
  const own = overrides.get(name);
  const isMissing = own === undefined && !session.variables.has(name);
  const source = isMissing ? session.likelySourceOf(name) : undefined;
  if (source !== undefined) await session.attemptUnreadable(source);
  const Origin = own === undefined ? formatOrigin(session.require(name)) : file;
  if (own !== undefined) printWarning(`This value is from "${file}".`, self);
  const value = await (own ? session.resolver.render(own) : deliverOne(session, name, self));
  for (const [used, template] of overrides) {
    if (!session.resolver.evaluator.usedOverrides.has(template)) continue;
    printWarning(`This value uses ${used} from "${file}".`, self);
  }
  const text = textOf(value);
  const content = text === undefined ? { Binary: value.toString("base64") } : { Value: text };
  const ending = process.stdout.isTTY && text?.endsWith("\n") === false ? "\n" : "";
  return {
    json: { Name: name, ...content, Origin },
    raw: Buffer.concat([value, Buffer.from(ending)]),
  };
}

async function deliverOne(session: Session, name: string, self: Command): Promise<Buffer> {
  const { fallback, home } = session;
  const variable = session.require(name);
  // A secret that the caller cannot see might override any other origin.
  const isCertain = variable.isOwn && variable.prefix === home;
  const gap = isCertain ? undefined : session.gaps().find((each) => each !== fallback);
  if (gap !== undefined) throw new ResolveError(gap);
  if (fallback !== undefined) printWarning(fallback, self);
  return Buffer.from(await session.deliver(variable));
}

export async function list(
  options: EnvironmentOptions & { readonly showValues?: true },
  self: Command,
): Promise<Output> {
  const environment = await environmentOf(options.environment);
  const files = projectOverrides(environment, { kind: "own", tokens: [] });
  const level = options.showValues ? "read" : "list";
  using session = await openEnvironment(environment, "read", self, level);
  const local = overridesOf(files, session, self);
  if (options.showValues) await session.requireReadable();
  // Someone who proposes changes may be allowed to list only the environment's own folder.
  const hasGaps = session.warnOfGaps(self, session.folders.slice(-1));
  const shown = [...session.variables.values()].filter((each) =>
    options.showValues ? !Object.hasOwn(local.variables, each.name) : isSetting(each),
  );
  await session.read(shown.map(({ name }) => name));
  if (options.showValues) await session.attemptUnreadable();
  else if (session.unreadable.size > 0) {
    // If only the settings were marked, the passwords would look readable.
    await session.findUnreadable(Array.from(session.variables.values(), ({ secret }) => secret));
  }
  const rows = new Map(
    Array.from(session.variables, ([name, each]) => [name, rowOf(each, session)]),
  );
  for (const Name of Object.keys(local.variables)) {
    const stored = rows.get(Name)?.Origin;
    const Note = stored === undefined ? undefined : `overrides ${stored}`;
    rows.set(Name, {
      ...rows.get(Name),
      Name,
      Setting: false,
      Value: undefined,
      Origin: local.file,
      Note,
    });
  }
  for (const { name, isLeased, isDeleted } of session.folders.flatMap(({ secrets }) => secrets)) {
    if (isLeased !== true || isDeleted === true) continue;
    printWarning(`The leased secret ${name} gives no variable unless one refers to it.`, self);
  }
  const problems = options.showValues ? await addValues(rows, session, local) : [];
  for (const problem of problems) printWarning(problem, self);
  const Variables = [...rows.values()].sort((one, other) => (one.Name < other.Name ? -1 : 1));
  const lines = Variables.map(({ Name, Value, Origin, Note, Hides, Expires }) => {
    const tense = Date.parse(Expires ?? "") <= Date.now() ? "expired" : "expires";
    const all = [Note, Hides && `hides ${Hides.join(", ")}`, Expires && `${tense} ${Expires}`];
    const notes = all.filter(Boolean).join("; ");
    return [
      Name,
      Value === undefined ? "*****" : options.showValues ? Value : shortened(Value),
      notes === "" ? Origin : `${Origin} (${notes})`,
    ];
  });
  const isUnmatched = lines.length === 0 && session.isBareFolder;
  return {
    json: { Environment: environment.name, Variables },
    text: lines.length === 0 ? `${labelOf(environment)} has no variables.` : aligned(lines),
    rows: Variables.map(({ Name, Value = "*****", Origin }) => [Name, Value, Origin]),
    isFailure: hasGaps || problems.length > 0 || isUnmatched,
    isUnmatched,
  };
}

/** Puts each resolved value in its row. Returns a message for each one that does not resolve. */
async function addValues(
  rows: Map<string, Row>,
  session: Session,
  local: EnvFile,
): Promise<string[]> {
  const overrides = applyOverrides(session, local);
  const problems: string[] = [];
  for (const [name, row] of rows) {
    const value = await session.outcome(overrides.get(name) ?? session.require(name));
    if ("reason" in value) {
      problems.push(`${name}: ${value.reason}`);
      continue;
    }
    const Value = textOf(value);
    rows.set(name, { ...row, Value, ...(Value === undefined && { Note: "binary" }) });
  }
  return problems;
}

interface Row {
  readonly Name: string;
  readonly Setting: boolean;
  readonly Value: string | undefined;
  readonly Origin: string;
  readonly Note: string | undefined;
  readonly Hides?: readonly string[] | undefined;
  readonly Expires?: string | undefined;
}

function rowOf(variable: Variable, { unreadable }: Session): Row {
  const { name, value, rivals, covered, secret } = variable;
  const hidden = covered.filter((each) => !rivals.includes(each));
  const notes = [
    secret.isRotated === true && "rotated",
    unreadable.has(secret.name) && "unreadable",
    rivals.length > 0 && `collides with ${rivals.map(formatOrigin).join(", ")}`,
    isGuardedInEnvironment(name) && "guarded",
  ];
  const Setting = isSetting(variable);
  return {
    Name: name,
    Setting,
    Value: Setting && typeof value === "string" ? value : undefined,
    Origin: formatOrigin(variable),
    Note: notes.filter(Boolean).join("; ") || undefined,
    Hides: hidden.length > 0 ? hidden.map(formatOrigin) : undefined,
    Expires: secret.details?.expiry,
  };
}

export function shortened(value: string): string {
  return value.replace(/^(.{47}).{2,}$/su, "$1…");
}

/** Columns that a terminal, `grep` and `awk` can read. */
export function aligned(rows: readonly (readonly string[])[]): string {
  const cells = rows.map((row) => row.map(oneLine));
  const widths = (cells[0] ?? []).map((_, at) =>
    Math.min(48, Math.max(...cells.map((row) => row[at]?.length ?? 0))),
  );
  const lines = cells.map((row) => row.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join("  "));
  return lines.map((line) => line.trimEnd()).join("\n");
}
