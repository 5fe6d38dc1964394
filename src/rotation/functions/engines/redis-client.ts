// Logging in to one Redis or Valkey node.
import { checkServerIdentity, type PeerCertificate } from "node:tls";
import { trustOf, type Login } from "../login.ts";
import { failureFrom, type Meaning } from "../target-failure.ts";
import { connectLimitMs, connectTo } from "../target-stream.ts";

export interface RedisClient extends AsyncDisposable {
  readonly login: RedisLogin;
  /** Failures are `RotationError`. */
  readonly run: (...words: readonly string[]) => Promise<unknown>;
}

export interface RedisLogin extends Login {
  /** The certificate must be valid for one of these. Default: the host. */
  readonly certificateNames?: readonly string[];
}

export async function openRedis(login: RedisLogin, signal: AbortSignal): Promise<RedisClient> {
  const { createClient } = await import("redis");
  const context = { login, secrets: [login.password], failureOf };
  const { host, port, username, password, certificateNames = [host] } = login;
  const place = { host, port, connectTimeout: connectLimitMs, reconnectStrategy: false } as const;
  const checkNames = (_host: string, certificate: PeerCertificate): Error | undefined => {
    const errors = certificateNames.map((name) => checkServerIdentity(name, certificate));
    return errors.includes(undefined) ? undefined : errors[0];
  };
  const tls = { ...trustOf(login), tls: true, checkServerIdentity: checkNames } as const;
  const client = createClient({
    username,
    password,
    RESP: 2,
    disableClientInfo: true,
    maintNotifications: "disabled",
    socket:
      login.tls === "off"
        ? { ...place, signal }
        : { ...place, ...tls, socket: await connectTo(login, signal) },
  });
  // Whoever waits for a command hears of a lost connection there.
  client.on("error", () => undefined);
  try {
    await client.connect();
  } catch (error) {
    throw failureFrom(error, context);
  }
  return {
    login,
    run: async (...words) => {
      try {
        return await client.sendCommand(words);
      } catch (error) {
        // An unknown command is quoted back with its arguments.
        const sent = words[2] === "masterauth" ? words.slice(3) : [];
        throw failureFrom(error, { ...context, secrets: [password, ...sent] });
      }
    },
    [Symbol.asyncDispose]: async () => {
      client.destroy();
    },
  };
}

const passing =
  /^(LOADING|BUSY|READONLY|MASTERDOWN|CLUSTERDOWN|TRYAGAIN|OOM|ERR max number of clients)\b/;

/** Redis puts its code at the beginning of the text. Errors of the socket have a `code`. */
function failureOf(code: string, said: string): Meaning | undefined {
  if (code !== "" || !/^[A-Z]{3,} /.test(said)) return undefined;
  if (said.startsWith("WRONGPASS")) return "refused";
  return passing.test(said) ? "transport" : "misconfigured";
}
