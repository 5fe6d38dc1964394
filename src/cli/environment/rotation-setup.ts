// `holdfast rotation setup`.
import type { Command } from "commander";
import { oneLine, printErr } from "../../base/terminal.ts";
import { commandLine, quotedCommand } from "../../contract/commands/remedy.ts";
import {
  rotationPlan,
  setUp,
  type RotationChoices,
  type RotationPlan,
  type SetupResult,
} from "../../contract/environment/rotation-setup.ts";
import { planLines } from "../changes/plan.ts";
import { applyChanges } from "../core/batches.ts";
import { clientOptionsOf, connect } from "../core/connection.ts";
import { CommandFailure } from "../core/errors.ts";
import { confirm } from "../core/input.ts";
import { isoDate, type Output } from "../core/output.ts";
import { environmentOf } from "../run/project.ts";
import { openEnvironment } from "./regions.ts";
import { checkFor } from "./checked-batch.ts";
import { requirePossible } from "./save.ts";
import type { EnvironmentOptions, Session } from "./session.ts";

/** A function may wait 30 seconds for a database. */
const checkTimeout = { deadlineMs: 45_000 };

export async function setUpRotation(
  name: string,
  options: EnvironmentOptions & RotationChoices,
  self: Command,
): Promise<Output> {
  using session = await openEnvironment(await environmentOf(options.environment), "write", self);
  const { client } = session;
  session.require(name);
  if (options.superuser !== undefined) await client.describeSecret({ secretId: options.superuser });
  await session.read();
  const plan = planOf(session, name, options);
  const rows = plan.steps.map((step) => ({ ...step, detail: step.notes.join("; ") }));
  const lines = [...planLines(rows), ...plan.notes.map(oneLine)];
  const json = {
    Login: plan.login,
    Function: plan.functionName,
    Plan: rows.map(({ name: Name, action: Action, detail: Detail }) => ({ Name, Action, Detail })),
    Notes: plan.notes,
  };
  await requireRights(session, plan, self);
  if (options.dryRun === true) {
    return {
      json: { ...json, DryRun: true },
      text: lines.join("\n") || `${name} already follows ${plan.login}.`,
    };
  }
  if (lines.length > 0) {
    printErr(`${lines.join("\n")}\n`);
    await confirm(options, "yes");
  }
  using patient = await connect({ ...clientOptionsOf(self), ...checkTimeout });
  let before = "";
  const result = await setUp(plan, {
    async change(changes) {
      await applyChanges(client, changes);
      if (changes === plan.ofVariables) before = await timeBefore(session, changes[0]?.name);
    },
    check: (request) => patient.checkRotation(request),
    schedule: (request) => client.rotateSecret(request),
  });
  const Findings = result.findings.map((each) => ({
    Verdict: each.verdict,
    Sentence: each.sentence,
  }));
  return {
    json: { ...json, Scheduled: result.outcome === "scheduled", Findings },
    text: [
      ...Findings.map(({ Verdict, Sentence }) => oneLine(`${Verdict}: ${Sentence}`)),
      ...outcomeLines(result, { login: plan.login, prefix: session.home, before }),
    ].join("\n"),
    isFailure: result.outcome !== "scheduled",
  };
}

function planOf(session: Session, name: string, choices: RotationChoices): RotationPlan {
  const [gap] = [...session.gaps(), ...session.unreadable.values()];
  if (gap !== undefined) {
    const message = "Nothing was changed: a variable that you cannot read may hold the password";
    throw new CommandFailure("access_denied", message, gap);
  }
  const plan = rotationPlan(session.folders, name, choices);
  if ("problem" in plan) {
    const hint = plan.missing
      ? "Add --engine."
      : `Name a variable with a database's URL or password, in the folder that holds it. For other secrets, use ${quotedCommand("secret rotate")}.`;
    throw new CommandFailure("variable_rejected", plan.problem, hint);
  }
  requirePossible(session, plan.steps);
  return plan;
}

/** Before anything changes, so that the set-up does not stop halfway. */
async function requireRights(session: Session, plan: RotationPlan, self: Command): Promise<void> {
  const { client, home } = session;
  const changes = [...plan.ofLogin, ...plan.ofVariables];
  await applyChanges(client, changes, {
    dryRun: true,
    check: await checkFor(session, changes, self),
  });
  const checks = [{ action: "secretsmanager:RotateSecret", resource: plan.login }];
  if ((await client.checkPermissions({ checks })).allowed[0] === true) return;
  const hint = `Ask someone who manages ${home} to run this command.`;
  throw new CommandFailure("access_denied", `You may not rotate secrets in ${home}`, hint);
}

/** By the region's clock. Empty if the caller may not see it. */
async function timeBefore({ client }: Session, secretId = ""): Promise<string> {
  const history = await client.getSecretHistory({ secretId }).catch(() => undefined);
  const date = history?.entries[0]?.date;
  return date === undefined ? "" : isoDate(date - 1);
}

function outcomeLines(
  { outcome, findings }: SetupResult,
  { login, prefix, before }: Readonly<Record<"login" | "prefix" | "before", string>>,
): string[] {
  if (outcome === "unchanged") {
    const isOfTls = findings.some(({ sentence = "" }) => /TLS|SSL|certificate/i.test(sentence));
    const advice = isOfTls ? " For a private CA, add --trust FILE; without TLS, add --no-tls." : "";
    return [`The check failed, so no variable was changed.${advice}`];
  }
  if (outcome === "has copies") {
    return ["No rotation is scheduled while a copy is left. Replace it, and run this again."];
  }
  const undo = [
    commandLine("rotation cancel", login),
    commandLine("restore", { prefix, at: before }),
  ];
  return [
    `${login} is rotated on its schedule. To rotate it now: ${commandLine("secret rotate", login)}`,
    ...(before === "" ? [] : [`To undo this before the first rotation: ${undo.join(" && ")}`]),
  ];
}
