// Sends a plan's changes for review instead of applying them, and offers that after a denial.
import type { Command } from "commander";
import { oneLine, printErr } from "../../base/terminal.ts";
import { commandLine } from "../../contract/commands/remedy.ts";
import type { Hazard } from "../../contract/hazards.ts";
import { emptyDefinition } from "../../features/environments/shared/read-definitions.ts";
import { toProposal } from "../../features/proposals/shared/to-proposal.ts";
import { plainTag } from "../../contract/sensitive.ts";
import type { BatchEffect, CreateProposalResponse } from "../../generated/public-contract.ts";
import { splitIntoBatches, type Change } from "../core/batches.ts";
import { CommandFailure, firstRemedies, isCallError } from "../core/errors.ts";
import { consentOfFlags } from "../core/hazards.ts";
import { maxReasonLength } from "../core/command.ts";
import { promptForLine, mayPrompt, type ProposeOptions } from "../core/input.ts";
import type { Output } from "../core/output.ts";
import { labelOf, type Environment } from "../run/project.ts";
import { listsAround, type Place } from "./plain-lists.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { consentTo, effectJson } from "./effect.ts";

interface Planned {
  readonly changes: readonly Change[];
  /** The effect that the dry run of the proposal returned. */
  readonly effect: BatchEffect | undefined;
  readonly lines: readonly string[];
  readonly json: object;
  readonly hazards?: readonly Hazard[];
}

interface Target extends Place {
  readonly client: HoldfastClient;
  readonly environment: Environment;
}

/**
 * Runs `apply`, unless the caller asks for a proposal, or accepts the offer of one after the server
 * has rejected the changes. It serves the commands whose changes need no second plan.
 */
export async function applyOrPropose(
  client: Target["client"],
  plan: Omit<Planned, "effect">,
  { apply, ...options }: ProposeOptions & { readonly apply: () => Promise<Output> },
  self: Command,
): Promise<Output> {
  const { folder: home, changes } = toProposal(plan.changes);
  if (changes.length === 0) return apply();
  const environment = { name: home, folders: [home] };
  const target = { client, home, environment, definition: emptyDefinition, folders: [] };
  let offer = {};
  try {
    if (!options.propose) return await apply();
  } catch (error) {
    offer = await offerProposal(error, target, changes, self);
  }
  const { effect } = await sendProposal(target, changes, { dryRun: true, withEffect: true });
  return propose(target, { ...plan, changes, effect }, { ...options, ...offer }, self);
}

export async function propose(
  session: Target,
  plan: Planned,
  options: ProposeOptions,
  self: Command,
): Promise<Output> {
  const { dryRun = false, yes = false, reason } = options;
  const label = labelOf(session.environment);
  const json = { ...plan.json, ...effectJson(plan.effect) };
  const summary = `Would propose this for ${label}.`;
  const mustConfirm = !dryRun && !yes;
  const { lines } = await consentTo(
    session.client,
    { ...plan, changed: session.home, summary, mustConfirm, shares: [], isProposal: true },
    self,
  );
  if (dryRun) return { json, text: [...lines, summary].join("\n") };
  const { proposal } = await sendProposal(session, plan.changes, { reason });
  const { proposalId = "", link } = proposal ?? {};
  const text = [
    ...lines,
    `Proposed for ${label}. Nothing has changed yet: another person must approve it.`,
    ...(link === undefined ? [] : [`  ${link}`]),
    `  ${commandLine("proposal approve", proposalId)}`,
  ].join("\n");
  return {
    json: { ...json, ProposalId: proposalId, Link: link },
    text,
    rows: [[proposalId, link ?? ""]],
  };
}

export async function sendProposal(
  session: Target,
  changes: readonly Change[],
  request: Pick<ProposeOptions, "dryRun" | "reason"> & { readonly withEffect?: true },
): Promise<CreateProposalResponse> {
  requireProposable(changes);
  const plainEnvironments = (await listsAround(session)).map((folders) => ({ folders }));
  return session.client
    .createProposal({ ...request, folder: session.home, changes, plainEnvironments })
    .catch(rethrowExplained);
}

function requireProposable(changes: readonly Change[]): void {
  if (splitIntoBatches(changes).length > 1) {
    const message = "Nothing was proposed: the changes do not fit into one batch";
    throw new CommandFailure("proposal_too_large", message, "Propose them in several parts.");
  }
  const renamed = changes.find(
    ({ action, description, kmsKeyId, tags = [] }) =>
      description !== undefined ||
      tags.some(({ key }) => key !== plainTag) ||
      (action !== "create" && kmsKeyId !== undefined),
  );
  if (renamed === undefined) return;
  throw new CommandFailure(
    "invalid_change",
    `Nothing was proposed: a proposal cannot carry a variable's key, tags or description to ${renamed.name}`,
    "Ask someone who may write the environment to rename it.",
  );
}

/** Replaces the errors whose usual advice does not apply to a proposal. */
export function rethrowExplained(error: unknown): never {
  if (isCallError(error) && error.code === "environments_broken") {
    throw new CommandFailure(error.code, error.message, "Correct that first.");
  }
  throw error;
}

/** Rethrows `error`, unless it is a rejection after which a person can be offered a proposal. */
export async function requireOffer(
  error: unknown,
  session: Target,
  changes: readonly Change[],
  self: Command,
): Promise<void> {
  const hasFlag = self.options.some(({ long }) => long === "--propose");
  if (!(isCallError(error) || error instanceof CommandFailure) || !hasFlag) throw error;
  if (error.code !== "access_denied" && error.code !== "review_required") throw error;
  const { force, overrideProtection } = consentOfFlags(self);
  // Someone who asks for an emergency change must not get a proposal instead.
  if (error.code === "review_required" && overrideProtection) throw error;
  if (force || !(await couldPropose(session, changes))) throw error;
  if (error.code === "access_denied") {
    firstRemedies.set(error, "To have the change reviewed, add --propose --reason TEXT.");
  }
  if (!mayPrompt(self)) throw error;
}

/** Returns the options with which to propose the denied changes instead, or rethrows `error`. */
export async function offerProposal(
  error: unknown,
  session: Target,
  changes: readonly Change[],
  self: Command,
): Promise<{ readonly propose: true; readonly reason: string }> {
  await requireOffer(error, session, changes, self);
  const label = oneLine(labelOf(session.environment));
  const alone = (error as CommandFailure).code === "review_required" ? " alone" : "";
  printErr(
    `You may not make this change in ${label}${alone}, but you can propose it for review.\n`,
  );
  for (;;) {
    const reason = await promptForLine("Reason for the reviewer (leave empty to cancel): ");
    if (reason === "") throw error;
    if (reason.length <= maxReasonLength) return { propose: true, reason };
    printErr(`A reason has at most ${maxReasonLength} characters.\n`);
  }
}

async function couldPropose(session: Target, changes: readonly Change[]): Promise<boolean> {
  try {
    // Checks first, because a denied call is audited and could raise an alarm.
    const checks = [{ action: "secretsmanager:DescribeSecret", resource: changes[0]?.name ?? "" }];
    if ((await session.client.checkPermissions({ checks })).allowed[0] !== true) return false;
    await sendProposal(session, changes, { dryRun: true });
    return true;
  } catch (error) {
    if (isCallError(error) || error instanceof CommandFailure) return false;
    throw error;
  }
}
