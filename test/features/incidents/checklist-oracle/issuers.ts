// The issuers of credentials. Only they decide whether a stored value still logs in.
import assert from "node:assert/strict";
import type { Context } from "mocha";
import { createClient } from "@redis/client";
import type { DevNode } from "../../../cli/dev-node.ts";
import { runHoldfast } from "../../../cli/run-holdfast.ts";
import type { Random } from "../../../nemesis/random.ts";
import { redisServer } from "../../../support/redis-server.ts";
import { postgres, type User } from "../../leases/databases/servers.ts";

export interface Issuer {
  /** Returns the value to store. Earlier credentials keep working, if the issuer allows several. */
  issue(username: string, random: Random): Promise<string>;
  works(value: string): Promise<boolean>;
  revoke(value: string): Promise<unknown>;
  /** Makes a login work on its own server or on the other one, and returns the value to store. */
  install?(value: string, server: "own" | "other"): Promise<string>;
}

interface Database extends AsyncDisposable {
  readonly place: { readonly port: number };
  readonly superuser: User;
  allow(user: User): Promise<unknown>;
  revoke(user: User): Promise<unknown>;
  logIn(user: User): Promise<unknown>;
}

const newKey = (random: Random): string =>
  Array.from({ length: 24 }, () => random.below(36).toString(36)).join("");

export const loginIn = (value: string) =>
  value.includes('"engine"') ? (JSON.parse(value) as User & { port: number }) : undefined;

export async function postgresDatabase(test: Context): Promise<Database> {
  const server = await postgres(test, "Debian's");
  return {
    ...server,
    superuser: { username: "postgres", password: "root" },
    async allow({ username, password }) {
      const found = await server.admin(`SELECT 1 FROM pg_roles WHERE rolname = '${username}'`);
      const verb = found.length > 0 ? "ALTER" : "CREATE";
      await server.admin(`${verb} USER ${username} PASSWORD '${password}'`);
    },
    revoke: ({ username }) => server.admin(`ALTER USER ${username} PASSWORD NULL`),
    logIn: (user) => server.as(user, "SELECT 1"),
  };
}

export async function redisDatabase(test: Context): Promise<Database> {
  const server = await redisServer(test);
  const { host, port, sslrootcert: ca } = server.place;
  const send = async ({ username, password }: User, command: string) => {
    const socket = { host, port, ca, tls: true, reconnectStrategy: false } as const;
    const client = createClient({ username, password, socket, RESP: 2 });
    await (await client.on("error", () => undefined).connect()).sendCommand(command.split(" "));
    client.destroy();
  };
  const setUser = (rules: string) => send(server.superuser, `ACL SETUSER ${rules}`);
  return {
    ...server,
    allow: ({ username, password }) => setUser(`${username} on >${password} +@all`),
    revoke: ({ username, password }) => setUser(`${username} <${password}`),
    logIn: (user) => send(user, "PING"),
  };
}

export async function loginIssuer(
  node: DevNode,
  first: Database,
  second: Database,
): Promise<Issuer> {
  const superusers = new Map<Database, string | undefined>();
  for (const server of [first, second]) {
    const secretString = JSON.stringify({ ...server.place, ...server.superuser });
    const name = `superusers/${server.place.port}`;
    superusers.set(server, (await node.client.createSecret({ name, secretString })).arn);
  }
  const parse = (value: string) => {
    const login = loginIn(value) ?? assert.fail(value);
    const [own, other] = login.port === first.place.port ? [first, second] : [second, first];
    return { ...login, own, other };
  };
  const allow = async (server: Database, { username, password }: User) => {
    await server.allow({ username, password });
    const masterarn = superusers.get(server);
    return JSON.stringify({ ...server.place, username, password, masterarn });
  };
  return {
    issue: (username, random) => allow(first, { username, password: newKey(random) }),
    install: (value, server) => allow(parse(value)[server], parse(value)),
    revoke: (value) => parse(value).own.revoke(parse(value)),
    async works(value) {
      if (loginIn(value) === undefined) return false;
      try {
        await parse(value).own.logIn(parse(value));
        return true;
      } catch (error) {
        assert.match(String(error), /WRONGPASS|password authentication failed/);
        return false;
      }
    },
  };
}

export function tokenIssuer({ client, environment }: DevNode): Issuer {
  const issued = new Map<string, { principal: string; tokenId: string }>();
  const tokenIn = (value: string) => value.split(" ")[0] ?? "";
  return {
    async issue(username) {
      const principal = `user/${username}-${issued.size}`;
      await client.createPrincipal({ principal });
      const { token = "", tokenId = "" } = await client.createToken({ principal });
      issued.set(token, { principal, tokenId });
      return token;
    },
    revoke: (value) => client.deleteToken(issued.get(tokenIn(value)) ?? assert.fail(value)),
    async works(value) {
      if (!issued.has(tokenIn(value))) return false;
      const own = { ...environment, HOLDFAST_TOKEN: tokenIn(value) };
      return (await runHoldfast(["access", "whoami"], { environment: own })).exitCode === 0;
    },
  };
}

export function keyIssuer(): Issuer {
  const valid = new Set<string>();
  const keyIn = (value: string) => [...valid].find((key) => value.includes(key));
  return {
    issue(_username, random) {
      const key = Buffer.from(newKey(random)).toString(random.one(["utf8", "hex", "base64"]));
      valid.add(key);
      return Promise.resolve(
        random.one([
          key,
          `Bearer ${key}`,
          `https://localhost/hook/${key}`,
          `<key>\n${key}\n</key>`,
          JSON.stringify({ username: "api", password: key }),
          JSON.stringify({ password: newKey(random), note: key }),
        ]),
      );
    },
    revoke: (value) => Promise.resolve(valid.delete(keyIn(value) ?? "")),
    works: (value) => Promise.resolve(keyIn(value) !== undefined),
  };
}
