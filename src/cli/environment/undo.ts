// `holdfast undo`, and `holdfast restore` of an environment.
import type { Command } from "commander";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { checkAll } from "../../contract/permissions.ts";
import { describeDifferences } from "../../features/undo/shared/obstacle-text.ts";
import { findUndoable, planGoingBack, toJustBefore } from "../../features/undo/shared/planner.ts";
import type { ChangedItem, EnvironmentChange } from "../../generated/public-contract.ts";
import { applyOrProposePlan, type ApplyPlanOptions } from "../changes/plan.ts";
import { notUndoable, openFolder, warnOfNewer, type RestoreOptions } from "../changes/undo.ts";
import { CommandFailure } from "../core/errors.ts";
import { isoDate, printWarning, type Output } from "../core/output.ts";
import { labelOf } from "../run/project.ts";
import { findChanges } from "./history.ts";
import { openForHistory, targetOf } from "./past.ts";
import type { Session } from "./session.ts";

export interface UndoOptions extends ApplyPlanOptions {
  readonly environment?: string | undefined;
}

export async function undo(
  changeId: string,
  variables: readonly string[],
  options: UndoOptions,
  self: Command,
): Promise<Output> {
  const history = quotedCommand("history", { environment: options.environment });
  using session = await openForHistory(options.environment, "write", self);
  const { client, home } = session;
  const {
    changes: [change],
    gaps,
  } = await findChanges(session, { changeId }, 1);
  if (change === undefined) {
    const message = `${labelOf(session.environment)} has no change ${changeId}`;
    throw new CommandFailure(
      "change_not_found",
      message,
      [...gaps, `Run ${history} to see its changes.`].join(" "),
    );
  }
  const byFolder = findUndoable(variables.length > 0 ? narrow(change, variables) : change);
  const names = byFolder.get(home);
  const others = [...byFolder.keys()]
    .filter((folder) => folder !== home)
    .map((environment) => quotedCommand("undo", changeId, ...variables, { environment }))
    .join(" and ");
  if (names === undefined) throw nothingToUndo(home, others);
  if (!options.propose) await requireWritable(session, [...names]);
  const destination = toJustBefore(change);
  const items = await planGoingBack(await openFolder(client, home), destination, names);
  if (others !== "") {
    printWarning(`This undoes only the part in ${home}. For the rest, run ${others}.`, self);
  }
  const isPartial = session.partial.has(home);
  if (isPartial) printWarning(`You may not see all secrets of ${home}, so a part may stay.`, self);
  const output = await applyOrProposePlan(client, items, { ...options, at: destination.at }, self);
  return {
    ...output,
    json: { ChangeId: changeId, ...output.json },
    isFailure: isPartial || output.isFailure === true,
  };
}

/** Keeps the part of a change that concerns these variables, with both names of a rename. */
function narrow(change: EnvironmentChange, variables: readonly string[]): EnvironmentChange {
  const toNames = ({ variable, renamedFrom }: ChangedItem) =>
    [variable ?? [], renamedFrom ?? []].flat();
  const changed = change.items.map(toNames);
  const [missing] = variables.filter((name) => !changed.flat().includes(name));
  if (missing !== undefined) {
    const message = `Nothing was changed: the change ${change.changeId} did not change ${missing}`;
    throw new CommandFailure("change_not_found", message, "Name only variables of its row.");
  }
  const wanted = changed.filter((names) => names.some((name) => variables.includes(name))).flat();
  const secrets = change.items.filter((item) =>
    toNames(item).some((name) => wanted.includes(name)),
  );
  const items = change.items.filter((item) => secrets.some(({ secret }) => secret === item.secret));
  const others = items.flatMap(toNames).filter((name) => !wanted.includes(name));
  if (others.length === 0) return { ...change, items };
  const message = `Nothing was changed: one secret holds ${wanted[0]} and ${others.join(", ")}`;
  throw new CommandFailure("change_not_undoable", message, "Name them all, or set the one value.");
}

/** A person who may change nothing would otherwise get a plan with a denial for each secret. */
async function requireWritable({ client, home }: Session, names: readonly string[]): Promise<void> {
  const checks = names.map((resource) => ({ action: "holdfast:PutSecretValue", resource }));
  if (names.length === 0 || (await checkAll(client, checks)).includes(true)) return;
  // A proposal carries the earlier values, so its author must be able to read them.
  const reads = names.map((resource) => ({ action: "secretsmanager:GetSecretValue", resource }));
  const mayPropose = (await checkAll(client, reads)).includes(true);
  throw new CommandFailure(
    "change_not_undoable",
    `Nothing was changed: you may not change ${home}`,
    `Ask someone who may to run this command${mayPropose ? ", or add --propose --reason TEXT" : ""}.`,
  );
}

function nothingToUndo(home: string, others: string): CommandFailure {
  if (others === "") return notUndoable();
  const message = `Nothing was changed: that change was not made in ${home}`;
  return new CommandFailure(
    "change_not_undoable",
    message,
    `Someone who may change its folder can undo it for all who use it, with ${others}.`,
  );
}

export async function restoreEnvironment(
  options: Omit<RestoreOptions, "prefix"> & { readonly environment?: string | undefined },
  self: Command,
): Promise<Output> {
  using session = await openForHistory(options.environment, "write", self);
  const { client, home, environment } = session;
  const { at, deleteNew } = options;
  const request = { ...targetOf(session), at, view: "restore", deleteNew };
  const past = await client.getPastEnvironment(request);
  if (past.ownSecrets.length + past.gaps.length === 0) {
    const hint = `Run ${quotedCommand("env list")} to see the environments.`;
    throw new CommandFailure("secret_not_found", `${labelOf(environment)} has no secrets`, hint);
  }
  if (!options.propose) await requireWritable(session, past.ownSecrets);
  const items = await planGoingBack(
    await openFolder(client, home),
    options,
    new Set(past.ownSecrets),
  );
  warnOfNewer(items, self);
  const Differences = describeDifferences(past, home);
  for (const each of Differences) printWarning(each, self);
  const output = await applyOrProposePlan(client, items, options, self);
  // A rotation is no mistake, and the password from before it would not work any more.
  const stillDiffers = past.gaps.length > 0 || past.obstacles.some(({ isRotated }) => !isRotated);
  return {
    ...output,
    json: { At: isoDate(at), ...output.json, Differences },
    ...(stillDiffers && {
      text: `${output.text}\nThat does not bring all of ${home} back: see the warnings.`,
    }),
    isFailure: stillDiffers || output.isFailure === true,
  };
}
