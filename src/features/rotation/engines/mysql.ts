// MySQL and MariaDB: two engines that share one protocol and one adapter.
import { systemEntropy } from "../../../base/entropy.ts";
import type {
  Credential,
  DatabaseEngine,
  PasswordChange,
  Session,
  TwinChange,
} from "../strategies/database-engine.ts";
import { notUndoable } from "../functions/four-steps.ts";
import { logIn } from "../strategies/log-in.ts";
import { quoted, type Login } from "../functions/login.ts";
import { displayText } from "../functions/target-failure.ts";
import { ignoreLasting, misconfigured, RotationError } from "../functions/rotation-function.ts";
import {
  tryPasswordOnThrowAway,
  tryTwinOnThrowAway,
  type ThrowAwayMeans,
} from "../strategies/throw-away-login.ts";
import {
  accountsOf,
  definitionOf,
  dropUser,
  grantFor,
  quotedAccount,
  setGrants,
  type Account,
  type DescribedAccount,
} from "./mysql-accounts.ts";
import { openMysql, type MysqlClient } from "./mysql-client.ts";
import {
  alterUsers,
  hasSeveralPasswords,
  holdsPassword,
  identification,
  ownPlugin,
  requirePolicyMet,
  setOwnPassword,
  setPasswords,
} from "./mysql-passwords.ts";

const family = {
  port: 3306,
  cloneSuffix: "_clone",
  // A user has a separate account for each client host.
  changesInParts: true,
  open,
};

export const mysql: DatabaseEngine = {
  title: "MySQL",
  engines: ["mysql", "aurora-mysql", "mariadb"],
  longestNameBytes: 32,
  ...family,
};

export const mariadb: DatabaseEngine = {
  title: "MariaDB",
  engines: ["mariadb", "mysql"],
  longestNameBytes: 80,
  ...family,
};

async function open(login: Login, signal: AbortSignal): Promise<Session> {
  return mysqlSession(await openMysql(login, signal), login, signal);
}

export function mysqlSession(client: MysqlClient, login: Login, signal: AbortSignal): Session {
  const logsIn = async (credential: Credential): Promise<boolean> => {
    const opened = await logIn(mysql, { ...login, ...credential, dbname: undefined }, signal);
    if (opened instanceof RotationError) return false;
    await opened[Symbol.asyncDispose]();
    return true;
  };
  /** Undefined when the session may not read the accounts. */
  const hasSeveral = (username: string) =>
    hasSeveralPasswords(client, username).catch(ignoreLasting);
  const session: Session = {
    async prove() {
      await client.run("SELECT NOW()");
    },
    holdsPassword: (credential) => holdsPassword(client, credential, logsIn),
    hasSeveralLogins: (username) => hasSeveralPasswords(client, username),
    async setPassword(change) {
      const { username } = change;
      await requireWritable(client, login);
      const several = username !== login.username || (await hasSeveral(username));
      if (several === undefined) await requireNoOtherAccount(client, username);
      if (several === true) await setPasswords(client, await accountsOf(client, username), change);
      else await setOwnPassword(client, change);
      return several === undefined ? [unseenAccounts(quoted(username))] : [];
    },
    async setTwin(change) {
      await requireWritable(client, login);
      await setTwin(client, change);
    },
    async tryPassword(change) {
      await requireWritable(client, login);
      const several = await hasSeveral(change.username);
      // An ALTER USER without options changes nothing, and needs the same privilege.
      if (several === true) {
        await alterUsers(client, await accountsOf(client, change.username), () => "");
      }
      if (change.username === login.username) return await tryOwnPassword(client, change, several);
      const untried = await tryPasswordOnThrowAway(means, change);
      return several === undefined
        ? [...untried, unseenAccounts(quoted(change.username))]
        : untried;
    },
    tryTwin: (change) => tryTwinOnThrowAway(means, change),
    [Symbol.asyncDispose]: () => client[Symbol.asyncDispose](),
  };
  const means: ThrowAwayMeans = {
    superuser: session,
    logIn: (credential) => open({ ...login, ...credential }, signal),
    exists: async (username) => (await accountsOf(client, username)).length > 0,
    drop: (username) => dropUser(client, username),
  };
  return session;
}

/** Checks everything that can be checked without changing the password. */
async function tryOwnPassword(
  client: MysqlClient,
  { username, password }: PasswordChange,
  hasSeveral: boolean | undefined,
): Promise<readonly string[]> {
  await requirePolicyMet(client, password);
  if (hasSeveral !== undefined) return [notUndoable];
  if (client.isMariadb) await ownPlugin(client);
  const account = await requireNoOtherAccount(client, username);
  return [notUndoable, unseenAccounts(account)];
}

function unseenAccounts(account: string): string {
  return (
    `Only the account that Holdfast logs in to (${account}) will change. Accounts of the same ` +
    "name for other hosts are not visible, and would keep the old password. If there are any, " +
    "set masterarn to a superuser with SELECT on mysql.user."
  );
}

/**
 * Throws if the user evidently has another account. MySQL shows a user all sessions under its name,
 * even without access to `mysql.user`, and one from a host that this account does not match proves
 * that there is another. Returns this account's name, for messages.
 */
