// Proves a set-up in one environment by evaluating it: as it is, as it would be, and as it would be
// after a rotation. It knows nothing of how the changes were made.
import type { SecretChange } from "../../../generated/public-contract.ts";
import { textFilters } from "../../../contract/references.ts";
import {
  formAdvice,
  hasPasswordOf,
  isSameAccount,
  SetupRejected,
  sortedLogins,
  storedAccount,
  userOf,
  type Account,
} from "../../environments/shared/login-account.ts";
import { Evaluation, type Sources } from "../../environments/shared/what-if.ts";
import {
  loginsIn,
  minDistinctLength,
  type Login,
  type VariableSpan,
} from "../../environments/shared/login-variables.ts";

export interface Proposal {
  readonly account: Account;
  /** The login's secret exists, so another password of its account is a stale one. */
  readonly isStored: boolean;
  readonly changes: readonly SecretChange[];
  /** Gives the login's secret the pair of `next`. */
  readonly rotation: SecretChange;
  readonly next: Account;
  /** The secrets that the user allows to keep the old user or password. */
  readonly accepted: readonly string[];
}

export interface Proof {
  readonly notes: readonly string[];
  /** Secrets whose passwords are known to follow the login, or to be those of another account. */
  readonly explained: readonly string[];
}

interface State extends Evaluation {
  readonly logins: ReadonlyMap<string, Login>;
}

const separateAdvice = "Give it a user and a password of its own, not references to these.";

/** Throws `SetupRejected`. */
export function prove(sources: Sources, proposal: Proposal): Proof {
  return new Prover(sources, proposal).prove();
}

class Prover {
  readonly #proposal: Proposal;
  readonly #folder: string;
  readonly #before: State;
  readonly #after: State;
  readonly #rotated: State;
  /** After a rotation without the set-up. What changes here already follows the login. */
  readonly #untouched: State;
  readonly #own: readonly Login[];
  readonly #others: readonly Login[];
  readonly #notes: string[] = [];

