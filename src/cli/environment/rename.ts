// `holdfast rename`: shows the plan of a rename, asks, and applies it as one batch.
import { findNameHazards } from "../../features/environments/shared/pasted-names.ts";
import type { Command } from "commander";
import { breakMessage } from "../../features/environments/shared/effect.ts";
import { isVariableName } from "../../features/environments/shared/changes.ts";
import { fetchDefinitions } from "../../features/environments/shared/read-definitions.ts";
import {
  planRename,
  type RenamePlan,
  type RenameRefusal,
} from "../../features/environments/shared/rename.ts";
import type { Rename } from "../../features/environments/shared/renamed-references.ts";
import { withShares } from "../../features/environments/shared/shares.ts";
import { checkChanges } from "../changes/check.ts";
import { consentTo, effectJson } from "../changes/effect.ts";
import { planLines, planRows } from "../changes/plan.ts";
import { splitIntoBatches } from "../core/batches.ts";
import { CommandFailure, firstRemedies, HazardError, UsageError } from "../core/errors.ts";
import { passHazards } from "../core/hazards.ts";
import type { Output } from "../core/output.ts";
import { hazard } from "../../contract/hazards.ts";
import { environmentOf, findFolderProject, type Environment } from "../run/project.ts";
import { listsAround } from "../changes/plain-lists.ts";
import { applyOrPropose } from "../changes/propose.ts";
import { openEnvironment } from "./regions.ts";
import { warnOfOverrides } from "./save.ts";
import { Session, type EnvironmentOptions } from "./session.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { checkAll } from "../../contract/permissions.ts";
import type { Project } from "../run/project-file.ts";
import { moveAdvice } from "../guesses/move-advice.ts";
import { folderOf } from "../../contract/references.ts";

export interface RenameOptions extends EnvironmentOptions {
  readonly all?: true;
}

export async function renameVariable(
  rename: Rename,
  options: RenameOptions,
  self: Command,
): Promise<Output> {
  const { all } = options;
  if (![rename.from, rename.to].every(isVariableName) || rename.from === rename.to) {
    const expected = "Expected two different names of variables, such as DB_HOST PGHOST";
    throw new UsageError(mayMeanApplications(rename) ? `${expected}. ${moveAdvice}` : expected);
  }
  const project = all && (await requireProject());
  const choosing = project ? chooseFirst(project) : environmentOf(options.environment);
  const environment = await choosing.catch((error: unknown) => {
    if (!(error instanceof UsageError) || !mayMeanApplications(rename)) throw error;
    throw new UsageError(`${error.message}. ${moveAdvice}`);
  });
  using first = await openEnvironment(environment, "write", self);
  const { client } = first;
  await passHazards(findNameHazards([{ name: rename.to, action: "create" }]), self);
  const sessions = project ? await openApplication(first, project, self) : [first];
  const plan = await planIn(first, sessions, rename);
  const proposed = { ...plan, lines: planLines(rowsOf(plan.wanted, rename)), json: {} };
  const apply = () => applyRename({ first, sessions }, { ...plan, ...rename }, options, self);
  return await applyOrPropose(client, proposed, { ...options, apply }, self);
}

async function applyRename(
  { first, sessions }: { readonly first: Session; readonly sessions: readonly Session[] },
  { changes, warnings, hazards, wanted, ...rename }: RenamePlan & Rename,
  options: RenameOptions,
  self: Command,
): Promise<Output> {
  const { dryRun = false, yes = false } = options;
  const { client } = first;
  const around = (await Promise.all(sessions.map(listsAround))).flat();
  const lists = [...new Map(around.map((list) => [list.join(), list])).values()];
  const checked = await checkChanges(client, changes, { lists });
  const rows = rowsOf(wanted, rename);
  const summary = (verb: string): string => `${verb} ${rename.from} to ${rename.to}.`;
  const { shares, lines, writer } = await consentTo(
    client,
    {
      ...checked,
      changed: changes,
      hazards,
      warnings: [...warnings.map((each) => `${each}.`), ...(checked.warnings ?? [])],
      lines: planLines(rows),
      summary: summary("Would rename"),
      mustConfirm: !dryRun && !yes,
    },
    self,
  ).catch((error: unknown) => {
    if (error instanceof HazardError && checked.effect && breakMessage(checked.effect)) {
      firstRemedies.set(error, adviseOnReferences(sessions, changes, rename));
    }
    throw error;
  });
  if (!dryRun) await withShares(client, shares, () => writer.apply(changes));
  warnOfOverrides(first, [{ name: rename.from }], self);
  const Plan = rows.map(({ name, action, detail }) => ({
    Name: name,
    Action: action,
    Detail: detail,
  }));
  return {
    json: { Folders: [...wanted.keys()], Plan, DryRun: dryRun, ...effectJson(checked.effect) },
    text: [...lines, summary(dryRun ? "Would rename" : "Renamed")].join("\n"),
    rows: planRows(rows),
  };
}

