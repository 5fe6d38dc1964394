// Sets and compares PostgreSQL passwords. The server is sent a verifier, so the password appears
// in none of its logs.
import { systemEntropy } from "../../../base/entropy.ts";
import { isSameSecret } from "../../../crypto/same-secret.ts";
import type { Credential } from "../database-engine.ts";
import type { Login } from "../login.ts";
import { ignoreLasting } from "../rotation-function.ts";
import { md5Verifier, scramParametersOf, scramVerifier } from "../scram-verifier.ts";
import type { PostgresClient } from "./postgres-client.ts";

/**
 * Sets aside, for one transaction, what `ALTER ROLE … SET` may have put in the way. Nothing is set
 * for the session, which a pooler hands on to other clients.
 */
export const transactionSettings = [
  "SET LOCAL statement_timeout = 0",
  // An operator that the user has made would else run as the superuser (CVE-2018-1058).
  "SET LOCAL search_path = pg_catalog, pg_temp",
  "SELECT set_config(name, '0', true) FROM pg_settings WHERE name IN " +
    "('lock_timeout', 'idle_in_transaction_session_timeout', 'transaction_timeout')",
  // A crash must not undo a change that was reported as done.
  "SELECT set_config('synchronous_commit', 'local', true) " +
    "WHERE current_setting('synchronous_commit') = 'off'",
].join("; ");

/** Runs a query without the role's `statement_timeout`, inside or outside a transaction. */
export function untimed({ run }: PostgresClient, query: string): Promise<readonly unknown[]> {
  return run(
    `SET LOCAL statement_timeout = 0; SET LOCAL search_path = pg_catalog, pg_temp; ${query}`,
  );
}

/**
 * MD5 where the server is set up for clients that know no SCRAM. Without TLS that is ignored,
 * because we could not log in with it afterwards.
 */
export async function newVerifier(
  client: PostgresClient,
  { tls }: Login,
  { username, password }: Credential,
): Promise<string> {
  const [kind, rounds] = await untimed(
    client,
    "SHOW password_encryption; SELECT current_setting('scram_iterations', true)",
  );
  if (tls === "verified" && kind !== "scram-sha-256") return md5Verifier(username, password);
  // The setting exists since release 16.
  return scramVerifier(password, { salt: systemEntropy.bytes(16), rounds: Number(rounds ?? 4096) });
}

/** Undefined where there is none, or the session may not read it. */
export async function storedVerifier(
  client: PostgresClient,
  username: string,
): Promise<string | undefined> {
  const query = `SELECT rolpassword FROM pg_authid WHERE rolname = ${client.text(username)}`;
  const [stored] = (await untimed(client, query).catch(ignoreLasting)) ?? [];
  return typeof stored === "string" ? stored : undefined;
}

export function isVerifierOf(stored: string, { username, password }: Credential): boolean {
  const scram = scramParametersOf(stored);
  const expected = scram ? scramVerifier(password, scram) : md5Verifier(username, password);
  return isSameSecret(Buffer.from(stored), Buffer.from(expected));
}

/** `VALID UNTIL` is the password's expiry: one that has passed would make the new one useless. */
export async function passwordStatement(
  client: PostgresClient,
  username: string,
  verifier: string,
): Promise<string> {
  const { name, text } = client;
  const [hasExpired] = await untimed(
    client,
    `SELECT rolvaliduntil < now() FROM pg_roles WHERE rolname = ${text(username)}`,
  );
  const renewal = hasExpired === true ? " VALID UNTIL 'infinity'" : "";
  return `ALTER ROLE ${name(username)} PASSWORD ${text(verifier)}${renewal}`;
}
