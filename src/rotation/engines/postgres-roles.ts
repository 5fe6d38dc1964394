// A second role of PostgreSQL that is like the first: a member of it that acts as it, with the same
// settings, the same limits, and the same end.
import { systemEntropy } from "../../base/entropy.ts";
import { isSameSecret } from "../../crypto/same-secret.ts";
import type { Credential, TwinChange } from "../strategies/database-engine.ts";
import type { Login } from "../functions/login.ts";
import { ignoreLasting } from "../functions/rotation-function.ts";
import { md5Verifier, scramParametersOf, scramVerifier } from "./scram-verifier.ts";
import type { PostgresClient } from "./postgres-client.ts";

/** All but the password, inside a transaction whose search path is `pg_catalog`. */
export async function makeTwin(
  client: PostgresClient,
  { username, twin, rights }: TwinChange,
): Promise<void> {
  const { run, name } = client;
  const [isThere] = await run("SELECT 1 FROM pg_catalog.pg_roles WHERE rolname = $1", [username]);
  if (isThere === undefined) await run(`CREATE ROLE ${name(username)}`);
  // Whichever was there first, the other is a member of it; both ways it cannot be.
  const isFirst = await isMember(client, twin, username);
  if (!isFirst && !(await isMember(client, username, twin))) {
    await run(`GRANT ${name(twin)} TO ${name(username)}`);
  }
  if (isThere === undefined || rights === "of_twin") {
    await copyAttributes(client, twin, username);
    await copySettings(client, twin, username, isFirst ? [] : [actingAs(twin)]);
    return;
  }
  const [mayLogIn] = await run("SELECT rolcanlogin FROM pg_catalog.pg_roles WHERE rolname = $1", [
    username,
  ]);
  // The rotation will fail in its test. Until then the clone is in use, and must stay as it is.
  if (mayLogIn !== true || !isFirst) return;
  await copyAttributes(client, username, twin);
  await copySettings(client, username, twin, [actingAs(username)]);
}

/** `pg_has_role` takes a superuser for a member of every role. */
const membership =
  "SELECT CASE WHEN one.rolsuper THEN EXISTS (SELECT 1 FROM pg_catalog.pg_auth_members " +
  "WHERE member = one.oid AND roleid = other.oid) " +
  "ELSE pg_catalog.pg_has_role(one.oid, other.oid, 'MEMBER') END " +
  "FROM pg_catalog.pg_roles one, pg_catalog.pg_roles other " +
  "WHERE one.rolname = $1 AND other.rolname = $2";

async function isMember({ run }: PostgresClient, one: string, other: string): Promise<boolean> {
  const [answer] = await run(membership, [one, other]);
  return answer === true;
}

/** What counts for whoever logs in; the rest a member has from the role that it acts as. */
const attributes =
  "SELECT pg_catalog.unnest(ARRAY['CONNECTION LIMIT ' || rolconnlimit, " +
  "pg_catalog.format('VALID UNTIL %L', CASE WHEN rolvaliduntil >= pg_catalog.now() " +
  "THEN rolvaliduntil ELSE 'infinity' END), " +
  "CASE WHEN rolcanlogin THEN 'LOGIN' ELSE 'NOLOGIN' END, " +
  "CASE WHEN rolreplication THEN 'REPLICATION' ELSE 'NOREPLICATION' END]) " +
  "FROM pg_catalog.pg_roles WHERE rolname = $1";

/** Only what differs: not every superuser may set each of them. */
async function copyAttributes(client: PostgresClient, from: string, to: string): Promise<void> {
  const there = await client.run(attributes, [to]);
  const missing = (await client.run(attributes, [from])).filter((each) => !there.includes(each));
  if (missing.length > 0) await client.run(`ALTER ROLE ${client.name(to)} ${missing.join(" ")}`);
}

/** What `ALTER ROLE … SET` has left. */
interface Setting {
  /** Absent for all databases. */
  readonly database: string | undefined;
  readonly key: string;
  readonly value: string;
}

function actingAs(role: string): Setting {
  return { database: undefined, key: "role", value: role };
}

/** `otherwise` holds where `from` has no setting of that name. */
async function copySettings(
  client: PostgresClient,
  from: string,
  to: string,
  otherwise: readonly Setting[],
): Promise<void> {
  const own = await settingsOf(client, from);
  const isOf = (one: Setting) => (other: Setting) =>
    one.database === other.database && one.key === other.key;
  const wanted = [...own, ...otherwise.filter((each) => !own.some(isOf(each)))];
  const there = await settingsOf(client, to);
  const change = ({ database }: Setting, words: string): Promise<unknown> => {
    const place = database === undefined ? "" : ` IN DATABASE ${client.name(database)}`;
    return client.run(`ALTER ROLE ${client.name(to)}${place} ${words}`);
  };
  for (const each of there) {
    if (!wanted.some(isOf(each))) await change(each, `RESET ${client.name(each.key)}`);
  }
  for (const each of wanted) {
    if (there.find(isOf(each))?.value === each.value) continue;
    await change(each, `SET ${client.name(each.key)} TO ${writtenValue(client, each)}`);
  }
}

async function settingsOf(client: PostgresClient, role: string): Promise<readonly Setting[]> {
  const rows = await client.run(
    "SELECT pg_catalog.json_build_array(datname, setting) FROM pg_catalog.pg_roles " +
      "JOIN pg_catalog.pg_db_role_setting ON setrole = pg_roles.oid " +
      "LEFT JOIN pg_catalog.pg_database ON pg_database.oid = setdatabase, " +
      "pg_catalog.unnest(setconfig) AS setting WHERE rolname = $1",
    [role],
  );
  return rows.map((row) => {
    const [database, setting] = row as readonly [string | null, string];
    const end = setting.indexOf("=");
    const [key, value] = [setting.slice(0, end), setting.slice(end + 1)];
    return { database: database ?? undefined, key, value };
  });
}

/** Lists of names: written as one text, they would be one name. */
const listsOfNames: ReadonlySet<string> = new Set([
  "search_path",
  "temp_tablespaces",
  "local_preload_libraries",
  "session_preload_libraries",
]);

function writtenValue({ text }: PostgresClient, { key, value }: Setting): string {
  if (!listsOfNames.has(key.toLowerCase())) return text(value);
  const names = value.match(/"(?:[^"]|"")*"|[^,\s]+/g) ?? [""];
  const plain = names.map((each) =>
    each.startsWith('"') ? each.slice(1, -1).replaceAll('""', '"') : each,
  );
  return plain.map(text).join(", ");
}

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
