// Passwords and rights of MySQL and MariaDB accounts. MariaDB writes statements to its logs as they
// come, so it is sent the hash of a new password; MySQL keeps passwords out of its logs itself.
import { createHash } from "node:crypto";
import { systemEntropy } from "../../../base/entropy.ts";
import type { TwinChange } from "../database-engine.ts";
import { shown } from "../login.ts";
import { RotationError } from "../rotation-function.ts";
import type { MysqlClient } from "./mysql-client.ts";
import { grantFor, quotedAccount, type Account } from "./mysql-grants.ts";

/** The account that is logged in, whatever the server takes it for. */
const own = "CURRENT_USER()";

/** A plain user may set its own password with this statement only. */
export async function setOwnPassword(client: MysqlClient, password: string): Promise<void> {
  await setPassword(client, own, password);
}

/** Sets it for each place that the user may come from. */
export async function setPasswordOf(
  client: MysqlClient,
  username: string,
  password: string,
): Promise<void> {
  for (const account of await accountsOf(client, username)) {
    await setPassword(client, quoted(account), password);
  }
}

/**
 * Gives the second user an account for each place that the first may come from, with the rights
 * that the first has there. Rights it has beyond those are left to it.
 */
export async function setTwin(
  client: MysqlClient,
  { username, password, twin, rights }: TwinChange,
): Promise<void> {
  const originals = await accountsOf(client, twin);
  if (originals.length === 0) throw misconfigured(`There is no account of ${shown(twin)} to copy.`);
  const there = await accountsOf(client, username);
  for (const original of originals) {
    const account = { username, host: original.host };
    const isNew = !there.some(({ host }) => host === account.host);
    if (isNew) await create(client, account, { original, coming: password });
    if (isNew || rights === "of_twin") await copyRights(client, original, account);
  }
  // Last: whoever can log in with it can do everything. Nothing here is undone when it breaks off.
  await setPasswordOf(client, username, password);
}

export async function drop(client: MysqlClient, username: string): Promise<void> {
  for (const account of await accountsOf(client, username)) {
    await client.run(`DROP USER ${quoted(account)}`);
  }
}

async function accountsOf(client: MysqlClient, username: string): Promise<readonly Account[]> {
  const name = client.text(username);
  const hosts = await client.run(`SELECT Host FROM mysql.user WHERE User = ${name}`);
  return hosts.map((host) => ({ username, host: String(host) }));
}

async function setPassword(client: MysqlClient, account: string, password: string): Promise<void> {
  const text = client.text(password);
  const clear = client.isMariadb ? `PASSWORD(${text})` : text;
  const description = client.isMariadb ? await client.run(`SHOW CREATE USER ${account}`) : [];
  // An account may be known otherwise than by such a hash.
  const isHashed = String(description[0]).includes(" IDENTIFIED BY PASSWORD ");
  const value = isHashed && (await takesHashes(client)) ? `'${hashOf(password)}'` : clear;
  await client.run(`SET PASSWORD FOR ${account} = ${value}`, [password]);
}

/** With a password that nobody knows, and that has all that rules may ask of the `coming` one. */
async function create(
  client: MysqlClient,
  account: Account,
  { original, coming }: { readonly original: Account; readonly coming: string },
): Promise<void> {
  const password = systemEntropy.uuid() + coming;
  const value = (await takesHashes(client))
    ? `PASSWORD '${hashOf(password)}'`
    : client.text(password);
  const place = `User = ${client.text(original.username)} AND Host = ${client.text(original.host)}`;
  const [tls] = await client.run(`SELECT ssl_type FROM mysql.user WHERE ${place}`);
  const required = tls === "" ? "NONE" : tls === "ANY" ? "SSL" : "X509";
  await client.run(`CREATE USER ${quoted(account)} IDENTIFIED BY ${value} REQUIRE ${required}`, [
    password,
    coming,
  ]);
}

async function copyRights(client: MysqlClient, from: Account, to: Account): Promise<void> {
  const rightsOf = async (account: Account): Promise<readonly string[]> => {
    const lines = await client.run(`SHOW GRANTS FOR ${quoted(account)}`);
    return lines.map((line) => grantFor(String(line), account, to));
  };
  const there = await rightsOf(to);
  for (const grant of await rightsOf(from)) {
    if (!there.includes(grant)) await client.run(grant);
  }
  if (!client.isMariadb) await copyDefaultRoles(client, from, to);
}

/** MariaDB has them among the rights. MySQL keeps them apart, and before release 8 has none. */
async function copyDefaultRoles(
  { run, text }: MysqlClient,
  from: Account,
  to: Account,
): Promise<void> {
  const [hasRoles] = await run(
    "SELECT 1 FROM information_schema.TABLES " +
      "WHERE TABLE_SCHEMA = 'mysql' AND TABLE_NAME = 'default_roles'",
  );
  if (hasRoles === undefined) return;
  const roles = await run(
    "SELECT CONCAT(QUOTE(DEFAULT_ROLE_USER), '@', QUOTE(DEFAULT_ROLE_HOST)) " +
      `FROM mysql.default_roles WHERE USER = ${text(from.username)} AND HOST = ${text(from.host)}`,
  );
  if (roles.length > 0) await run(`SET DEFAULT ROLE ${roles.join(", ")} TO ${quoted(to)}`);
}

/** Not where a plugin judges passwords: it wants to see them. */
async function takesHashes({ run, isMariadb }: MysqlClient): Promise<boolean> {
  if (!isMariadb) return false;
  const [judges] = await run(
    "SELECT COUNT(*) FROM information_schema.PLUGINS " +
      "WHERE PLUGIN_TYPE = 'PASSWORD VALIDATION' AND PLUGIN_STATUS = 'ACTIVE'",
  );
  return Number(judges) === 0;
}

/** What `mysql_native_password` keeps of a password. */
function hashOf(password: string): string {
  const once = createHash("sha1").update(password).digest();
  return `*${createHash("sha1").update(once).digest("hex").toUpperCase()}`;
}

function quoted({ username, host }: Account): string {
  return quotedAccount(username, host);
}

function misconfigured(message: string): RotationError {
  return new RotationError("misconfigured", message);
}
