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
} from "../../contract/logins/rotation-setup.ts";
import { SetupRejected } from "../../contract/logins/account.ts";
import type { Sources } from "../../contract/logins/evaluation.ts";
import { readSources } from "../../contract/logins/surroundings.ts";
import { planLines } from "../changes/plan.ts";
import { applyChanges } from "../core/batches.ts";
import { clientOptionsOf, connect } from "../core/connection.ts";
import { CommandFailure } from "../core/errors.ts";
import { isoDate, type Output } from "../core/output.ts";
import { environmentOf } from "../run/project.ts";
import { openEnvironment } from "./regions.ts";
import { checkFor, listsAround } from "./checked-batch.ts";
import type { EnvironmentOptions, Session } from "./session.ts";
import { withShares } from "../../contract/environment/shares.ts";
import type { BatchEffect } from "../../generated/public-contract.ts";
import { breakIn, consentTo, effectJson, effectOf } from "../changes/effect.ts";

/** A function may wait 30 seconds for a database. */
const checkTimeout = { deadlineMs: 45_000 };

export async function setUpRotation(
  name: string,
  options: EnvironmentOptions & RotationChoices,
  self: Command,
): Promise<Output> {
  using session = await openEnvironment(await environmentOf(options.environment), "write", self);
  const { client } = session;
  for (const each of [name, ...(options.sameServer ?? [])]) session.require(each);
  if (options.superuser !== undefined) await client.describeSecret({ secretId: options.superuser });
  const { plan, effect } = await planOf(session, name, options, self);
  const rows = plan.steps.map((step) => ({ ...step, detail: step.notes.join("; ") }));
  const planned = [...planLines(rows), ...plan.notes.map(oneLine)];
  const json = {
    Login: plan.login,
    Function: plan.functionName,
    Plan: rows.map(({ name: Name, action: Action, detail: Detail }) => ({ Name, Action, Detail })),
    Notes: plan.notes,
    ...effectJson(effect),
  };
  await requireRights(session, plan);
  const mustConfirm =
    !options.yes && !options.dryRun && (plan.days !== undefined || rows.length > 0);
  const { shares, lines } = await consentTo(
    client,
    { effect, changed: session.home, lines: planned, mustConfirm },
    self,
  );
  if (options.dryRun === true) {
    return {
      json: { ...json, DryRun: true },
      text: lines.join("\n") || `${name} already follows ${plan.login}.`,
    };
  }
  if (lines.length > 0) printErr(`${lines.join("\n")}\n`);
  using patient = await connect({ ...clientOptionsOf(self), ...checkTimeout });
  let before = "";
  const result = await setUp(plan, {
    async change(changes) {
      await withShares(client, changes === plan.ofVariables ? shares : [], () =>
        applyChanges(client, changes),
      );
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

async function sourcesOf(session: Session): Promise<Sources> {
  // Only the server's read includes the secrets that a definition uses.
  if (session.definition === undefined) await session.read();
  const [gap] = [...session.gaps(), ...session.unreadable.values()];
  const sources = session.definition
    ? await readSources(session.client, { name: session.home })
    : { folders: session.folders, used: [] };
  if (gap === undefined && sources !== undefined) return sources;
  const message = "Nothing was changed: a variable that you cannot read may hold the password";
  const hint = `Ask someone who may read every variable of ${session.home} to run this command.`;
  throw new CommandFailure("access_denied", message, gap ?? hint);
}

async function planOf(
  session: Session,
  name: string,
  choices: RotationChoices,
  self: Command,
): Promise<{ readonly plan: RotationPlan; readonly effect: BatchEffect | undefined }> {
  let effect: BatchEffect | undefined;
  const own = session.folders.map(({ prefix }) => prefix).join();
  const plan = await rotationPlan(await sourcesOf(session), name, choices, {
    reader: session.client,
    lists: (await listsAround(session)).filter((list) => list.join() !== own),
    async dryRun(changes, login) {
      let hidden = 0;
      const usual = await checkFor(session, changes, self);
      const check = usual && { ...usual, onHidden: (count: number) => void (hidden = count) };
      effect = check && (await effectOf(session.client, changes, check.lists));
      const broken = await breakIn(session.client, changes, effect, { check });
      if (broken === undefined) return effect?.hiddenEnvironments ?? hidden;
      const advice = `An environment that uses one of these variables must use the login too: run ${quotedCommand("env update", "ENVIRONMENT", { use: login })}.`;
      throw new SetupRejected(broken, advice);
    },
  }).catch((error: unknown) => {
    if (!(error instanceof SetupRejected)) throw error;
    const hints = {
      engine: "Add --engine.",
      sameServer: `${error.advice} Use --same-server VARIABLE.`,
    };
    const hint = error.missing ? hints[error.missing] : error.advice;
    throw new CommandFailure("variable_rejected", `Nothing was changed. ${error.message}`, hint);
  });
  return { plan, effect };
}

/** Before anything changes, so that the set-up does not stop halfway. */
async function requireRights({ client, home }: Session, plan: RotationPlan): Promise<void> {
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
  { outcome }: SetupResult,
  { login, prefix, before }: Readonly<Record<"login" | "prefix" | "before", string>>,
): string[] {
  if (outcome === "unchanged") {
    return [
      "The check failed, so no variable was changed.",
      "If the cause is TLS, add --trust FILE for a private CA, or --no-tls. Neither applies to a superuser's secret: give it the field sslrootcert with the CA's PEM text, or ssl with false.",
    ];
  }
  if (outcome === "has copies") {
    return ["No rotation is scheduled while a copy is left, and nothing was changed."];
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
