// Sends a plan's changes, and has the server check them against the environments that they reach.
import type { Command } from "commander";
import type { Plan } from "../../contract/environment/changes.ts";
import { isGuardedInEnvironment } from "../../contract/environment/guarded-names.ts";
import { applyChanges, splitIntoBatches, type ApplyOptions } from "../core/batches.ts";
import { CommandFailure, isCallError, UsageError } from "../core/errors.ts";
import { printWarning } from "../core/output.ts";
import { findProject } from "../run/project.ts";
import { lockedOutBy } from "../../contract/environment/locked-out.ts";
import type { Session } from "./session.ts";
import { missingDefinition, unusedSources } from "./side-effects.ts";
import { sharesNeededBy, withShares } from "../../contract/environment/shares.ts";
import { offerShares } from "./sharing.ts";

/** Returns a function that applies the plan. `isEarly`: report the server's rejection now. */
export async function prepared(
  session: Session,
  plan: Plan,
  { force, isEarly }: { readonly force: true | undefined; readonly isEarly: boolean },
  self: Command,
): Promise<() => Promise<void>> {
  const [{ client, home, definition }, { changes }] = [session, plan];
  const check = await checkFor(session, changes, self);
  const warn = (warning: string): void => {
    printWarning(warning, self);
  };
  const send = (
    batch: Plan["changes"],
    mode: "dry run" | "apply",
    onBreak: (message: string) => void,
  ): Promise<unknown> =>
    applyChanges(client, batch, { dryRun: mode === "dry run", check }).catch((error: unknown) => {
      if (!isCallError(error) || error.code !== "environments_broken") throw error;
      onBreak(error.message);
    });
  // A guarded variable needs a confirmation, as it does without a definition, and not --force too.
  const unguarded = changes.filter(({ name, action }) => {
    const variable = name.slice(home.length);
    return (
      action === "delete" ||
      !isGuardedInEnvironment(variable) ||
      definition?.allow.includes(variable) !== false
    );
  });
  const isForced = force ?? unguarded.length < changes.length;
  if (isForced && !force) await send(unguarded, "dry run", rejectBreak);
  if (isForced || isEarly) await send(changes, "dry run", isForced ? warn : rejectBreak);
  const { missing = [] } =
    plan.definition && check ? await sharesNeededBy(client, home, changes) : {};
  const shares = await offerShares(client, missing, self);
  const shared = shares.map(({ source }) => source);
  if (plan.definition) (await lockedOutBy(session, plan.definition, shared)).notes.forEach(warn);
  (await missingDefinition(session)).forEach(warn);
  return async () => {
    await withShares(client, shares, () =>
      isForced ? applyChanges(client, changes) : send(changes, "apply", rejectBreak),
    );
    (await unusedSources(session, plan)).forEach(warn);
  };
}

function rejectBreak(message: string): never {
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
