// `holdfast undo`, and `holdfast restore` of an environment.
import type { Command } from "commander";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { checkAll } from "../../contract/permissions.ts";
import {
  describeDifferences,
  findUndoable,
  planEnvironmentRestore,
  planUndo,
} from "../../features/undo/shared/environment-plans.ts";
import { applyPlan, type ApplyPlanOptions } from "../changes/plan.ts";
import { openFolder, warnOfNewer, type RestoreOptions } from "../changes/undo.ts";
import { CommandFailure, UsageError } from "../core/errors.ts";
import { isoDate, printWarning, type Output } from "../core/output.ts";
import { labelOf } from "../run/project.ts";
import { findChanges } from "./history.ts";
import { openForHistory, targetOf } from "./past.ts";
import type { Session } from "./session.ts";

export interface UndoOptions extends ApplyPlanOptions {
  readonly environment?: string | undefined;
}

export async function undo(changeId: string, options: UndoOptions, self: Command): Promise<Output> {
  const history = quotedCommand("history", { environment: options.environment });
  if (!/^[\da-f]{8}$/.test(changeId)) {
    throw new UsageError(
      `Invalid change: expected an ID from ${history}. For one secret, use ${quotedCommand("secret rollback")}`,
    );
  }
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
  const byFolder = findUndoable(change);
  const names = byFolder.get(home);
  const others = [...byFolder.keys()]
    .filter((folder) => folder !== home)
    .map((environment) => quotedCommand("undo", changeId, { environment }))
    .join(" and ");
  if (names === undefined) throw nothingToUndo(home, others);
  await requireWritable(session, [...names]);
  const { region } = await client.status();
  const items = await planUndo(await openFolder(client, home), change, { names, region });
  if (others !== "") {
    printWarning(`This undoes only the part in ${home}. For the rest, run ${others}.`, self);
  }
  const isPartial = session.partial.has(home);
  if (isPartial) printWarning(`You may not see all secrets of ${home}, so a part may stay.`, self);
  const output = await applyPlan(client, items, options, self);
  return {
    ...output,
    json: { ChangeId: changeId, ...output.json },
    isFailure: isPartial || output.isFailure === true,
  };
}

/** A person who may change nothing would otherwise get a plan with a denial for each secret. */
async function requireWritable({ client, home }: Session, names: readonly string[]): Promise<void> {
  const checks = names.map((resource) => ({ action: "holdfast:PutSecretValue", resource }));
  if (names.length === 0 || (await checkAll(client, checks)).includes(true)) return;
  const propose = quotedCommand("set", "NAME", { environment: home, propose: true });
  throw new CommandFailure(
    "change_not_undoable",
    `Nothing was changed: you may not change ${home}`,
    `Ask someone who may to run this command, or propose the earlier value with ${propose}.`,
  );
}

function nothingToUndo(home: string, others: string): CommandFailure {
  if (others === "") {
    const message =
      "Nothing was changed: an undo brings back only values and definitions, and no rotated password";
    const hint =
      "Set a tag, a note, an expiry date, a rotation or protection again by its own command.";
    return new CommandFailure("change_not_undoable", message, hint);
  }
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
  await requireWritable(session, past.ownSecrets);
  const { region } = await client.status();
  const source = await openFolder(client, home);
  const items = await planEnvironmentRestore(source, past, { ...options, region });
  warnOfNewer(items, self);
  const Differences = describeDifferences(past, home);
  for (const each of Differences) printWarning(each, self);
  const output = await applyPlan(client, items, options, self);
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
