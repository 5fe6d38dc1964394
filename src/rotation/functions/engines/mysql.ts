// MySQL and MariaDB: one protocol, one adapter, two names.
import { systemEntropy } from "../../../base/entropy.ts";
import type { DatabaseEngine, Session, TwinChange } from "../database-engine.ts";
import type { Login } from "../login.ts";
import { notUndoable } from "../preflight.ts";
import { tryOnThrowAway } from "../throw-away-login.ts";
import { drop, setOwnPassword, setPasswordOf, setTwin } from "./mysql-accounts.ts";
import { openMysql, type MysqlClient } from "./mysql-client.ts";

const family = {
  port: 3306,
  cloneSuffix: "_clone",
  passwords: { passwordLength: 32, excludeCharacters: "/@\"'\\" },
  // One account for each place that the user may come from.
  changesInParts: true,
  triesOnThrowAway: true,
  open,
};

export const mysql: DatabaseEngine = {
  title: "MySQL",
  engines: ["mysql", "aurora-mysql"],
  longestNameBytes: 32,
  ...family,
};

export const mariadb: DatabaseEngine = {
  title: "MariaDB",
  engines: ["mariadb"],
  longestNameBytes: 80,
  ...family,
};

async function open(login: Login, signal: AbortSignal): Promise<Session> {
  const client = await openMysql(login, signal);
  const session: Session = {
    async prove() {
      await client.run("SELECT NOW()");
    },
    setPassword: ({ username, password }) =>
      username === login.username
        ? setOwnPassword(client, password)
        : setPasswordOf(client, username, password),
    setTwin: (change) => setTwin(client, change),
    async tryPassword(change) {
      if (change.username === login.username) return [notUndoable];
      return await tryOnThrowAway(
        {
          superuser: session,
          logIn: (username, password) => open({ ...login, username, password }, signal),
          drop: (username) => drop(client, username),
        },
        change,
      );
    },
    tryTwin: (change) => tryTwin(client, change),
    [Symbol.asyncDispose]: () => client[Symbol.asyncDispose](),
  };
  return session;
}

/** With a user that is gone right afterwards, and has a password that nobody knows until then. */
async function tryTwin(
  client: MysqlClient,
  { twin, password }: TwinChange,
): Promise<readonly string[]> {
  const username = `holdfast_${systemEntropy.uuid().slice(0, 8)}`;
  try {
    await setTwin(client, { username, password, twin, rights: "own" });
  } finally {
    await drop(client, username);
  }
  return [];
}
