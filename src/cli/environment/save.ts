// What `set`, `unset`, `edit`, `import` and `promote` share: plan the changes, show them, and apply
// them as one batch.
import { findNameHazards } from "../../features/environments/shared/pasted-names.ts";
import { passHazards } from "../core/hazards.ts";
import type { Command } from "commander";
import { secretNameIn } from "../../base/arn.ts";
import { oneLine, printErr } from "../../base/terminal.ts";
import { batchLimits } from "../../contract/batch-limits.ts";
import {
  planVariableChanges,
  type Plan,
  type PlanChoices,
  type Step,
  type Wanted,
} from "../../features/environments/shared/changes.ts";
import { planImplicitDefinition } from "../../features/environments/shared/implicit-definition.ts";
import {
  emptyDefinition,
  type Change,
} from "../../features/environments/shared/read-definitions.ts";
import { referencesIn } from "../../features/environments/shared/links.ts";
import { refuseDeclaration, withDefinition } from "../../features/environments/shared/outside.ts";
import {
  isSetting as holdsSetting,
  formatOrigin,
} from "../../features/environments/shared/variables.ts";
import { absoluteId } from "../../contract/references.ts";
import { planLines, planRows } from "../changes/plan.ts";
import { splitIntoBatches } from "../core/batches.ts";
import { CommandFailure, isCallError } from "../core/errors.ts";
import { printWarning, printEachWarning, type Output } from "../core/output.ts";
import { projectOverrides } from "../run/env-files.ts";
import { takesPersonalOverrides } from "../run/personal-overrides.ts";
import { attempt } from "../core/attempt.ts";
import { labelOf } from "../run/project.ts";
import { listsAround } from "../changes/plain-lists.ts";
import { offerProposal, propose, sendProposal } from "../changes/propose.ts";
import type { EnvironmentOptions, Session } from "./session.ts";
import { commandLine, quotedCommand } from "../../contract/commands/remedy.ts";
import type { BatchEffect } from "../../generated/public-contract.ts";
import { consentTo, effectJson } from "../changes/effect.ts";
import { checkChanges, type Checked } from "../changes/check.ts";
import { findUnknownFolder } from "./unknown-folder.ts";
import type { Hazard } from "../../contract/hazards.ts";
import { withShares } from "../../features/environments/shared/shares.ts";
import { unusedSources } from "./side-effects.ts";

export type Wishes = ReadonlyMap<string, Wanted>;

interface Choices extends Pick<EnvironmentOptions, "propose">, Pick<PlanChoices, "rejectsBroken"> {
  readonly kmsKey?: string | undefined;
  /** Whether the caller has just typed this reference in the variable's value. By default, no. */
  readonly isTyped?: (secretId: string, name: string) => boolean;
}

export interface SavablePlan extends Plan {
  readonly wanted: Wishes;
  /** Plans it again with a writer's marks, which the caller may be unable to set directly. */
  readonly asProposal: () => Promise<Plan>;
  /** Lists the variables that would not resolve, as far as the values at hand show that. */
  readonly findBroken: () => Promise<readonly Step[]>;
}

export async function planFor(
  session: Session,
  wanted: Wishes,
  choices: Choices,
): Promise<SavablePlan> {
  const asProposal = (): Promise<Plan> => planned(session, wanted, { ...choices, propose: true });
  const findBroken = async (): Promise<readonly Step[]> => {
    const { steps } = await planned(session, wanted, { ...choices, rejectsBroken: true });
    return steps.filter(({ action }) => action === "cannot");
  };
  return { ...(await planned(session, wanted, choices)), wanted, asProposal, findBroken };
}

const detailActions = ["TagResource", "UntagResource", "UpdateSecret"];

