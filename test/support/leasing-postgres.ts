// A PostgreSQL server with the role `orders`, and a secret with its superuser.
import { Client } from "pg";
import type { HoldfastClient } from "../../src/client/client.ts";
import type { PostgresServer } from "./postgres-server.ts";

export interface LeasingPostgres extends AsyncDisposable {
  readonly server: PostgresServer;
  /** The names of the leased users, without those that earlier tests left on a shared server. */
  users(): Promise<string[]>;
}

export async function leasingPostgres(
  server: PostgresServer,
  client: HoldfastClient,
  name: string,
): Promise<LeasingPostgres> {
  const { host, port, sslrootcert: ca } = server.place;
  const [user, password] = ["postgres", "root"];
  const query = async (statement: string): Promise<string[]> => {
    const session = new Client({ user, password, host, port, database: "postgres", ssl: { ca } });
    await session.connect();
    const { rows } = await session
      .query<{ rolname: string }>(statement)
      .finally(() => session.end());
    return rows.map(({ rolname }) => rolname);
  };
  const leased = () => query("SELECT rolname FROM pg_roles WHERE rolname ~ '^hf_'");
  const earlier = await leased();
  const existing = await query("SELECT rolname FROM pg_roles");
  if (!existing.includes("orders")) await query("CREATE ROLE orders");
  const secretString = JSON.stringify({ ...server.place, username: user, password });
  await client.createSecret({ name, secretString });
  return {
    server,
    users: async () => (await leased()).filter((each) => !earlier.includes(each)),
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}

/** Reads a leased secret, and returns the name of the database user. */
export async function leaseOf(client: HoldfastClient, secretId: string): Promise<string> {
  const { secretString = "" } = await client.getSecretValue({ secretId });
  return (JSON.parse(secretString) as { leaseId: string }).leaseId;
}
