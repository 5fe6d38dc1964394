// SQL Server: logins, and users that a contained database keeps for itself. The server takes
// passwords out of its own traces.
import type { DatabaseEngine, PasswordChange, Session, TwinChange } from "../database-engine.ts";
import { notUndoable } from "../preflight.ts";
import { throwAwayName } from "../throw-away-login.ts";
import { openSqlServer, type SqlServerClient } from "./sql-server-client.ts";
import { copiedRights } from "./sql-server-rights.ts";

export const sqlServer: DatabaseEngine = {
  title: "SQL Server",
  engines: ["sqlserver", "mssql"],
  port: 1433,
  longestNameBytes: 128,
  cloneSuffix: "_clone",
  open: async (login, signal) => sessionOf(await openSqlServer(login, signal)),
};

function sessionOf(client: SqlServerClient): Session {
  return {
    async prove() {
      await client.run("SELECT @@VERSION");
    },
    setPassword: (change) => setPassword(client, change),
    setTwin: (change) => together(client, "COMMIT", () => setTwin(client, change)),
    tryPassword: async () => [notUndoable],
    async tryTwin(change) {
      const username = throwAwayName();
      await together(client, "ROLLBACK", () => setTwin(client, { ...change, username }));
      return [];
    },
    [Symbol.asyncDispose]: () => client[Symbol.asyncDispose](),
  };
}

/** Whoever can log in with a new password can do everything: all of it happens, or nothing. */
async function together(
  { run }: SqlServerClient,
  end: "COMMIT" | "ROLLBACK",
  work: () => Promise<void>,
): Promise<void> {
  await run("BEGIN TRANSACTION");
  try {
    await work();
    if (end === "COMMIT") await run("COMMIT TRANSACTION");
  } finally {
    await run("IF @@TRANCOUNT > 0 ROLLBACK TRANSACTION");
  }
}

async function setPassword(client: SqlServerClient, change: PasswordChange): Promise<void> {
  const { username, password, former } = change;
  const kind = (await isKeptByDatabase(client, username)) ? "USER" : "LOGIN";
  await client.run(
    `ALTER ${kind} ${name(username)} WITH PASSWORD = ${text(password)} ` +
      `OLD_PASSWORD = ${text(former)}`,
    [password, former],
  );
}

async function setTwin(client: SqlServerClient, change: TwinChange): Promise<void> {
  const { username, password, twin, rights } = change;
  const isContained = await isKeptByDatabase(client, twin);
  const kind = isContained ? "USER" : "LOGIN";
  const place = isContained ? "sys.database_principals" : "sys.server_principals";
  const there = await client.run(`SELECT name FROM ${place} WHERE name = ${text(username)}`);
  const verb = there.length === 0 ? "CREATE" : "ALTER";
  await client.run(`${verb} ${kind} ${name(username)} WITH PASSWORD = ${text(password)}`, [
    password,
  ]);
  const isToFirst = there.length > 0 && rights === "own";
  await copyRights(client, isToFirst ? { username: twin, twin: username } : change, kind);
}

async function copyRights(
  client: SqlServerClient,
  { username, twin }: Pick<TwinChange, "username" | "twin">,
  kind: "USER" | "LOGIN",
): Promise<void> {
  const { ofServer, ofDatabase } = copiedRights(text(twin), text(username), kind);
  for (const query of kind === "USER" ? [] : ofServer) {
    // Rights on the server are granted in master alone (SQL Server: error 4621).
    for (const statement of await client.run(query)) {
      await client.run(`EXEC master.sys.sp_executesql ${text(statement)}`);
    }
  }
  for (const query of ofDatabase) {
    for (const statement of await client.run(query)) await client.run(statement);
  }
}

/** A user with a password of its own in this database, and no login at the server. */
async function isKeptByDatabase({ run }: SqlServerClient, username: string): Promise<boolean> {
  const kept = await run(
    `SELECT name FROM sys.database_principals ` +
      `WHERE authentication_type = 2 AND name = ${text(username)}`,
  );
  return kept.length > 0;
}

function name(name: string): string {
  return `[${name.replaceAll("]", "]]")}]`;
}

function text(text: string): string {
  return `N'${text.replaceAll("'", "''")}'`;
}