  constructor(sources: Sources, proposal: Proposal) {
    const { account, next, changes, rotation, isStored } = proposal;
    const stateAfter = (...made: readonly SecretChange[]): State => {
      const state = new Evaluation(sources, made);
      return Object.assign(state, {
        logins: loginsIn(state.values, [account.password, next.password]),
      });
    };
    this.#proposal = proposal;
    this.#folder = sources.folders.at(-1)?.prefix ?? "";
    this.#before = stateAfter();
    this.#after = stateAfter(...changes);
    this.#rotated = stateAfter(...changes, rotation);
    this.#untouched = isStored ? stateAfter(rotation) : this.#before;
    const { own, others } = sortedLogins(account, this.#before.values, this.#before.variables);
    const follows = ({ variable }: Login): boolean =>
      hasPasswordOf(next, this.#untouched.logins.get(variable));
    this.#own = [...own, ...others.filter(follows)];
    this.#others = others.filter((login) => !follows(login));
  }

  prove(): Proof {
    const { account, rotation } = this.#proposal;
    const { variables, values, unknown } = this.#before;
    for (const login of this.#own) this.#checkOwn(login);
    for (const login of this.#others) this.#checkOther(login);
    const known = new Set([...this.#own, ...this.#others].map(({ variable }) => variable));
    const explained: string[] = [];
    for (const [name, { secret }] of variables) {
      if (secret.name === rotation.name || !values.has(name)) continue;
      const stored = storedAccount(values.get(name));
      const isKnown = known.has(name) || (stored !== undefined && !isSameAccount(account, stored));
      if (isKnown) explained.push(secret.name);
      else this.#checkNoCopy(name);
      if (account.alternates) this.#checkNoOldUser(name);
      this.#checkRest(name);
    }
    if (unknown.size > 0) {
      const names = [...unknown].join(", ");
      this.#notes.push(`Not checked in ${this.#folder}: ${names}, whose values are not known.`);
    }
    return { notes: this.#notes, explained };
  }

  #reject(name: string, problem: string, advice: string): never {
    throw new SetupRejected(`${name} in ${this.#folder} ${problem}`, advice);
  }

  #rejectUnlessAccepted(name: string, problem: string, advice: string): void {
    const accept = this.#before.variables.get(name)?.secret.name ?? name;
    const message = `${name} in ${this.#folder} ${problem}`;
    if (!this.#proposal.accepted.includes(accept)) {
      throw new SetupRejected(message, advice, { accept });
    }
    this.#notes.push(`Accepted: ${message}.`);
  }

  #checkOwn(login: Login): void {
    const { account, next, isStored } = this.#proposal;
    const { variable: name, password } = login;
    if (password !== undefined && !hasPasswordOf(account, login)) {
      const problem = "has another password for the same user and server";
      if (!isStored) this.#reject(name, problem, "Correct the one that is wrong.");
      this.#notes.push(`${name} in ${this.#folder} has an old password, and gets the current one.`);
    }
    const [after, rotated] = [this.#after.logins.get(name), this.#rotated.logins.get(name)];
    if (!this.#hasPair(login, after, account) || !this.#isWrittenAlike(login, after)) {
      this.#reject(name, "would not keep its value", formAdvice);
    }
    if (!this.#hasPair(login, rotated, next)) {
      const advice =
        "Write its user and its password in the folder that is being set up, or refer to the variables there.";
      this.#rejectUnlessAccepted(
        name,
        "would not get the new user and password after a rotation",
        advice,
      );
      return;
    }
    if (this.#databaseOf(login) !== this.#databaseOf(rotated)) {
      const advice = "Name its database, independently of the user.";
      this.#reject(name, "would open another database after a rotation", advice);
    }
    if (password === undefined) {
      this.#notes.push(`Not checked in ${this.#folder}: where ${name} gets its password.`);
    }
  }

  #hasPair(was: Login, login: Login | undefined, account: Account): login is Login {
    if (login === undefined) return false;
    const mayOmitUser = !was.user && (!account.alternates || was.endpoints?.length === 0);
    const hasUser = mayOmitUser || userOf(login, account.engine) === account.user;
    return hasUser && (!was.password || hasPasswordOf(account, login));
  }

  /** Only a stale value, and the encoding in a URL's user part, may differ. */
  #isWrittenAlike(before: Login, after: Login): boolean {
    const written = ({ values }: State, span: VariableSpan | undefined): string | undefined =>
      span && values.get(span.variable)?.slice(span.start, span.end);
    return (["user", "password"] as const).every(
      (part) =>
        before[part]?.urlPart === "user" ||
        before[part]?.value !== after[part]?.value ||
        written(this.#before, before[part]) === written(this.#after, after[part]),
    );
  }

  /** PostgreSQL opens the database that is named like the user, unless the login names one. */
  #databaseOf({ variable, database, user, endpoints = [] }: Login): string | undefined {
    const { account, rotation } = this.#proposal;
    const isField = this.#before.variables.get(variable)?.secret.name === rotation.name;
    const hasDefault = account.engine === "postgres" && endpoints.length > 0 && !isField;
    return database ?? (hasDefault ? user?.value : undefined);
  }

  #checkOther(login: Login): void {
    const { variable: name, user, password, database, endpoints = [] } = login;
    const isTwin = (own: Login): boolean =>
      own.user?.value === user?.value &&
      own.password?.value === password?.value &&
      own.database === database;
    if (
      endpoints.length > 0 &&
      this.#own.some((own) => own.endpoints?.length !== 0 && isTwin(own))
    ) {
      throw new SetupRejected(
        `${name} in ${this.#folder} has the same user, password and database at another address`,
        "If that is an independent server, give it a password of its own. If it is a connection pooler or a replica, name the variable as one for the same server.",
        "sameServer",
      );
    }
    for (const { logins } of [this.#after, this.#rotated]) {
      const now = logins.get(name);
      if (now?.user?.value === user?.value && now?.password?.value === password?.value) continue;
      this.#reject(name, "is for another server or user, and would change too", separateAdvice);
    }
    if (!hasPasswordOf(this.#proposal.account, login)) return;
    this.#notes.push(
      `${name} in ${this.#folder} has the same password for another server or user, and stays as it is. If it reaches this user by another address, make it refer to ${this.#proposal.rotation.name} before the first rotation.`,
    );
  }

  /** The variable is no login that is understood, so it must not look like this account's. */
  #checkNoCopy(name: string): void {
    const { host, user, password, alternates } = this.#proposal.account;
    const value = this.#rotated.values.get(name) ?? "";
    if (hasPasswordOf(this.#proposal.account, this.#rotated.logins.get(name))) {
      const advice = "Add variables for its host and its user beside it, or remove it.";
      this.#rejectUnlessAccepted(
        name,
        "has the password, but does not say for which server and user",
        advice,
      );
      return;
    }
    const rest = value.replace(host, "");
    const words = rest.split(/[^\w.-]/);
    // A password that is a plain word may be a part of any other.
    const hasPassword = [password, textFilters.url(password)].some((each) =>
      /^[a-z]{1,11}$/i.test(each)
        ? words.includes(each) || words.includes(`-p${each}`)
        : rest.includes(each),
    );
    const hasUser = alternates && words.includes(user);
    const isCopy =
      rest === value ? hasPassword && password.length >= minDistinctLength : hasPassword || hasUser;
    if (isCopy) {
      this.#rejectUnlessAccepted(
        name,
        "may hold the login, in a form that is not supported",
        formAdvice,
      );
    }
  }

  /** A variable that is or supplies the user of a login is checked with that login. */
  #checkNoOldUser(name: string): void {
    const { account, rotation } = this.#proposal;
    const { values, logins, variables } = this.#rotated;
    if (!name.toUpperCase().includes("USER") || values.get(name) !== account.user) return;
    const own = variables.get(name);
    const isSourceOf = ({ user }: Login): boolean => {
      const { secret, key } = variables.get(user?.variable ?? "") ?? {};
      if (!secret || !own || own.key !== undefined) return user?.variable === name;
      return this.#rotated.trace({ secretId: secret.name, key }).sources.includes(own.secret.name);
    };
    if ([...logins.values()].some(isSourceOf)) return;
    const advice = `Remove it, or make it {{holdfast:${rotation.name}#username}} after the set-up.`;
    this.#rejectUnlessAccepted(name, "would keep the old user's name after a rotation", advice);
  }

  /** Apart from the account's user and password, the variable must never change. */
  #checkRest(name: string): void {
    const [before, after, rotated] = [this.#before, this.#after, this.#rotated].map((state) =>
      this.#withoutPair(state, name),
    );
    if (before !== after) this.#reject(name, "would not keep its value", formAdvice);
    if (before === rotated) return;
    if (this.#untouched.values.get(name) !== this.#rotated.values.get(name)) {
      const advice = "Remove its reference to the user or the password, or write it as a login.";
      this.#reject(name, "would change with each rotation, in a part that is no login", advice);
    }
    this.#notes.push(`Not checked in ${this.#folder}: how ${name} uses the login.`);
  }

  #withoutPair({ values, logins }: State, name: string): string | undefined {
    const spans = this.#own
      .flatMap(({ variable }) => [logins.get(variable)?.user, logins.get(variable)?.password])
      .flatMap((span) => (span?.variable === name ? [span] : []))
      .sort((one, other) => other.start - one.start);
    return spans.reduce(
      (text, { start, end }) => text && text.slice(0, start) + text.slice(end),
      values.get(name),
    );
  }
}
