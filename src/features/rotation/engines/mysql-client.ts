// The client for MySQL and MariaDB. It sends the server no local file, and no cleartext password.
// The exception is MySQL's `caching_sha2_password`, under TLS, at the first login after a change.
import { once } from "node:events";
import type { Connection } from "mysql2/promise";
import { trustOf, type Login } from "../functions/login.ts";
import { RotationError } from "../functions/rotation-function.ts";
import {
  codeOf,
  failureFrom,
  displayText,
  withoutTls,
  type Meaning,
} from "../functions/target-failure.ts";
import { connectLimitMs, connectTo } from "../functions/target-stream.ts";
import { ed25519Signature } from "./mariadb-ed25519.ts";

export interface MysqlClient extends AsyncDisposable {
  /** Runs one statement and returns the first column of its rows. Throws `RotationError`. */
  readonly run: (statement: string, secrets?: readonly string[]) => Promise<readonly unknown[]>;
  /** Quotes a string as an SQL literal. */
  readonly text: (text: string) => string;
  readonly isMariadb: boolean;
  /** The login used MariaDB's ed25519 plugin. */
  readonly usedEd25519: boolean;
  /** The password has expired: the server accepts nothing but a new one. */
  readonly isExpired: boolean;
}

interface Handshake {
  greeting: string;
  usedEd25519: boolean;
}

export async function openMysql(login: Login, signal: AbortSignal): Promise<MysqlClient> {
  const handshake: Handshake = { greeting: "", usedEd25519: false };
  const connection = await connected(login, handshake, signal);
  const run: MysqlClient["run"] = async (statement, secrets = []) => {
    try {
      const [rows] = await connection.query({ sql: statement, rowsAsArray: true });
      return Array.isArray(rows) ? rows.map((row) => (Array.isArray(row) ? row[0] : row)) : [];
    } catch (thrown) {
      const error = await causeOf(thrown, connection);
      const hidden = [login.password, ...secrets];
      throw failureFrom(error, { login, secrets: hidden, failureOf: failureOfStatement(error) });
    }
  };
  const unlessExpired = (error: unknown): [] => {
    if (error instanceof RotationError && error.failure === "misconfigured" && error.obstacle) {
      return [];
    }
    throw error;
  };
  try {
    // Makes the server treat backslashes as `escape` assumes, and print binary hashes in hex.
    // Without its mode, MariaDB's GRANT would create a user that is gone, with no password.
    await run(
      "SET SESSION sql_mode = '' /*M! , sql_mode = 'NO_AUTO_CREATE_USER' */ " +
        "/*!80017 , print_identified_with_as_hex = ON */",
    ).catch(unlessExpired);
    // Without autocommit, a session would go on seeing the users of its first query.
    await run(
      "SET NAMES utf8mb4, autocommit = 1, sql_select_limit = 4294967295, sql_big_selects = 1, " +
        "sql_safe_updates = 0, sql_quote_show_create = 1, group_concat_max_len = 1048576",
    ).catch(unlessExpired);
    await run("SET SESSION TRANSACTION READ WRITE").catch(unlessExpired);
    const [version] = await run("SELECT VERSION()").catch(unlessExpired);
    return {
      run,
      text: (text) => connection.escape(text),
      isMariadb: (typeof version === "string" ? version : handshake.greeting).includes("MariaDB"),
      usedEd25519: handshake.usedEd25519,
      isExpired: version === undefined,
      [Symbol.asyncDispose]: () => connection.end(),
    };
  } catch (error) {
    connection.destroy();
    throw error;
  }
}

/** MariaDB reports "Operation ALTER USER failed", and has the reason among the warnings. */
async function causeOf(error: unknown, connection: Connection): Promise<unknown> {
  if (codeOf(error) !== "ER_CANNOT_USER") return error;
  const [warnings] = await connection.query("SHOW WARNINGS").catch(() => [[]]);
  const reasons = (warnings as { Code: number; Message: string }[])
    .filter(({ Code }) => Code === 1819)
    .map(({ Message }) => Message);
  if (reasons.length === 0) return error;
  return Object.assign(new Error(reasons.join(". ")), { errno: 1819, sqlState: "HY000" });
}

