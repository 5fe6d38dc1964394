// Sends a plan's changes, and has the server check them against the environments that they reach.
import type { Command } from "commander";
import { withoutGuarded, type Plan } from "../../features/environments/shared/changes.ts";
import { applyChanges, splitIntoBatches, type ApplyOptions } from "../core/batches.ts";
import { CommandFailure, UsageError } from "../core/errors.ts";
import { printWarning } from "../core/output.ts";
import { findProject } from "../run/project.ts";
import { lockedOutBy } from "../../features/environments/shared/locked-out.ts";
import type { Session } from "./session.ts";
import { missingDefinition, unusedSources } from "./side-effects.ts";
import { withShares, type PossibleShare } from "../../features/environments/shared/shares.ts";
import type { BatchEffect } from "../../generated/public-contract.ts";
import { breakIn, breakOf, effectOf } from "../changes/effect.ts";

interface Prepared {
  readonly effect: BatchEffect | undefined;
  /** What a forced change breaks. */
  readonly broken: string | undefined;
  readonly apply: (shares: readonly PossibleShare[]) => Promise<void>;
}

/** Dry-runs the plan. `isEarly`: a server that returns no effect also reports its rejection now. */
export async function prepared(
  session: Session,
  plan: Plan,
  { force, isEarly }: { readonly force: true | undefined; readonly isEarly: boolean },
  self: Command,
): Promise<Prepared> {
  const [{ client, home, definition }, { changes }] = [session, plan];
  const usual = await checkFor(session, changes, self);
  const effect = usual && (await effectOf(client, changes, usual.lists));
  // An effect counts the hidden environments itself.
  const check = usual && effect ? { lists: usual.lists } : usual;
  const warn = (warning: string): void => {
    printWarning(warning, self);
  };
  const unguarded = withoutGuarded({ changes, prefix: home, definition });
  const isForced = force ?? unguarded.length < changes.length;
  if (isForced && !force) {
    const rest = effect && (await effectOf(client, unguarded, check?.lists));
    rejectBreak(await breakIn(client, unguarded, rest, { check }));
  }
  const broken =
    effect || isForced || isEarly ? await breakIn(client, changes, effect, { check }) : undefined;
  if (!isForced) rejectBreak(broken);
  if (plan.definition && !effect) (await lockedOutBy(session, plan.definition)).notes.forEach(warn);
  (await missingDefinition(session)).forEach(warn);
  const apply: Prepared["apply"] = async (shares) => {
    await withShares(client, shares, () =>
      applyChanges(client, changes, isForced ? {} : { check }),
    ).catch((error: unknown) => {
      rejectBreak(breakOf(error));
    });
    (await unusedSources(session, plan)).forEach(warn);
  };
  return { effect, broken, apply };
}

function rejectBreak(message: string | undefined): void {
  if (message === undefined) return;
  const hint = "Correct that first, or add --force to save it anyway.";
  throw new CommandFailure("variable_rejected", `Nothing was changed. ${message}`, hint);
}

/** Undefined if the server cannot check these changes against the environments that they reach. */
export async function checkFor(
  session: Session,
  changes: Plan["changes"],
  self: Command,
): Promise<ApplyOptions["check"]> {
  if (!session.isUpgraded) return undefined;
  // The server would take a reference to a variable of a later batch for a break.
  if (splitIntoBatches(changes).length > 1) {
    printWarning(
      "These changes exceed one batch, so their effect on other environments is not checked.",
      self,
    );
    return undefined;
  }
  let isReported = false;
  const onHidden = (count: number): void => {
    if (isReported) return;
    isReported = true;
    printWarning(
      `The change is not checked against ${count} environment${count === 1 ? "" : "s"} that you may not describe.`,
      self,
    );
  };
  return { lists: await listsAround(session), onHidden };
}

/** The limit of `plain_environments`. */
const maxLists = 100;

/** The plain lists of folders that share this folder: its own, and those of the project. */
export async function listsAround({ definition, folders, home }: Session): Promise<string[][]> {
  // A command that names its folder does not depend on a valid project file.
  const found = await findProject().catch((error: unknown) => {
    if (!(error instanceof UsageError)) throw error;
    return undefined;
  });
  const lists = [
    definition ? [] : folders.map(({ prefix }) => prefix),
    ...(found?.project.version === 2 ? Object.values(found.project.environments) : []),
  ].filter((list) => list.some((folder) => home.startsWith(folder) || folder.startsWith(home)));
  return [...new Map(lists.map((list) => [list.join(), [...list]])).values()].slice(0, maxLists);
}
