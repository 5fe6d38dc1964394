// Plans a rotation set-up, which starts from a database password that is written in variables.
//
// Suppose that `shop/prod/DB_URL` is postgres://app:PASSWORD@db/shop. The planning has four steps:
//
// 1. login-secret.ts plans the secret `shop/prod/DB_LOGIN`, which holds the login and is rotated.
// 2. conversion.ts replaces the user and the password in DB_URL with references to that secret.
// 3. proof.ts simulates the set-up and a rotation in each environment that the changes reach.
// 4. The new secret gets the KMS key and tags of DB_URL, and the server dry-runs the changes.
//
// Planning runs in the command line or the console, and writes nothing. The plan's notes report
// the environments that could not be checked. apply-setup.ts carries the plan out.
import { samePasswordPrefix } from "../../../contract/same-password.ts";
import type { SecretChange } from "../../../generated/public-contract.ts";
import { formatAddress, type Account } from "../../environments/shared/login-account.ts";
import { planConversion } from "./conversion.ts";
import { Evaluation, type Sources } from "../../environments/shared/what-if.ts";
import { prove, type PlannedSetup } from "./proof.ts";
import {
  readSources,
  requireCommonProtection,
  requireNoPolicy,
  type EnvironmentSelector,
} from "./surroundings.ts";
import { setupVersionPrefix } from "./setup-version.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import type { Step } from "../../environments/shared/changes.ts";
import { fetchDefinitions } from "../../environments/shared/read-definitions.ts";
import { reachedAmong } from "../../environments/shared/reach.ts";
import { planLoginSecret, type LoginChoices, type LoginSecret } from "./login-secret.ts";
import { lastFolder } from "../../environments/shared/variables.ts";
import { listVisibleSyncs, oldPasswordWarning } from "../../environments/shared/visible-syncs.ts";
import type { ApiClient } from "../../../contract/api-client.ts";

const defaultDays = 30;

export interface RotationChoices extends LoginChoices {
  /** The days between rotations. By default, a login keeps its schedule or gets `defaultDays`. */
  readonly days?: number | undefined;
}

export interface RotationPlan extends Pick<LoginSecret, "variablesAtAliases" | "untriedVariables"> {
  /** The name of the login's secret. */
  readonly login: string;
  readonly functionName: string;
  /** The days between rotations, or undefined if the login keeps its schedule. */
  readonly days: number | undefined;
  readonly steps: readonly Step[];
  /** What the operator should know before they agree to the plan. */
  readonly notes: readonly string[];
  /** The change that creates or updates the login's secret. The list is empty if none is needed. */
  readonly loginChanges: readonly SecretChange[];
  /** The changes that make the variables refer to the login's secret. */
  readonly variableChanges: readonly SecretChange[];
  /** The names of the objections that the operator accepts. */
  readonly accepted: readonly string[];
  /** Whether the login had a rotation before this set-up. */
  readonly isRotated: boolean;
  /** Whether the set-up creates the login's secret. */
  readonly isNew: boolean;
}

export interface PlanCalls {
  readonly client: ApiClient;
  /**
   * The other environments in the project file that use this folder, each as a list of folders.
   * They have no definition, so the server cannot list them.
   */
  readonly lists: readonly (readonly string[])[];
  /** Has the server check the changes. Returns how many environments it hides from the caller. */
  dryRun(changes: readonly SecretChange[], login: string): Promise<number>;
}

/** Plans the rotation of the login in `variable`. Throws `SetupRejected` if it would be unsafe. */
export async function planRotation(
  sources: Sources,
  variable: string,
  choices: RotationChoices,
  calls: PlanCalls,
): Promise<RotationPlan> {
  const folder = lastFolder(sources.folders);
  const before = new Evaluation(sources);
  const login = planLoginSecret(folder, before, variable, choices);
  const { account, existing } = login;
  const { steps, changes, passwordSecrets } = planConversion(sources, before, login);

  const accepted = choices.accept ?? [];
  const setup = { login, changes, accepted };
  const proofNotes = [
    ...prove(sources, setup),
    ...(await proveInOtherEnvironments(folder.prefix, setup, calls)),
  ];

  const variableChanges = changes
    .filter(({ name }) => name !== login.name)
    .map((each) => withVersionId(each, setupVersionPrefix));
  await requireNoPolicy(calls.client, [
    ...passwordSecrets,
    ...variableChanges.map(({ name }) => name),
  ]);
  const isRotated = existing?.isRotated === true;
  // A login's first schedule counts from the set-up, so only a later set-up keeps the due date.
  const loginChanges = existing
    ? changes
        .filter(({ name }) => name === login.name)
        .map((each) => (isRotated ? withVersionId(each, samePasswordPrefix) : each))
    : [await planCreation(calls.client, login, passwordSecrets)];
  const hiddenCount =
    changes.length > 0 ? await calls.dryRun([...loginChanges, ...variableChanges], login.name) : 0;

  const days = choices.days ?? (isRotated ? undefined : defaultDays);
  const notes = [
    ...(days === undefined ? [] : scheduleNotes(account, days)),
    ...(variableChanges.length > 0 ? conversionNotes(login.name) : []),
    ...loginNotes(login),
    ...(await warnOfSyncs(calls.client, login.name)),
    ...new Set(proofNotes),
    ...(hiddenCount > 0 ? [hiddenEnvironmentsNote(hiddenCount)] : []),
  ];
  return {
    login: login.name,
    functionName: `${account.engine}-${account.alternates ? "alternating-users" : "single-user"}`,
    days,
    steps: steps.filter(({ action }) => action !== "unchanged"),
    notes,
    loginChanges,
    variableChanges,
    variablesAtAliases: login.variablesAtAliases,
    untriedVariables: login.untriedVariables,
    accepted,
    isRotated,
    isNew: existing === undefined,
  };
}

