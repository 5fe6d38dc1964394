// Plans the secret in which a rotation set-up stores the login, and which is then rotated.
//
// For DB_URL=postgres://app:PASSWORD@db/shop, the plan is a secret DB_LOGIN in the same folder:
//
//   {"host":"db","username":"app","password":"PASSWORD","dbname":"shop","engine":"postgres",
//    "sameServer":[]}
//
// The folder may already have a secret for this account that is rotated or has the same password.
// The plan then reuses it, and keeps its user and password, so a set-up can be repeated safely.
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import type { SecretChange } from "../../../generated/public-contract.ts";
import { engineOf, stemOf, type Engine } from "../../environments/shared/engines.ts";
import {
  effectiveUser,
  formAdvice,
  SetupRejected,
  storedAccount,
  type Account,
} from "../../environments/shared/login-account.ts";
import {
  hasHost,
  loginsIn,
  type LoginWithHost,
} from "../../environments/shared/login-variables.ts";
import type { Folder } from "../../environments/shared/variables.ts";
import { unknownText, type Evaluation } from "../../environments/shared/what-if.ts";
import {
  findStoredLogin,
  formatAlias,
  listVariablesAt,
  locationFields,
  planAddresses,
  type Addresses,
  type Fields,
  type StoredLogin,
} from "./login-addresses.ts";

export interface LoginChoices {
  /** The secret of a database user who may create users. If it is given, two users alternate. */
  readonly superuser?: string | undefined;
  readonly engine?: Engine | undefined;
  /** The database's CA certificates. */
  readonly trust?: string | undefined;
  /** Variables whose logins reach the same server by another address. */
  readonly sameServer?: readonly string[] | undefined;
  readonly withoutTls?: boolean | undefined;
  /** The objections that the operator accepts, by names such as `job/URL` or `POOL_URL`. */
  readonly accept?: readonly string[] | undefined;
}

/** A made-up rotation that shows which variables would follow a real one. It is never written. */
interface TrialRotation {
  /** The account with the made-up password and, if users alternate, a made-up user. */
  readonly account: Account;
  /** The change that would store the made-up account in the login's secret. */
  readonly change: SecretChange;
}

export interface LoginSecret extends Omit<Addresses, "aliases"> {
  /** The secret's full name, such as `shop/prod/DB_LOGIN`. */
  readonly name: string;
  /** The JSON that the secret holds after the set-up. */
  readonly text: string;
  readonly account: Account;
  /** The secret as it is stored now, or undefined if the set-up creates it. */
  readonly existing: StoredLogin | undefined;
  /** The write to the existing secret, if the set-up changes any of its fields. */
  readonly update: SecretChange | undefined;
  readonly trial: TrialRotation;
  /** For each entry of the field `sameServer`, this has the variables that connect there. */
  readonly variablesAtAliases: readonly (readonly string[])[];
  /** Lists the variables at the addresses that the operator has left out of `sameServer`. */
  readonly untriedVariables: readonly string[];
}

/** Plans the secret for the login in `variable`. Throws `SetupRejected` if that is not possible. */
export function planLoginSecret(
  folder: Folder,
  before: Evaluation,
  variable: string,
  choices: LoginChoices,
): LoginSecret {
  const chosen = requireLogin(before, variable, folder.prefix);
  const newAliases = (choices.sameServer ?? []).flatMap(
    (each) => requireLogin(before, each, folder.prefix).endpoints,
  );
  const existing = findStoredLogin(folder.secrets, before, chosen);
  const { aliases, isMoved, usesOnlyAliases } = planAddresses(existing, before, chosen, newAliases);

  const stored = existing?.fields;
  const relocated = isMoved ? { ...stored, ...locationFields(chosen) } : stored;
  const wanted = buildFields(relocated, chosen, choices);
  if (existing?.isRotated === true) requireSameRotation(existing, wanted, { isMoved });
  const entries = [...new Set(aliases.map((each) => formatAlias(each, before, wanted)))].sort();
  // Holdfast may be unable to log in at an alias, such as an application's sidecar. If the operator
  // accepts a variable that connects there, it is converted, but no rotation tries its address.
  const variablesAt = (entry: string) => listVariablesAt(entry, before, wanted);
  const untried = entries.filter((each) =>
    variablesAt(each).some((one) => choices.accept?.includes(one)),
  );
  const sameServer = entries.filter((each) => !untried.includes(each));
  // Do not write a rotated login only to add `sameServer: []`. A write ends a rotation in progress.
  const addsOnlyEmptyList = !isMoved && !wanted["sameServer"] && sameServer.length === 0;
  const fields = existing?.isRotated && addsOnlyEmptyList ? wanted : { ...wanted, sameServer };

  const text = JSON.stringify(fields);
  const account = storedAccount(text);
  if (account === undefined) {
    throw new SetupRejected(`${variable} lacks a user or a password`, formAdvice);
  }
  const name = existing?.name ?? chooseSecretName(folder, before, variable);
  const isChanged = existing !== undefined && text !== JSON.stringify(stored);
  return {
    name,
    text,
    account: { ...account, aliases },
    existing,
    update: isChanged
      ? { ...valueUpdate(name, text), expectedVersionId: existing.versionId }
      : undefined,
    trial: planTrialRotation(name, fields, account),
    variablesAtAliases: sameServer.map(variablesAt),
    untriedVariables: untried.flatMap(variablesAt),
    isMoved,
    usesOnlyAliases,
  };
}

