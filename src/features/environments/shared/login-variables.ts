// Finds the database logins among an environment's variables. A login has one of three forms:
//
// 1. One URL or connection string, such as DB_URL=postgres://app:PASSWORD@db/shop.
// 2. Separate variables, such as DB_HOST, DB_USER and DB_PASSWORD. Variables whose names differ
//    only in the ending are called siblings.
// 3. A URL whose siblings supply the user or the password, as SPRING_DATASOURCE_USERNAME does for
//    SPRING_DATASOURCE_URL.
//
// Each result says exactly where the user and the password are written, so that a rotation set-up
// can replace them with references. A password without a host also counts as a login here.
import { engineAtPort, engineOf, namesPassword, stemOf, type Engine } from "./engines.ts";
import {
  connectionIn,
  endpointsIn,
  type Connection,
  type Endpoint,
  type Span,
} from "../../../contract/login-grammar.ts";

/** A part of one variable's resolved value, such as the password within DB_URL. */
export interface VariableSpan extends Span {
  readonly variable: string;
}

export interface Login {
  /** The variable that holds the connection string. If there is none, the password's variable. */
  readonly variable: string;
  readonly engine: Engine | undefined;
  /**
   * The addresses to which the login connects. The list is empty for a password without a host.
   * It is undefined for a password whose sibling, such as DB_HOST or DB_URL, does not parse.
   */
  readonly endpoints: readonly Endpoint[] | undefined;
  readonly database: string | undefined;
  readonly user: VariableSpan | undefined;
  readonly password: VariableSpan | undefined;
  /** The MongoDB database in which the user is defined. */
  readonly authSource: string | undefined;
  /** Whether the application connects without TLS. */
  readonly isWithoutTls: boolean;
}

export interface LoginWithHost extends Login {
  readonly endpoints: readonly [Endpoint, ...Endpoint[]];
}

export function hasHost(login: Login): login is LoginWithHost {
  return login.endpoints !== undefined && login.endpoints.length > 0;
}

/** Returns the first sibling that has a value. For DB_URL, the ending "USER" finds DB_USER. */
type FindSibling = (...endings: readonly string[]) => VariableSpan | undefined;

/** A password below this length may be an ordinary word, which other values match by chance. */
export const minDistinctLength = 12;

/**
 * Returns the logins in the resolved `values`, keyed by `Login.variable`. A variable counts as a
 * password if it has a name such as DB_PASSWORD. It also counts if its value is one of
 * `knownPasswords` and has at least `minDistinctLength` characters.
 */
export function loginsIn(
  values: ReadonlyMap<string, string>,
  knownPasswords: readonly string[] = [],
): ReadonlyMap<string, Login> {
  const spans = new Map<string, VariableSpan>();
  for (const [variable, value] of values) {
    if (value !== "") spans.set(variable.toUpperCase(), wholeValueSpan(variable, value));
  }
  const logins = new Map<string, Login>();
  for (const [variable, value] of values) {
    const stem = stemOf(variable.toUpperCase());
    const sibling: FindSibling = (...endings) =>
      endings.map((ending) => spans.get(stem + ending)).find(Boolean);
    const connection = connectionIn(value);
    const isKnownPassword = value.length >= minDistinctLength && knownPasswords.includes(value);
    if (connection) {
      const login = loginFromConnection(variable, connection, sibling);
      logins.set(variable, withPostgresDefaults(login, spans));
    } else if (isKnownPassword || (value !== "" && namesPassword(variable.toUpperCase()))) {
      logins.set(variable, loginFromSiblings(wholeValueSpan(variable, value), sibling));
    }
  }
  return logins;
}

/** PostgreSQL's drivers take what a connection string lacks from PGUSER and PGPASSWORD. */
function withPostgresDefaults(login: Login, spans: ReadonlyMap<string, VariableSpan>): Login {
  const { user = spans.get("PGUSER"), password = spans.get("PGPASSWORD") } = login;
  return login.engine === "postgres" ? { ...login, user, password } : login;
}

function wholeValueSpan(variable: string, value: string): VariableSpan {
  return { variable, value, start: 0, end: value.length };
}

/** If the connection string lacks the user or the password, a sibling may supply it. */
function loginFromConnection(
  variable: string,
  connection: Connection,
  sibling: FindSibling,
): Login {
  const { scheme, endpoints, database, user, password, parts } = connection;
  const tls = ["sslmode", "ssl", "tls", "usessl"].map((key) => parts.get(key)).find(Boolean);
  return {
    variable,
    engine: scheme === undefined ? inferEngine(variable, endpoints, sibling) : engineOf(scheme),
    endpoints,
    database,
    user: user ? { ...user, variable } : sibling("USER", "USERNAME"),
    password: password ? { ...password, variable } : sibling("PASSWORD", "PASSWD", "PASS", "PWD"),
    authSource: parts.get("authsource")?.value,
    isWithoutTls: scheme === "redis" || disablesTls(tls ?? sibling("SSLMODE", "SSL_MODE", "SSL")),
  };
}

function loginFromSiblings(password: VariableSpan, sibling: FindSibling): Login {
  const endpoints = endpointsFromSiblings(sibling);
  return {
    variable: password.variable,
    engine: inferEngine(password.variable, endpoints, sibling),
    endpoints,
    database: sibling("DATABASE", "NAME", "DB", "DBNAME")?.value,
    user: sibling("USER", "USERNAME"),
    password,
    authSource: undefined,
    isWithoutTls: disablesTls(sibling("SSLMODE", "SSL_MODE", "SSL")),
  };
}

function endpointsFromSiblings(sibling: FindSibling): Login["endpoints"] {
  const host = sibling("HOST", "HOSTNAME", "SERVER", "ADDR", "ADDRESS");
  if (host) return endpointsIn(host.value, sibling("PORT")?.value);
  // If DB_URL parses, `loginsIn` lists it as a separate login, and the login for DB_PASSWORD gets
  // no address. If DB_URL does not parse, the password's address is unknown.
  const url = sibling("URL", "URI", "DSN", "CONNECTION_STRING");
  return url && !connectionIn(url.value) ? undefined : [];
}

/** Infers the kind of database from a sibling like DB_DRIVER, the variable's name or the port. */
function inferEngine(
  name: string,
  endpoints: Login["endpoints"],
  sibling: FindSibling,
): Engine | undefined {
  const driver = sibling("CONNECTION", "ENGINE", "DRIVER", "DIALECT", "ADAPTER", "TYPE", "CLIENT");
  // Django names a module, such as django.db.backends.postgresql.
  const driverName = driver?.value.split(".").at(-1);
  return engineOf(driverName) ?? engineOf(name) ?? engineAtPort(endpoints?.[0]?.port);
}

function disablesTls(tls: Span | undefined): boolean {
  return tls !== undefined && /^(?:disabled?|false|0|off|none)$/i.test(tls.value);
}
