// Proves that a rotation set-up is safe for one environment. An account is a user of a database
// server, and a login is a variable, or a group of variables, that connects as an account. A set-up
// stores the account in one secret, called the login's secret, and makes the logins refer to it.
// "Users alternate" if rotations switch between two users, such as `app` and `app_clone`.
//
// The proof does not rely on how the changes were planned. It resolves the variables as they are
// now, after the set-up, and after a trial rotation with a made-up password, and then requires all
// of the following:
//
// 1. Each login of the rotated account gets the new user and password, and opens the same database.
// 2. Each login of another account keeps its user and password.
// 3. No other variable looks like a copy of the old password or, if users alternate, the old user.
// 4. The set-up causes no other change to any variable, now or at a rotation.
//
// For example, BACKUP_COMMAND="mysqldump -h db -pPASSWORD" breaks rule 3: the set-up cannot convert
// a command line, so the first rotation would break the backup. The operator may accept such a copy
// by the name of its secret, but can never accept a breach of rule 2 or 4.
import type { SecretChange } from "../../../generated/public-contract.ts";
import { textFilters } from "../../../contract/references.ts";
import {
  formAdvice,
  hasPasswordOf,
  isSameAccount,
  SetupRejected,
  classifyLogins,
  storedAccount,
  effectiveUser,
  type Account,
} from "../../environments/shared/login-account.ts";
import { Evaluation, type Sources } from "../../environments/shared/what-if.ts";
import {
  hasHost,
  loginsIn,
  minDistinctLength,
  type Login,
  type VariableSpan,
} from "../../environments/shared/login-variables.ts";
import type { LoginSecret } from "./login-secret.ts";
import { lastFolder } from "../../environments/shared/variables.ts";

export interface PlannedSetup {
  readonly login: LoginSecret;
  /** The writes to the login's secret and to the variables. */
  readonly changes: readonly SecretChange[];
  /** The secrets that the operator allows to keep the old user or password. */
  readonly accepted: readonly string[];
}

/** The environment's resolved variables at one point in time, and the logins among them. */
interface State extends Evaluation {
  readonly logins: ReadonlyMap<string, Login>;
}

/**
 * Returns warnings for the operator, which do not stop the set-up. Throws `SetupRejected` at the
 * first variable that breaks one of the four rules above.
 */
export function prove(sources: Sources, setup: PlannedSetup): readonly string[] {
  return new Prover(sources, setup).prove();
}

class Prover {
  readonly #secret: LoginSecret;
  readonly #accepted: readonly string[];
  readonly #folder: string;
  readonly #before: State;
  readonly #afterSetup: State;
  readonly #afterRotation: State;
  /** A rotation without the set-up shows which variables already refer to the login's secret. */
  readonly #afterRotationAlone: State;
  /** The logins that must follow a rotation, as they are before the set-up. */
  readonly #ownLogins: readonly Login[];
  /** The logins that a rotation must not change, as they are before the set-up. */
  readonly #otherLogins: readonly Login[];
  readonly #notes: string[] = [];

