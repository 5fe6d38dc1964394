// MySQL and MariaDB: one protocol, one adapter, two names.
import type { Credential, DatabaseEngine, PasswordChange, Session } from "../database-engine.ts";
import { logIn } from "../log-in.ts";
import type { Login } from "../login.ts";
import { notUndoable } from "../preflight.ts";
import { ignoreLasting, RotationError } from "../rotation-function.ts";
import {
  tryPasswordOnThrowAway,
  tryTwinOnThrowAway,
  type ThrowAwayMeans,
} from "../throw-away-login.ts";
import { accountsOf, dropUser } from "./mysql-accounts.ts";
import { openMysql, type MysqlClient } from "./mysql-client.ts";
import {
  alterUsers,
  hasSeveralPasswords,
  holdsPassword,
  ownPlugin,
  requireLongEnough,
  setOwnPassword,
  setPasswords,
} from "./mysql-passwords.ts";
import { setTwin } from "./mysql-twin.ts";

const family = {
  port: 3306,
  cloneSuffix: "_clone",
  // One account for each place that the user may come from.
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
  const client = await openMysql(login, signal);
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
      if (username === login.username && (await hasSeveral(username)) !== true) {
        await setOwnPassword(client, change);
      } else await setPasswords(client, await accountsOf(client, username), change);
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
      if (change.username !== login.username) return await tryPasswordOnThrowAway(means, change);
      return await tryOwnPassword(client, change, several);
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

/** Looks at all that can be known without making the change. */
async function tryOwnPassword(
  client: MysqlClient,
  { password }: PasswordChange,
  hasSeveral: boolean | undefined,
): Promise<readonly string[]> {
  await requireLongEnough(client, password);
  if (hasSeveral !== undefined) return [notUndoable];
  if (client.isMariadb) await ownPlugin(client);
  return [
    notUndoable,
    "Accounts of the same name for other hosts cannot be seen, and would keep their password: " +
      "if there are any, add masterarn to the secret.",
  ];
}

/** A superuser can write to a read-only replica, and would change the password there alone. */
async function requireWritable(client: MysqlClient, { host, port }: Login): Promise<void> {
  if (client.isExpired) return;
  const [isReadOnly] = await client.run("SELECT @@GLOBAL.read_only");
  if (["0", "OFF"].includes(String(isReadOnly))) return;
  throw new RotationError(
    "transport",
    `${host}:${port} runs with the --read-only option: the secret's host must be the primary.`,
  );
}
