// Two servers of each engine, with the same users and databases.
import type { Context } from "mocha";
import { escape } from "mysql2";
import pg from "pg";
import { mariadbServer } from "../../../support/mariadb-server.ts";
import { postgresServer } from "../../../support/postgres-server.ts";
import { freePort } from "../../../support/private-server.ts";
import { redisServer } from "../../../support/redis-server.ts";
import { nodeDriver, urlOf, type Engine } from "./drivers.ts";

export interface Server extends AsyncDisposable {
  readonly port: string;
  /** The value of the superuser's secret. */
  readonly superuser: string;
  /** Gives every user this password, and removes the clones. */
  reset(password: string): Promise<void>;
}

export type Servers = Readonly<Record<Engine, readonly [Server, Server]>>;

/** Each is the name of a user and of a database. */
const names = ["shop", "reports"];

const databases = names.map((name) => `CREATE DATABASE ${name}`);
const preparations: Record<Engine, string[]> = {
  // This replaces the MD5 hash, which Holdfast does not use without TLS.
  postgres: ["ALTER USER postgres PASSWORD 'root'", ...databases],
  mariadb: databases,
  redis: ["ACL\tSETUSER\tadmin\ton\t>root\t~*\t&*\t+@all"],
};

const resets: Record<Engine, (password: string) => string[]> = {
  postgres: (password) =>
    names.map(
      (name) => `DROP USER IF EXISTS ${name}_clone, ${name};
      CREATE USER ${name} PASSWORD ${pg.escapeLiteral(password)}`,
    ),
  mariadb: (password) =>
    names.flatMap((name) => [
      `DROP USER IF EXISTS ${name}_clone, ${name}`,
      ...names.map((each) => `GRANT ALL ON ${each}.* TO ${name} IDENTIFIED BY ${escape(password)}`),
    ]),
  redis: (password) =>
    [...names, "default"].flatMap((name) => [
      `ACL\tDELUSER\t${name}_clone`,
      `ACL\tSETUSER\t${name}\treset\ton\t>${password}\t~*\t&*\t+@all`,
    ]),
};

export async function startDatabase(test: Context, engine: Engine): Promise<Server> {
  const plainPort = await freePort();
  const server = await {
    postgres: () => postgresServer(test),
    mariadb: () => mariadbServer(test),
    redis: () => redisServer(test, { port: plainPort, "tls-replication": "no" }),
  }[engine]();
  const port = String(engine === "redis" ? plainPort : server.place.port);
  const place = { host: "127.0.0.1", port, password: "root" };
  const run = async (user: string, queries: readonly string[]): Promise<void> => {
    const url = urlOf(engine, { ...place, user, database: "" });
    for (const query of queries) await nodeDriver.query(engine, [url], query);
  };
  await run(server.superuser.username, preparations[engine]);
  const username = engine === "postgres" ? "postgres" : "admin";
  return {
    port,
    superuser: JSON.stringify({ ...place, engine, username, ssl: false }),
    reset: (password) => run(username, resets[engine](password)),
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}