/** Variables are usually in capitals, and applications are not. */
function mayMeanApplications({ from, to }: Rename): boolean {
  return !/[A-Z]/.test(from + to);
}

/** A reference does not follow into another environment, whose readers may lack the new secret. */
function adviseOnReferences(
  sessions: readonly Session[],
  changes: RenamePlan["changes"],
  { from, to }: Rename,
): string {
  const updates = sessions.flatMap(({ home, definition }) =>
    (definition?.uses ?? [])
      .filter((used) => changes.some(({ name, action }) => name === used && action === "delete"))
      .map((used) =>
        quotedCommand("env update", home, { removeUse: used, use: folderOf(used) + to }),
      ),
  );
  if (updates.length === 0) {
    const steps = `First add ${to} with the same value, and let those variables refer to it. Then remove ${from}.`;
    return sessions.length > 1 ? steps : `${steps} Within one application, --all does all of that.`;
  }
  return `First set each variable that refers to ${from} there to a plain value, and repeat the rename. Then run ${updates.join(" and ")}, and let the variable refer to ${to}.`;
}

async function requireProject(): Promise<Project> {
  const project = (await findFolderProject())?.project;
  if (project !== undefined) return project;
  throw new UsageError(
    `--all needs the application's holdfast.yaml: run ${quotedCommand("setup", "APPLICATION")}, or name a folder, as in -e shop/dev/`,
  );
}

/** The batch goes to the region of this environment. */
function chooseFirst(project: Project): Promise<Environment> {
  const [first] = project.listed.keys();
  return environmentOf(project.default ?? project.application ?? first);
}

/** Opens each environment of the project, and each of its own folders that they include. */
async function openApplication(
  { client }: Session,
  project: Project,
  self: Command,
): Promise<Session[]> {
  const environments = new Map<string | undefined, Environment>();
  const { application, listed } = project;
  for (const [name, folders] of listed) environments.set(folders.at(-1), { name, folders });
  if (application !== undefined) {
    const check = { action: "secretsmanager:DescribeSecret", resource: `${application}ANY/ANY` };
    if (!(await checkAll(client, [check])).every(Boolean)) {
      await passHazards([hazard("rename_incomplete", { application })], self);
    }
    const defined = await fetchDefinitions(client, { prefix: application });
    const included = [...defined.values()].flatMap(({ include }) => include);
    for (const name of [...defined.keys(), ...included]) {
      if (!name.startsWith(application)) continue;
      environments.set(name, { name, folders: [name], definition: "optional" });
    }
  }
  const sessions: Session[] = [];
  for (const each of environments.values()) sessions.push(await Session.open(client, each));
  return sessions;
}

/** Throws `CommandFailure`. */
async function planIn(
  first: Session,
  sessions: readonly Session[],
  rename: Rename,
): Promise<RenamePlan> {
  const refusal = (reason: string, hint = "Correct that, and run the command again."): Error =>
    new CommandFailure("variable_rejected", `Nothing was changed: ${reason}`, hint);
  if (!sessions.some(({ variables }) => variables.has(rename.from))) {
    if (mayMeanApplications(rename)) {
      throw refusal(`there is no variable ${rename.from}`, moveAdvice);
    }
    (sessions[0] ?? first).require(rename.from);
  }
  for (const session of sessions) {
    const gap = session.partial.get(session.home);
    if (gap !== undefined) throw refusal(`you do not see all of ${session.home}`, gap);
    await session.read();
  }
  const plan = await planRename(first.client, sessions, rename);
  if ("reason" in plan) {
    throw refusal(plan.reason, adviseOnScope(plan, sessions));
  }
  if (splitIntoBatches(plan.changes).length > 1) {
    throw refusal(
      "the rename does not fit into one batch",
      "Rename it in each environment with -e.",
    );
  }
  return plan;
}

function adviseOnScope(refusal: RenameRefusal, sessions: readonly Session[]): string | undefined {
  if (sessions.length === 1 && refusal.isTooNarrow) {
    return "With --all, the rename covers the application's environments and shared folders.";
  }
  if (sessions.length > 1 && refusal.isUnreadable) {
    return "To rename it only where you may, use -e ENVIRONMENT instead of --all.";
  }
  return undefined;
}

function rowsOf(wanted: RenamePlan["wanted"], { from, to }: Rename) {
  return [...wanted].flatMap(([folder, wishes]) =>
    [...wishes]
      .filter(([name]) => name !== from)
      .map(([name, { notes = [] }]) =>
        name === to
          ? { action: "rename", name: folder + name, detail: notes.join("; ") }
          : { action: "update", name: folder + name, detail: `its reference follows to ${to}` },
      ),
  );
}
