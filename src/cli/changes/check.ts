// Asks the server what some changes would do to environments, before a command shows its plan.
import type { Command } from "commander";
import type { HoldfastClient } from "../../client/client.ts";
import { breakMessage } from "../../features/environments/shared/effect.ts";
import { ignoreErrorCodes } from "../../features/environments/shared/read-definitions.ts";
import type { BatchEffect } from "../../generated/public-contract.ts";
import { splitIntoBatches, type Change, type OnProgress } from "../core/batches.ts";
import { isCallError } from "../core/errors.ts";
import { Writer, type Accepted } from "./writer.ts";

type Lists = readonly (readonly string[])[];

interface CheckOptions {
  /** Each list of folders counts as an environment, besides those that have a definition. */
  readonly lists?: Lists;
  /**
   * The command fails if these changes would stop an environment from resolving. They are usually
   * all of its changes, or absent after --force. Any other break only needs the user's consent.
   */
  readonly mustResolve?: readonly Change[] | undefined;
  readonly onProgress?: OnProgress;
}

export interface Checked extends Pick<Accepted, "mustResolve"> {
  /** The effect is absent for several batches, and while the server rebuilds its index. */
  readonly effect: BatchEffect | undefined;
  /** These say what was not checked. */
  readonly warnings?: readonly (string | undefined)[];
}

export const notCheckedTogether =
  "These changes exceed one batch, so their effect on environments is not checked as a whole. Each batch is checked when it is applied.";

const notCheckedWithoutIndex =
  "The change is not checked against environments, because the server is rebuilding its index.";

/**
 * Throws what the server would throw for the changes, such as a denial. For the changes of
 * `mustResolve`, that includes `environments_broken`.
 */
export async function checkChanges(
  client: HoldfastClient,
  changes: readonly Change[],
  { lists = [], mustResolve, onProgress }: CheckOptions,
  self: Command,
): Promise<Checked> {
  if (changes.length === 0) return { effect: undefined };
  if (splitIntoBatches(changes).length > 1) {
    // The server would take a reference to a variable of another batch for a break.
    await new Writer(client, self).dryRun(changes, onProgress);
    return { effect: undefined, warnings: [notCheckedTogether] };
  }
  const effect = await fetchEffect(client, changes, lists);
  const isWhole = mustResolve?.length === changes.length;
  const checked = { effect, mustResolve: isWhole ? lists : undefined };
  if (effect === undefined) return { ...checked, warnings: [notCheckedWithoutIndex] };
  const broken = breakMessage(effect);
  if (mustResolve !== undefined && broken !== undefined) {
    // The server's error has the type and the request ID, but names only a few environments.
    await requireResolved(client, mustResolve, lists).catch((error: unknown) => {
      if (isWhole && isBreak(error)) error.message = broken;
      throw error;
    });
  }
  return checked;
}

/** Returns undefined if the server is rebuilding its index. */
export async function fetchEffect(
  client: HoldfastClient,
  changes: readonly Change[],
  lists: Lists = [],
): Promise<BatchEffect | undefined> {
  const plainEnvironments = lists.map((folders) => ({ folders }));
  const dryRun = client.changeSecrets({
    changes,
    plainEnvironments,
    dryRun: true,
    withEffect: true,
  });
  return (await ignoreErrorCodes(["index_rebuilding"], dryRun))?.effect;
}

export function isBreak(error: unknown): error is Error {
  return isCallError(error) && error.code === "environments_broken";
}

/**
 * Throws `environments_broken`, but not for a protected environment, whose breaks need an override
 * instead of --force.
 */
async function requireResolved(
  client: HoldfastClient,
  changes: readonly Change[],
  lists: Lists,
): Promise<void> {
  if (changes.length === 0) return;
  const dryRun = client.changeSecrets({
    changes,
    plainEnvironments: lists.map((folders) => ({ folders })),
    dryRun: true,
    checkEnvironments: true,
    overrideProtection: true,
  });
  await ignoreErrorCodes(["index_rebuilding"], dryRun);
}
