// Shows the effect of a command's changes, offers shares, and asks for consent.
import type { Command } from "commander";
import { oneLine, printErr } from "../../base/terminal.ts";
import type { HoldfastClient } from "../../client/client.ts";
import {
  effectLines,
  effectRows,
  findOverrideWord,
  needsConsent,
  sharesToOffer,
  type EffectRow,
  type EffectContext,
} from "../../features/environments/shared/effect.ts";
import { toEquivalentBatch } from "../../features/environments/shared/guarded-writes.ts";
import type { GuardedMethod, GuardedRequest } from "../../contract/api-client.ts";
import { describeLeftovers } from "../../features/environments/shared/leftovers.ts";
import {
  withShares,
  type PossibleShare,
  type Share,
} from "../../features/environments/shared/shares.ts";
import type { BatchEffect } from "../../generated/public-contract.ts";
import type { Change } from "../core/batches.ts";
import { CommandFailure, isCallError } from "../core/errors.ts";
import { confirm, mayPrompt } from "../core/input.ts";
import { printWarning, printEachWarning, reply } from "../core/output.ts";
import { checkChanges, type Checked } from "./check.ts";
import { offerShares } from "./sharing.ts";
import { confirmOverride, hasOverrideFlag, Writer, type Reply } from "./writer.ts";

export function effectJson(effect: BatchEffect | undefined): object {
  return effect ? { Effect: reply("BatchEffect", effect).json } : {};
}

interface Presentation extends Checked, Pick<EffectContext, "reviewed"> {
  /** The folder or the changes that `lines` describes. Plain changes there get no second line. */
  readonly changed: string | readonly Change[];
  readonly lines?: readonly string[];
  /** The last line before a prompt. */
  readonly summary?: string;
  /** Whether to ask whatever the effect is, and also without a terminal. */
  readonly mustConfirm?: boolean;
  /** The shares that are decided already. If it is present, none is offered. */
  readonly shares?: readonly PossibleShare[] | undefined;
  /** No source with this prefix is offered for sharing. */
  readonly unshareable?: string | undefined;
  /** A proposal changes nothing yet, so it is its approver who overrides protection. */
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

/**
 * Prints what could do harm as warnings. Throws `UsageError` if the person does not confirm, and
 * `CommandFailure` if a protected environment would reject the changes and nobody can be asked.
 */
export async function consentTo(
  client: HoldfastClient,
  plan: Presentation,
  self: Command,
): Promise<Consent> {
  const { effect = { environments: [] }, warnings = [], mustResolve } = plan;
  const { own, rows, lines } = describePlan(effect, plan);
  const offered = listOffers(effect, plan);
  const { questions, notes } = describeLeftovers(plan.isCreation ? effect : undefined);
  const asks = (about: readonly EffectRow[]): boolean =>
    plan.mustConfirm === true || (mayPrompt(self) && (questions.length > 0 || needsConsent(about)));
  const findWord = (shares: readonly PossibleShare[] = []): string | undefined =>
    plan.isProposal || hasOverrideFlag(self) ? undefined : findOverrideWord(effect, { shares });

  if (!mayPrompt(self) && findWord(plan.shares) !== undefined) throw protectionFailure(rows);
  const isShown = asks(rows) || (mayPrompt(self) && offered.length > 0);
  if (isShown) for (const line of lines.concat(plan.summary ?? [])) printErr(`${line}\n`);
  printEachWarning([...describeBreaks(rows), ...warnings, ...notes, ...questions], self);
  warnOf(rows, ["warning", "lock-out"], self);

  const accepted = await offerShares(client, offered, self);
  const shares = plan.shares ?? accepted;
  const left = effectRows(effect, { own, shares });
  if (accepted.length > 0) warnOf(left, ["lock-out"], self);
  const word = findWord(shares);
  if (word !== undefined) await confirmOverride(word);
  else if (asks(left)) await confirm({}, "yes");
  const breaks = describeBreaks(left).length > 0;
  const writer = new Writer(client, self, { breaks, override: word !== undefined, mustResolve });
  return { shares, lines: isShown ? [] : lines, writer };
}

function listOffers(effect: BatchEffect, { shares, unshareable }: Presentation): readonly Share[] {
  if (shares) return [];
  const needed = sharesToOffer(effect);
  return unshareable ? needed.filter(({ source }) => !source.startsWith(unshareable)) : needed;
}

/** In the result, `lines` has the command's own plan and then the harmless part of the effect. */
function describePlan(effect: BatchEffect, plan: Presentation) {
  const { changed, reviewed, shares = [], lines = [] } = plan;
  const homes = effect.environments.flatMap(({ folders }) => folders.slice(-1));
  const own =
    typeof changed === "string"
      ? [changed]
      : homes.filter((home) => changed.some(({ name }) => name.startsWith(home)));
  const rows = effectRows(effect, { own, reviewed, shares });
  const harmless = effectLines(rows.filter(({ kind }) => kind === "change")).map(oneLine);
  return { own, rows, lines: [...lines, ...harmless] };
}

/** Returns a sentence for each break, such as "shop/prod/ would no longer resolve: …". */
function describeBreaks(rows: readonly EffectRow[]): readonly string[] {
  return rows.filter(({ kind }) => kind === "break").map(({ label, text }) => `${label} ${text}.`);
}

function protectionFailure(rows: readonly EffectRow[]): CommandFailure {
  return new CommandFailure(
    "environment_protected",
    `Nothing was changed, because this would stop a protected environment. ${describeBreaks(rows).join(" ")}`,
    "If you intend this, add --override-protection.",
  );
}

function warnOf(rows: readonly EffectRow[], kinds: EffectRow["kind"][], self: Command): void {
  for (const { kind, label, text } of rows) {
    if (kinds.includes(kind)) printWarning(`In ${label}: ${text}.`, self);
  }
}

/**
 * Makes a single write, for a command that has no plan to show. A person first sees its effect. A
 * script makes only the call that it names, unless that would stop an environment.
 */
export async function writeSecret<Method extends GuardedMethod>(
  client: HoldfastClient,
  method: Method,
  request: GuardedRequest<Method>,
  self: Command,
): Promise<Reply<Method>> {
  const changes = mayPrompt(self) ? toEquivalentBatch(method, request) : [];
  // If the dry run fails, the write is still sent, so that the user gets the write's own error.
  const checked = await checkChanges(client, changes, {}, self).catch((error: unknown) => {
    if (!isCallError(error)) throw error;
    return { effect: undefined };
  });
  const { shares, lines, writer } = await consentTo(client, { ...checked, changed: changes }, self);
  for (const line of lines) printErr(`${line}\n`);
  return withShares(client, shares, () => writer.send(method, request));
}
