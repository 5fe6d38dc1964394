// Judges the role of a leased secret in PostgreSQL by everything that a member can do with it.
import { quoted, misconfigured, type PostgresClient, roleOf, untimed } from "../../rotation/api.ts";

/** They can become a superuser, or are the administrators of a managed service. */
const administrators = `'pg_execute_server_program', 'pg_write_server_files', 'pg_read_server_files',
  'rds_superuser', 'cloudsqlsuperuser', 'azure_pg_admin'`;

/**
 * What a member of `role` could do through each role above it. Attributes are not inherited, and
 * need SET ROLE, which release 16 can withhold from a member.
 */
function dangersOf(role: string): string {
  const mayBecome = `pg_has_role(${role}, oid,
    CASE WHEN current_setting('server_version_num')::int < 160000 THEN 'MEMBER' ELSE 'SET' END)`;
  return `SELECT json_build_array(rolname, danger) FROM (SELECT rolname, CASE
      WHEN (rolsuper OR rolcreaterole) AND ${mayBecome} OR rolname IN (${administrators})
        OR has_function_privilege(oid, 'lo_export(oid, text)', 'EXECUTE') AND NOT rolsuper
        THEN 'create roles'
      WHEN rolcanlogin AND ${mayBecome} THEN 'set the password of a lasting login'
      WHEN EXISTS (SELECT FROM pg_auth_members WHERE member = pg_roles.oid AND admin_option)
        THEN 'grant roles to other users'
      WHEN rolname = 'pg_maintain'
        OR has_table_privilege(oid, 'pg_authid', 'UPDATE, DELETE, TRUNCATE') AND NOT rolsuper
        THEN 'lock the server''s list of users'
      WHEN rolname = 'pg_signal_backend' AND current_setting('is_superuser') = 'off'
        THEN 'end the superuser''s sessions'
      END AS danger FROM pg_roles WHERE pg_has_role(${role}, oid, 'MEMBER')) above
    WHERE danger IS NOT NULL ORDER BY rolname <> ${role}, danger LIMIT 1`;
}

/** Throws `misconfigured`. */
export async function requireSafeRole(client: PostgresClient, role: string): Promise<void> {
  const found = await roleOf(client, role);
  if (found === undefined) throw misconfigured(`The role ${quoted(role)} does not exist.`);
  if (found.canLogIn) {
    throw misconfigured(`The role ${quoted(role)} can log in. Use a role with NOLOGIN.`);
  }
  const [first] = (await untimed(client, dangersOf(client.text(role)))) as [string, string][];
  if (first === undefined) return;
  const [through, danger] = first;
  const how = through === role ? "" : ` as a member of ${quoted(through)}`;
  throw misconfigured(
    `The role ${quoted(role)} can ${danger}${how}, so a holder could outlast its revocation. Use a role with fewer privileges.`,
  );
}

/** True also if the role is missing: behind a pooler, this database may be another server's. */
export async function ownsDatabase(client: PostgresClient, role: string): Promise<boolean> {
  const [owns = true] = await untimed(
    client,
    `SELECT pg_has_role(pg_roles.oid, datdba, 'MEMBER') FROM pg_database, pg_roles
      WHERE datname = current_database() AND rolname = ${client.text(role)}`,
  );
  return owns === true;
}