function valueUpdate(name: string, secretString: string): SecretChange {
  return { name, action: "update", versions: [{ secretString }] };
}

/**
 * Returns the login that the operator means by the variable `name`. If the variable is a password
 * without a host, the result is a login that has both that password and a host.
 */
function requireLogin(
  { values, variables }: Evaluation,
  name: string,
  prefix: string,
): LoginWithHost {
  const source = variables.get(name)?.prefix;
  if (source !== undefined && source !== prefix) {
    throw new SetupRejected(`${name} comes from the shared folder ${source}`, "Set it up there.");
  }
  const value = values.get(name);
  if (value === undefined || value.includes(unknownText)) {
    const problem = `${name} does not resolve, or needs a secret that is outside or unreadable`;
    throw new SetupRejected(problem, "Keep the whole login in the environment.");
  }
  const logins = [...loginsIn(values).values()].filter(hasHost);
  const found =
    logins.find(({ variable }) => variable === name) ??
    logins.find(({ password }) => password?.variable === name) ??
    logins.find(({ password }) => password?.value === value);
  if (found !== undefined) return found;
  const random = quotedCommand("secret rotate", "SECRET", { function: "random-value", every: 30 });
  throw new SetupRejected(
    `${name} is not a database login in a supported form`,
    `${formAdvice} For a value without a database, such as a session key, run ${random}.`,
  );
}

/** Applies the operator's choices to the stored fields. A new secret starts from the variable. */
function buildFields(
  stored: Fields | undefined,
  chosen: LoginWithHost,
  choices: LoginChoices,
): Fields {
  const engine = engineOf(String(stored?.["engine"])) ?? choices.engine ?? chosen.engine;
  if (engine === undefined) {
    const problem = `${chosen.variable} does not say which database it is for`;
    throw new SetupRejected(problem, "Choose the database.", "engine");
  }
  const base = stored ?? {
    ...chosen.endpoints[0],
    username: effectiveUser(chosen, engine),
    password: chosen.password?.value,
    dbname: chosen.database,
    authSource: chosen.authSource,
  };
  // A URL with `sslmode=disable` turns TLS off in a new secret, but never in an existing one.
  const disablesTls = choices.withoutTls === true || (chosen.isWithoutTls && stored === undefined);
  return {
    ...base,
    engine: stored?.["engine"] ?? (engine === "mongodb" ? "mongo" : engine),
    ...(disablesTls && { ssl: false }),
    ...(choices.trust !== undefined && { sslrootcert: choices.trust }),
    ...(choices.superuser !== undefined && { masterarn: choices.superuser }),
  };
}

/**
 * Limits what a repeated set-up may change in a login that already has a rotation:
 *
 * - If the database has not moved, no field but `sameServer` may change.
 * - If it has moved, the TLS settings and the superuser (`masterarn`) may change too.
 *
 * A superuser may never be added or removed, because that would switch between rotating a single
 * user and alternating between two users.
 */
function requireSameRotation(
  { name, fields: stored }: StoredLogin,
  wanted: Fields,
  { isMoved }: Pick<Addresses, "isMoved">,
): void {
  const keepsStrategy = Object.hasOwn(stored, "masterarn") === Object.hasOwn(wanted, "masterarn");
  const isAllowed = isMoved ? keepsStrategy : JSON.stringify(stored) === JSON.stringify(wanted);
  if (!isAllowed) throw new SetupRejected(`${name} is already rotated`, "Change its fields there.");
}

/**
 * Chooses a free name. For DB_URL it tries DB_LOGIN, DB_URL_LOGIN, DB_URL_LOGIN2 and so on.
 *
 * The name is in upper case so that the secret is one variable. A JSON secret with a name in lower
 * case yields a variable for each field, and those could collide with existing variables.
 */
function chooseSecretName(
  { prefix, secrets }: Folder,
  before: Evaluation,
  variable: string,
): string {
  const isTaken = (name: string): boolean =>
    before.variables.has(name) || secrets.some((each) => each.name === prefix + name);
  const whole = variable.toUpperCase();
  const stem = stemOf(variable).replace(/_$/, "").toUpperCase();
  let name = `${stem || whole}_LOGIN`;
  for (let count = 1; isTaken(name); count += 1) name = `${whole}_LOGIN${count > 1 ? count : ""}`;
  return prefix + name;
}

function planTrialRotation(name: string, fields: Fields, account: Account): TrialRotation {
  const user = account.alternates ? `${account.user}_next` : account.user;
  const password = trialPassword(fields);
  return {
    account: { ...account, user, password },
    change: valueUpdate(name, JSON.stringify({ ...fields, username: user, password })),
  };
}

/**
 * Returns a password with every punctuation mark that a real rotation may generate, to expose a
 * connection string that such a mark would break. By default, rotations use only `-`, `.` and `_`.
 */
function trialPassword({ excludeCharacters: excluded }: Fields): string {
  const marks = Array.from("!\"#$%&'()*+,/:;<=>?@[\\]^`{|}~").filter(
    (mark) => typeof excluded === "string" && !excluded.includes(mark),
  );
  return `Next-pass.word_${marks.join("")}1`;
}
