// `holdfast retire`: removes all that belongs to an application or an environment.
import type { Command } from "commander";
import { printErr, oneLine } from "../../base/terminal.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { findQuestion, overrideWord } from "../../contract/consent.ts";
import { folderRule } from "../../contract/environment-definition.ts";
import { folderNamed } from "../../features/environments/shared/variables.ts";
import { nameKind } from "../../features/retirement/shared/removals.ts";
import {
  describeLastRead,
  describeLeft,
  describeUndo,
  isIncomplete,
  isOwnGrant,
  listRemoved,
  listUndoCommands,
  planRetirement,
  retire,
  RetirementError,
  type Outcome,
  type PlannedItem,
  type Retirement,
  type Send,
} from "../../features/retirement/shared/retire.ts";
import { CommandFailure, firstRemedies, isCallError, UsageError } from "../core/errors.ts";
import { consentOfFlags, passHazards } from "../core/hazards.ts";
import { confirm, type PlanOptions } from "../core/input.ts";
import { isoDate, isStructured, type Output } from "../core/output.ts";
import { aligned } from "./show.ts";

const alreadyRetired =
  "This is also what a finished retirement looks like, because it ends your own grant.";

export async function retireFolder(
  client: HoldfastClient,
  typed: string,
  options: PlanOptions & { readonly purge?: true },
  self: Command,
): Promise<Output> {
  const folder = folderNamed(typed);
  if (folder === undefined) {
    throw new UsageError(`Expected a folder, such as shop or shop/staging/; ${folderRule}`);
  }
  const methods = client as unknown as Record<string, (request: object) => Promise<unknown>>;
  const send: Send = async (operation, request) =>
    await methods[operation.charAt(0).toLowerCase() + operation.slice(1)]?.(request);
  try {
    const plan = await planRetirement(send, { folder, purge: options.purge }).catch(
      async (error: unknown) => {
        if (!isCallError(error) || !error.denial) throw error;
        if (error.denial.needs === "own") firstRemedies.set(error, alreadyRetired);
        await warnOfShortName(client, typed, self);
        throw error;
      },
    );
    if (plan.items.length === 0) await warnOfShortName(client, typed, self);
    return await carryOut(send, plan, options, self);
  } catch (error) {
    if (!(error instanceof RetirementError)) throw error;
    throw new CommandFailure("command_failed", error.message, "");
  }
}

/** A short name never means an environment, because a repetition would take it for a folder. */
async function warnOfShortName(
  client: HoldfastClient,
  typed: string,
  self: Command,
): Promise<void> {
  const { warnIfMistyped } = await import("../guesses/names.ts");
  await warnIfMistyped(client, typed, self).catch((error: unknown) => {
    if (!isCallError(error)) throw error;
  });
}

async function carryOut(
  send: Send,
  plan: Retirement,
  options: PlanOptions,
  self: Command,
): Promise<Output> {
  const { folder, items, gaps } = plan;
  const lines = formatPlan(plan);
  const planned = listRemoved(plan);
  const showPlan = (): void => {
    if (!isStructured(self)) printErr(`${lines.join("\n")}\n`);
  };
  if (options.dryRun || planned.length === 0) {
    const left = items.filter((each) => !planned.includes(each));
    if (findQuestion(plan.hazards, consentOfFlags(self))) showPlan();
    await passHazards(plan.hazards, self);
    const text = items.length + gaps.length === 0 ? [`Nothing belongs to ${folder}.`] : lines;
    return {
      json: { ...toJson(plan, [], { left, gaps }), DryRun: options.dryRun === true },
      text: text.join("\n"),
      isFailure: isIncomplete(plan),
    };
  }
  showPlan();
  // A person who has typed a protected environment's name need not type the folder's too.
  const hasTyped = findQuestion(plan.hazards, consentOfFlags(self))?.word !== undefined;
  await passHazards(plan.hazards, self);
  if (!hasTyped) await confirm(options, overrideWord(folder));
  const removed: PlannedItem[] = [];
  const onRemoved = (some: readonly PlannedItem[]): void => void removed.push(...some);
  const outcome = await retire(send, plan, { onRemoved }).catch((error: unknown) => {
    if (removed.length > 0 && !isStructured(self)) {
      const again = `Only a part was removed. To finish, run ${quotedCommand("retire", folder)} again.`;
      printErr(`${[again, ...formatUndo(plan, removed)].join("\n")}\n`);
    }
    throw error;
  });
  const isFailure = outcome.left.length + outcome.gaps.length > 0;
  const summary = isFailure
    ? listUnder(
        `${folder} is not retired yet. This remains:`,
        describeLeft(outcome.left, outcome.gaps),
      )
    : [`${plan.purge ? "Purged" : "Retired"} ${folder}.`];
  return {
    json: { ...toJson(plan, removed, outcome), DryRun: false },
    text: [...summary, ...formatUndo(plan, removed)].join("\n"),
    isFailure,
  };
}

function formatPlan(plan: Retirement): readonly string[] {
  const { folder, items, environments } = plan;
  const removed = listRemoved(plan);
  const rows = [
    ...environments.map((each) => [
      "environment",
      `${each.prefix} (${each.isProtected ? "protected, " : ""}${describeLastRead(each, plan)})`,
    ]),
    ...removed.map((each) => [
      nameKind(each),
      `${each.title}${each.region ? ` in ${each.region}` : ""}${isOwnGrant(each) ? " (your own access)" : ""}`,
    ]),
  ];
  const table = aligned(rows).replaceAll(/^/gm, "  ");
  return [
    ...(removed.length === 0 ? [] : [`Retiring ${folder} removes:`, table]),
    ...listUnder(
      "This will remain:",
      describeLeft(
        items.filter((each) => !removed.includes(each)),
        plan.gaps,
      ),
    ),
  ];
}

function listUnder(heading: string, lines: readonly string[]): readonly string[] {
  return lines.length === 0 ? [] : [heading, ...lines.map((each) => `  ${oneLine(each)}`)];
}

function formatUndo(plan: Retirement, removed: readonly PlannedItem[]): readonly string[] {
  return listUnder(describeUndo(removed), listUndoCommands(plan, removed));
}

function toJson(plan: Retirement, removed: readonly PlannedItem[], { left, gaps }: Outcome) {
  const toRow = ({ kind, title, region, obstacle }: PlannedItem) => ({
    Kind: kind,
    Name: title,
    Region: region,
    Obstacle: obstacle,
  });
  return {
    Folder: plan.folder,
    Environments: plan.environments.map(({ prefix, isProtected, lastReadDate }) => ({
      Folder: prefix,
      Protected: isProtected === true,
      LastRead: lastReadDate === undefined ? undefined : isoDate(lastReadDate),
    })),
    Plan: plan.items.map(toRow),
    Removed: removed.map(toRow),
    Left: left.map(toRow),
    NotChecked: gaps,
    Undo: listUndoCommands(plan, removed),
  };
}
