// How a command gets the effect of its batch, shows it, offers shares, and asks for consent.
import type { Command } from "commander";
import { oneLine, printErr } from "../../base/terminal.ts";
import type { HoldfastClient } from "../../client/client.ts";
import { ignoreErrorCodes } from "../../features/environments/shared/read-definitions.ts";
import {
  breakMessage,
  effectLines,
  effectRows,
  needsConsent,
  sharesToOffer,
  type EffectRow,
  type EffectContext,
} from "../../features/environments/shared/effect.ts";
import { withShares, type PossibleShare } from "../../features/environments/shared/shares.ts";
import type { BatchEffect } from "../../generated/public-contract.ts";
import { applyChanges, splitIntoBatches, type ApplyOptions, type Change } from "../core/batches.ts";
import { isCallError } from "../core/errors.ts";
import { confirm, mayPrompt } from "../core/input.ts";
import { printWarning, reply } from "../core/output.ts";
import { offerShares } from "./sharing.ts";

/** Dry-runs the changes if they are one batch. An older server returns no effect. */
export async function effectOf(
  client: HoldfastClient,
  changes: readonly Change[],
  lists: readonly (readonly string[])[] = [],
): Promise<BatchEffect | undefined> {
  if (splitIntoBatches(changes).length !== 1) return undefined;
  const plainEnvironments = lists.map((folders) => ({ folders }));
  const request = { changes, plainEnvironments, dryRun: true, withEffect: true };
  return (await ignoreErrorCodes(["index_rebuilding"], client.changeSecrets(request)))?.effect;
}

/** Says what would no longer resolve. If the effect cannot tell, a checked dry run does. */
export async function breakIn(
  client: HoldfastClient,
  changes: readonly Change[],
  effect: BatchEffect | undefined,
  options: ApplyOptions,
): Promise<string | undefined> {
  const message = effect && breakMessage(effect);
  if (message !== undefined || (effect && !effect.omittedEnvironments)) return message;
  return applyChanges(client, changes, { ...options, dryRun: true }).then(() => undefined, breakOf);
}

/** Returns the message of `environments_broken`, and rethrows any other error. */
export function breakOf(error: unknown): string {
  if (isCallError(error) && error.code === "environments_broken") return error.message;
  throw error;
}

export function effectJson(effect: BatchEffect | undefined): object {
  return effect ? { Effect: reply("BatchEffect", effect).json } : {};
}

interface Presentation extends Pick<EffectContext, "reviewed"> {
  readonly effect: BatchEffect | undefined;
  /** The folder or the changes that `lines` describes. Plain changes there get no second line. */
  readonly changed: string | readonly Change[];
  readonly lines?: readonly string[];
  /** The last line before a prompt. */
  readonly summary?: string;
  /** Whether to ask whatever the effect is, and also without a terminal. */
  readonly mustConfirm?: boolean;
  /** The shares that are decided already. If it is present, none is offered. */
  readonly shares?: readonly PossibleShare[] | undefined;
  /** The command's warnings, with the result of `breakIn`. The default is the effect's break. */
  readonly warnings?: readonly (string | undefined)[];
}

interface Consent {
  /** The shares to make before the change. */
  readonly shares: readonly PossibleShare[];
  /** The plan and its effect, unless a prompt has shown them. */
  readonly lines: readonly string[];
}

/** Prints what could do harm as warnings. Throws `UsageError` if the person does not confirm. */
export async function consentTo(
  client: HoldfastClient,
  plan: Presentation,
  self: Command,
): Promise<Consent> {
  const { effect = { environments: [] }, warnings = [breakMessage(effect)], mustConfirm } = plan;
  const { changed } = plan;
  const own =
    typeof changed === "string"
      ? [changed]
      : effect.environments
          .flatMap(({ folders }) => folders.slice(-1))
          .filter((home) => changed.some(({ name }) => name.startsWith(home)));
  const rows = effectRows(effect, { own, reviewed: plan.reviewed, shares: plan.shares ?? [] });
  const harmless = effectLines(rows.filter(({ kind }) => kind === "change")).map(oneLine);
  const lines = [...(plan.lines ?? []), ...harmless];
  const offered = plan.shares ? [] : sharesToOffer(effect);
  const asks = (about: readonly EffectRow[]): boolean =>
    mustConfirm === true || (mayPrompt(self) && needsConsent(about));
  const isShown = asks(rows) || (mayPrompt(self) && offered.length > 0);
  if (isShown) for (const line of lines.concat(plan.summary ?? [])) printErr(`${line}\n`);
  for (const each of warnings) if (each !== undefined) printWarning(each, self);
  warnOf(rows, ["warning", "lock-out"], self);
  const accepted = await offerShares(client, offered, self);
  const shares = plan.shares ?? accepted;
  const left = effectRows(effect, { own, shares });
  if (accepted.length > 0) warnOf(left, ["lock-out"], self);
  if (asks(left)) await confirm({}, "yes");
  return { shares, lines: isShown ? [] : lines };
}

function warnOf(rows: readonly EffectRow[], kinds: EffectRow["kind"][], self: Command): void {
  for (const { kind, label, text } of rows) {
    if (kinds.includes(kind)) printWarning(`In ${label}: ${text}.`, self);
  }
}

/** Runs a call that does the same as `change`. A failed dry run does not prevent it. */
export async function withConsent<Result>(
  client: HoldfastClient,
  change: Change,
  call: () => Promise<Result>,
  self: Command,
): Promise<Result> {
  const effect = await effectOf(client, [change]).catch((error: unknown) => {
    if (!isCallError(error)) throw error;
    return undefined;
  });
  const { shares, lines } = await consentTo(client, { effect, changed: [change] }, self);
  for (const line of lines) printErr(`${line}\n`);
  return withShares(client, shares, call);
}