async function requireNoOtherAccount(client: MysqlClient, username: string): Promise<string> {
  if (client.isExpired) return quoted(username);
  const account = String((await client.run("SELECT CURRENT_USER()"))[0]);
  const sessions = await client
    .run(
      "SELECT DISTINCT REGEXP_REPLACE(HOST, ':[0-9]+$', ':') FROM information_schema.PROCESSLIST " +
        `WHERE HEX(USER) = HEX(${client.text(username)})`,
    )
    .catch(ignoreLasting);
  const pattern = account.slice(account.lastIndexOf("@") + 1);
  const other = sessions?.map(String).find((host) => isOutside(pattern, host));
  if (other === undefined) return displayText(account, []);
  throw misconfigured(
    `${quoted(username)} is also connected from ${displayText(other.replace(/:$/, ""), [])}, so it ` +
      `has an account besides ${displayText(account, [])}. A user can change only its own: add ` +
      "masterarn to the secret.",
  );
}

/**
 * `host` ends in a colon for TCP, and is `localhost` for the Unix socket. False when in doubt: a
 * host name cannot be compared with an address.
 */
function isOutside(pattern: string, host: string): boolean {
  if (pattern === "localhost") return host.endsWith(":") && !/^(localhost|127\.|::1)/.test(host);
  if (!/^\d[\d.%_]*$/.test(pattern)) return false;
  const form = pattern.replaceAll(".", "\\.").replaceAll("_", ".").replaceAll(/%+/g, ".*");
  return host === "localhost" || (/^[\d.]+:$/.test(host) && !RegExp(`^${form}:$`).test(host));
}

/** Rejects a read-only replica, where a superuser's change would succeed but stay local. */
export async function requireWritable(client: MysqlClient, { host, port }: Login): Promise<void> {
  if (client.isExpired) return;
  const [isReadOnly] = await client.run("SELECT @@GLOBAL.read_only");
  if (["0", "OFF"].includes(String(isReadOnly))) return;
  throw new RotationError(
    "transport",
    `${host}:${port} runs with the --read-only option: the secret's host must be the primary.`,
  );
}

/** These statements are not rolled back after a failure, so the password is set last. */
async function setTwin(client: MysqlClient, change: TwinChange): Promise<void> {
  const { username, twin, rights } = change;
  const twins = await accountsOf(client, twin);
  if (twins.length === 0) {
    throw misconfigured(`There is no account of ${quoted(twin)} to copy. Check the username.`);
  }
  const there = await accountsOf(client, username);
  if (there.length === 0 || rights === "of_twin") {
    await setPasswords(client, await makeClones(client, change, { twins, there }), change);
    return;
  }
  // The clone is in use until this rotation ends: it keeps its hosts, plugins and password.
  for (const first of there) {
    const clone = twins.find(({ host }) => host === first.host);
    if (clone !== undefined && !first.isLocked) await makeAlike(client, first, clone);
  }
  await setPasswords(client, there, change);
}

/** Creates or updates the clone's accounts, and returns them with the plugins they should use. */
async function makeClones(
  client: MysqlClient,
  { username, password }: TwinChange,
  { twins, there }: Record<"twins" | "there", readonly DescribedAccount[]>,
): Promise<readonly DescribedAccount[]> {
  const clones: DescribedAccount[] = [];
  for (const model of twins) {
    const name = quotedAccount(username, model.host);
    clones.push({ ...model, username, name });
    if (!there.some(({ host }) => host === model.host)) {
      // A random placeholder password that meets every policy that the new one meets.
      const unknown = systemEntropy.uuid() + password;
      const identified = await identification(client, model.methods, unknown);
      await client.run(`CREATE USER ${name} ${identified}`, [unknown, password]);
    }
    const clone = { username, host: model.host, name, ...(await definitionOf(client, name)) };
    await makeAlike(client, model, clone);
  }
  for (const { host, name } of there) {
    if (!twins.some((model) => model.host === host)) await client.run(`DROP USER ${name}`);
  }
  return clones;
}

async function makeAlike(
  client: MysqlClient,
  from: DescribedAccount,
  to: DescribedAccount,
): Promise<void> {
  for (const [index, clause] of from.options.entries()) {
    if (clause !== undefined && clause !== to.options[index]) {
      await client.run(`ALTER USER ${to.name} ${clause}`);
    }
  }
  const lines = await client.run(`SHOW GRANTS FOR ${from.name}`);
  await setGrants(
    client,
    to,
    lines.map((line) => grantFor(String(line), from, to)),
  );
  if (!client.isMariadb) await copyDefaultRoles(client, from, to);
}

/** MariaDB lists default roles among the grants. MySQL 8 stores them apart; older has none. */
async function copyDefaultRoles(
  { run, text }: MysqlClient,
  from: Account,
  to: DescribedAccount,
): Promise<void> {
  const [hasRoles] = await run(
    "SELECT 1 FROM information_schema.TABLES " +
      "WHERE TABLE_SCHEMA = 'mysql' AND TABLE_NAME = 'default_roles'",
  );
  if (hasRoles === undefined) return;
  const rolesOf = async ({ username, host }: Account): Promise<string> => {
    const roles = await run(
      "SELECT CONCAT(QUOTE(DEFAULT_ROLE_USER), '@', QUOTE(DEFAULT_ROLE_HOST)) " +
        `FROM mysql.default_roles WHERE USER = ${text(username)} AND HOST = ${text(host)}`,
    );
    return roles.join(", ") || "NONE";
  };
  const wanted = await rolesOf(from);
  if (wanted !== (await rolesOf(to))) await run(`SET DEFAULT ROLE ${wanted} TO ${to.name}`);
}
