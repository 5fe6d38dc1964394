// Plans the rotation of a password that is in variables: a secret for the login, and references to
// it in place of each copy. The command line and the console carry it out with apply-setup.ts.
import type { SecretChange } from "../../../generated/public-contract.ts";
import {
  addressOf,
  formAdvice,
  SetupRejected,
  sortedLogins,
  storedAccount,
  userOf,
  type Account,
} from "../../environments/shared/login-account.ts";
import { converted, replacementsFor } from "./conversion.ts";
import { Evaluation, unknownText, type Sources } from "../../environments/shared/what-if.ts";
import { prove, type Proof, type Proposal } from "./proof.ts";
import {
  protectionOf,
  readSources,
  requireNoPolicy,
  type SetupClient,
  type Target,
} from "./surroundings.ts";
import { setupVersionPrefix } from "./setup-version.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import { loginsIn, type Login } from "../../environments/shared/login-variables.ts";
import { nameOf } from "../../../contract/references.ts";
import {
  changesFor,
  type Plan,
  type Step,
  type Wanted,
} from "../../environments/shared/changes.ts";
import { engineOf, stemOf, type Engine } from "../../environments/shared/engines.ts";
import type { FolderSecret } from "../../environments/shared/variables.ts";
import { definitionsOf } from "../../environments/shared/read-definitions.ts";
import { reachedAmong } from "../../environments/shared/reach.ts";
import {
  addressesFor,
  entryOf,
  existingLogin,
  placeOf,
  withoutAddresses,
  type Addresses,
  type Fields,
} from "./login-addresses.ts";

export interface RotationChoices {
  /** Default: 30, or the schedule that the login has. */
  readonly days?: number | undefined;
  /** The secret of a user who may create users. With it, two users alternate. */
  readonly superuser?: string | undefined;
  readonly engine?: Engine | undefined;
  /** The database's CA certificates. */
  readonly trust?: string | undefined;
  /** Variables whose logins reach the same server by another address. */
  readonly sameServer?: readonly string[] | undefined;
  readonly withoutTls?: boolean | undefined;
  /** The names of the risks that do not stop the set-up. */
  readonly accept?: readonly string[] | undefined;
}

export interface RotationPlan {
  /** The name of the login's secret. */
  readonly login: string;
  readonly functionName: string;
  /** Undefined if the login keeps its schedule. */
  readonly days: number | undefined;
  readonly steps: readonly Step[];
  /** What the user should know before they agree. */
  readonly notes: readonly string[];
  readonly ofLogin: readonly SecretChange[];
  readonly ofVariables: readonly SecretChange[];
  /** A reference to the variable that was named, which a copy elsewhere can become. */
  readonly reference: string;
  /** The search for copies does not know the server's other addresses, so each doubt is a copy. */
  readonly hasAliases: boolean;
  readonly accepted: readonly string[];
  /** The login had a rotation before this set-up. */
  readonly isRotated: boolean;
  /** Replaces `ofLogin` if the login's first list of other addresses does not pass the check. */
  readonly withoutAddresses: readonly SecretChange[] | undefined;
  /** Takes `ofLogin` back. */
  readonly undo: SecretChange;
  /** Secrets in which the password is no copy that a rotation would leave behind. */
  readonly explained: ReadonlySet<string>;
}

export interface PlanCalls {
  readonly reader: SetupClient;
  /** The project's other environments that share the folder and have no definition. */
  readonly lists: readonly (readonly string[])[];
  /** Has the server check the changes. Returns how many environments it hides from the caller. */
  dryRun(changes: readonly SecretChange[], login: string): Promise<number>;
}

