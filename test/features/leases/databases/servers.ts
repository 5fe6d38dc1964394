// The servers that leases support, behind one interface, each reached with its usual driver.
import type { Context } from "mocha";
import { createConnection, createPool } from "mysql2/promise";
import { Client, Pool } from "pg";
import { mariadbServer, mysqlServer } from "../../../support/mariadb-server.ts";
import { pgbouncerServer } from "../../../support/pgbouncer-server.ts";
import { postgresServer, type PostgresRelease } from "../../../support/postgres-server.ts";

export interface User {
  readonly username: string;
  readonly password: string;
  readonly dbname?: string | undefined;
}

export interface Connection extends AsyncDisposable {
  /** Runs the statements in turn, and returns the rows of the last. */
  sql(...statements: readonly string[]): Promise<string[]>;
}

export interface Server extends AsyncDisposable {
  /** What a secret says of it, beside the user. */
  readonly place: { readonly engine: string; readonly host: string; readonly port: number };
  connect(user: User): Promise<Connection>;
  pool(user: User): Connection;
  /** On a new connection, as the real superuser. */
  admin(...statements: readonly string[]): Promise<string[]>;
  /** On a new connection. */
  as(user: User, ...statements: readonly string[]): Promise<string[]>;
}

function connectionOf(query: (sql: string) => Promise<unknown>, end: () => Promise<void>) {
  return {
    async sql(...statements: readonly string[]) {
      let rows: unknown;
      for (const each of statements) rows = await query(each);
      return Array.isArray(rows) ? rows.map(String) : [];
    },
    [Symbol.asyncDispose]: () => end().catch(() => undefined),
  };
}

function serverOf(
  own: Omit<Server, "admin" | "as">,
  superuser: User,
  direct = own.connect.bind(own),
): Server {
  const once = async (opening: Promise<Connection>, statements: readonly string[]) => {
    await using connection = await opening;
    return await connection.sql(...statements);
  };
  return {
    ...own,
    admin: (...statements) => once(direct(superuser), statements),
    as: (user, ...statements) => once(own.connect(user), statements),
  };
}

function postgresAt({ host, port }: Server["place"]) {
  const settings = ({ username: user, password, dbname: database = "postgres" }: User) => ({
    host,
    port,
    user,
    password,
    database,
  });
  const wrap = (driver: Pick<Pool, "query" | "end">): Connection =>
    connectionOf(
      async (text) => (await driver.query({ text, rowMode: "array" })).rows,
      () => driver.end(),
    );
  return {
    connect: async (user: User) => {
      const client = new Client(settings(user)).on("error", () => undefined);
      await client.connect();
      return wrap(client);
    },
    pool: (user: User) =>
      wrap(new Pool({ ...settings(user), max: 3 }).on("error", () => undefined)),
  };
}

export async function postgres(
  test: Context,
  release: PostgresRelease,
  mode?: "session" | "transaction",
): Promise<Server> {
  const server = await postgresServer(test, release);
  const { superuser } = server;
  const direct = postgresAt(server.place);
  await using connection = await direct.connect(superuser);
  // Without TLS, Holdfast accepts only SCRAM.
  await connection.sql(`ALTER USER postgres PASSWORD '${superuser.password}'`);
  const pooler = mode && (await pgbouncerServer(test, server, { mode, databases: "*" }));
  const place = pooler?.place ?? server.place;
  const close = async (): Promise<void> => {
    await pooler?.[Symbol.asyncDispose]();
    await server[Symbol.asyncDispose]();
  };
  const own = { place, ...postgresAt(place), [Symbol.asyncDispose]: close };
  return serverOf(own, superuser, direct.connect);
}

export async function mysql(
  test: Context,
  title: "MySQL" | "MariaDB",
  ...flags: string[]
): Promise<Server> {
  const server = await (title === "MySQL" ? mysqlServer : mariadbServer)(test, ...flags);
  const { host, port, sslrootcert: ca } = server.place;
  const settings = ({ username: user, password, dbname: database }: User) => ({
    host,
    port,
    user,
    password,
    ...(database && { database }),
    ssl: { ca },
    rowsAsArray: true,
  });
  const wrap = (driver: { query(sql: string): Promise<unknown[]>; end(): Promise<void> }) =>
    connectionOf(
      async (sql) => (await driver.query(sql))[0],
      () => driver.end(),
    );
  const connect = async (user: User) =>
    wrap((await createConnection(settings(user))).on("error", () => undefined));
  const pool = (user: User) => wrap(createPool({ ...settings(user), connectionLimit: 3 }));
  return serverOf({ ...server, connect, pool }, server.superuser);
}
