// A prepared transaction keeps its locks after its session has ended. One in which a user has set
// its own password would keep that user from being locked out.
import { type PostgresClient, untimed } from "../../rotation/api.ts";

/**
 * Those that have written to pg_authid, and whose owner is one of `members` or a role that they can
 * become. Such an owner can change only a password, so no application's transaction is among them.
 */
function lockingRoles(members: string): string {
  return `SELECT DISTINCT jsonb_build_array(gid, owner, prepared.database)
    FROM pg_prepared_xacts prepared
    JOIN pg_locks own ON own.transactionid = transaction AND own.pid IS NULL AND own.granted
    JOIN pg_locks held ON held.virtualtransaction = own.virtualtransaction AND held.pid IS NULL
    WHERE held.relation = 'pg_authid'::regclass AND held.mode = 'RowExclusiveLock' AND EXISTS (
      SELECT FROM pg_roles WHERE rolname = ${members} AND pg_has_role(oid, owner, 'MEMBER'))`;
}

/** `members` is SQL for the users' names. The session must be able to become each of them. */
export async function rollBackRoleChanges(
  client: PostgresClient,
  members: string,
  connectTo: (dbname: string) => Promise<PostgresClient>,
): Promise<void> {
  const found = (await untimed(client, lockingRoles(members))) as [string, string, string][];
  for (const [id, owner, dbname] of found) {
    // Only its owner can end it, in its database, and outside a transaction.
    await using there = await connectTo(dbname);
    await there.run(`SET ROLE ${there.name(owner)}`);
    await there.run(`ROLLBACK PREPARED ${there.text(id)}`).finally(() => there.run("RESET ROLE"));
  }
}
