// What `set`, `unset`, `edit`, `import` and `promote` share: plan the changes, show them, and apply
// them as one batch.
import type { Command } from "commander";
import { oneLine, printErr } from "../../base/terminal.ts";
import {
  changesFor,
  type Plan,
  type Step,
  type Wanted,
} from "../../contract/environment/changes.ts";
import {
  outsideReferences,
  withOutsideChecked,
  type Presence,
} from "../../contract/environment/outside.ts";
import { originOf } from "../../contract/environment/variables.ts";
import { planLines } from "../changes/plan.ts";
import { applyChanges, splitIntoBatches } from "../core/batches.ts";
import { CommandFailure, isCallError } from "../core/errors.ts";
import { confirm, type PlanOptions } from "../core/input.ts";
import { printWarning, type Output } from "../core/output.ts";
import { projectOverrides } from "../run/env-files.ts";
import { attempt } from "../run/processes.ts";
import { labelOf } from "../run/project.ts";
import type { Session } from "./session.ts";
import { commandLine, quotedCommand } from "../../contract/commands/remedy.ts";

export type Wishes = ReadonlyMap<string, Wanted>;

/** Reads the values that it compares, and for a removal those that could refer to it. */
export async function planFor(session: Session, wanted: Wishes, kmsKeyId?: string): Promise<Plan> {
  const removes = [...wanted.values()].some(({ value }) => value === undefined);
  await session.read(removes ? undefined : wanted.keys());
  const resource =
    session.home + ([...wanted.keys()].find((name) => /^\w{1,99}$/.test(name)) ?? "A");
  const checks = [{ action: "secretsmanager:TagResource", resource }];
  const [marksSettings = false] = (await session.client.checkPermissions({ checks })).allowed;
  const plan = changesFor(session.folders, wanted, { marksSettings, kmsKeyId });
  const { client, environment } = session;
  const ids = [...wanted.values()].flatMap(({ value }) =>
    outsideReferences(value, environment.folders),
  );
  const presences = new Map<string, Presence>();
  for (const id of new Set(ids)) presences.set(id, await presenceOf(client, id));
  const steps = plan.steps.map((step) =>
    withOutsideChecked(step, wanted.get(step.name)?.value, presences),
  );
  return { ...plan, steps };
}

async function presenceOf(client: Session["client"], secretId: string): Promise<Presence> {
  try {
    const { deletedDate } = await client.describeSecret({ secretId });
    return deletedDate === undefined ? "found" : "missing";
  } catch (error) {
    if (!isCallError(error)) throw error;
    return error.code === "secret_not_found" ? "missing" : "hidden";
  }
}

/** Leaves out the variables that cannot be changed, and then those that needed them. */
export async function planOfPossible(
  session: Session,
  wanted: Wishes,
  kmsKeyId?: string,
): Promise<{ readonly plan: Plan; readonly skipped: readonly Step[] }> {
  const [left, skipped] = [new Map(wanted), [] as Step[]];
  for (;;) {
    const plan = await planFor(session, left, kmsKeyId);
    const dropped = plan.steps.filter((step) => step.action === "cannot" && left.delete(step.name));
    if (dropped.length === 0) return { plan, skipped };
    skipped.push(...dropped);
  }
}

export interface SaveOptions extends PlanOptions {
  /** Steps of `cannot` that the plan leaves out. */
  readonly skipped?: readonly Step[];
}

/** Throws if a step is `cannot`, and before the prompt if the server would reject the batch. */
export async function save(
  session: Session,
  { steps, changes }: Plan,
  options: SaveOptions,
  self: Command,
): Promise<Output> {
  const { skipped = [], dryRun = false, yes = false } = options;
  requirePossible(session, steps);
  if (session.environment.name.includes("/") && session.folders.at(-1)?.secrets.length === 0) {
    await (await import("../guesses/names.ts")).warnIfMistyped(session.client, session.home, self);
  }
  const rows = [...steps, ...skipped].map(rowOf);
  const made = steps.filter(({ action }) => action !== "unchanged");
  const lines = planLines(rows.filter(({ action }) => action !== "unchanged"));
  const prompts = !dryRun && !yes && changes.length > 0;
  const Batches = splitIntoBatches(changes).length;
  if (prompts || dryRun || Batches > 1) {
    await applyChanges(session.client, changes, { dryRun: true });
  }
  const summary = (verb: string): string => summaryOf(verb, session, made.length, steps.length);
  if (prompts) {
    printErr(`${[...lines, summary("Would change")].join("\n")}\n`);
    await confirm(options, "yes");
  }
  if (!dryRun) await applyChanges(session.client, changes);
  warnOfOverrides(session, made, self);
  const Plan = rows.map(({ name, action, detail }) => ({
    Name: name,
    Action: action,
    Detail: detail,
  }));
  return {
    json: {
      Environment: session.environment.name,
      Folder: session.home,
      Plan,
      Batches,
      DryRun: dryRun,
    },
    text: [...(prompts ? [] : lines), summary(dryRun ? "Would change" : "Changed")].join("\n"),
  };
}

export function isConflict(error: unknown): boolean {
  return isCallError(error) && ["version_conflict", "secret_exists"].includes(error.code);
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

/** Throws `CommandFailure`. */
export function requirePossible(session: Session, steps: readonly Step[]): void {
  const [first, ...others] = steps.filter(({ action }) => action === "cannot");
  if (first === undefined) return;
  for (const { name, notes } of others) printErr(`${oneLine(`${name}: ${notes.join("; ")}`)}.\n`);
  const message = `Nothing was changed. ${first.name}: ${first.notes.join("; ")}`;
  const code = first.obstacle === "missing" ? "variable_not_found" : "variable_rejected";
  throw new CommandFailure(code, message, remedyFor(session, first));
}

function remedyFor(session: Session, { name, obstacle, source }: Step): string {
  if (obstacle === "missing") return session.adviceFor(name);
  if (obstacle === "reference") return "Set what it refers to, or change it in the same command.";
  if (source === undefined) return "Correct it, or leave it out.";
  if (obstacle === "shared") {
    return `To remove it for every environment, run ${quotedCommand("unset", name, { environment: source.prefix })}.`;
  }
  const { secret, key } = source;
  const change =
    key === undefined || key === "password"
      ? commandLine("secret rotate", secret.name)
      : commandLine("secret set", secret.name, key);
  return `Change ${originOf(source)} with "${change}", or override it for yourself with ${quotedCommand("run", { set: "NAME=VALUE" })}.`;
}

function warnOfOverrides({ environment }: Session, steps: readonly Step[], self: Command): void {
  const [local] = attempt(() => projectOverrides(environment, { kind: "own", tokens: [] })) ?? [];
  const names = steps
    .map(({ name }) => name)
    .filter((name) => Object.hasOwn(local?.variables ?? {}, name));
  if (local === undefined || names.length === 0) return;
  printWarning(`On this machine, "${local.file}" still overrides ${names.join(", ")}.`, self);
}