async function planned(
  session: Session,
  wanted: Wishes,
  { rejectsBroken, propose: isProposed, kmsKey: kmsKeyId, isTyped = () => false }: Choices,
): Promise<Plan> {
  await session.read(neededFor(session, wanted));
  const resource =
    session.home + ([...wanted.keys()].find((name) => /^\w{1,99}$/.test(name)) ?? "A");
  const checks = detailActions.map((action) => ({ action: `secretsmanager:${action}`, resource }));
  const allowed = isProposed ? [] : (await session.client.checkPermissions({ checks })).allowed;
  const [mayTag = false, mayUntag = false, mayDescribe = false] = allowed;
  const implicit = isProposed ? undefined : await implicitDefinitionOf(session, wanted);
  const folders = session.folders.map((folder) =>
    implicit ? { ...folder, definition: emptyDefinition } : folder,
  );
  const plan = planVariableChanges(folders, wanted, {
    marksSettings: isProposed ?? mayTag,
    editsDetails: mayTag && mayUntag && mayDescribe,
    kmsKeyId,
    rejectsBroken,
  });
  const home = folders.at(-1);
  if (home?.definition === undefined) return plan;
  const typed = new Map<string, readonly string[]>();
  for (const [name, { value }] of wanted) {
    const own = idsIn(value).filter((id) => isTyped(id, name));
    typed.set(name, await outsideNames(session, own));
  }
  return withDefinition(plan, home, implicit, typed);
}

async function implicitDefinitionOf(session: Session, wanted: Wishes): Promise<Change | undefined> {
  const [home, ...others] = session.folders;
  const writes = [...wanted.values()].some(({ value }) => value !== undefined);
  // The last folder of a list is only a part of what its programs get.
  if (home === undefined || others.length > 0 || home.definition || !writes) return undefined;
  return planImplicitDefinition(session.client, home, (await session.client.status()).region);
}

/** The variables to compare. If the server cannot check a removal, all that could refer to it. */
function neededFor(session: Session, wanted: Wishes): Iterable<string> {
  const written = [...wanted.keys()].filter((name) => wanted.get(name)?.value !== undefined);
  const isChecked =
    wanted.size <= batchLimits.changes &&
    (session.definition !== undefined || session.partial.size === 0);
  if (written.length < wanted.size && !isChecked) return session.variables.keys();
  return written.filter((name) => !session.inherits(name));
}

/** The secrets that the value refers to, as they are written. */
export function idsIn(value: Wanted["value"]): string[] {
  return typeof value === "string" ? referencesIn(value).map(({ secretId }) => secretId) : [];
}

/** The names of those secrets that lie outside the environment's folders. */
async function outsideNames(session: Session, ids: readonly string[]): Promise<string[]> {
  const isOutside = (name: string): boolean =>
    !session.folders.some(({ prefix }) => name.startsWith(prefix));
  const names = new Set<string>();
  for (const id of new Set(ids.map((each) => absoluteId(each, session.home)))) {
    if (isOutside(id)) names.add(await lookUpName(session, id));
  }
  return [...names].filter(isOutside);
}

/** Returns the name of the secret that an ID means, or else the name that the ID seems to have. */
async function lookUpName({ client }: Session, secretId: string): Promise<string> {
  const described = await client.describeSecret({ secretId }).catch((error: unknown) => {
    if (!isCallError(error)) throw error;
  });
  return described?.name ?? secretNameIn(secretId);
}

/** Leaves out the variables that cannot be changed, and then those that needed them. */
export async function planOfPossible(
  session: Session,
  wanted: Wishes,
  choices: Choices,
): Promise<{ readonly plan: SavablePlan; readonly skipped: readonly Step[] }> {
  const [left, skipped] = [new Map(wanted), [] as Step[]];
  for (;;) {
    const plan = await planFor(session, left, { ...choices, rejectsBroken: true });
    const dropped = plan.steps.filter((step) => step.action === "cannot" && left.delete(step.name));
    if (dropped.length === 0) return { plan, skipped };
    skipped.push(...dropped);
  }
}

export interface SaveOptions extends EnvironmentOptions {
  /** Steps of `cannot` that the plan leaves out. */
  readonly skipped?: readonly Step[];
  /** The command has found these itself. */
  readonly hazards?: readonly Hazard[];
}