/** Writes nothing. Throws `SetupRejected` unless the plan holds in each readable environment. */
export async function rotationPlan(
  sources: Sources,
  name: string,
  choices: RotationChoices,
  calls: PlanCalls,
): Promise<RotationPlan> {
  const before = new Evaluation(sources);
  const login = loginSecretFor(sources, before, name, choices);
  const { account, existing, text } = login;
  const { steps, changes, holders } = conversionFor(sources, before, login);
  const [accepted, isRotated] = [choices.accept ?? [], existing?.isRotated === true];
  const proposal = { ...login, changes, accepted, isStored: existing !== undefined };
  const proofs = [prove(sources, proposal), ...(await proofsAround(login.prefix, proposal, calls))];
  const ofVariables = changes.filter((change) => change.name !== login.name).map(withSetupVersion);
  await requireNoPolicy(calls.reader, [...holders, ...ofVariables.map((change) => change.name)]);
  const ofLogin: SecretChange[] = existing
    ? changes.filter((change) => change.name === login.name)
    : [
        {
          ...updateOf(login.name, text),
          action: "create",
          ...(await protectionOf(calls.reader, holders)),
        },
      ];
  const hidden =
    changes.length > 0 ? await calls.dryRun([...ofLogin, ...ofVariables], login.name) : 0;
  const days = choices.days ?? (isRotated ? undefined : 30);
  const notes = [
    ...(days === undefined ? [] : scheduleNotes(account, days)),
    ...(ofVariables.length > 0 ? conversionNotes(login.name) : []),
    ...loginNotes(login),
    ...new Set(proofs.flatMap((proof) => proof.notes)),
    ...(hidden > 0
      ? [`Not checked: ${hidden} environment${hidden === 1 ? "" : "s"} that you may not describe.`]
      : []),
  ];
  return {
    login: login.name,
    functionName: `${account.engine}-${account.alternates ? "alternating-users" : "single-user"}`,
    days,
    steps: steps.filter(({ action }) => action !== "unchanged"),
    notes,
    ofLogin,
    ofVariables,
    withoutAddresses: withoutAddresses(ofLogin, existing),
    hasAliases: Boolean(account.aliases?.length),
    accepted,
    isRotated,
    reference: referenceTo(before, name),
    undo: existing
      ? updateOf(login.name, String(existing.value))
      : { name: login.name, action: "delete", forceDeleteWithoutRecovery: true },
    explained: new Set(proofs.flatMap((proof) => proof.explained)),
  };
}

function withSetupVersion({ versions, ...change }: SecretChange): SecretChange {
  const versionId = setupVersionPrefix + crypto.randomUUID();
  return { ...change, versions: versions?.map((each) => ({ ...each, versionId })) };
}

function referenceTo({ variables }: Evaluation, name: string): string {
  const { secret, key } = variables.get(name) ?? {};
  return `{{holdfast:${nameOf({ secretId: secret?.name ?? name, key })}}}`;
}

interface LoginSecret
  extends Pick<Proposal, "account" | "next" | "rotation">, Omit<Addresses, "aliases"> {
  readonly prefix: string;
  readonly name: string;
  readonly text: string;
  readonly existing: FolderSecret | undefined;
  /** Empty unless an existing secret gets other fields. */
  readonly update: readonly SecretChange[];
}

function loginSecretFor(
  { folders }: Sources,
  before: Evaluation,
  variable: string,
  choices: RotationChoices,
): LoginSecret {
  const { prefix = "", secrets = [] } = folders.at(-1) ?? {};
  const found = loginNamed(before, variable, prefix);
  const named = (choices.sameServer ?? []).flatMap(
    (each) => loginNamed(before, each, prefix).endpoints ?? [],
  );
  const existing = existingLogin(secrets, before, found);
  const stored = existing && (JSON.parse(String(existing.value)) as Fields);
  const { aliases, isMoved, isUnnamed } = addressesFor(existing, before, found, named);
  const chosen = fieldsOf(isMoved ? { ...stored, ...placeOf(found) } : stored, found, choices);
  if (existing?.isRotated === true) requireSameRotation(existing, chosen, { isMoved });
  const sameServer = [...new Set(aliases.map((each) => entryOf(each, before, chosen)))].sort();
  // A write counts as a rotation, so an earlier release's login is not rewritten for an empty list.
  const isLeft = existing?.isRotated && !isMoved && !chosen["sameServer"] && named.length === 0;
  const fields = isLeft ? chosen : { ...chosen, sameServer };
  const text = JSON.stringify(fields);
  const account = storedAccount(text);
  if (account === undefined) {
    throw new SetupRejected(`${variable} lacks a user or a password`, formAdvice);
  }
  const isTaken = (word: string): boolean =>
    before.variables.has(word) || secrets.some((each) => each.name === prefix + word);
  const name = existing?.name ?? prefix + loginName(variable, isTaken);
  const isChanged = existing !== undefined && text !== JSON.stringify(stored);
  const update = isChanged
    ? [{ ...updateOf(name, text), expectedVersionId: existing.versionId }]
    : [];
  const [user, password] = [
    account.user + (account.alternates ? "_next" : ""),
    trialPassword(fields),
  ];
  const rotation = updateOf(name, JSON.stringify({ ...fields, username: user, password }));
  return {
    prefix,
    name,
    text,
    existing,
    isMoved,
    isUnnamed,
    update,
    account: { ...account, aliases },
    rotation,
    next: { ...account, user, password },
  };
}