async function connected(
  login: Login,
  handshake: Handshake,
  signal: AbortSignal,
): Promise<Connection> {
  const { createConnection } = await import("mysql2");
  const stream = await connectTo(login, signal);
  const tls = { rejectUnauthorized: true, verifyIdentity: true, ...trustOf(login) };
  stream.once("data", (bytes: Buffer) => (handshake.greeting = bytes.toString("latin1")));
  const ed25519 = (nonce: Buffer): Buffer => {
    handshake.usedEd25519 = true;
    return ed25519Signature(login.password, nonce);
  };
  try {
    const connection = createConnection({
      host: login.host,
      port: login.port,
      user: login.username,
      password: login.password,
      ...(login.dbname !== undefined && { database: login.dbname }),
      ...(login.tls === "verified" && { ssl: tls }),
      // Without TLS, the login encrypts the password with a public key that the server sends
      // unverified. Only `"ssl": false` allows that, which already gives up verifying the server.
      allowPublicKeyRetrieval: login.tls === "off",
      stream,
      flags: ["-LOCAL_FILES", "CAN_HANDLE_EXPIRED_PASSWORDS"],
      authPlugins: { client_ed25519: () => ed25519 },
      connectTimeout: connectLimitMs,
      charset: "UTF8MB4_GENERAL_CI",
    });
    skipCharacterSetQuery(connection);
    // A statement in flight reports a lost connection to its own caller.
    connection.on("error", () => undefined);
    await once(connection, "connect");
    return connection.promise();
  } catch (error) {
    stream.destroy();
    if (codeOf(error) === "HANDSHAKE_NO_SSL_SUPPORT") throw withoutTls(login);
    const context = { login, secrets: [login.password], failureOf: failureOfLogin(error) };
    throw unsupportedPlugin(error, login) ?? failureFrom(error, context);
  }
}

/**
 * The driver queries the session's character set after SET NAMES, and after logging in to a server
 * whose default is GBK, Big5 or Shift JIS. An expired password allows no query, so the driver would
 * end the session before the password can be changed. It has no option to prevent that. The query
 * is not needed, because `openMysql` selects utf8mb4 before any string is quoted.
 */
function skipCharacterSetQuery(connection: object): void {
  const neverSet = { get: () => false, set: () => undefined };
  Object.defineProperty(connection, "_clientCharsetUnknown", neverSet);
}

function unsupportedPlugin(error: unknown, { host, port }: Login): RotationError | undefined {
  const said = error instanceof Error ? error.message : "";
  const [, plugin] = /authentication using (?:unknown plugin )?(\w+)/.exec(said) ?? [];
  if (plugin === undefined) return undefined;
  return new RotationError(
    "misconfigured",
    `${host}:${port} asks for the authentication plugin ${displayText(plugin, [])}. Holdfast ` +
      "supports caching_sha2_password, sha256_password, mysql_native_password and ed25519: " +
      "switch the account to one of them.",
    "barred",
  );
}

/** By error number, because the driver's names are MySQL's, and wrong for MariaDB. */
type Meanings = readonly (readonly [Meaning, readonly number[]])[];

/** Connections, memory, disk, shutdown, the network, locks, a read-only or unsynced server. */
const passing = [
  1021, 1037, 1038, 1040, 1041, 1043, 1053, 1114, 1135, 1152, 1158, 1159, 1160, 1161, 1180, 1205,
  1213, 1317, 1836, 1927, 1969, 3024, 3032, 3100, 3101, 3169, 4031, 1047,
];

const ofLogin: Meanings = [
  // Access denied. MySQL offers an unknown user a random plugin, which may not be loaded (1524).
  ["refused", [1045, 1698, 1524]],
  // Locked out after wrong passwords (MySQL, MariaDB).
  ["barred", [3955, 3957, 4150]],
  // No access to the database, an expired password, ACCOUNT LOCK (MySQL, MariaDB).
  ["blocked", [1044, 1820, 1862, 3118, 4151]],
  ["busy", [1203, 1226]],
  ["transport", passing],
];

const ofStatement: Meanings = [
  // The password policy, the password history.
  ["refused", [1819, 3638]],
  ["blocked", [1820]],
  ["busy", [1226]],
  ["transport", passing],
];

function meaningIn(meanings: Meanings, error: unknown): Meaning | undefined {
  const { errno, sqlState } = error as { errno?: number; sqlState?: string };
  if (errno === undefined || sqlState === undefined) return undefined;
  return meanings.find(([, numbers]) => numbers.includes(errno))?.[0] ?? "misconfigured";
}

function failureOfLogin(error: unknown): (code: string) => Meaning | undefined {
  return (code) => (code.startsWith("AUTH_SWITCH") ? "misconfigured" : meaningIn(ofLogin, error));
}

function failureOfStatement(error: unknown): (code: string, said: string) => Meaning | undefined {
  return (_code, said) =>
    said.includes("read-only option") ? "transport" : meaningIn(ofStatement, error);
}