async function planCreation(
  client: ApiClient,
  { name, text }: LoginSecret,
  passwordSecrets: readonly string[],
): Promise<SecretChange> {
  const protection = await requireCommonProtection(client, passwordSecrets);
  return { name, action: "create", versions: [{ secretString: text }], ...protection };
}

function withVersionId({ versions, ...change }: SecretChange, prefix: string): SecretChange {
  const versionId = prefix + crypto.randomUUID();
  return { ...change, versions: versions?.map((each) => ({ ...each, versionId })) };
}

/**
 * Proves the set-up in each other environment that includes or uses the login or a changed secret.
 * An environment that cannot be read does not stop the set-up, but gets a note in the plan.
 */
async function proveInOtherEnvironments(
  ownPrefix: string,
  setup: PlannedSetup,
  { client, lists }: PlanCalls,
): Promise<string[]> {
  const notes: string[] = [];
  const noteUnchecked = (what: string): void => {
    notes.push(`Not checked: ${what}.`);
  };
  const secretNames = [setup.login.name, ...setup.changes.map(({ name }) => name)];
  const definitions = await fetchDefinitions(client, {}).catch(() => undefined);
  if (definitions === undefined) noteUnchecked("other environments, which could not be listed");
  const reached = definitions === undefined ? [] : await reachedAmong(definitions, secretNames);
  const environments: EnvironmentSelector[] = [
    ...reached.filter((name) => name !== ownPrefix).map((name) => ({ name })),
    ...lists.map((folders) => ({ folders })),
  ];
  for (const environment of environments) {
    const label = environment.name ?? environment.folders?.join(" + ");
    const sources = await readSources(client, environment).catch(() => undefined);
    if (sources) notes.push(...prove(sources, setup));
    else noteUnchecked(`${label}, which could not be read`);
  }
  return notes;
}

async function warnOfSyncs(client: ApiClient, secret: string): Promise<string[]> {
  const copies = (await listVisibleSyncs(client, { secret })).map(
    ({ name, prefix, destination }) => `The sync ${name} copies ${prefix} to ${destination}.`,
  );
  return copies.length === 0 ? [] : [[...copies, oldPasswordWarning].join(" ")];
}

function hiddenEnvironmentsNote(count: number): string {
  return `Not checked: ${count} environment${count === 1 ? "" : "s"} that you may not see.`;
}

function scheduleNotes({ user, host, alternates }: Account, days: number): string[] {
  return [
    `The password of ${user} at ${host} is changed every ${days} days.`,
    alternates
      ? "Two users alternate, so the old password works until the rotation after the next."
      : "After each change, a running program must read its variables again before it can connect. With a superuser, two users alternate, and the old password goes on working.",
  ];
}

function loginNotes(login: LoginSecret): string[] {
  const { name, text, account, existing, isMoved, usesOnlyAliases, update } = login;
  const { masterarn, sameServer = [] } = JSON.parse(text) as {
    masterarn?: string;
    sameServer?: string[];
  };
  const address = formatAddress(account, account.engine);
  const notes: string[] = [];
  if (isMoved) notes.push(`${name} moves to the server ${address}.`);
  if (usesOnlyAliases) {
    notes.push(
      `No variable names ${address}, where rotations change the password. If a replica has replaced that server, change host and port with ${quotedCommand("secret edit", name)}.`,
    );
  }
  if (isMoved && account.alternates) {
    notes.push(`The superuser's secret ${masterarn} must name the new server first.`);
  }
  const mayChangeAliases = existing ? update !== undefined : sameServer.length > 0;
  if (mayChangeAliases) {
    notes.push(`Other addresses that each rotation tries: ${sameServer.join(", ") || "none"}.`);
  }
  if (login.untriedVariables.length > 0) {
    notes.push(
      `No rotation tries the address of ${login.untriedVariables.join(", ")}. It must take each new password from the server, or its programs are locked out.`,
    );
  }
  if (!existing) {
    notes.push(
      `If the set-up is interrupted, repeat it. If ${name} is left and no variable uses it, ${quotedCommand("secret delete", name)} removes it.`,
    );
  }
  return notes;
}

function conversionNotes(login: string): string[] {
  return [
    "A program that reads these secrets through the AWS API would now see references in place of the user and the password. Programs that read the whole environment, with any client, get the same login.",
    `Readers of these variables must also be allowed to read ${login}. Grants and policies that name the old secrets do not apply to it.`,
  ];
}
