// What one SQL Server principal may do, as the statements that give the same to another: roles and
// permissions at the server and in the database, on its schemas and its objects.

const grant = "CASE state WHEN 'D' THEN 'DENY ' ELSE 'GRANT ' END + permission_name";
const option = "CASE state WHEN 'W' THEN ' WITH GRANT OPTION' ELSE '' END";

const object =
  "' ON OBJECT::' + QUOTENAME(OBJECT_SCHEMA_NAME(major_id)) + '.' + QUOTENAME(OBJECT_NAME(major_id))" +
  " + ISNULL('(' + QUOTENAME(COL_NAME(major_id, NULLIF(minor_id, 0))) + ')', '')";

/** Queries whose rows are statements. The names are texts as a statement has them. */
export function copiedRights(
  from: string,
  to: string,
  kind: "USER" | "LOGIN",
): Readonly<Record<"ofServer" | "ofDatabase", readonly string[]>> {
  const name = `QUOTENAME(${to})`;
  // A login's user in a database may have any name, `dbo` for one. The SID connects the two.
  const userOf = (principal: string): string =>
    kind === "USER"
      ? `USER_ID(${principal})`
      : `(SELECT principal_id FROM sys.database_principals WHERE sid = SUSER_SID(${principal}))`;
  const user = `QUOTENAME(USER_NAME(${userOf(to)}))`;
  const ofServer = [
    `SELECT 'ALTER LOGIN ' + ${name} + ' WITH DEFAULT_DATABASE = ' + QUOTENAME(default_database_name) + ` +
      `ISNULL(', DEFAULT_LANGUAGE = ' + QUOTENAME(default_language_name), '') + ` +
      `', CHECK_POLICY = ' + IIF(is_policy_checked = 1, 'ON', 'OFF') + ` +
      `', CHECK_EXPIRATION = ' + IIF(is_expiration_checked = 1, 'ON', 'OFF') ` +
      `FROM sys.sql_logins WHERE name = ${from} AND DB_ID(default_database_name) IS NOT NULL`,
    `SELECT 'ALTER SERVER ROLE ' + QUOTENAME(SUSER_NAME(role_principal_id)) + ' ADD MEMBER ' + ${name} ` +
      `FROM sys.server_role_members WHERE member_principal_id = SUSER_ID(${from})`,
    `SELECT ${grant} + ' TO ' + ${name} + ${option} FROM sys.server_permissions ` +
      `WHERE class = 100 AND grantee_principal_id = SUSER_ID(${from})`,
  ];
  const ofDatabase = [
    // A login is somebody in a database only as a user there; a contained user is one by now.
    `SELECT 'CREATE USER ' + ${name} + ' FOR LOGIN ' + ${name} + ` +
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