  constructor(sources: Sources, { login: secret, changes, accepted }: PlannedSetup) {
    const { account, trial, existing } = secret;
    const evaluate = (applied: readonly SecretChange[]): State => {
      const evaluation = new Evaluation(sources, applied);
      const logins = loginsIn(evaluation.values, [account.password, trial.account.password]);
      return Object.assign(evaluation, { logins });
    };
    this.#secret = secret;
    this.#accepted = accepted;
    this.#folder = lastFolder(sources.folders).prefix;
    this.#before = evaluate([]);
    this.#afterSetup = evaluate(changes);
    this.#afterRotation = evaluate([...changes, trial.change]);
    this.#afterRotationAlone = existing ? evaluate([trial.change]) : this.#before;
    const { own, others } = classifyLogins(account, this.#before.values, this.#before.variables);
    // A login that already gets the rotated password counts as the account's, whatever its address.
    const alreadyFollows = ({ variable }: Login): boolean =>
      hasPasswordOf(trial.account, this.#afterRotationAlone.logins.get(variable));
    this.#ownLogins = [...own, ...others.filter(alreadyFollows)];
    this.#otherLogins = others.filter((login) => !alreadyFollows(login));
  }

  prove(): readonly string[] {
    const { account } = this.#secret;
    const { variables, values, unknown } = this.#before;
    for (const login of this.#ownLogins) this.#checkOwnLogin(login);
    for (const login of this.#otherLogins) this.#checkOtherLogin(login);
    const logins = [...this.#ownLogins, ...this.#otherLogins];
    const checked = new Set(logins.map(({ variable }) => variable));
    for (const [name, { secret }] of variables) {
      if (secret.name === this.#secret.name || !values.has(name)) continue;
      const stored = storedAccount(values.get(name));
      const storesOtherAccount = stored !== undefined && !isSameAccount(account, stored);
      if (!checked.has(name) && !storesOtherAccount) this.#checkNoCopy(name);
      if (account.alternates) this.#checkNoOldUser(name);
      this.#checkRestUnchanged(name);
    }
    if (unknown.size > 0) {
      const names = [...unknown].join(", ");
      this.#notes.push(`Not checked in ${this.#folder}: ${names}, whose values are not known.`);
    }
    return this.#notes;
  }

  #reject(name: string, problem: string, advice: string): never {
    throw new SetupRejected(`${name} in ${this.#folder} ${problem}`, advice);
  }

  #rejectUnlessAccepted(name: string, problem: string, advice: string): void {
    const riskName = this.#before.variables.get(name)?.secret.name ?? name;
    const message = `${name} in ${this.#folder} ${problem}`;
    if (!this.#accepted.includes(riskName)) {
      throw new SetupRejected(message, advice, { accept: riskName });
    }
    this.#notes.push(`Accepted: ${message}.`);
  }

  /** Rule 1: a login of the rotated account must work after the set-up and after a rotation. */
  #checkOwnLogin(login: Login): void {
    const { account, trial, existing } = this.#secret;
    const { variable: name, password } = login;
    if (password !== undefined && !hasPasswordOf(account, login)) {
      // This login's password differs from the account's. If the login's secret already exists, its
      // password counts as the right one. Otherwise the proof cannot tell which of the two is
      // right.
      const problem = "has another password for the same user and server";
      if (!existing) this.#reject(name, problem, "Correct the one that is wrong.");
      this.#notes.push(`${name} in ${this.#folder} has an old password, and gets the current one.`);
    }
    const converted = this.#afterSetup.logins.get(name);
    if (
      !converted ||
      !logsInAs(account, converted, login) ||
      !this.#keepsSpelling(login, converted)
    ) {
      this.#reject(name, "would not keep its value", formAdvice);
    }
    const rotated = this.#afterRotation.logins.get(name);
    if (!rotated || !logsInAs(trial.account, rotated, login)) {
      const problem = "would not get the new user and password after a rotation";
      const advice =
        "Write its user and its password in the folder that is being set up, or refer to the variables there.";
      this.#rejectUnlessAccepted(name, problem, advice);
      return;
    }
    if (
      !this.#isPartOfUrl(login) &&
      this.#openedDatabase(login) !== this.#openedDatabase(rotated)
    ) {
      const advice = "Name its database, independently of the user.";
      this.#reject(name, "would open another database after a rotation", advice);
    }
    if (password === undefined) {
      this.#notes.push(`Not checked in ${this.#folder}: where ${name} gets its password.`);
    }
  }

  /**
   * Whether the user and the password keep their exact text, since drivers differ in how they read
   * escapes. Two differences are allowed: the set-up may replace an outdated value, and it may
   * change the percent escapes before the `@` of a URL, which drivers decode.
   */
  #keepsSpelling(original: Login, converted: Login): boolean {
    const textAt = ({ values }: State, span: VariableSpan | undefined): string | undefined =>
      span && values.get(span.variable)?.slice(span.start, span.end);
    return (["user", "password"] as const).every((part) => {
      const wasOutdated = original[part]?.value !== converted[part]?.value;
      if (wasOutdated || original[part]?.urlPart === "user") return true;
      return textAt(this.#before, original[part]) === textAt(this.#afterSetup, converted[part]);
    });
  }

  /** DB_PASSWORD beside DB_USER and DB_HOST looks like a login, even if only a URL uses them. */
  #isPartOfUrl({ variable }: Login): boolean {
    const { variables } = this.#before;
    const part = variables.get(variable)?.secret.name ?? "";
    return this.#ownLogins.some((other) => {
      const url = variables.get(other.variable);
      if (url === undefined || url.secret.name === part || other.database === undefined) {
        return false;
      }
      return this.#before.trace({ secretId: url.secret.name, key: url.key }).sources.includes(part);
    });
  }