/** A new server may need other TLS settings and another superuser, but the strategy stays. */
function requireSameRotation(
  { name, value }: FolderSecret,
  fields: Fields,
  { isMoved }: Pick<LoginSecret, "isMoved">,
): void {
  const stored = JSON.parse(String(value)) as Fields;
  const isSame = isMoved
    ? "masterarn" in stored === "masterarn" in fields
    : JSON.stringify(stored) === JSON.stringify(fields);
  if (!isSame) throw new SetupRejected(`${name} is already rotated`, "Change its fields there.");
}

/** For a password without a host, the login that has that password. */
function loginNamed({ values, variables }: Evaluation, name: string, prefix: string): Login {
  const source = variables.get(name)?.prefix ?? prefix;
  if (source !== prefix) {
    throw new SetupRejected(`${name} comes from the shared folder ${source}`, "Set it up there.");
  }
  const value = values.get(name);
  if (value === undefined || value.includes(unknownText)) {
    const problem = `${name} does not resolve, or needs a secret that is outside or unreadable`;
    throw new SetupRejected(problem, "Keep the whole login in the environment.");
  }
  const placed = [...loginsIn(values).values()].filter(
    ({ endpoints = [] }) => endpoints.length > 0,
  );
  const found =
    placed.find(({ variable }) => variable === name) ??
    placed.find(({ password }) => password?.variable === name) ??
    placed.find(({ password }) => password?.value === value);
  if (found !== undefined) return found;
  throw new SetupRejected(`${name} is no database login in a supported form`, formAdvice);
}

function fieldsOf(stored: Fields | undefined, found: Login, choices: RotationChoices): Fields {
  const engine = engineOf(String(stored?.["engine"])) ?? choices.engine ?? found.engine;
  if (engine === undefined) {
    const problem = `${found.variable} does not say which database it is for`;
    throw new SetupRejected(problem, "Choose the database.", "engine");
  }
  const { endpoints, password, database: dbname, authSource } = found;
  const pair = { username: userOf(found, engine), password: password?.value };
  const hasNoTls = choices.withoutTls === true || (found.isPlain && stored === undefined);
  return {
    ...(stored ?? { ...endpoints?.[0], ...pair, dbname, authSource }),
    engine: stored?.["engine"] ?? (engine === "mongodb" ? "mongo" : engine),
    ...(hasNoTls && { ssl: false }),
    ...(choices.trust !== undefined && { sslrootcert: choices.trust }),
    ...(choices.superuser !== undefined && { masterarn: choices.superuser }),
  };
}

/** It has every punctuation mark that a rotation of this login may generate. */
function trialPassword({ excludeCharacters: excluded }: Fields): string {
  const marks = Array.from("!\"#$%&'()*+,/:;<=>?@[\\]^`{|}~").filter(
    (mark) => typeof excluded === "string" && !excluded.includes(mark),
  );
  return `Next-pass.word_${marks.join("")}1`;
}

function updateOf(name: string, secretString: string): SecretChange {
  return { name, action: "update", versions: [{ secretString }] };
}

/** With a capital letter, it is one variable, so that none of its fields covers another. */
function loginName(variable: string, isTaken: (word: string) => boolean): string {
  const whole = variable.toUpperCase();
  let word = `${stemOf(variable).replace(/_$/, "").toUpperCase() || whole}_LOGIN`;
  for (let count = 1; isTaken(word); count += 1) word = `${whole}_LOGIN${count > 1 ? count : ""}`;
  return word;
}

