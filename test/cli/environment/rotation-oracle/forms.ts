// The ways in which applications write a login, and how each application reads its own.
import { fieldsOf, urlOf } from "./drivers.ts";
import type { DriverName, Engine, Fields, Input, Part } from "./drivers.ts";

export type Variables = Readonly<Record<string, string>>;
type Encode = (value: string) => string;

export interface Form {
  readonly name: string;
  readonly engine: Engine;
  readonly driver: DriverName;
  /** By the name's ending. `<user>` stands for that part. The set-up gets the first. */
  readonly templates: Variables;
  /** The usual beginning of the names. */
  readonly stem: string;
  /** Encodes a part inside a longer text. */
  readonly encode: Encode;
}

const raw: Encode = (value) => value;
const url = encodeURIComponent;
const keyword: Encode = (value) =>
  /[\s'\\]|^$/.test(value) ? `'${value.replaceAll(/['\\]/g, "\\$&")}'` : value;
const dotnet: Encode = (value) =>
  /[\s'";=]/.test(value) ? `"${value.replaceAll('"', '""')}"` : value;

const place = "<host>:<port>/<database>";
const address = `<user>:<password>@${place}`;
const query = `${place}?user=<user>&password=<password>`;
const siblings = { PASSWORD: "<password>", HOST: "<host>", PORT: "<port>" };
const laravel = { ...siblings, USERNAME: "<user>", DATABASE: "<database>" };
const django = { ...siblings, USER: "<user>", NAME: "<database>" };
const spring = { PASSWORD: "<password>", USERNAME: "<user>" };

type Row = readonly [string, Engine, DriverName, stem: string, Encode, Variables];

function formOf([name, engine, driver, stem, encode, templates]: Row): Form {
  return { name: `${name} (${engine})`, engine, driver, stem, encode, templates };
}

// prettier-ignore
const usual: readonly Row[] = [
  ["Rails", "postgres", "node", "DATABASE_", url, { URL: `postgresql://${address}?pool=5` }],
  ["Rails", "mariadb", "node", "DATABASE_", url, { URL: `mysql2://${address}` }],
  ["Rails", "redis", "node", "REDIS_", url, { URL: `redis://:<password>@${place}` }],
  ["Django's URL", "postgres", "libpq", "DATABASE_", url, { URL: `postgres://${address}` }],
  ["Django", "postgres", "libpq", "DB_", raw, { ...django, ENGINE: "django.db.backends.postgresql" }],
  ["Laravel", "mariadb", "node", "DB_", raw, { ...laravel, CONNECTION: "mysql" }],
  ["Laravel", "postgres", "libpq", "DB_", raw, { ...laravel, CONNECTION: "pgsql" }],
  ["Laravel", "redis", "node", "REDIS_", raw, { ...siblings, CLIENT: "phpredis" }],
  ["Prisma", "postgres", "node", "DATABASE_", url, { URL: `postgresql://${address}?schema=public` }],
  ["Prisma", "mariadb", "node", "DATABASE_", url, { URL: `mysql://${address}` }],
  ["Spring", "postgres", "jdbc", "SPRING_DATASOURCE_", url, { ...spring, URL: `jdbc:postgresql://${place}` }],
  ["Spring", "mariadb", "jdbc", "SPRING_DATASOURCE_", raw, { URL: `jdbc:mysql://${place}`, ...spring }],
  ["a URL with a user", "redis", "node", "REDIS_", url, { URL: `redis://${address}` }],
  ["libpq's variables", "postgres", "libpq", "PG", raw, { ...siblings, USER: "<user>", DATABASE: "<database>" }],
  ["keywords", "postgres", "libpq", "POSTGRES_", keyword, { DSN: "host=<host> port=<port> user=<user> password=<password> dbname=<database>" }],
  ["JDBC", "postgres", "jdbc", "JDBC_", url, { URL: `jdbc:postgresql://${query}` }],
  ["JDBC", "mariadb", "jdbc", "JDBC_", raw, { URL: `jdbc:mariadb://${query}` }],
  [".NET", "postgres", "dotnet", "POSTGRES_", dotnet, { DSN: "Host=<host>;Port=<port>;Username=<user>;Password=<password>;Database=<database>" }],
  [".NET", "mariadb", "dotnet", "MYSQL_", dotnet, { DSN: "Server=<host>; Port=<port>; Database=<database>; User ID=<user>; Pwd=<password>;" }],
  ["Go", "mariadb", "go", "MYSQL_", raw, { DSN: "<user>:<password>@tcp(<host>:<port>)/<database>?parseTime=true" }],
];

// prettier-ignore
const unusual: readonly Row[] = [
  ["a URL's query", "postgres", "libpq", "DATABASE_", url, { URL: `postgresql://${query}` }],
  ["a password in the query", "postgres", "node", "DATABASE_", url, { URL: `postgres://<user>@${place}?password=<password>` }],
  ["a port in the query", "postgres", "libpq", "DATABASE_", url, { URL: "postgres://<user>:<password>@<host>:1/<database>?port=<port>" }],
  ["a URL without a database", "postgres", "node", "DATABASE_", url, { URL: "postgres://<user>:<password>@<host>:<port>" }],
  ["a barely encoded URL", "mariadb", "node", "DATABASE_", (value) => value.replaceAll(/[%/?#]/g, url), { URL: `mysql://${address}` }],
  ["spaced keywords", "postgres", "libpq", "POSTGRES_", keyword, { DSN: "application_name='user=web' password = <password>  user = <user> port=<port> host=<host>" }],
  ["a repeated keyword", "postgres", "libpq", "POSTGRES_", keyword, { DSN: "user=nobody host=<host> port=<port> dbname=<database> user=<user> password=<password>" }],
  ["quoted .NET", "mariadb", "dotnet", "MYSQL_", (value) => value.replaceAll("'", "''"), { DSN: "password='<password>';uid='<user>';server=<host>;port=<port>;database=<database>" }],
];

/** The set-up must accept each of these on its own. */
export const usualForms = usual.map(formOf);
export const forms = [...usualForms, ...unusual.map(formOf)];

/** `write` returns the text for a part. */
export function variablesIn(
  form: Form,
  stem: string,
  write: (part: Part, encode: Encode, variable: string) => string,
): Variables {
  const entries = Object.entries(form.templates).map(([ending, template]): [string, string] => [
    stem + ending,
    template.replaceAll(/<(\w+)>/g, (whole, part: Part) =>
      write(part, whole === template ? raw : form.encode, stem + ending),
    ),
  ]);
  return Object.fromEntries(entries);
}

export function literalVariables(form: Form, stem: string, fields: Fields): Variables {
  return variablesIn(form, stem, (part, encode) => encode(fields[part]));
}

/** What the application gives its driver. Undefined if a variable is missing. */
export function inputOf(form: Form, stem: string, variables: Variables): Input | undefined {
  const endings = Object.keys(form.templates);
  if (endings.some((ending) => !(stem + ending in variables))) return undefined;
  const valueOf = (ending?: string): string | undefined => ending && variables[stem + ending];
  const fields = fieldsOf((part) =>
    valueOf(endings.find((ending) => form.templates[ending] === `<${part}>`)),
  );
  const text = valueOf(endings.find((ending) => ["URL", "DSN"].includes(ending)));
  return text === undefined ? [urlOf(form.engine, fields)] : [text, fields.user, fields.password];
}