  /**
   * Returns the database that the login opens. PostgreSQL defaults to the user's name, so a login
   * without a database would open `app_clone` instead of `app` once users alternate.
   */
  #openedDatabase(login: Login): string | undefined {
    const { account, name } = this.#secret;
    const isFieldOfLoginSecret = this.#before.variables.get(login.variable)?.secret.name === name;
    const defaultsToUser = account.engine === "postgres" && hasHost(login) && !isFieldOfLoginSecret;
    return login.database ?? (defaultsToUser ? login.user?.value : undefined);
  }

  /** Rule 2: a login of another server or user must keep its user and password. */
  #checkOtherLogin(login: Login): void {
    const name = login.variable;
    // A login that differs only in its address may go through a pooler, and then a rotation would
    // break it. The operator must say whether it reaches the same server.
    const differsOnlyInAddress = (own: Login): boolean =>
      hasHost(own) && haveSameCredentials(own, login) && own.database === login.database;
    if (hasHost(login) && this.#ownLogins.some(differsOnlyInAddress)) {
      throw new SetupRejected(
        `${name} in ${this.#folder} has the same user, password and database at another address`,
        "If that is an independent server, give it a password of its own. If it is a connection pooler or a replica, name the variable as one for the same server.",
        "sameServer",
      );
    }
    for (const { logins } of [this.#afterSetup, this.#afterRotation]) {
      if (haveSameCredentials(login, logins.get(name))) continue;
      const advice = "Give it a user and a password of its own, not references to these.";
      this.#reject(name, "is for another server or user, and would change too", advice);
    }
    if (!hasPasswordOf(this.#secret.account, login)) return;
    this.#notes.push(
      `${name} in ${this.#folder} has the same password for another server or user, and stays as it is. If it reaches this user by another address, make it refer to ${this.#secret.name} before the first rotation.`,
    );
  }

  /** Rule 3: a variable that belongs to no known account must not keep the old credentials. */
  #checkNoCopy(name: string): void {
    const { account } = this.#secret;
    const { values, logins } = this.#afterRotation;
    const value = values.get(name);
    if (hasPasswordOf(account, logins.get(name))) {
      const problem = "has the password, but does not say for which server and user";
      const advice = "Add variables for its host and its user beside it, or remove it.";
      this.#rejectUnlessAccepted(name, problem, advice);
    } else if (value !== undefined && looksLikeCopy(value, account)) {
      const problem = "may hold the login, in a form that is not supported";
      this.#rejectUnlessAccepted(name, problem, formAdvice);
    }
  }

  /** Rule 3: a variable such as BACKUP_USER must not stay `app` when the user alternates. */
  #checkNoOldUser(name: string): void {
    const { values, logins } = this.#afterRotation;
    if (!name.toUpperCase().includes("USER")) return;
    if (values.get(name) !== this.#secret.account.user) return;
    // If the variable supplies the user of a login, the checks of that login cover it.
    if ([...logins.values()].some((login) => this.#suppliesUser(name, login))) return;
    const advice = `Remove it, or make it {{holdfast:${this.#secret.name}#username}} after the set-up.`;
    this.#rejectUnlessAccepted(name, "would keep the old user's name after a rotation", advice);
  }

  /** Whether the login gets its user from the variable `name`, directly or through references. */
  #suppliesUser(name: string, { user }: Login): boolean {
    if (user === undefined) return false;
    const state = this.#afterRotation;
    const supplier = state.variables.get(name);
    const consumer = state.variables.get(user.variable);
    // `trace` lists the secrets that a value is built from, but not their JSON keys. If `name`
    // comes from a key such as `db#user`, it therefore counts only if the login uses it directly.
    if (!consumer || !supplier || supplier.key !== undefined) return user.variable === name;
    const { sources } = state.trace({ secretId: consumer.secret.name, key: consumer.key });
    return sources.includes(supplier.secret.name);
  }

  /** Rule 4: apart from the account's user and password, the variable must keep its value. */
  #checkRestUnchanged(name: string): void {
    const rest = this.#withoutCredentials(this.#before, name);
    if (rest !== this.#withoutCredentials(this.#afterSetup, name)) {
      this.#reject(name, "would not keep its value", formAdvice);
    }
    if (rest === this.#withoutCredentials(this.#afterRotation, name)) return;
    // A rotation changes the variable. That is allowed if it would happen without the set-up too.
    if (this.#afterRotationAlone.values.get(name) !== this.#afterRotation.values.get(name)) {
      const advice = "Remove its reference to the user or the password, or write it as a login.";
      this.#reject(name, "would change with each rotation, in a part that is no login", advice);
    }
    this.#notes.push(`Not checked in ${this.#folder}: how ${name} uses the login.`);
  }

  /** Returns the variable's value with the account's user and password cut out. */
  #withoutCredentials({ values, logins }: State, name: string): string | undefined {
    let text = values.get(name);
    if (text === undefined) return undefined;
    const spans = this.#ownLogins
      .flatMap(({ variable }) => [logins.get(variable)?.user, logins.get(variable)?.password])
      .flatMap((span) => (span?.variable === name ? [span] : []));
    // Cut from right to left, so that the offsets of the remaining spans stay valid.
    spans.sort((one, other) => other.start - one.start);
    for (const { start, end } of spans) text = text.slice(0, start) + text.slice(end);
    return text;
  }
}

