// What `apply`, `copy`, `restore` and `secret rollback` share: show a plan, confirm it, apply it.
import type { Command } from "commander";
import { oneLine } from "../../base/terminal.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { applyChanges, splitIntoBatches, type Change } from "../core/batches.ts";
import { UsageError } from "../core/errors.ts";
import type { PlanOptions } from "../core/input.ts";
import { showProgress, type Output } from "../core/output.ts";
import { withShares } from "../../features/environments/shared/shares.ts";
import { ignoreErrorCodes } from "../../features/environments/shared/read-definitions.ts";
import { breakIn, consentTo, effectJson, effectOf } from "./effect.ts";

export interface ApplyPlanOptions extends PlanOptions {
  readonly atomic?: true;
  readonly skipsEffect?: boolean;
}

/** One line of a plan. Only `change` may hold a value. */
export interface PlanItem {
  readonly name: string;
  /** `keep` leaves a secret alone on purpose. `cannot` makes the exit code 1. */
  readonly action: "create" | "update" | "put" | "delete" | "restore" | "keep" | "cannot";
  readonly detail: string;
  readonly change?: Change;
  readonly warning?: string | undefined;
}

/** Warnings and errors of authorization come before the prompt, and before any change. */
export async function applyPlan(
  client: HoldfastClient,
  items: readonly PlanItem[],
  options: ApplyPlanOptions,
  self: Command,
): Promise<Output> {
  const changes = items.flatMap(({ change }) => change ?? []);
  const { batches, effect, broken } = await check(client, changes, options);
  const isDryRun = options.dryRun === true;
  const prompts = !isDryRun && options.yes !== true && batches > 0;
  const warnings = [broken, ...items.map(({ warning }) => warning)];
  const { shares, lines } = await consentTo(
    client,
    {
      effect,
      warnings,
      changed: changes,
      lines: planLines(items),
      summary: summary("Would change", changes, batches),
      mustConfirm: prompts,
    },
    self,
  );
  using progress = showProgress("Applying", changes.length);
  const onProgress = (done: number): void => {
    progress.update(done);
  };
  const results = isDryRun
    ? []
    : await withShares(client, shares, () => applyChanges(client, changes, { onProgress }));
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
    json: { Plan, Batches: batches, DryRun: isDryRun, ...effectJson(effect) },
    text: [...lines, outcome].join("\n"),
    isFailure: items.some(({ action }) => action === "cannot"),
  };
}

async function check(
  client: HoldfastClient,
  changes: readonly Change[],
  { atomic, skipsEffect }: ApplyPlanOptions,
) {
  const { length } = splitIntoBatches(changes);
  if (length > 1 && atomic === true) {
    throw new UsageError(
      `Nothing was changed: the changes need ${length} batches, and --atomic allows one`,
    );
  }
  // The server checks environments last, and only one batch shows it the final state.
  const environments = length === 1 ? { lists: [] } : undefined;
  using progress = showProgress("Checking", changes.length);
  const onProgress = (done: number): void => {
    progress.update(done);
  };
  const effect = skipsEffect ? undefined : await effectOf(client, changes);
  const checking = breakIn(client, changes, effect, { check: environments, onProgress });
  return {
    batches: length,
    effect,
    broken: await ignoreErrorCodes(["index_rebuilding"], checking),
  };
}

export function planLines(
  items: readonly Record<"action" | "name" | "detail", string>[],
): readonly string[] {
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
