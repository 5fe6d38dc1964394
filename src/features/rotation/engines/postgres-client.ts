// Logging in through PostgreSQL's protocol, which Redshift and connection poolers speak too.
// Without verified TLS the server gets a SCRAM proof or nothing.
import { quoted, trustOf, type Login } from "../functions/login.ts";
import { misconfigured, RotationError } from "../functions/rotation-function.ts";
import type { ScramParameters } from "./scram-verifier.ts";
import { failureFrom, withoutTls, type Meaning } from "../functions/target-failure.ts";
import { connectLimitMs, connectTo } from "../functions/target-stream.ts";

export interface PostgresClient extends AsyncDisposable {
  /** Runs one statement and returns the first column of its rows. Throws `RotationError`. */
  readonly run: (statement: string, values?: readonly string[]) => Promise<readonly unknown[]>;
  /** Runs `work` in one transaction, and ends it with `end`. Rolls back if `work` throws. */
  readonly together: (end: "COMMIT" | "ROLLBACK", work: () => Promise<void>) => Promise<void>;
  /** The authentication method that the server requested, with the salt and rounds for SCRAM. */
  readonly handshake: Readonly<Handshake>;
  /** Quotes an SQL identifier. */
  readonly name: (name: string) => string;
  /** Quotes a string as an SQL literal. */
  readonly text: (text: string) => string;
}

interface Handshake {
  asked: "nothing" | "proof" | "md5" | "password";
  scram?: ScramParameters;
  isAuthenticated: boolean;
  /** A pooler invents one, so it differs from `pg_backend_pid()`. */
  processId?: number;
}

export async function openPostgres(
  login: Login & { readonly dbname: string },
  signal: AbortSignal,
): Promise<PostgresClient> {
  const { Client, escapeIdentifier, escapeLiteral } = await import("pg");
  const stream = await connectTo(login, signal);
  const handshake: Handshake = { asked: "nothing", isAuthenticated: false };
  const settings = {
    host: login.host,
    port: login.port,
    user: login.username,
    database: login.dbname,
    password: () => responseTo(handshake, login),
    stream: () => stream,
    ssl: login.tls === "verified" && trustOf(login),
    connectionTimeoutMillis: connectLimitMs,
    application_name: "holdfast rotation",
    // Lifts the driver's limit of 100,000. The step's timeout bounds an excessive count.
    scramMaxIterations: 0,
  };
  const client = new Client(settings);
  observe(client.connection, handshake);
  // A statement in flight reports a lost connection to its own caller.
  client.on("error", () => undefined);
  const close = (): Promise<void> => stream.close(client.end());
  try {
    await client.connect();
    requireQuestion(handshake, login);
  } catch (error) {
    await close();
    const context = { login, secrets: [login.password], failureOf: failureOfLogin(handshake) };
    throw isWithoutTls(error) ? withoutTls(login) : failureFrom(error, context);
  }
  const run: PostgresClient["run"] = async (text, values = []) => {
    try {
      const query = { text, values: [...values], rowMode: "array" };
      // Several statements in one string have one result each.
      const results = [await client.query<unknown[]>(query)].flat();
      return results.flatMap(({ rows }) => rows.map(([first]) => first));
    } catch (error) {
      throw failureFrom(error, { login, secrets: [login.password], failureOf });
    }
  };
  return {
    run,
    handshake,
    name: escapeIdentifier,
    text: escapeLiteral,
    together: async (end, work) => {
      await run("BEGIN READ WRITE");
      try {
        await work();
      } catch (error) {
        await run("ROLLBACK");
        throw error;
      }
      await run(end);
    },
    [Symbol.asyncDispose]: close,
  };
}

function observe(connection: NodeJS.EventEmitter, handshake: Handshake): void {
  connection.on("authenticationSASL", () => (handshake.asked = "proof"));
  connection.on("authenticationMD5Password", () => (handshake.asked = "md5"));
  connection.on("authenticationCleartextPassword", () => (handshake.asked = "password"));
  connection.on("authenticationOk", () => (handshake.isAuthenticated = true));
  connection.on("backendKeyData", (key: { processID: number }) => {
    handshake.processId = key.processID;
  });
  connection.on("authenticationSASLContinue", (message: Record<"data", string>) => {
    const [, salt = "", rounds] = /,s=([^,]+),i=(\d+)/.exec(message.data) ?? [];
    handshake.scram = { salt: Buffer.from(salt, "base64"), rounds: Number(rounds) };
  });
}

/** The driver gives this error no code. */
function isWithoutTls(error: unknown): boolean {
  return error instanceof Error && error.message.includes("does not support SSL");
}

/** MD5 is easy to crack, so like a cleartext password it needs a verified certificate. */
function responseTo({ asked }: Handshake, { password, tls, host, port }: Login): string {
  if (asked === "proof" || tls === "verified") return password;
  throw new RotationError(
    "misconfigured",
    `${host}:${port} asks for the password ${asked === "md5" ? "as MD5 without TLS" : "in clear"}, ` +
      "which Holdfast does not send. Use TLS, or set scram-sha-256 in pg_hba.conf.",
    "barred",
  );
}

/** Rejects `trust` authentication, under which a password that was never set would seem valid. */
function requireQuestion({ asked }: Handshake, { username, host, port }: Login): void {
  if (asked !== "nothing") return;
  throw misconfigured(
    `${host}:${port} accepts ${quoted(username)} without a password, so none can be verified. ` +
      "Set scram-sha-256 in pg_hba.conf.",
  );
}

function failureOfLogin({ asked, isAuthenticated }: Handshake): typeof failureOf {
  return (code, said) => {
    if (isAuthenticated && asked !== "nothing") {
      // NOLOGIN or no CONNECT privilege; a connection limit.
      if (code === "28000" || code === "42501") return "blocked";
      if (code === "53300") return "busy";
    }
    // Rejected by pg_hba.conf.
    if (code === "28000" && asked === "nothing") return "barred";
    return failureOfPassword(code, said);
  };
}

function failureOfPassword(code: string, said: string): Meaning | undefined {
  if (code === "08P01" && /authentication failed|no such user/i.test(said)) return "refused";
  if (code === "08P01" && said.includes("login rejected")) return "barred";
  return code.startsWith("28") ? "refused" : failureOf(code, said);
}

/** PgBouncer sends 08P01 for all of its own errors. */
const passingInPooler =
  /timeout|no more conn|cannot connect|crashed|failing|shutting down|disabled|does not allow|server conn/i;

/** By SQLSTATE (PostgreSQL: "Error Codes"). */
function failureOf(code: string, said: string): Meaning | undefined {
  if (!/^[^E][0-9A-Z]{4}$/.test(code)) return undefined;
  // Invalid parameter, which is how password policies reject a password.
  if (code.startsWith("22")) return "refused";
  if (code === "08P01") return passingInPooler.test(said) ? "transport" : "misconfigured";
  // A standby, which a failover may make writable; a concurrent change of the same role.
  if (/during recovery|tuple concurrently/.test(said)) return "transport";
  // Connection, read-only or timed-out transaction, deadlock, resources, locks, shutdown, I/O.
  return /^(08|25006|25P0[34]|40|53|55P03|55006|57|58030)/.test(code)
    ? "transport"
    : "misconfigured";
}
