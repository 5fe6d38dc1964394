// Finds the database login behind a variable such as DATABASE_URL or DB_PASSWORD.
import { addressIn, parametersIn, type Address } from "../connection-text.ts";
import { isSameContent } from "./changes.ts";
import { engineAt, engineOf, stemOf, type Engine } from "./engines.ts";

export interface FoundLogin {
  readonly engine: Engine | undefined;
  readonly host: string | undefined;
  readonly port: number | undefined;
  readonly username: string | undefined;
  readonly password: string | undefined;
  readonly dbname: string | undefined;
  readonly authSource: string | undefined;
  /** The application connects without TLS. */
  readonly isPlain: boolean;
}

export function passwordIn(text: string): string | undefined {
  const [, value] = parametersIn(text).find(([key]) => /^(?:password|pwd)$/i.test(key)) ?? [];
  return addressIn(text)?.password ?? (value === "" ? undefined : value);
}

/** From the variable, a URL that has the same password, and the variables that begin like it. */
export function loginOf(name: string, values: ReadonlyMap<string, string>): FoundLogin {
  const sibling = (...endings: readonly string[]): string | undefined =>
    endings.map((ending) => values.get(stemOf(name) + ending)).find(Boolean);
  const own = values.get(name) ?? "";
  const isUrl = addressIn(own) !== undefined;
  const password = passwordIn(own) ?? (isUrl ? sibling("PASSWORD", "PASS") : own);
  const others = [...values.values()].filter((each) => isSameContent(passwordIn(each), password));
  const text = isUrl ? own : (others[0] ?? sibling("URL", "URI", "DSN") ?? "");
  return { ...connectionOf(text, name, sibling), password: password === "" ? undefined : password };
}

type Sibling = (...endings: readonly string[]) => string | undefined;

/** What the URL or the connection string does not say comes from the other variables. */
function connectionOf(text: string, name: string, sibling: Sibling): Omit<FoundLogin, "password"> {
  const setting = (form: RegExp, ...endings: readonly string[]): string | undefined =>
    parametersIn(text).find(([key]) => form.test(key))?.[1] ?? sibling(...endings);
  const url = placeOf(addressIn(text));
  const host = url.host ?? setting(/^(?:host|server)$/i, "HOST", "HOSTNAME");
  const [, bareHost = host, inHost] = /^([^:]+)[:,](\d+)$/.exec(host ?? "") ?? [];
  const port = Number(url.port ?? inHost ?? setting(/^port$/i, "PORT")) || undefined;
  const engine =
    [url.scheme, sibling("CONNECTION", "ENGINE", "DRIVER", "DIALECT", "TYPE", "CLIENT"), name]
      .map(engineOf)
      .find(Boolean) ?? engineAt(port);
  const tls = setting(/^(?:ssl[-_]?mode|ssl|tls|useSSL)$/i, "SSLMODE", "SSL_MODE", "SSL");
  const username = url.user ?? setting(/^(?:user|username|uid|user id)$/i, "USER", "USERNAME");
  return {
    engine,
    host: bareHost,
    port,
    username: username ?? (engine === "redis" ? "default" : undefined),
    dbname: url.database ?? setting(/^(?:dbname|database)$/i, "NAME", "DATABASE", "DB"),
    authSource: setting(/^authSource$/),
    isPlain: /^(?:disabled?|false|0|off)$/i.test(tls ?? "") || url.scheme === "redis",
  };
}

/** Of the first host. */
function placeOf(address: Address | undefined) {
  const [, bracketed, plain, port] =
    /^(?:\[([^\]]+)\]|([^:,;]+))(?::(\d+))?/.exec(address?.host ?? "") ?? [];
  const [database] = /[^/;]+/.exec(address?.path ?? "") ?? [];
  const user = address?.user === "" ? undefined : address?.user;
  return { scheme: address?.scheme, user, host: bracketed ?? plain, port, database };
}
