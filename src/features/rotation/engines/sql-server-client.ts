// The client for SQL Server. The protocol exposes the password, so it requires TLS unless the host
// is loopback. A server's redirect to another host is not followed.
import { isIP, type Socket } from "node:net";
import { checkServerIdentity, type TLSSocket } from "node:tls";
import type { Connection } from "tedious";
import { trustOf, type Login } from "../functions/login.ts";
import { misconfigured, type RotationError } from "../functions/rotation-function.ts";
import { failureFrom, withoutTls, type Meaning } from "../functions/target-failure.ts";
import { connectLimitMs, connectTo } from "../functions/target-stream.ts";

export interface SqlServerClient extends AsyncDisposable {
  /** Runs one batch and returns the first column of its rows. Throws `RotationError`. */
  readonly run: (batch: string, secrets?: readonly string[]) => Promise<readonly string[]>;
}

interface ServerError {
  readonly number: number;
  readonly message: string;
}

const thisMachine = ["localhost", "127.0.0.1", "::1"];

export async function openSqlServer(login: Login, signal: AbortSignal): Promise<SqlServerClient> {
  if (login.tls === "off" && !thisMachine.includes(login.host)) {
    throw misconfigured(
      `SQL Server at ${login.host} would receive the password unencrypted. Remove "ssl": false from the secret.`,
    );
  }
  const { default: tedious } = await import("tedious");
  const stream = await connectTo(login, signal);
  const connection = new tedious.Connection({
    server: login.host,
    authentication: {
      type: "default",
      options: { userName: login.username, password: login.password },
    },
    options: {
      port: login.port,
      database: login.dbname ?? "master",
      encrypt: login.tls === "verified",
      // The driver would send an IP address as the server name, which TLS forbids and Node.js
      // rejects. With another name it cannot verify the certificate, so `verifyTls` does.
      serverName: isIP(login.host) === 0 ? login.host : "ip-address.invalid",
      trustServerCertificate: true,
      cryptoCredentialsDetails: trustOf(login),
      connectTimeout: connectLimitMs,
      maxRetriesOnTransientErrors: 0,
      // The stream has all the socket methods that the driver uses. It never gets a second one.
      connector: async () => stream as unknown as Socket,
    },
  });
  if (login.tls === "verified") verifyTls(connection, login);
  // The driver keeps only the last error, and "Login failed" follows the one that names the cause.
  let errors: ServerError[] = [];
  connection.on("errorMessage", (error) => errors.push(error));
  const failure = (error: unknown, secrets: readonly string[]): RotationError => {
    const [first] = errors;
    const cause = first && Object.assign(new Error(first.message), { code: first.number });
    return failureFrom(cause ?? error, { login, secrets: [login.password, ...secrets], failureOf });
  };
  // A batch in flight reports a lost connection to its own caller.
  connection.on("error", () => undefined);
  const close = async (): Promise<void> => {
    connection.close();
    stream.destroy();
  };
  try {
    await connected(connection);
  } catch (error) {
    await close();
    // The driver's message says to set `encrypt` to false, but the secret's field is `ssl`.
    const isDeclined = login.tls === "verified" && (error as { code?: string }).code === "EENCRYPT";
    throw isDeclined ? withoutTls(login) : failure(error, []);
  }
  return {
    run: async (batch, secrets = []) => {
      errors = [];
      const responses: string[] = [];
      return await new Promise((resolve, reject) => {
        const request = new tedious.Request(batch, (error) => {
          if (error) reject(failure(error, secrets));
          else resolve(responses);
        });
        request.on("row", (columns: readonly { value: unknown }[]) => {
          responses.push(String(columns[0]?.value));
        });
        connection.execSqlBatch(request);
      });
    },
    [Symbol.asyncDispose]: close,
  };
}

/** Checks the server's certificate right before the password is sent. */
function verifyTls(connection: Connection, login: Login): void {
  const sendLogin = connection.sendLogin7Packet.bind(connection);
  let socket: TLSSocket | undefined;
  connection.on("secure", (secured) => (socket = secured));
  connection.sendLogin7Packet = () => {
    if (socket === undefined) throw withoutTls(login);
    // Node.js checks the name only after it has verified the chain.
    const reason = String(socket.authorizationError);
    const isTrusted = socket.authorized || reason === "ERR_TLS_CERT_ALTNAME_INVALID";
    const problem = isTrusted
      ? checkServerIdentity(login.host, socket.getPeerCertificate())?.message
      : reason;
    if (problem !== undefined) throw new Error(`Its certificate was rejected: ${problem}`);
    sendLogin();
  };
}

async function connected(connection: Connection): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    connection.connect((error) => {
      if (error) reject(error);
      else resolve();
    });
  });
}

/** By number (SQL Server: "Database Engine events and errors"). */
const meanings: readonly (readonly [Meaning, readonly number[]])[] = [
  // Login failed; the password policy.
  ["refused", [18_456, 15_114, 15_115, 15_116, 15_117, 15_118]],
  // Locked out.
  ["barred", [18_486]],
  // Disabled, expired, must change.
  ["blocked", [18_470, 18_487, 18_488]],
  // Recovery, a secondary, locks, resources, shutdown, and Azure's reconfigurations.
  ["transport", [921, 922, 976, 983, 1205, 1222, 3906, 6005, 9002, 17_809, 18_401]],
  ["transport", [10_928, 10_929, 40_197, 40_501, 40_613, 49_918, 49_919, 49_920]],
];

function failureOf(code: string): Meaning | undefined {
  if (code === "EENCRYPT") return "misconfigured";
  if (!/^\d+$/.test(code)) return undefined;
  return meanings.find(([, numbers]) => numbers.includes(Number(code)))?.[0] ?? "misconfigured";
}