function haveSameCredentials(one: Login, other: Login | undefined): boolean {
  return one.user?.value === other?.user?.value && one.password?.value === other?.password?.value;
}

/**
 * Returns whether `login` has the account's user and password. `original` is the same login before
 * the set-up. If `original` has no password, the password is not compared. If it has no user, the
 * user is normally not compared either.
 *
 * If users alternate, however, a login with a host must always have the account's user. For
 * example, `postgres://db/shop` names no user, and so could not switch from `app` to `app_clone`.
 */
function logsInAs(account: Account, login: Login, original: Login): boolean {
  const needsUser = original.user !== undefined || (account.alternates && hasHost(original));
  if (needsUser && effectiveUser(login, account.engine) !== account.user) return false;
  return original.password === undefined || hasPasswordOf(account, login);
}

/**
 * Whether free text, such as a command line, seems to contain the account's login. If the text has
 * the account's host, then the password or an alternating user's name is enough. Without the host,
 * only a password that is too long to match by chance counts.
 */
function looksLikeCopy(text: string, { host, user, password, alternates }: Account): boolean {
  const rest = text.replace(host, "");
  const words = rest.split(/[^\w.-]/);
  const hasPassword = [password, textFilters.url(password)].some((spelling) => {
    // A short password such as `shop` must not match `workshop`, but does match MySQL's `-pshop`.
    const isShortWord = /^[a-z]{1,11}$/i.test(spelling);
    if (isShortWord) return words.includes(spelling) || words.includes(`-p${spelling}`);
    return rest.includes(spelling);
  });
  if (!text.includes(host)) return hasPassword && password.length >= minDistinctLength;
  return hasPassword || (alternates && words.includes(user));
}
