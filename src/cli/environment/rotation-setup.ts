// `holdfast rotation setup`.
import type { Command } from "commander";
import { oneLine, printErr } from "../../base/terminal.ts";
import { commandLine, quotedCommand } from "../../contract/commands/remedy.ts";
import {
  planRotation,
  type RotationChoices,
  type RotationPlan,
} from "../../features/rotation/shared/rotation-setup.ts";
import {
  checkPlan,
  setUp,
  type SetupCalls,
  type SetupResult,
} from "../../features/rotation/shared/apply-setup.ts";
import { SetupRejected } from "../../features/environments/shared/login-account.ts";
import type { Sources } from "../../features/environments/shared/what-if.ts";
import { readSources } from "../../features/rotation/shared/surroundings.ts";
import { planLines } from "../changes/plan.ts";
import { breakMessage } from "../../features/environments/shared/effect.ts";
import { checkChanges, type Checked } from "../changes/check.ts";
import { clientOptionsOf, connect } from "../core/connection.ts";
import { CommandFailure, isCallError } from "../core/errors.ts";
import { reply, type Output } from "../core/output.ts";
import { environmentOf } from "../run/project.ts";
import { openEnvironment } from "./regions.ts";
import { listsAround } from "../changes/plain-lists.ts";
import type { EnvironmentOptions, Session } from "./session.ts";
import { withShares } from "../../features/environments/shared/shares.ts";
import { consentTo, effectJson } from "../changes/effect.ts";

/** A function may wait 30 seconds for a database. */
const checkTimeout = { deadlineMs: 45_000 };

