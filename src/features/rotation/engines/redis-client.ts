// Connections to the nodes of a Redis or Valkey deployment: primaries, replicas and cluster
// members. Redis does not replicate users, so each node must be changed separately.
import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import {
  checkServerIdentity,
  createSecureContext,
  type PeerCertificate,
  type SecureContext,
} from "node:tls";
import { addressFrom, trustOf, type Address, type Login } from "../functions/login.ts";
import { ignoreLasting, misconfigured, RotationError } from "../functions/rotation-function.ts";
import { failureFrom, type Meaning } from "../functions/target-failure.ts";
import { connectLimitMs, connectTo } from "../functions/target-stream.ts";

export interface RedisClient extends AsyncDisposable {
  readonly login: RedisLogin;
  /** Throws `RotationError`. */
  readonly run: (...words: readonly string[]) => Promise<unknown>;
}

export interface RedisLogin extends Login {
  /** The certificate must be valid for one of these. Default: the host. */
  readonly certificateNames?: readonly string[];
}

export async function openRedis(login: RedisLogin, signal: AbortSignal): Promise<RedisClient> {
  const { RedisClient: Driver, ConnectionTimeoutError } = await import("@redis/client");
  const context = { login, secrets: [login.password], failureOf };
  const { host, port, username, password, certificateNames = [host] } = login;
  const place = { host, port, connectTimeout: connectLimitMs, reconnectStrategy: false } as const;
  const checkNames = (_host: string, certificate: PeerCertificate): Error | undefined => {
    const errors = certificateNames.map((name) => checkServerIdentity(name, certificate));
    return errors.includes(undefined) ? undefined : errors[0];
  };
  // Hosted services route by the name in the handshake, where TLS forbids an IP address.
  const name = isIP(host) === 0 ? { servername: host } : {};
  const tls = { tls: true, checkServerIdentity: checkNames, ...name } as const;
  // The driver's `createClient` builds a class of 2 MiB for each connection, while `factory`
  // reuses its class. The client needs `RESP` too, although the type of its options omits that key.
  const protocol = { RESP: 2 } as const;
  const client = Driver.factory(protocol)({
    ...protocol,
    username,
    password,
    disableClientInfo: true,
    maintNotifications: "disabled",
    socket:
      login.tls === "off"
        ? { ...place, signal }
        : {
            ...place,
            ...tls,
            secureContext: secureContextOf(login),
            socket: await connectTo(login, signal),
          },
  });
  // A command in flight reports a lost connection to its own caller.
  client.on("error", () => undefined);
  try {
    await client.connect();
  } catch (error) {
    // A server without TLS takes the handshake for the start of a command, and waits.
    if (login.tls !== "off" && error instanceof ConnectionTimeoutError) {
      error.message += `. If the server has no TLS, set "ssl": false in the secret of this user.`;
    }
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

let trusted: { readonly ca: string; readonly context: SecureContext } | undefined;

/** Connections that trust the same CAs share a TLS context, which can take 1 MiB. */
export function secureContextOf(login: Login): SecureContext {
  const { ca } = trustOf(login);
  if (trusted?.ca !== ca) trusted = { ca, context: createSecureContext({ ca }) };
  return trusted.context;
}

const passing =
  /^(LOADING|BUSY|READONLY|MASTERDOWN|CLUSTERDOWN|TRYAGAIN|OOM|ERR max number of clients)\b/;

/** Redis errors start with their code. Only socket errors have a `code` property. */
function failureOf(code: string, said: string): Meaning | undefined {
  if (code !== "" || !/^[A-Z]{3,} /.test(said)) return undefined;
  if (said.startsWith("WRONGPASS")) return "refused";
  return passing.test(said) ? "transport" : "misconfigured";
}

export interface RedisNodes extends AsyncDisposable {
  /** The secret's own node comes last, so that it has a change only when all others have it. */
  readonly clients: readonly RedisClient[];
  /** False if the session lacks the permission to discover other nodes. */
  readonly isComplete: boolean;
}

interface Neighbor extends Address {
  readonly role?: "primary" | "replica";
}

const maxNodes = 256;

export function placeOf({ host, port }: Address): string {
  return `${host}:${port}`;
}

/** Logs in to every node with `seed`'s login. Throws, naming the node, if one is unusable. */
export async function openNodes(seed: RedisClient, signal: AbortSignal): Promise<RedisNodes> {
  const { login } = seed;
  const clients = [seed];
  const close = async (): Promise<void> => {
    for (const client of clients) if (client !== seed) await client[Symbol.asyncDispose]();
  };
  try {
    const named = await neighborsOf(seed);
    const queue: Neighbor[] = [...(named ?? []), ...(login.nodes ?? [])];
    const ownHosts = await namesOf(login.host);
    const seen = new Set(ownHosts.map((host) => placeOf({ host, port: login.port })));
    for (const { role, ...address } of queue) {
      if (seen.has(placeOf(address))) continue;
      if (seen.add(placeOf(address)).size > maxNodes) {
        throw misconfigured(
          `Redis reports more than ${maxNodes} nodes. Use an external rotation function.`,
        );
      }
      const client = await openNode(loginAt(address, login, ownHosts), signal);
      clients.unshift(client);
      const further = (await neighborsOf(client)) ?? [];
      // A replica's primary is the node that reported it, perhaps under another address.
      queue.push(...further.filter((each) => role !== "replica" || each.role !== "primary"));
    }
    return { clients, isComplete: named !== undefined, [Symbol.asyncDispose]: close };
  } catch (error) {
    await close();
    throw error;
  }
}

/** A host's name and its addresses. */
async function namesOf(host: string): Promise<readonly string[]> {
  const found = await lookup(host, { all: true }).catch(() => []);
  return [host, ...found.map(({ address }) => address)];
}

async function openNode(login: RedisLogin, signal: AbortSignal): Promise<RedisClient> {
  return await openRedis(login, signal).catch((error: unknown) => {
    if (!(error instanceof RotationError)) throw error;
    const failure = error.failure === "refused" ? "misconfigured" : error.failure;
    throw new RotationError(
      failure,
      `A replica or cluster node cannot be changed: ${error.message}`,
    );
  });
}

/**
 * AUTH sends the password itself, and a replica may announce any address. So a node that only the
 * server names must be on the secret's host, or have a certificate that the secret trusts for it.
 */
function loginAt(address: Address, login: Login, ownHosts: readonly string[]): RedisLogin {
  const isListed = (login.nodes ?? []).some((node) => placeOf(node) === placeOf(address));
  if (login.tls === "verified") {
    const ownName = isListed || login.authority !== undefined ? [address.host] : [];
    return { ...login, ...address, certificateNames: [login.host, ...ownName] };
  }
  if (isListed || ownHosts.includes(address.host)) return { ...login, ...address };
  throw misconfigured(
    `Redis reports the replica or cluster node ${placeOf(address)}, which needs the new password ` +
      'too. Without TLS, list it under "nodes" in the secret of the user that makes the change.',
  );
}

/** The nodes that this one reports. Undefined if the session may not run INFO. */
export async function neighborsOf({
  run,
  login,
}: RedisClient): Promise<readonly Neighbor[] | undefined> {
  const reply = await run("INFO").catch(ignoreLasting);
  if (typeof reply !== "string") return undefined;
  if (/^cluster_enabled:1/m.test(reply)) {
    // ID ip:port@bus[,hostname] flags …
    const lines = String(await run("CLUSTER", "NODES"))
      .trim()
      .split("\n");
    return lines
      .map((line) => line.split(" "))
      .filter(([, , flags = ""]) => !/myself|noaddr|handshake/.test(flags))
      .map(([, place = ""]) =>
        addressFrom(place.replace(/@.*/, "").replace(/^:(?=\d+$)/, `${login.host}:`)),
      );
  }
  const listed = (role: "primary" | "replica", form: RegExp): readonly Neighbor[] =>
    Array.from(reply.matchAll(form), (groups) => ({
      role,
      ...addressFrom(groups.slice(1).join(":")),
    }));
  return [
    // Port 0 is a client that only reads the replication stream, such as a backup tool.
    ...listed("replica", /^slave\d+:ip=([^,]+),port=([1-9]\d*)/gm),
    ...listed("primary", /^master_host:(\S+)\s+master_port:(\d+)/gm),
  ];
}
