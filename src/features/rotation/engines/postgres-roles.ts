// Reads PostgreSQL roles, and plans the statements that set a password or make a clone. The server
// is sent a verifier, so the password appears in none of its logs.
import { systemEntropy } from "../../../base/entropy.ts";
import { isSameSecret } from "../../../base/same-secret.ts";
import type { Credential, TwinChange } from "../strategies/database-engine.ts";
import { quoted, type Login } from "../functions/login.ts";
import { ignoreLasting, misconfigured, RotationError } from "../functions/rotation-function.ts";
import { displayText } from "../functions/target-failure.ts";
import { md5Verifier, scramParametersOf, scramVerifier } from "./scram-verifier.ts";
import type { PostgresClient } from "./postgres-client.ts";

interface Role {
  readonly canLogIn: boolean;
  readonly canReplicate: boolean;
  readonly connectionLimit: number;
  /** `VALID UNTIL` in ISO 8601, or `infinity`. */
  readonly validUntil: string;
  readonly hasExpired: boolean;
  /** These two compare the role with the other one of its pair. */
  readonly expiresEarlier: boolean;
  readonly isMember: boolean;
  readonly settings: readonly Setting[];
}

const settingsColumn = `ARRAY(SELECT json_build_object('database', datname,
    'key', split_part(setting, '=', 1), 'value', substr(setting, strpos(setting, '=') + 1))
  FROM pg_db_role_setting LEFT JOIN pg_database ON pg_database.oid = setdatabase,
    unnest(setconfig) AS setting WHERE setrole = one.oid) AS settings`;

/** `pg_has_role` counts a superuser as a member of every role. */
const roleColumns = `
  one.rolcanlogin AS "canLogIn", one.rolreplication AS "canReplicate",
  one.rolconnlimit AS "connectionLimit", COALESCE(one.rolvaliduntil, 'infinity') AS "validUntil",
  COALESCE(one.rolvaliduntil < now(), false) AS "hasExpired",
  COALESCE(one.rolvaliduntil < COALESCE(other.rolvaliduntil, 'infinity'), false) AS "expiresEarlier",
  COALESCE(CASE WHEN one.rolsuper
    THEN EXISTS (SELECT 1 FROM pg_auth_members WHERE member = one.oid AND roleid = other.oid)
    ELSE pg_has_role(one.oid, other.oid, 'MEMBER') END, false) AS "isMember",
  ${settingsColumn}`;

export async function roleOf(
  client: PostgresClient,
  username: string,
  other = username,
): Promise<Role | undefined> {
  const [role] = await untimed(
    client,
    `SELECT to_json(found) FROM (SELECT ${roleColumns} FROM pg_roles one ` +
      `LEFT JOIN pg_roles other ON other.rolname = ${client.text(other)} ` +
      `WHERE one.rolname = ${client.text(username)}) found`,
  );
  return role as Role | undefined;
}

/** `VALID UNTIL` is how administrators end access on a date, so a rotation never moves it. */
export function expiryOf(username: string, { validUntil }: Role): string {
  return (
    `${quoted(username)} expired on ${displayText(validUntil, [])}, and a rotation does not extend ` +
    "its access. If it should log in, run ALTER ROLE … VALID UNTIL."
  );
}

/**
 * The statements, all but the password's, that make the clone a member of the first user with the
 * same settings and limits. They are planned first, so that they fit into one message.
 */
export async function twinStatements(
  client: PostgresClient,
  { username, twin, rights }: TwinChange,
): Promise<readonly string[]> {
  const { name } = client;
  const [own, other] = [await roleOf(client, username, twin), await roleOf(client, twin, username)];
  if (other === undefined) throw misconfigured(`The role ${quoted(twin)} does not exist.`);
  const grant = `GRANT ${name(twin)} TO ${name(username)}`;
  if (own === undefined) {
    const likeTwin = alterations(client, username, undefined, actingAs(twin, other));
    return [`CREATE ROLE ${name(username)}`, grant, ...likeTwin];
  }
  // The newer role is a member of the older one. Membership cannot be circular.
  const membership = own.isMember || other.isMember ? [] : [grant];
  if (rights === "own") return [...membership, ...cloneInUse(client, username, twin, [own, other])];
  const wanted = other.isMember ? other : actingAs(twin, other);
  return [...membership, ...alterations(client, username, own, wanted)];
}

/** The clone keeps its password when the first user takes over, so it must not regain access. */
function cloneInUse(
  client: PostgresClient,
  firstName: string,
  cloneName: string,
  [first, clone]: readonly [Role, Role],
): readonly string[] {
  if (first.hasExpired && !clone.hasExpired) {
    throw new RotationError("misconfigured", expiryOf(firstName, first), "blocked");
  }
  // With NOLOGIN the rotation will fail in its test, and the clone must go on working.
  if (!first.canLogIn || !clone.isMember) return [];
  const { validUntil } = clone.expiresEarlier ? clone : first;
  const wanted = { ...actingAs(firstName, first), validUntil, canLogIn: clone.canLogIn };
  return alterations(client, cloneName, clone, wanted);
}

/**
 * What the members of `role` lack to be like it, because settings and limits are not inherited:
 * each clause of `ALTER ROLE`, with the users that need it. `members` is SQL for their names.
 */
