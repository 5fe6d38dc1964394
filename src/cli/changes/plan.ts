// What `apply`, `copy`, `restore` and `secret rollback` share: show a plan, confirm it, apply it.
import type { Command } from "commander";
import { oneLine } from "../../base/terminal.ts";
import type { HoldfastClient } from "../../client/client.ts";
import type { Hazard } from "../../contract/hazards.ts";
import { splitIntoBatches, type Change } from "../core/batches.ts";
import { UsageError } from "../core/errors.ts";
import type { ProposeOptions } from "../core/input.ts";
import { applyOrPropose } from "./propose.ts";
import { isoDate, showProgress, type Output } from "../core/output.ts";
import { withShares } from "../../features/environments/shared/shares.ts";
import { consentTo, effectJson } from "./effect.ts";
import { checkChanges, type Checked } from "./check.ts";

export interface ApplyPlanOptions extends ProposeOptions {
  readonly atomic?: true;
  /** No source with this prefix is offered for sharing. */
  readonly unshareable?: string | undefined;
  /** A plan that goes back names this time first. */
  readonly at?: number | undefined;
}

/** One line of a plan. Only `change` may hold a value. */
export interface PlanItem {
  readonly name: string;
  /** `keep` leaves a secret alone on purpose. `cannot` makes the exit code 1. */
  readonly action: "create" | "update" | "put" | "delete" | "restore" | "keep" | "cannot";
  readonly detail: string;
  readonly change?: Change;
  readonly warning?: string | undefined;
  readonly hazard?: Hazard | undefined;
}

/** Like `applyPlan`, for a command that has --propose. */
export function applyOrProposePlan(
  client: HoldfastClient,
  items: readonly PlanItem[],
  options: ApplyPlanOptions,
  self: Command,
): Promise<Output> {
  const plan = {
    changes: items.flatMap(({ change }) => change ?? []),
    hazards: items.flatMap(({ hazard }) => hazard ?? []),
    lines: describeItems(items, options),
    json: { DryRun: options.dryRun === true },
  };
  const apply = () => applyPlan(client, items, options, self);
  const isFailure = items.some(({ action }) => action === "cannot");
  return applyOrPropose(client, plan, { ...options, apply }, self).then((it) => ({
    ...it,
    isFailure,
  }));
}

function describeItems(items: readonly PlanItem[], { at }: ApplyPlanOptions): readonly string[] {
  const heading = at === undefined || items.length === 0 ? [] : [`Back to ${isoDate(at)}:`];
  return [...heading, ...planLines(items)];
}

/** Warnings and errors of authorization come before the prompt, and before any change. */
export async function applyPlan(
  client: HoldfastClient,
  items: readonly PlanItem[],
  options: ApplyPlanOptions,
  self: Command,
): Promise<Output> {
  const changes = items.flatMap(({ change }) => change ?? []);
  const { length: batches } = splitIntoBatches(changes);
  if (batches > 1 && options.atomic === true) {
    throw new UsageError(
      `Nothing was changed: the changes need ${batches} batches, and --atomic allows one`,
    );
  }
  const checked = await check(client, changes);
  const isDryRun = options.dryRun === true;
  const prompts = !isDryRun && options.yes !== true && batches > 0;
  const warnings = [...(checked.warnings ?? []), ...items.map(({ warning }) => warning)];
  const { shares, lines, writer } = await consentTo(
    client,
    {
      ...checked,
      warnings,
      hazards: items.flatMap(({ hazard }) => hazard ?? []),
      changed: changes,
      lines: describeItems(items, options),
      summary: summary("Would change", changes, batches),
      mustConfirm: prompts,
      unshareable: options.unshareable,
    },
    self,
  );
  using progress = showProgress("Applying", changes.length);
  const onProgress = (done: number): void => {
    progress.update(done);
  };
  const results = isDryRun
    ? []
    : await withShares(client, shares, () => writer.apply(changes, onProgress));
  const versions = new Map(results.map(({ name, versionId }) => [name, versionId]));
  const Plan = items.map(({ name, action, detail, change, warning }) => ({
    Name: name,
    Action: action,
    Detail: detail,
    Warning: warning,
    VersionId: change && versions.get(name),
  }));
  const outcome = summary(isDryRun ? "Would change" : "Changed", changes, batches);
  return {
    json: { Plan, Batches: batches, DryRun: isDryRun, ...effectJson(checked.effect) },
    text: [...lines, outcome].join("\n"),
    rows: planRows(items),
    isFailure: items.some(({ action }) => action === "cannot"),
  };
}

async function check(client: HoldfastClient, changes: readonly Change[]): Promise<Checked> {
  using progress = showProgress("Checking", changes.length);
  const onProgress = (done: number): void => {
    progress.update(done);
  };
  return await checkChanges(client, changes, { onProgress });
}

export type PlanLine = Record<"action" | "name" | "detail", string>;

/** Returns the rows of the format `text`. */
export function planRows(items: readonly PlanLine[]): string[][] {
  return items.map(({ action, name, detail }) => [action, name, detail]);
}

export function planLines(items: readonly PlanLine[]): readonly string[] {
  const width = items.reduce((widest, { name }) => Math.max(widest, Math.min(name.length, 60)), 0);
  return items.map(({ action, name, detail }) =>
    oneLine(`${action.padEnd(7)}  ${name.padEnd(width)}  ${detail}`).trimEnd(),
  );
}

function summary(verb: string, { length }: readonly Change[], batches: number): string {
  if (length === 0) return "Nothing to change.";
  const how = batches === 1 ? "one atomic batch" : `${batches} batches, each atomic`;
  return `${verb} ${length} ${length === 1 ? "secret" : "secrets"} in ${how}.`;
}
