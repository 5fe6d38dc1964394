// Redshift, over PostgreSQL's protocol. It is sent the MD5 of the new password and the user name.
// That keeps the password out of its logs, and is the only hash that PostgreSQL clients can use.
import { cloneLoginUntried } from "../functions/four-steps.ts";
import type { DatabaseEngine, Session, TwinChange } from "../strategies/database-engine.ts";
import { md5Verifier } from "./scram-verifier.ts";
import { throwAwayName } from "../strategies/throw-away-login.ts";
import { openPostgres, type PostgresClient } from "./postgres-client.ts";

export const redshift: DatabaseEngine = {
  title: "Redshift",
  engines: ["redshift"],
  port: 5439,
  longestNameBytes: 127,
  cloneSuffix: "_clone",
  open: async (login, signal) =>
    sessionOf(await openPostgres({ ...login, dbname: login.dbname ?? "dev" }, signal)),
};

function sessionOf(client: PostgresClient): Session {
  const setPassword = async (username: string, password: string): Promise<void> => {
    await client.run(`ALTER USER ${client.name(username)} PASSWORD ${hashed(username, password)}`);
  };
  return {
    async prove() {
      await client.run("SELECT pg_catalog.now()");
    },
    setPassword: ({ username, password }) =>
      client.together("COMMIT", () => setPassword(username, password)),
    setTwin: (change) => client.together("COMMIT", () => setTwin(client, change)),
    async tryPassword({ username, password }) {
      await client.together("ROLLBACK", () => setPassword(username, password));
      return [];
    },
    async tryTwin(change) {
      const username = throwAwayName();
      await client.together("ROLLBACK", () => setTwin(client, { ...change, username }));
      return [cloneLoginUntried];
    },
    [Symbol.asyncDispose]: () => client[Symbol.asyncDispose](),
  };
}

function hashed(username: string, password: string): string {
  return `'${md5Verifier(username, password)}'`;
}

/** Queries for a user's direct privileges. Each row fits into both a GRANT and a REVOKE. */
const privileges = [
  "SELECT privilege_type || ' ON DATABASE ' || QUOTE_IDENT(database_name) " +
    "FROM svv_database_privileges",
  "SELECT privilege_type || ' ON SCHEMA ' || QUOTE_IDENT(namespace_name) " +
    "FROM svv_schema_privileges",
  "SELECT privilege_type || ' ON ' || QUOTE_IDENT(namespace_name) || '.' || " +
    "QUOTE_IDENT(relation_name) FROM svv_relation_privileges",
].map((query) => `${query} WHERE identity_type = 'user' AND identity_name = $1`);

const roles = "SELECT 'ROLE ' || QUOTE_IDENT(role_name) FROM svv_user_grants WHERE user_name = $1";

const groups =
  "SELECT QUOTE_IDENT(groname) FROM pg_group, pg_user " +
  "WHERE usename = $1 AND usesysid = ANY(grolist)";

async function setTwin(client: PostgresClient, change: TwinChange): Promise<void> {
  const { username, password, twin, rights } = change;
  const { run, name } = client;
  // Otherwise the database owner's objects could run as the superuser (CVE-2018-1058).
  await run("SET LOCAL search_path = pg_catalog");
  const [isThere] = await run("SELECT 1 FROM pg_user WHERE usename = $1", [username]);
  const verb = isThere === undefined ? "CREATE" : "ALTER";
  await run(`${verb} USER ${name(username)} PASSWORD ${hashed(username, password)}`);
  if (isThere !== undefined && rights === "own") await copyRights(client, username, twin);
  else await copyRights(client, twin, username);
}

async function copyRights({ run, name }: PostgresClient, from: string, to: string): Promise<void> {
  const differences = async (query: string): Promise<Record<"missing" | "extra", string[]>> => {
    const wanted = (await run(query, [from])).map(String);
    const there = (await run(query, [to])).map(String);
    return {
      missing: wanted.filter((each) => !there.includes(each)),
      extra: there.filter((each) => !wanted.includes(each)),
    };
  };
  for (const query of [...privileges, roles]) {
    const { missing, extra } = await differences(query);
    for (const right of missing) await run(`GRANT ${right} TO ${name(to)}`);
    for (const right of extra) await run(`REVOKE ${right} FROM ${name(to)}`);
  }
  const { missing, extra } = await differences(groups);
  for (const group of missing) await run(`ALTER GROUP ${group} ADD USER ${name(to)}`);
  for (const group of extra) await run(`ALTER GROUP ${group} DROP USER ${name(to)}`);
}