export async function missingClauses(
  client: PostgresClient,
  role: string,
  members: string,
): Promise<ReadonlyMap<string, readonly string[]>> {
  const missing = new Map<string, string[]>();
  const found = await roleOf(client, role);
  if (found === undefined) return missing;
  const wanted = actingAs(role, found);
  // A limit of zero on a role that cannot log in is not meant for its members.
  const limit = wanted.connectionLimit || -1;
  const present = (await untimed(
    client,
    `SELECT to_json(found) FROM (SELECT rolname AS name, rolconnlimit AS "connectionLimit",
      ${settingsColumn} FROM pg_roles one WHERE rolname = ${members}) found`,
  )) as (Pick<Role, "connectionLimit" | "settings"> & { readonly name: string })[];
  for (const { name, connectionLimit, settings } of present) {
    const limits = connectionLimit === limit ? [] : [`CONNECTION LIMIT ${limit}`];
    for (const clause of [...limits, ...settingChanges(client, settings, wanted.settings)]) {
      missing.set(clause, [...(missing.get(clause) ?? []), name]);
    }
  }
  return missing;
}

/** A member's sessions act as the role, so that all members own what any of them creates. */
function actingAs(username: string, role: Role): Role {
  const acting = { database: null, key: "role", value: username };
  if (role.settings.some(isSameSetting(acting))) return role;
  return { ...role, settings: [...role.settings, acting] };
}

/** Alters only what differs, because not every superuser may set every attribute. */
function alterations(
  client: PostgresClient,
  username: string,
  present: Role | undefined,
  wanted: Role,
): readonly string[] {
  const { name, text } = client;
  const attributes = (role: Partial<Role> = {}): readonly string[] => [
    `CONNECTION LIMIT ${role.connectionLimit ?? -1}`,
    `VALID UNTIL ${text(role.validUntil ?? "infinity")}`,
    role.canLogIn === true ? "LOGIN" : "NOLOGIN",
    role.canReplicate === true ? "REPLICATION" : "NOREPLICATION",
  ];
  return [
    ...attributes(wanted).filter((each) => !attributes(present).includes(each)),
    ...settingChanges(client, present?.settings ?? [], wanted.settings),
  ].map((clause) => `ALTER ROLE ${name(username)} ${clause}`);
}

function settingChanges(
  client: PostgresClient,
  present: readonly Setting[],
  wanted: readonly Setting[],
): readonly string[] {
  const { name } = client;
  const scope = ({ database }: Setting): string =>
    database === null ? "" : `IN DATABASE ${name(database)} `;
  return [
    ...present
      .filter((each) => !wanted.some(isSameSetting(each)))
      .map((each) => `${scope(each)}RESET ${name(each.key)}`),
    ...wanted
      .filter((each) => present.find(isSameSetting(each))?.value !== each.value)
      .map((each) => `${scope(each)}SET ${name(each.key)} TO ${writtenValue(client, each)}`),
  ];
}

/** A setting made with `ALTER ROLE … SET`. */
interface Setting {
  /** Null for all databases. */
  readonly database: string | null;
  readonly key: string;
  readonly value: string;
}

function isSameSetting(one: Setting): (other: Setting) => boolean {
  return (other) => one.database === other.database && one.key === other.key;
}

/** Settings that are lists of names. Quoted as one string, a list would become a single name. */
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

const ownSettings = [
  "SET LOCAL statement_timeout = 0",
  // Otherwise a user-defined operator could run as the superuser (CVE-2018-1058).
  "SET LOCAL search_path = pg_catalog, pg_temp",
  // The owner of the database can make every session start as another role. The user's own setting
  // has precedence, and a clone needs it. `WHERE` makes the change, so that no row is returned.
  `SELECT WHERE set_config('role', COALESCE((SELECT current_setting('role')
    FROM pg_db_role_setting, unnest(setconfig) AS setting WHERE setting LIKE 'role=%'
      AND setrole = (SELECT oid FROM pg_roles WHERE rolname = session_user)
      AND setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))
    LIMIT 1), 'none'), true) IS NULL`,
].join("; ");

/**
 * Overrides, for one transaction, settings of the role or the database that could interfere.
 * Nothing is set for the session, which a pooler passes on to other clients.
 */
export const transactionSettings = [
  ownSettings,
  "SELECT set_config(name, '0', true) FROM pg_settings WHERE name IN " +
    "('lock_timeout', 'idle_in_transaction_session_timeout', 'transaction_timeout')",
  // A crash must not undo a change that was reported as done.
  "SELECT set_config('synchronous_commit', 'local', true) " +
    "WHERE current_setting('synchronous_commit') = 'off'",
].join("; ");

/** Runs a query without the role's `statement_timeout`, inside or outside a transaction. */
export function untimed({ run }: PostgresClient, query: string): Promise<readonly unknown[]> {
  return run(`${ownSettings}; ${query}`);
}

/**
 * Returns a SCRAM verifier, or an MD5 one if `password_encryption` calls for it. Without TLS it is
 * always SCRAM, because we could not log in with MD5 afterwards.
 */
export async function newVerifier(
  client: PostgresClient,
  login: Login,
  credential: Credential,
): Promise<string> {
  return (await verifierMaker(client, login))(credential);
}

/** Reads the server's settings once, for any number of verifiers. */
export async function verifierMaker(
  client: PostgresClient,
  { tls }: Login,
): Promise<(credential: Credential) => string> {
  const [kind, rounds] = await untimed(
    client,
    "SHOW password_encryption; SELECT current_setting('scram_iterations', true)",
  );
  return ({ username, password }) => {
    if (tls === "verified" && kind !== "scram-sha-256") return md5Verifier(username, password);
    // The setting exists since release 16.
    return scramVerifier(password, {
      salt: systemEntropy.bytes(16),
      rounds: Number(rounds ?? 4096),
    });
  };
}

/** Undefined if the role has no password, or the session may not read it. */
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