/** Throws if a step is `cannot`, and before the prompt if the server would reject the batch. */
export async function save(
  session: Session,
  plan: SavablePlan,
  options: SaveOptions,
  self: Command,
): Promise<Output> {
  requirePossible(session, plan.steps);
  // A dry run is audited with its names, so this comes first.
  await passHazards(findNameHazards(plan.steps), self);
  try {
    return await submit(session, plan, options, self);
  } catch (error) {
    if (options.propose) throw error;
    if (isConflict(error) && defines(session, plan) && plan.declared?.length === 0) {
      // Another first write may have defined the folder, and the variables can go in without that.
      const variablesOnly = { ...plan, changes: plan.changes.slice(1), definition: undefined };
      return submit(session, variablesOnly, options, self);
    }
    const offer = await offerProposal(error, session, plan.changes, self);
    return submit(
      session,
      { ...plan, ...(await plan.asProposal()) },
      { ...options, ...offer },
      self,
    );
  }
}

async function submit(
  session: Session,
  plan: SavablePlan,
  options: SaveOptions,
  self: Command,
): Promise<Output> {
  const { steps, changes } = plan;
  const { skipped = [], dryRun = false, yes = false } = options;
  const rows = [...steps, ...skipped].map((step) =>
    rowOf(options.propose ? withUnreadNoted(session, step) : step),
  );
  const made = steps.filter(({ action }) => action !== "unchanged");
  const linesFor = (effect: BatchEffect | undefined): readonly string[] => {
    const shown = reachesOthers(session, effect)
      ? steps.map((step) => settingChange(session, step, plan.wanted))
      : [];
    const lines = planLines(
      rows
        .map((row, at) => ({ ...row, detail: (shown[at] ?? "") + row.detail }))
        .filter(({ action }) => action !== "unchanged"),
    );
    return defines(session, plan)
      ? [`define   ${session.home} as an environment`, ...lines]
      : lines;
  };
  const prompts = !dryRun && !yes && changes.length > 0;
  const Batches = splitIntoBatches(changes).length;
  const json = {
    Environment: session.environment.name,
    Folder: session.home,
    Plan: rows.map(({ name, action, detail }) => ({ Name: name, Action: action, Detail: detail })),
    Batches,
    DryRun: dryRun,
  };
  if (options.propose && Batches > 0) {
    const { effect } = await sendProposal(session, changes, { dryRun: true, withEffect: true });
    requireDeclarable(session, plan, effect);
    return propose(session, { changes, effect, lines: linesFor(effect), json }, options, self);
  }
  const { client } = session;
  const checked = await check(session, plan);
  const { effect } = checked;
  requireDeclarable(session, plan, effect);
  const summary = (verb: string): string => summaryOf(verb, session, made.length, steps.length);
  const { shares, lines, writer } = await consentTo(
    client,
    {
      ...checked,
      hazards: [...(await findUnknownFolder(session, self)), ...(options.hazards ?? [])],
      changed: session.home,
      lines: linesFor(effect),
      summary: summary("Would change"),
      mustConfirm: prompts,
    },
    self,
  );
  if (!dryRun) {
    await withShares(client, shares, () => writer.apply(changes));
    printEachWarning(await unusedSources(session, plan), self);
  }
  warnOfOverrides(session, made, self);
  return {
    json: { ...json, ...effectJson(effect) },
    text: [...lines, summary(dryRun ? "Would change" : "Changed")].join("\n"),
    rows: planRows(rows),
  };
}

/**
 * The server checks each batch without the others, and would take a reference to a variable of
 * another batch for a break. For the environment's own variables, the planner then decides.
 */
async function check(session: Session, plan: SavablePlan): Promise<Checked> {
  const { client, environment, folders, home } = session;
  const { changes, definition = session.definition } = plan;
  const lists = await listsAround({ definition, folders, home });
  const checked = await checkChanges(client, changes, { lists, allow: environment.project?.allow });
  if (checked.effect === undefined || splitIntoBatches(changes).length === 1) return checked;
  const problems = (await plan.findBroken()).map(({ name, notes }) => `${name}: ${notes.join()}`);
  const environments = checked.effect.environments.map((each) =>
    each.folders.at(-1) === home
      ? { ...each, problems, runProblems: [], omittedProblems: 0 }
      : each,
  );
  return { ...checked, effect: { ...checked.effect, environments } };
}

function defines(session: Session, plan: Plan): boolean {
  return session.definition === undefined && plan.definition !== undefined;
}

