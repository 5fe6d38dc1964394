// `--like`, for `setup` and `env create`: shows the plan of a copy, asks, and carries it out.
import type { Command } from "commander";
import { folderOfReaders } from "../../base/share-holders.ts";
import { oneLine } from "../../base/terminal.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { applyCopy } from "../../features/environments/shared/apply-copy.ts";
import type { CopyFolders } from "../../features/environments/shared/copy-folders.ts";
import {
  describeOmission,
  describeStep,
  type CopyStep,
} from "../../features/environments/shared/copy-steps.ts";
import {
  describeCopy,
  planCopy,
  type CopyPlan,
  type DefinitionExtender,
} from "../../features/environments/shared/plan-copy.ts";
import { type PossibleShare, type Share } from "../../features/environments/shared/shares.ts";
import { checkChanges } from "../changes/check.ts";
import { consentTo } from "../changes/effect.ts";
import { CommandFailure } from "../core/errors.ts";
import type { PlanOptions } from "../core/input.ts";
import { printEachWarning, type Output } from "../core/output.ts";
import { describeProtection } from "../../features/environments/shared/effect-findings.ts";
import { sharesToOffer } from "../../features/environments/shared/effect.ts";

interface CopyOptions extends PlanOptions {
  /** With --no-protect, no copy is protected. */
  readonly protect?: boolean | undefined;
  readonly extend?: DefinitionExtender;
}

export interface CopyOutput extends Output, Pick<CopyPlan, "definitions"> {
  readonly text: string;
  /** The new environments need these shares, which the plan does not have. */
  readonly unshared: readonly Share[];
}

const neverCopied = "Not copied: values, service tokens and webhooks.";

export async function copyLike(
  client: HoldfastClient,
  folders: CopyFolders,
  { dryRun, yes, protect, extend }: CopyOptions,
  self: Command,
): Promise<CopyOutput> {
  const whole = await planCopy(client, folders, extend);
  if (typeof whole === "string") {
    const hint = "Check both names, or ask an administrator to run this command.";
    throw new CommandFailure("command_failed", `Nothing was changed. ${whole}`, hint);
  }
  const steps = whole.steps.filter(({ kind }) => kind !== "protection" || protect !== false);
  const plan = { ...whole, steps };
  const { changes, definitions } = plan;
  const checked = await checkChanges(client, changes, { protect });
  const planned = describeCopy(plan);
  const { writer } = await consentTo(
    client,
    {
      ...checked,
      changed: changes,
      isCreation: true,
      lines: [
        ...listUnder("Would copy", folders, planned),
        ...plan.omissions.map(describeOmission),
        neverCopied,
      ],
      mustConfirm: planned.length > 0 && !dryRun && !yes,
      shares: steps.flatMap(toPlannedShare),
    },
    self,
  );
  if (!dryRun && changes.length > 0) await writer.apply(changes);
  const result = dryRun ? { ...plan, made: steps, warnings: [] } : await applyCopy(client, plan);
  printEachWarning(result.warnings, self);

  const { made, omissions } = result;
  const copied = describeCopy({ definitions, steps: made });
  const lines = [
    ...listUnder(dryRun ? "Would copy" : "Copied", folders, copied),
    ...(checked.protects ?? []).map(describeProtection),
    ...omissions.map(describeOmission),
    neverCopied,
  ];
  const Like = {
    Original: folders.original,
    Defined: [...definitions.keys()],
    Copied: made.map(describeStep),
    NotCopied: omissions.map(({ subject, reason, command, needsAdministrator }) => ({
      Subject: subject,
      Reason: reason,
      Command: command,
      NeedsAdministrator: needsAdministrator,
    })),
  };
  return {
    json: { Like, DryRun: dryRun === true },
    text: lines.join("\n"),
    isFailure: omissions.some(({ needsAdministrator }) => needsAdministrator),
    definitions,
    unshared: sharesToOffer(checked.effect ?? { environments: [] }).filter(
      ({ source }) => !made.flatMap(toPlannedShare).some((each) => each.source === source),
    ),
  };
}

function listUnder(
  verb: string,
  { original, copy }: CopyFolders,
  items: readonly string[],
): string[] {
  if (items.length === 0) return [`Nothing to copy from ${original} to ${copy}.`];
  return [`${verb} from ${original} to ${copy}:`, ...items.map((each) => `  ${oneLine(each)}`)];
}

/** Returns the step's share, so that the effect does not report its readers as locked out. */
function toPlannedShare(step: CopyStep): readonly PossibleShare[] {
  if (step.kind !== "grant" || step.request.level !== "read") return [];
  const folder = folderOfReaders(step.request.holder);
  if (folder === undefined) return [];
  return [{ folder, source: step.prefix, target: step.request.prefix, warnings: [] }];
}
