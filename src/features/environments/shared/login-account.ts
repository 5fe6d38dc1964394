// Decides which logins of an environment are those of the one account that is to be rotated.
import { jsonFields, plainValue } from "../../../base/json-object.ts";
import { isSameContent } from "./changes.ts";
import { engineOf, portOf, stemOf, type Engine } from "./engines.ts";
import { referencesIn } from "./links.ts";
import type { Content, Variable } from "./variables.ts";
import type { Endpoint } from "../../../contract/login-grammar.ts";
import { loginsIn, type Login } from "./login-variables.ts";

/** Why a rotation is not set up. The message names variables, and never quotes a value. */
export class SetupRejected extends Error {
  override readonly name = "SetupRejected";
  readonly advice: string;
  /** The choice that would help. */
  readonly missing: "engine" | "sameServer" | { readonly accept: string } | undefined;

  constructor(message: string, advice: string, missing?: SetupRejected["missing"]) {
    super(message);
    this.advice = advice;
    this.missing = missing;
  }
}

export const formAdvice =
  "Write it as one URL or connection string, with percent escapes in a URL's password, or as variables for the host, the user and the password.";

/** A user of a database server. */
export interface Account extends Endpoint {
  readonly engine: Engine | undefined;
  readonly user: string;
  readonly password: string;
  readonly alternates: boolean;
  /** Other addresses of the server, such as those of a connection pooler. */
  readonly aliases?: readonly Endpoint[];
}

/** Undefined unless the value is a login in the JSON form that rotation functions take. */
export function storedAccount(value: Content | undefined): Account | undefined {
  const fields = typeof value === "string" ? jsonFields(value) : undefined;
  const field = (key: string): string => plainValue(fields?.get(key) ?? '""');
  const [host, user, password] = [field("host"), field("username"), field("password")];
  if ([host, user, password].includes("")) return undefined;
  const [engine, port] = [engineOf(field("engine")), Number(field("port")) || undefined];
  return { engine, host, port, user, password, alternates: field("masterarn") !== "" };
}

export function userOf({ user }: Login, engine: Engine | undefined): string | undefined {
  if (user?.value) return user.value;
  return engine === "redis" ? "default" : undefined;
}

export function hasPasswordOf(account: Account, login: Login | undefined): boolean {
  return isSameContent(login?.password?.value, account.password);
}

/** The usual spellings of the loopback address are one host. */
export function canonicalHost(host: string): string {
  return ["127.0.0.1", "::1"].includes(host) ? "localhost" : host.toLowerCase();
}

function serverOf({ host, port }: Endpoint, engine: Engine | undefined): string {
  return `${canonicalHost(host)} ${port ?? portOf(engine)}`;
}

/** The form of an address in a login's field `sameServer`. */
export function addressOf({ host, port }: Endpoint, engine: Engine | undefined): string {
  return `${host.includes(":") ? `[${host}]` : host}:${port ?? portOf(engine)}`;
}

/** An entry of `sameServer` is an address, which `/` and a database's name may follow. */
export function splitEntry(entry: unknown): { address: string; dbname?: string } {
  const [address = "", ...path] = String(entry).split("/");
  return path.length === 0 ? { address } : { address, dbname: path.join("/") };
}

function isUser({ user, alternates }: Account, name: string): boolean {
  const first = (each: string): string => (alternates ? each.replace(/_clone$/i, "") : each);
  return first(name) === first(user);
}

export function isSameAccount(one: Account, other: Account): boolean {
  const engine = one.engine ?? other.engine;
  return serverOf(one, engine) === serverOf(other, engine) && isUser(one, other.user);
}

/** Only a login that has the password may leave its user or its kind of database unsaid. */
export function isLoginOf(account: Account, login: Login): boolean {
  const hasPassword = hasPasswordOf(account, login);
  const engine = login.engine ?? (hasPassword ? account.engine : undefined);
  const servers = [account, ...(account.aliases ?? [])].map((each) =>
    serverOf(each, account.engine ?? engine),
  );
  const user = userOf(login, engine);
  const isThere =
    login.endpoints?.some((each) => servers.includes(serverOf(each, engine))) === true;
  return isThere && (user === undefined ? hasPassword : isUser(account, user));
}

export interface SortedLogins {
  readonly own: readonly Login[];
  /** Of another server or user. A password that may be anyone's is in neither list. */
  readonly others: readonly Login[];
}

/** A password without a host belongs to the logins that are built from it. */
export function sortedLogins(
  account: Account,
  values: ReadonlyMap<string, string>,
  variables: ReadonlyMap<string, Variable>,
): SortedLogins {
  const all = [...loginsIn(values, [account.password]).values()];
  const placed = all.filter(({ endpoints = [] }) => endpoints.length > 0);
  const own = placed.filter((login) => isLoginOf(account, login));
  const others = placed.filter((login) => !own.includes(login));
  const isOwnUser = ({ user }: Login): boolean => !user || isUser(account, user.value);
  for (const bare of all.filter(({ endpoints }) => endpoints?.length === 0)) {
    const hasIt = ({ password }: Login): boolean => password?.value === bare.password?.value;
    const takesIt = (login: Login): boolean =>
      hasIt(login) && leadsTo(variables, login.password?.variable ?? "", bare.variable);
    // DB_PASSWORD beside DATABASE_URL, if no other server has that password.
    const isImplied =
      own.some((login) => hasIt(login) && isNamedAfter(login, bare.variable)) &&
      !others.some((login) => hasIt(login) && isOwnUser(login)) &&
      (bare.user !== undefined || !account.alternates);
    if (others.some(takesIt) || !isOwnUser(bare)) others.push(bare);
    else if (own.some(takesIt) || isImplied) own.push(bare);
  }
  return { own, others };
}

/** Spring's migration tools take the data source's URL. */
function isNamedAfter({ variable, engine }: Login, name: string): boolean {
  const stem = stemOf(name);
  const isOfDatabase = /(?:^|_)(?:DB|DATABASE|FLYWAY|LIQUIBASE)_$/.test(stem);
  return (
    isOfDatabase || stem === stemOf(variable) || (engine !== undefined && engineOf(name) === engine)
  );
}

/** Whether `from` is `to`, or refers to it through any number of variables. */
function leadsTo(variables: ReadonlyMap<string, Variable>, from: string, to: string): boolean {
  const reached = new Set([from]);
  for (const name of reached) {
    for (const { secretId, key } of referencesIn(String(variables.get(name)?.value))) {
      reached.add(key ?? secretId.slice(secretId.lastIndexOf("/") + 1));
    }
  }
  return reached.has(to);
}
