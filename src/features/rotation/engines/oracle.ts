// Oracle. It relies on the driver alone, because no server is available for tests. A user's own
// password change is encrypted and appears in no statement; a superuser's must be in a statement.
import tls from "node:tls";
import type { Connection } from "oracledb";
import { systemEntropy } from "../../../base/entropy.ts";
import type { DatabaseEngine, Session, TwinChange } from "../strategies/database-engine.ts";
import { trustOf, type Login } from "../functions/login.ts";
import {
  cloneLoginUntried,
  notRehearsed,
  notUndoable,
  revocationsNotCopied,
} from "../functions/four-steps.ts";
import { misconfigured } from "../functions/rotation-function.ts";
import { failureFrom, type Meaning } from "../functions/target-failure.ts";
import { connectLimitMs, connectTo } from "../functions/target-stream.ts";
import { throwAwayName, withoutThrowAway } from "../strategies/throw-away-login.ts";

export const oracle: DatabaseEngine = {
  title: "Oracle",
  engines: ["oracle"],
  port: 1521,
  longestNameBytes: 128,
  namesAre: "upper_case",
  cloneSuffix: "_CLONE",
  passwordLength: 30,
  forbiddenCharacters: '"',
  async open(login, signal) {
    const { default: driver } = await import("oracledb");
    // Fail fast if the server is unreachable: the driver's own timeout is long.
    (await connectTo(login, signal)).destroy();
    const opening = trusting(trustOf(login).ca, () =>
      driver.getConnection({
        user: login.username,
        password: login.password,
        connectString: connectString(login),
      }),
    );
    const connection = await opening.catch((error: unknown) => {
      throw failureFrom(error, { login, secrets: [login.password], failureOf });
    });
    connection.callTimeout = connectLimitMs;
    return oracleSession(connection, login);
  },
};

/**
 * The driver takes a CA only in a wallet, which must also hold a client key (NJS-505). So the CA is
 * added where the driver builds its TLS context. This process serves one session at a time.
 */
async function trusting(ca: string, connect: () => Promise<Connection>): Promise<Connection> {
  const { createSecureContext } = tls;
  tls.createSecureContext = (options) => createSecureContext({ ...options, ca });
  try {
    return await connect();
  } finally {
    tls.createSecureContext = createSecureContext;
  }
}

/** Throws `misconfigured` unless `dbname` is a plain service name. */
function connectString({ host, port, dbname = "", ...login }: Login): string {
  if (!/^[\w.$#-]+$/.test(dbname)) {
    throw misconfigured("The secret's dbname must be an Oracle service name.");
  }
  const place = host.includes(":") ? `[${host}]` : host;
  const settings = `connect_timeout=${connectLimitMs / 1000}&ssl_server_dn_match=on`;
  return `${login.tls === "verified" ? "tcps" : "tcp"}://${place}:${port}/${dbname}?${settings}`;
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
  const exists = async (username: string): Promise<boolean> =>
    (await run("SELECT 1 FROM all_users WHERE username = :1", [username])).length > 0;
  const setTwin = async ({ username, password, twin, rights }: TwinChange): Promise<void> => {
    const isThere = await exists(username);
    if (!isThere) await identify("CREATE", username, passwordOfNobody());
    const [from, to] = isThere && rights === "own" ? [username, twin] : [twin, username];
    for (const query of likeness) {
      for (const statement of await run(query, [quoted(to), from])) await run(String(statement));
    }
    // Set the password last, so that it works only once the user has all its privileges.
    await identify("ALTER", username, password);
  };
  const tryOnTemporaryUser = async (twin: string, password: string): Promise<void> => {
    const username = throwAwayName().toUpperCase();
    try {
      await setTwin({ username, password, twin, rights: "own" });
    } finally {
      if (await exists(username)) await run(`DROP USER ${quoted(username)}`);
    }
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
    async tryPassword({ username, password, isReadOnly }) {
      if (username === login.username || isReadOnly === true) return [notUndoable];
      // A temporary user with the same profile shows whether its password rules are met.
      return await tryOnTemporaryUser(username, password).then(
        () => [notUndoable],
        withoutThrowAway,
      );
    },
    async tryTwin({ twin, password, isReadOnly }) {
      if (isReadOnly === true) return [notRehearsed];
      await tryOnTemporaryUser(twin, password);
      return [cloneLoginUntried, revocationsNotCopied];
    },
    [Symbol.asyncDispose]: () => connection.close({ drop: true }),
  };
}

function passwordOfNobody(): string {
  // Two characters of each class, as the strictest of Oracle's verify functions demands.
  return `A-Zaz09-${systemEntropy.uuid()}`.slice(0, 30);
}

/** Quotes a name or password. Throws for a double quote, which Oracle cannot escape. */
function quoted(text: string): string {
  if (!text.includes('"')) return `"${text}"`;
  throw misconfigured("Oracle does not allow a double quote in a name or password.");
}

/** Queries that return statements which copy user `:2`'s settings and grants to `:1` (quoted). */
const likeness = [
  `SELECT 'ALTER USER ' || :1 || ' PROFILE "' || profile || '" DEFAULT TABLESPACE "' || default_tablespace ||
     '" TEMPORARY TABLESPACE "' || temporary_tablespace || '"' FROM dba_users WHERE username = :2`,
  `SELECT 'ALTER USER ' || :1 || ' QUOTA ' || DECODE(max_bytes, -1, 'UNLIMITED', max_bytes) ||
     ' ON "' || tablespace_name || '"' FROM dba_ts_quotas WHERE username = :2 AND dropped = 'NO'`,
  `SELECT 'GRANT "' || granted_role || '" TO ' || :1 ||
     DECODE(admin_option, 'YES', ' WITH ADMIN OPTION') FROM dba_role_privs WHERE grantee = :2`,
  `SELECT 'GRANT ' || privilege || ' TO ' || :1 ||
     DECODE(admin_option, 'YES', ' WITH ADMIN OPTION') FROM dba_sys_privs WHERE grantee = :2`,
  `SELECT 'GRANT ' || privilege || ' ON ' || DECODE(type, 'DIRECTORY', 'DIRECTORY ', '"' || owner || '".') ||
     '"' || table_name || '" TO ' || :1 ||
     DECODE(grantable, 'YES', ' WITH GRANT OPTION') FROM dba_tab_privs WHERE grantee = :2`,
];

/** Resources, a lost session, startup and shutdown, a listener without handler, a standby. */
const passing =
  /^ORA-(00018|00020|00028|00054|00060|00257|0103[345]|0108[9]|0109[02]|01109|031\d\d|04021|0403[01]|1251[68]|1252[018]|12537|16000)$/;

function failureOf(code: string): Meaning | undefined {
  // Invalid credentials; a password that violates the policy or was used before.
  if (/^ORA-(01017|28003|28007|20\d{3})$/.test(code)) return "refused";
  if (code === "ORA-28000") return "barred";
  // An expired password, no CREATE SESSION; SESSIONS_PER_USER.
  if (code === "ORA-28001" || code === "ORA-01045") return "blocked";
  if (code === "ORA-02391") return "busy";
  if (code.startsWith("ORA-")) return passing.test(code) ? "transport" : "misconfigured";
  // Driver errors: an unsupported verifier, server or encryption, TLS, an unknown service.
  return /^NJS-(116|138|50[5789]|51[89]|533)$/.test(code) ? "misconfigured" : undefined;
}
