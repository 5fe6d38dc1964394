// Finds the logins among an environment's variables: URLs, connection strings, and siblings such as
// DB_HOST, DB_USER and DB_PASSWORD, whose names differ only in the ending.
import { engineAt, engineOf, namesPassword, stemOf, type Engine } from "./engines.ts";
import {
  connectionIn,
  endpointsIn,
  type Connection,
  type Endpoint,
  type Span,
} from "../../../contract/login-grammar.ts";

export interface VariableSpan extends Span {
  readonly variable: string;
}

export interface Login {
  /** The variable with the URL or the connection string, or else with the password. */
  readonly variable: string;
  readonly engine: Engine | undefined;
  /** Empty for a password without a host, and undefined if its host or URL does not parse. */
  readonly endpoints: readonly Endpoint[] | undefined;
  readonly database: string | undefined;
  readonly user: VariableSpan | undefined;
  readonly password: VariableSpan | undefined;
  readonly authSource: string | undefined;
  /** The application connects without TLS. */
  readonly isPlain: boolean;
}

type Sibling = (...endings: readonly string[]) => VariableSpan | undefined;

/** A shorter password may be an ordinary word. */
export const minDistinctLength = 12;

/** By variable. `values` are resolved. One of `passwords` is recognized under any name. */
export function loginsIn(
  values: ReadonlyMap<string, string>,
  passwords: readonly string[] = [],
): ReadonlyMap<string, Login> {
  const spans = new Map<string, VariableSpan>();
  for (const [variable, value] of values) {
    if (value !== "") spans.set(variable.toUpperCase(), wholeOf(variable, value));
  }
  const logins = new Map<string, Login>();
  for (const [variable, value] of values) {
    const stem = stemOf(variable.toUpperCase());
    const sibling: Sibling = (...endings) =>
      endings.map((ending) => spans.get(stem + ending)).find(Boolean);
    const connection = connectionIn(value);
    const isKnown = value.length >= minDistinctLength && passwords.includes(value);
    if (connection) {
      logins.set(variable, withDefaults(ofConnection(variable, connection, sibling), spans));
    } else if (isKnown || (value !== "" && namesPassword(variable.toUpperCase()))) {
      logins.set(variable, ofSiblings(wholeOf(variable, value), sibling));
    }
  }
  return logins;
}

/** PostgreSQL's drivers take what a connection string lacks from PGUSER and PGPASSWORD. */
function withDefaults(login: Login, spans: ReadonlyMap<string, VariableSpan>): Login {
  const { user = spans.get("PGUSER"), password = spans.get("PGPASSWORD") } = login;
  return login.engine === "postgres" ? { ...login, user, password } : login;
}

function wholeOf(variable: string, value: string): VariableSpan {
  return { variable, value, start: 0, end: value.length };
}

/** Siblings supply the user and the password that it lacks, as in Spring's settings. */
function ofConnection(variable: string, connection: Connection, sibling: Sibling): Login {
  const { scheme, endpoints, database, user, password, parts } = connection;
  const tls = ["sslmode", "ssl", "tls", "usessl"].map((key) => parts.get(key)).find(Boolean);
  return {
    variable,
    engine: scheme === undefined ? engineNear(variable, endpoints, sibling) : engineOf(scheme),
    endpoints,
    database,
    user: user ? { ...user, variable } : sibling("USER", "USERNAME"),
    password: password ? { ...password, variable } : sibling("PASSWORD", "PASSWD", "PASS", "PWD"),
    authSource: parts.get("authsource")?.value,
    isPlain: scheme === "redis" || isOff(tls ?? sibling("SSLMODE", "SSL_MODE", "SSL")),
  };
}

function ofSiblings(password: VariableSpan, sibling: Sibling): Login {
  const host = sibling("HOST", "HOSTNAME", "SERVER", "ADDR", "ADDRESS");
  const url = sibling("URL", "URI", "DSN", "CONNECTION_STRING");
  const none = url && !connectionIn(url.value) ? undefined : [];
  const endpoints = host ? endpointsIn(host.value, sibling("PORT")?.value) : none;
  return {
    variable: password.variable,
    engine: engineNear(password.variable, endpoints, sibling),
    endpoints,
    database: sibling("DATABASE", "NAME", "DB", "DBNAME")?.value,
    user: sibling("USER", "USERNAME"),
    password,
    authSource: undefined,
    isPlain: isOff(sibling("SSLMODE", "SSL_MODE", "SSL")),
  };
}

function engineNear(name: string, at: Login["endpoints"], sibling: Sibling): Engine | undefined {
  const driver = sibling("CONNECTION", "ENGINE", "DRIVER", "DIALECT", "ADAPTER", "TYPE", "CLIENT");
  // Django names a module, such as django.db.backends.postgresql.
  return engineOf(driver?.value.split(".").at(-1)) ?? engineOf(name) ?? engineAt(at?.[0]?.port);
}

function isOff(tls: Span | undefined): boolean {
  return /^(?:disabled?|false|0|off|none)$/i.test(tls?.value ?? "");
}