/** A reference stays if it leads to a converted variable, so that its overrides still apply. */
function conversionFor(
  sources: Sources,
  before: Evaluation,
  { prefix, name, text, existing, update, account, next, rotation }: LoginSecret,
): Plan & { readonly holders: readonly string[] } {
  const word = name.slice(prefix.length);
  const isWritable = (secret: string | undefined): boolean =>
    secret !== name &&
    sources.folders.at(-1)?.secrets.some((each) => each.name === secret && !each.isRotated) ===
      true;
  const { own } = sortedLogins(account, before.values, before.variables);
  const replacements = replacementsFor(own, account).filter(({ variable }) =>
    isWritable(before.variables.get(variable)?.secret.name),
  );
  const created: [string, Wanted][] = existing ? [] : [[word, { value: text }]];
  const planFor = (wanted: ReadonlyMap<string, Wanted>): Plan =>
    changesFor(sources.folders, new Map([...created, ...wanted]), { marksSettings: false });
  const literals = planFor(converted(before, replacements, word, () => true).wanted);
  const { values } = new Evaluation(sources, [...literals.changes, rotation]);
  const rotated = loginsIn(values, [next.password]);
  const { wanted, holders } = converted(before, replacements, word, ({ login, field }) => {
    const part = field === "username" ? "user" : field;
    return rotated.get(login.variable)?.[part]?.value === next[part];
  });
  const foreign = [...holders].find((holder) => holder !== name && !isWritable(holder));
  if (foreign !== undefined) {
    const problem = `The password comes from ${foreign}, which is rotated or in another folder`;
    throw new SetupRejected(problem, "Set up the rotation there.");
  }
  const { steps, changes } = planFor(wanted);
  const stuck = steps.find(({ action }) => action === "cannot");
  if (stuck) {
    throw new SetupRejected(`${stuck.name}: ${stuck.notes.join("; ")}`, "Correct that first.");
  }
  return { steps, changes: [...update, ...changes], holders: [...holders] };
}

async function proofsAround(
  home: string,
  proposal: Proposal,
  { reader, lists }: PlanCalls,
): Promise<Proof[]> {
  const proofs: Proof[] = [];
  const skip = (what: string): void => {
    proofs.push({ notes: [`Not checked: ${what}.`], explained: [] });
  };
  const names = [proposal.rotation, ...proposal.changes].map(({ name }) => name);
  const defined = await definitionsOf(reader, {}).then(
    (all) => reachedAmong(all, names),
    () => undefined,
  );
  if (defined === undefined) skip("other environments, which could not be listed");
  const targets: Target[] = [
    ...(defined ?? []).filter((name) => name !== home).map((name) => ({ name })),
    ...lists.map((folders) => ({ folders })),
  ];
  for (const target of targets) {
    const sources = await readSources(reader, target).catch(() => undefined);
    if (sources) proofs.push(prove(sources, proposal));
    else skip(`${target.name ?? target.folders?.join(" + ")}, which could not be read`);
  }
  return proofs;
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
  const { name, text, account, existing, isMoved, isUnnamed, update } = login;
  const { masterarn, sameServer = [] } = JSON.parse(text) as {
    masterarn?: string;
    sameServer?: string[];
  };
  const remove = quotedCommand("secret delete", name);
  return [
    isMoved && `${name} moves to the server ${addressOf(account, account.engine)}.`,
    isUnnamed &&
      `No variable names ${addressOf(account, account.engine)}, where rotations change the password. If a replica has replaced that server, change host and port with ${quotedCommand("secret edit", name)}.`,
    isMoved &&
      account.alternates &&
      `The superuser's secret ${masterarn} must name the new server first.`,
    (existing ? update : sameServer).length > 0 &&
      `Other addresses that each rotation tries: ${sameServer.join(", ") || "none"}.`,
    !existing &&
      `If the set-up is interrupted, repeat it. If ${name} is left and no variable uses it, ${remove} removes it.`,
  ].filter((note) => note !== false);
}

function conversionNotes(login: string): string[] {
  return [
    "A program that reads these secrets through the AWS API would now see references in place of the user and the password. Programs that read the whole environment, with any client, get the same login.",
    `Readers of these variables must also be allowed to read ${login}. Access that was given or denied by a secret's name does not follow the password there.`,
  ];
}
