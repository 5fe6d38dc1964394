// Shows the effect of a command's changes, offers shares, and asks for consent.
import { adviseOnReview } from "../../contract/errors/required-review.ts";
import { CommandFailure } from "../core/errors.ts";
import type { Command } from "commander";
import { oneLine, printErr } from "../../base/terminal.ts";
import type { HoldfastClient } from "../../client/client.ts";
import type { GuardedMethod, GuardedRequest } from "../../contract/api-client.ts";
import { findQuestion } from "../../contract/consent.ts";
import type { Hazard } from "../../contract/hazards.ts";
import { findHazards } from "../../features/environments/shared/effect-hazards.ts";
import {
  effectLines,
  effectRows,
  sharesToOffer,
  type EffectContext,
} from "../../features/environments/shared/effect.ts";
import { describeProtection } from "../../features/environments/shared/effect-findings.ts";
import { toEquivalentBatch } from "../../features/environments/shared/guarded-writes.ts";
import { describeLeftovers } from "../../features/environments/shared/leftovers.ts";
import {
  withShares,
  type PossibleShare,
  type Share,
} from "../../features/environments/shared/shares.ts";
import type { BatchEffect } from "../../generated/public-contract.ts";
import type { Change } from "../core/batches.ts";
import { isCallError } from "../core/errors.ts";
import { consentOfFlags, passHazards } from "../core/hazards.ts";
import { confirm, mayPrompt, type PlanOptions } from "../core/input.ts";
import { isStructured, printEachWarning, reply } from "../core/output.ts";
import { checkChanges, type Checked } from "./check.ts";
import { offerShares } from "./sharing.ts";
import { Writer, type Reply } from "./writer.ts";

export function effectJson(effect: BatchEffect | undefined): object {
  return effect ? { Effect: reply("BatchEffect", effect).json } : {};
}

interface Presentation extends Checked, Pick<EffectContext, "reviewed"> {
  /** The folder or the changes that `lines` describes. Plain changes there get no second line. */
  readonly changed: string | readonly Change[];
  readonly lines?: readonly string[];
  /** The last line before a prompt. */
  readonly summary?: string;
  /** The command has found these itself, besides those of the effect. */
  readonly hazards?: readonly Hazard[];
  /** Whether to ask about the plan even if it has no hazard, and also without a terminal. */
  readonly mustConfirm?: boolean;
  /** The shares that are decided already. If it is present, none is offered. */
  readonly shares?: readonly PossibleShare[] | undefined;
  /** No source with this prefix is offered for sharing. */
  readonly unshareable?: string | undefined;
  /** A proposal changes nothing yet, so it is its approver who accepts the hazards. */
  readonly isProposal?: true;
  /** The changes make new environments, so the access that their folders have is shown. */
  readonly isCreation?: boolean;
}

interface Consent {
  /** The shares to make before the change. */
  readonly shares: readonly PossibleShare[];
  /** The plan and its effect, unless a prompt has shown them. */
  readonly lines: readonly string[];
  readonly writer: Writer;
}

/** Throws `HazardError` if nobody can accept a hazard, and `UsageError` if a person declines. */
export async function consentTo(
  client: HoldfastClient,
  plan: Presentation,
  self: Command,
): Promise<Consent> {
  const { effect = { environments: [] }, warnings = [], hazards: own = [] } = plan;
  requireEmergency(effect, self);
  const { lines, remarks } = describePlan(effect, plan);
  const show = (): void => {
    for (const line of lines.concat(plan.summary ?? [])) printErr(`${line}\n`);
  };
  const hazardsWith = (shares?: readonly Share[]) => findHazards(effect, shares, own);
  const toAccept = (shares?: readonly Share[]) => (plan.isProposal ? [] : hazardsWith(shares));
  const questionWith = (shares?: readonly Share[]) =>
    findQuestion(toAccept(shares), consentOfFlags(self));

  // A refusal stands alone, except that a dry run is there to show the plan.
  if (!mayPrompt(self) && questionWith(plan.shares)) {
    if (self.opts<PlanOptions>().dryRun && !isStructured(self)) show();
    await passHazards(toAccept(plan.shares), self);
  }
  const offered = listOffers(effect, plan);
  const isShown =
    plan.mustConfirm === true ||
    questionWith(plan.shares) !== undefined ||
    (mayPrompt(self) && offered.length > 0);
  if (isShown) show();
  const notes = describeLeftovers(plan.isCreation ? effect : undefined);
  printEachWarning([...warnings, ...notes, ...remarks], self);

  const shares = plan.shares ?? (await offerShares(client, offered, self));
  const question = questionWith(shares);
  const isAsked = ({ message }: Hazard) => question?.hazards.some((it) => it.message === message);
  const passed = hazardsWith(shares).filter((each) => !isAsked(each));
  printEachWarning([...new Set(passed.map(({ message }) => message))], self);
  const consent = await passHazards(toAccept(shares), self);
  if (plan.mustConfirm && !question) await confirm({}, "yes");
  const writer = new Writer(client, self, consent, plan.batchOptions);
  return { shares, lines: isShown ? [] : lines, writer };
}

function listOffers(effect: BatchEffect, { shares, unshareable }: Presentation): readonly Share[] {
  if (shares) return [];
  const needed = sharesToOffer(effect);
  return unshareable ? needed.filter(({ source }) => !source.startsWith(unshareable)) : needed;
}

/** Throws what the server would, but before any question, and in a dry run too. */
function requireEmergency({ requiredReview, mayOverrideReview }: BatchEffect, self: Command): void {
  if (requiredReview === undefined || (mayOverrideReview && consentOfFlags(self).reason)) return;
  const message = `${requiredReview} Nothing was changed`;
  throw new CommandFailure("review_required", message, adviseOnReview(mayOverrideReview));
}

/** In the result, `lines` has the command's own plan and then the changes that it does not list. */
function describePlan(effect: BatchEffect, plan: Presentation) {
  const { changed, reviewed, shares = [], lines = [], protects = [] } = plan;
  const homes = effect.environments.flatMap(({ folders }) => folders.slice(-1));
  const own =
    typeof changed === "string"
      ? [changed]
      : homes.filter((home) => changed.some(({ name }) => name.startsWith(home)));
  const rows = effectRows(effect, { own, reviewed, shares });
  const { change = [], warning = [] } = Object.groupBy(rows, ({ kind }) => kind);
  return {
    lines: [...lines, ...protects.map(describeProtection), ...effectLines(change).map(oneLine)],
    remarks: warning.map(({ label, text }) => `In ${label}: ${text}.`),
  };
}

/** Makes a single write, for a command that has no plan to show. */
export async function writeSecret<Method extends GuardedMethod>(
  client: HoldfastClient,
  method: Method,
  request: GuardedRequest<Method>,
  self: Command,
): Promise<Reply<Method>> {
  const changes = toEquivalentBatch(method, request);
  // If the dry run fails, the write is still sent, so that the user gets the write's own error.
  const checked = await checkChanges(client, changes).catch((error: unknown) => {
    if (!isCallError(error)) throw error;
    return { effect: undefined };
  });
  const { shares, lines, writer } = await consentTo(client, { ...checked, changed: changes }, self);
  if (mayPrompt(self)) for (const line of lines) printErr(`${line}\n`);
  return withShares(client, shares, () => writer.send(method, request));
}
