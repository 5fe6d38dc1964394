// The prompts and warnings with which a command offers to make a share.
import { hazard } from "../../contract/hazards.ts";
import { isProduction } from "../../features/environments/shared/stages.ts";
import { secretNameIn } from "../../base/arn.ts";
import type { Command } from "commander";
import { oneLine, printErr } from "../../base/terminal.ts";
import type { HoldfastClient } from "../../client/client.ts";
import {
  planShares,
  shareCommand,
  withShares,
  type PossibleShare,
  type Share,
} from "../../features/environments/shared/shares.ts";
import type { MissingShare } from "../../generated/public-contract.ts";
import { CommandFailure, firstRemedies, isCallError } from "../core/errors.ts";
import { agrees, mayPrompt } from "../core/input.ts";
import { printWarning } from "../core/output.ts";
import { sharedFolderOf } from "../../base/share-holders.ts";
import type { DefinitionSubject } from "../../features/environments/shared/read-definitions.ts";

/** Each share costs a few calls. */
const maxOffered = 20;

export function shareLines(shares: readonly PossibleShare[], verb: string): readonly string[] {
  return shares.map(({ folder, source }) => `${verb} ${source} with the readers of ${folder}.`);
}

export function sharesIn(missing: readonly MissingShare[] = []): readonly Share[] {
  return missing.map(({ folder = "", source = "" }) => ({ folder, source }));
}

export function unsharedText(share: Share): string {
  return `People who can read ${share.folder} need permanent access to ${share.source} too, or they cannot start it. To give it to them, run: ${shareCommand(share)}`;
}

function warnOfUnshared(shares: readonly Share[], self: Command): void {
  for (const share of shares) printWarning(unsharedText(share), self);
}

/** Plans the shares of `--share`. Throws `CommandFailure` unless the caller can make them all. */
export async function requireShares(
  client: HoldfastClient,
  shares: readonly Share[],
  self: Command,
): Promise<readonly PossibleShare[]> {
  const { possible, rejected } = await planShares(client, shares);
  if (rejected.length > 0) {
    for (const { message } of rejected.slice(1)) printWarning(message, self);
    const hint = rejected[0]?.message ?? "";
    throw new CommandFailure(
      "command_failed",
      "Nothing was changed: not every source can be shared",
      hint,
    );
  }
  for (const warning of possible.flatMap(({ warnings }) => warnings)) printWarning(warning, self);
  return possible;
}

/** Returns the shares that a person has accepted, and prints the commands for the others. */
export async function offerShares(
  client: HoldfastClient,
  shares: readonly Share[],
  self: Command,
): Promise<readonly PossibleShare[]> {
  const { possible, rejected } = await planShares(client, shares.slice(0, maxOffered));
  for (const { message } of rejected) printWarning(message, self);
  warnOfUnshared(shares.slice(maxOffered), self);
  if (possible.length > 0 && mayPrompt(self)) {
    const lines = possible.flatMap(({ folder, source, warnings }) => [
      `The readers of ${folder} need ${source}. A share opens it to everyone with a grant on ${folder}.`,
      ...warnings,
    ]);
    printErr(`${lines.map(oneLine).join("\n")}\n`);
    if (await agrees("Share now?")) return possible;
  }
  warnOfUnshared(possible, self);
  return [];
}

/** Offers the shares that a stored grant or rule lacks, and returns those that it has made. */
export async function shareMissing(
  client: HoldfastClient,
  missing: readonly MissingShare[],
  self: Command,
): Promise<readonly PossibleShare[]> {
  const accepted = await offerShares(client, sharesIn(missing), self);
  return withShares(client, accepted, () => Promise.resolve(accepted));
}

/** Rethrows an error. A share also gives the writer the right that adding its source needs. */
export function adviseShare(
  { home }: DefinitionSubject,
  uses: readonly string[] = [],
): (error: unknown) => never {
  return (error) => {
    const denial = isCallError(error) ? error.denial : undefined;
    const { needsOn, resource = "" } = denial ?? {};
    // The denial names a whole folder, but the use of one secret needs no more than that secret.
    const source = needsOn && (uses.find((name) => name === secretNameIn(resource)) ?? needsOn);
    // An administrator is told how to give themselves the right, and need not ask anyone.
    const mustAsk = isCallError(error) && error.denial?.grantTo === undefined;
    const tokenFolder = isCallError(error) ? error.denial?.tokenFolder : undefined;
    // A share with the readers of another folder would not reach a service token.
    const isReader = tokenFolder === undefined || home.startsWith(tokenFolder);
    if (source !== undefined && isProduction(source) && sharedFolderOf(home) !== home) {
      const { remedy } = hazard("shared_with_previews", { environment: source });
      firstRemedies.set(error as Error, remedy);
    } else if (mustAsk && isReader && source !== undefined && !source.startsWith(home)) {
      const command = shareCommand({ folder: sharedFolderOf(home), source });
      const condition =
        tokenFolder === undefined ? ` That is enough if you have a grant to read ${home}.` : "";
      firstRemedies.set(
        error,
        `Ask a manager of ${source} to run "${command}", then try again.${condition}`,
      );
    }
    throw error;
  };
}
