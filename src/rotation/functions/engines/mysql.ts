// MySQL and MariaDB: one protocol, one adapter, two names.
import { systemEntropy } from "../../../base/entropy.ts";
import type { DatabaseEngine, Session, TwinChange } from "../database-engine.ts";
import type { Login } from "../login.ts";
import { notUndoable } from "../preflight.ts";
import { drop, setOwnPassword, setPasswordOf, setTwin } from "./mysql-accounts.ts";
import { openMysql, type MysqlClient } from "./mysql-client.ts";

const family = {
  port: 3306,
  cloneSuffix: "_clone",
  passwords: { passwordLength: 32, excludeCharacters: "/@\"'\\" },
  // One account for each place that the user may come from.
  changesInParts: true,
  open: async (login: Login, signal: AbortSignal) =>
    sessionOf(await openMysql(login, signal), login.username),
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

function sessionOf(client: MysqlClient, loggedIn: string): Session {
  return {
    async prove() {
      await client.run("SELECT NOW()");
    },
    setPassword: ({ username, password }) =>
      username === loggedIn
        ? setOwnPassword(client, password)
        : setPasswordOf(client, username, password),
    setTwin: (change) => setTwin(client, change),
    tryPassword: async () => [notUndoable],
    tryTwin: (change) => tryTwin(client, change),
    [Symbol.asyncDispose]: () => client[Symbol.asyncDispose](),
  };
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
