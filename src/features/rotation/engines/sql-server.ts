// SQL Server: rotates server logins and the users of contained databases. The server redacts
// passwords in its own traces.
import type {
  DatabaseEngine,
  PasswordChange,
  Session,
  TwinChange,
} from "../strategies/database-engine.ts";
import { cloneLoginUntried, notUndoable, revocationsNotCopied } from "../functions/four-steps.ts";
import { throwAwayName } from "../strategies/throw-away-login.ts";
import { openSqlServer, type SqlServerClient } from "./sql-server-client.ts";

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
      return [cloneLoginUntried, revocationsNotCopied];
    },
    [Symbol.asyncDispose]: () => client[Symbol.asyncDispose](),
  };
}

/** Runs `work` in a transaction, so that a new password never works without its privileges. */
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
    // Server-level permissions can be granted only in master (SQL Server: error 4621).
    for (const statement of await client.run(query)) {
      await client.run(`EXEC master.sys.sp_executesql ${text(statement)}`);
    }
  }
  for (const query of ofDatabase) {
    for (const statement of await client.run(query)) await client.run(statement);
  }
}

/** Whether this is a contained user: it has its password in this database, and no server login. */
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

const grant = "CASE state WHEN 'D' THEN 'DENY ' ELSE 'GRANT ' END + permission_name";
const option = "CASE state WHEN 'W' THEN ' WITH GRANT OPTION' ELSE '' END";

const object =
  "' ON OBJECT::' + QUOTENAME(OBJECT_SCHEMA_NAME(major_id)) + '.' + QUOTENAME(OBJECT_NAME(major_id))" +
  " + ISNULL('(' + QUOTENAME(COL_NAME(major_id, NULLIF(minor_id, 0))) + ')', '')";

/** Queries whose rows are statements. `from` and `to` must be quoted as SQL literals. */
function copiedRights(
  from: string,
  to: string,
  kind: "USER" | "LOGIN",
): Readonly<Record<"ofServer" | "ofDatabase", readonly string[]>> {
  const login = `QUOTENAME(${to})`;
  // A login's user in a database may have any name, `dbo` for one. The SID connects the two.
  const userOf = (principal: string): string =>
    kind === "USER"
      ? `USER_ID(${principal})`
      : `(SELECT principal_id FROM sys.database_principals WHERE sid = SUSER_SID(${principal}))`;
  const user = `QUOTENAME(USER_NAME(${userOf(to)}))`;
  const ofServer = [
    `SELECT 'ALTER LOGIN ' + ${login} + ' WITH DEFAULT_DATABASE = ' + QUOTENAME(default_database_name) + ` +
      `ISNULL(', DEFAULT_LANGUAGE = ' + QUOTENAME(default_language_name), '') + ` +
      `', CHECK_POLICY = ' + IIF(is_policy_checked = 1, 'ON', 'OFF') + ` +
      `', CHECK_EXPIRATION = ' + IIF(is_expiration_checked = 1, 'ON', 'OFF') ` +
      `FROM sys.sql_logins WHERE name = ${from} AND DB_ID(default_database_name) IS NOT NULL`,
    `SELECT 'ALTER SERVER ROLE ' + QUOTENAME(SUSER_NAME(role_principal_id)) + ' ADD MEMBER ' + ${login} ` +
      `FROM sys.server_role_members WHERE member_principal_id = SUSER_ID(${from})`,
    `SELECT ${grant} + ' TO ' + ${login} + ${option} FROM sys.server_permissions ` +
      `WHERE class = 100 AND grantee_principal_id = SUSER_ID(${from})`,
  ];
  const ofDatabase = [
    // A login needs a user in the database. A contained user already exists at this point.
    `SELECT 'CREATE USER ' + ${login} + ' FOR LOGIN ' + ${login} + ` +
      `ISNULL(' WITH DEFAULT_SCHEMA = ' + QUOTENAME(default_schema_name), '') ` +
      `FROM sys.database_principals WHERE principal_id = ${userOf(from)} AND ${userOf(to)} IS NULL`,
    `SELECT 'ALTER ROLE ' + QUOTENAME(USER_NAME(role_principal_id)) + ' ADD MEMBER ' + ${user} ` +
      `FROM sys.database_role_members WHERE member_principal_id = ${userOf(from)}`,
    `SELECT ${grant} + CASE class WHEN 1 THEN ${object} ` +
      `WHEN 3 THEN ' ON SCHEMA::' + QUOTENAME(SCHEMA_NAME(major_id)) ELSE '' END ` +
      `+ ' TO ' + ${user} + ${option} FROM sys.database_permissions ` +
      `WHERE class IN (0, 1, 3) AND grantee_principal_id = ${userOf(from)}`,
  ];
  return { ofServer, ofDatabase };
}
