// Oracle, through its driver alone: no server is to be had for tests. A user's own change travels
// encrypted, and stands in no statement; a superuser has to write the password into one.
import type { Connection } from "oracledb";
import { systemEntropy } from "../../../base/entropy.ts";
import type { DatabaseEngine, Session, TwinChange } from "../database-engine.ts";
import { trustOf, type Login } from "../login.ts";
import { notUndoable } from "../preflight.ts";
import { RotationError, type RotationFailure } from "../rotation-function.ts";
import { failureFrom } from "../target-failure.ts";
import { connectLimitMs, connectTo } from "../target-stream.ts";

export const oracle: DatabaseEngine = {
  title: "Oracle",
  engines: ["oracle"],
  port: 1521,
  longestNameBytes: 128,
  namesAre: "upper_case",
  cloneSuffix: "_CLONE",
  passwords: { passwordLength: 30, excludeCharacters: "/@\"'\\" },
  async open(login, signal) {
    const { default: driver } = await import("oracledb");
    // The driver's own wait is long: this finds out at once whether anybody is there.
    (await connectTo(login, signal)).destroy();
    const { ca } = trustOf(login);
    const opening = driver.getConnection({
      user: login.username,
      password: login.password,
      connectString: connectString(login),
      ...(ca !== undefined && { walletContent: ca }),
    });
    const connection = await opening.catch((error: unknown) => {
      throw failureFrom(error, { login, secrets: [login.password], failureOf });
    });
    connection.callTimeout = connectLimitMs;
    return oracleSession(connection, login);
  },
};

/** Throws `misconfigured` for a `dbname` that is more than the name of a service. */
function connectString({ host, port, dbname = "", tls }: Login): string {
  if (!/^[\w.$#-]+$/.test(dbname)) {
    throw new RotationError("misconfigured", "The secret's dbname is not an Oracle service name.");
  }
  const place = host.includes(":") ? `[${host}]` : host;
  const settings = `connect_timeout=${connectLimitMs / 1000}&ssl_server_dn_match=on`;
  return `${tls === "verified" ? "tcps" : "tcp"}://${place}:${port}/${dbname}?${settings}`;
}

export function oracleSession(connection: Connection, login: Login): Session {
  const run = async (
    statement: string,
    values: readonly string[] = [],
    secrets: readonly string[] = [],
  ): Promise<readonly unknown[]> => {
    try {
      const { rows = [] } = await connection.execute(statement, values);
      return rows.map(([first]) => first);
    } catch (error) {
      const hidden = [login.password, ...secrets];
      throw failureFrom(error, { login, secrets: hidden, failureOf });
    }
  };
  const identify = async (
    verb: "CREATE" | "ALTER",
    who: string,
    password: string,
  ): Promise<void> => {
    await run(`${verb} USER ${quoted(who)} IDENTIFIED BY ${quoted(password)}`, [], [password]);
  };
  const exists = async (username: string): Promise<boolean> => {
    const found = await run("SELECT 1 FROM all_users WHERE username = :1", [username]);
    return found.length > 0;
  };
  const setTwin = async ({ username, password, twin, rights }: TwinChange): Promise<void> => {
    const isThere = await exists(username);
    if (!isThere) await identify("CREATE", username, passwordOfNobody());
    for (const query of isThere && rights === "own" ? [] : grants) {
      for (const grant of await run(query, [quoted(username), twin])) await run(String(grant));
    }
    // Last: whoever can log in with it can do everything.
    await identify("ALTER", username, password);
  };
  return {
    async prove() {
      await run("SELECT SYSDATE FROM DUAL");
    },
    async setPassword({ username, password, former }) {
      if (username !== login.username) {
        await identify("ALTER", username, password);
        return;
      }
      await connection.changePassword(username, former, password).catch((error: unknown) => {
        const secrets = [password, former];
        throw failureFrom(error, { login, secrets, failureOf });
      });
    },
    setTwin,
    tryPassword: async () => [notUndoable],
    async tryTwin({ twin, password }) {
      const username = `HOLDFAST_${systemEntropy.uuid().slice(0, 8).toUpperCase()}`;
      try {
        await setTwin({ username, password, twin, rights: "own" });
      } finally {
        if (await exists(username)) await run(`DROP USER ${quoted(username)}`);
      }
      return [];
    },
    [Symbol.asyncDispose]: () => connection.close({ drop: true }),
  };
}

function passwordOfNobody(): string {
  return `A-${systemEntropy.uuid()}`.slice(0, 30);
}

/** Oracle has no way to write a quote in a name or a password. */
function quoted(text: string): string {
  if (!text.includes('"')) return `"${text}"`;
  throw new RotationError("misconfigured", "Oracle takes no double quote in a name or a password.");
}

/** Rows are statements that give what the second user has to the first, which is quoted. */
const grants = [
  `SELECT 'GRANT "' || granted_role || '" TO ' || :1 ||
     DECODE(admin_option, 'YES', ' WITH ADMIN OPTION') FROM dba_role_privs WHERE grantee = :2`,
  `SELECT 'GRANT ' || privilege || ' TO ' || :1 ||
     DECODE(admin_option, 'YES', ' WITH ADMIN OPTION') FROM dba_sys_privs WHERE grantee = :2`,
  `SELECT 'GRANT ' || privilege || ' ON ' || DECODE(type, 'DIRECTORY', 'DIRECTORY ', '"' || owner || '".') ||
     '"' || table_name || '" TO ' || :1 ||
     DECODE(grantable, 'YES', ' WITH GRANT OPTION') FROM dba_tab_privs WHERE grantee = :2`,
];

function failureOf(code: string): RotationFailure | undefined {
  // Wrong login, locked; refused by the rules for passwords, or used before.
  if (/^ORA-(01017|28000|28003|28007|20\d{3})$/.test(code)) return "refused";
  // No right, no such user or table, no such service, a password that has expired.
  return /^ORA-(01031|01918|00942|12514|28001)$/.test(code) ? "misconfigured" : undefined;
}