export async function setUpRotation(
  name: string,
  options: EnvironmentOptions & RotationChoices,
  self: Command,
): Promise<Output> {
  const environment = await environmentOf(options.environment);
  using session = await openEnvironment(environment, "write", self, "manage");
  const { client } = session;
  for (const each of [name, ...(options.sameServer ?? [])]) session.require(each);
  if (options.superuser !== undefined) await requireSuperuser(client, options.superuser);
  const { plan, effect, warnings = [] } = await planOf(session, name, options);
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
  using patient = await connect({ ...clientOptionsOf(self), ...checkTimeout });
  const check: SetupCalls["check"] = (request) => patient.checkRotation(request);
  // Without a question, the check in `setUp` is early enough.
  const checked = options.yes && !options.dryRun ? undefined : await checkPlan(plan, { check });
  const found = checked ? resultLines(checked) : [];
  if (checked && checked.outcome !== "passed" && !options.dryRun) {
    const text = [...planned, ...found].join("\n");
    return { json: { ...json, Scheduled: false, ...resultJson(checked) }, text, isFailure: true };
  }
  const hasWork =
    plan.days !== undefined || rows.length + plan.loginChanges.length + plan.accepted.length > 0;
  const { shares, lines, writer } = await consentTo(
    client,
    {
      // The plan's notes already count the hidden environments.
      effect: effect && { ...effect, hiddenEnvironments: 0 },
      warnings,
      changed: session.home,
      lines: [...planned, ...found],
      mustConfirm: hasWork && !options.yes && !options.dryRun,
    },
    self,
  );
  if (checked && options.dryRun) {
    return {
      json: { ...json, DryRun: true, ...resultJson(checked) },
      text: lines.join("\n") || `${name} already follows ${plan.login}.`,
      isFailure: checked.outcome !== "passed",
    };
  }
  if (lines.length > 0) printErr(`${lines.join("\n")}\n`);
  const result = await setUp(plan, {
    change: (changes) =>
      withShares(client, changes.at(-1) === plan.variableChanges.at(-1) ? shares : [], () =>
        writer.apply(changes),
      ),
    check,
    schedule: (request) => writer.send("rotateSecret", request),
    accept: (request) => client.acceptObjections(request),
  });
  const Scheduled = result.outcome === "passed";
  const unseen = resultLines(result).filter((line) => !found.includes(line));
  return {
    json: { ...json, Scheduled, ...resultJson(result) },
    text: [...unseen, ...(Scheduled ? scheduledLines(plan, session) : [])].join("\n"),
    isFailure: !Scheduled,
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
): Promise<Checked & { readonly plan: RotationPlan }> {
  let checked: Checked = { effect: undefined };
  const lists = await listsAround(session);
  const own = session.folders.map(({ prefix }) => prefix).join();
  const plan = await planRotation(await sourcesOf(session), name, choices, {
    client: session.client,
    lists: lists.filter((list) => list.join() !== own),
    async dryRun(changes, login) {
      checked = await checkChanges(session.client, changes, { lists });
      const broken = checked.effect && breakMessage(checked.effect);
      if (broken !== undefined) {
        const advice = `An environment that uses one of these variables must use the login too: run ${quotedCommand("env update", "ENVIRONMENT", { use: login })}.`;
        throw new SetupRejected(broken, advice);
      }
      return checked.effect?.hiddenEnvironments ?? 0;
    },
  }).catch((error: unknown) => {
    if (!(error instanceof SetupRejected)) throw error;
    const hints = {
      engine: "Add --engine.",
      sameServer: `${error.advice} Use --same-server VARIABLE.`,
    };
    const { missing, advice } = error;
    const hint =
      typeof missing === "string"
        ? hints[missing]
        : advice + (missing ? ` ${acceptAdvice([missing.accept])}` : "");
    throw new CommandFailure("variable_rejected", `Nothing was changed. ${error.message}`, hint);
  });
  return { ...checked, plan };
}

/** Before anything changes, so that the set-up does not stop halfway. */
async function requireRights({ client, home }: Session, plan: RotationPlan): Promise<void> {
  const checks = [{ action: "secretsmanager:RotateSecret", resource: plan.login }];
  if ((await client.checkPermissions({ checks })).allowed[0] === true) return;
  const hint = `Ask someone who manages ${home} to run this command.`;
  throw new CommandFailure("access_denied", `You may not rotate secrets in ${home}`, hint);
}

function acceptAdvice(risks: readonly string[]): string {
  return `To go on anyway, add ${risks.map((risk) => `--accept ${risk}`).join(" ")}`;
}

function resultJson({ findings }: SetupResult): object {
  return {
    Findings: findings.map(({ verdict: Verdict, sentence: Sentence, risk: Risk, objection }) => ({
      Verdict,
      Sentence,
      Risk,
      Objection: objection && reply("RotationObjection", objection).json,
    })),
  };
}

async function requireSuperuser(client: Session["client"], secretId: string): Promise<void> {
  await client.describeSecret({ secretId }).catch((error: unknown) => {
    if (isCallError(error) && error.code === "secret_not_found") {
      error.message = `The superuser's secret ${secretId} does not exist. Store that login first, or leave --superuser out.`;
    }
    throw error;
  });
}

const tlsAdvice =
  "If the cause is TLS, add --trust FILE for a private CA, or --no-tls. Neither applies to a superuser's secret: give it the field sslrootcert with the CA's PEM text, or ssl with false.";

function resultLines({ outcome, findings, risks }: SetupResult): string[] {
  const mayBeTls = findings.some(({ verdict, objection }) => verdict === "fails" && !objection);
  const endings = {
    passed: [],
    failed: ["The check failed, so no variable was changed.", ...(mayBeTls ? [tlsAdvice] : [])],
    "has risks": [
      "No rotation is scheduled while an objection is left, and nothing was changed.",
      acceptAdvice(risks),
    ],
  };
  const lines = findings.map(({ verdict, sentence, risk, objection }) => {
    if (objection?.isAccepted) return String(sentence);
    return `${risk === undefined || risks.includes(risk) ? verdict : "accepted"}: ${sentence}`;
  });
  return [...lines, ...endings[outcome]].map(oneLine);
}

function scheduledLines(
  { login, variableChanges, isNew, isRotated }: RotationPlan,
  { folders }: Session,
): string[] {
  // The login is a variable too, which a protected environment would not let go.
  const override = folders.at(-1)?.isProtected === true ? " --override-protection" : "";
  const commands = [
    commandLine("rotation cancel", login),
    ...variableChanges.map(({ name, expectedVersionId: to }) =>
      commandLine("secret rollback", name, { to }),
    ),
    ...(isNew ? [commandLine("secret delete", login) + override] : []),
  ];
  return [
    `${login} is rotated on its schedule. To rotate it now: ${commandLine("secret rotate", login)}`,
    ...(isRotated ? [] : [`To undo this before the first rotation: ${commands.join(" && ")}`]),
  ];
}