function requireDeclarable({ home }: Session, plan: Plan, effect: BatchEffect | undefined): void {
  const refusal = refuseDeclaration(plan, home, effect);
  if (refusal === undefined) return;
  const { problem, remedy } = refusal;
  throw new CommandFailure("variable_rejected", `Nothing was changed. ${problem}`, remedy);
}

function reachesOthers({ home }: Session, effect: BatchEffect | undefined): boolean {
  const { environments = [], hiddenEnvironments = 0 } = effect ?? {};
  return hiddenEnvironments > 0 || environments.some(({ folders }) => folders.at(-1) !== home);
}

/** The session has the old value only if the caller may read it. */
function settingChange({ variables }: Session, { name, isSetting }: Step, wanted: Wishes): string {
  const [old, value] = [variables.get(name), wanted.get(name)?.value];
  if (typeof old?.value !== "string" || typeof value !== "string") return "";
  return isSetting && holdsSetting(old) ? `${old.value} → ${value}; ` : "";
}

export function isConflict(error: unknown): boolean {
  return isCallError(error) && ["version_conflict", "secret_exists"].includes(error.code);
}

function withUnreadNoted(session: Session, step: Step): Step {
  const current = session.variables.get(step.name)?.secret.name;
  const source = current === undefined ? session.likelySourceOf(step.name) : undefined;
  const notes = [
    source && `cannot be approved if ${source}, which you cannot read, already holds it`,
    step.action === "update" &&
      session.unreadable.has(current ?? "") &&
      "replaces a value that you cannot read",
  ].filter((note) => typeof note === "string");
  return { ...step, notes: [...step.notes, ...notes] };
}

function rowOf({
  name,
  action,
  isSetting,
  notes,
}: Step): Record<"name" | "action" | "detail", string> {
  const kind = isSetting === undefined ? [] : [isSetting ? "setting" : "secret"];
  return { name, action, detail: [...kind, ...notes].join("; ") };
}

function summaryOf(verb: string, { environment }: Session, made: number, all: number): string {
  if (made === 0) return `Nothing to change in ${labelOf(environment)}.`;
  const rest = all > made ? `; ${all - made} unchanged` : "";
  return `${verb} ${made} variable${made === 1 ? "" : "s"} in ${labelOf(environment)}${rest}.`;
}

const maxListedProblems = 50;

/** Throws `CommandFailure`. */
export function requirePossible(session: Session, steps: readonly Step[]): void {
  const [first, ...others] = steps.filter(({ action }) => action === "cannot");
  if (first === undefined) return;
  for (const { name, notes } of others.splice(0, maxListedProblems)) {
    printErr(`${oneLine(`${name}: ${notes.join("; ")}`)}.\n`);
  }
  if (others.length > 0) printErr(`${others.length} more cannot be changed.\n`);
  const message = `Nothing was changed. ${first.name}: ${first.notes.join("; ")}`;
  const code = first.obstacle === "missing" ? "variable_not_found" : "variable_rejected";
  throw new CommandFailure(code, message, remedyFor(session, first));
}

function remedyFor(session: Session, { name, obstacle, source }: Step): string {
  if (obstacle === "missing") return session.adviceFor(name);
  if (source === undefined) return "Correct it, or leave it out.";
  if (obstacle === "shared") {
    return `To remove it for every environment, run ${quotedCommand("unset", name, { environment: source.prefix })}.`;
  }
  const { secret, key } = source;
  const change =
    key === undefined || key === "password"
      ? commandLine("secret rotate", secret.name)
      : commandLine("secret set", secret.name, key);
  return `Change ${formatOrigin(source)} with "${change}", or override it for yourself with ${quotedCommand("run", { set: "NAME=VALUE" })}.`;
}

export function warnOfOverrides(
  { environment, folders }: Session,
  steps: readonly Pick<Step, "name">[],
  self: Command,
): void {
  if (!takesPersonalOverrides(folders)) return;
  const [local] = attempt(() => projectOverrides(environment, { kind: "own", tokens: [] })) ?? [];
  const names = steps
    .map(({ name }) => name)
    .filter((name) => Object.hasOwn(local?.variables ?? {}, name));
  if (local === undefined || names.length === 0) return;
  printWarning(`On this machine, "${local.file}" still overrides ${names.join(", ")}.`, self);
}
