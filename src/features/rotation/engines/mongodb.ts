// MongoDB and DocumentDB. Logins go to the secret's host, and changes to the primary that it
// reports. With SCRAM, that member gets a password only after proving that it knows the login's.
// The server redacts passwords in its logs.
import type { Document } from "mongodb";
import { isSameSecret } from "../../../base/same-secret.ts";
import type {
  Credential,
  DatabaseEngine,
  Session,
  TwinChange,
} from "../strategies/database-engine.ts";
import { addressFrom, quoted, trustOf, type Address, type Login } from "../functions/login.ts";
import { notUndoable } from "../functions/four-steps.ts";
import { ignoreLasting, isLasting, misconfigured } from "../functions/rotation-function.ts";
import { scramVerifier } from "./scram-verifier.ts";
import { failureFrom, type Meaning } from "../functions/target-failure.ts";
import { connectLimitMs, connectTo } from "../functions/target-stream.ts";
import {
  tryPasswordOnThrowAway,
  tryTwinOnThrowAway,
  type ThrowAwayMeans,
} from "../strategies/throw-away-login.ts";

export const mongodb: DatabaseEngine = {
  title: "MongoDB",
  engines: ["mongo", "mongodb", "docdb", "documentdb"],
  port: 27_017,
  longestNameBytes: 128,
  cloneSuffix: "_clone",
  open,
};

interface MongodbClient extends AsyncDisposable {
  /** Runs a command in the database that has the users. */
  readonly run: (command: Document, secret?: string) => Promise<Document>;
}

async function openMongodb(login: Login, signal: AbortSignal): Promise<MongodbClient> {
  const { MongoClient } = await import("mongodb");
  // Fail fast with a clear error: the driver would keep waiting for an unreachable server.
  (await connectTo(login, signal)).destroy();
  const { username, password, dbname = "admin", userDatabase = dbname } = login;
  const host = login.host.includes(":") ? `[${login.host}]` : login.host;
  const client = new MongoClient(`mongodb://${host}:${login.port}`, {
    auth: { username, password },
    authSource: userDatabase,
    tls: login.tls === "verified",
    ...trustOf(login),
    directConnection: true,
    maxPoolSize: 1,
    connectTimeoutMS: connectLimitMs,
    serverSelectionTimeoutMS: connectLimitMs,
  });
  const cut = (): void => {
    // A command in flight reports the error to its own caller.
    client.close(true).catch(() => undefined);
  };
  signal.addEventListener("abort", cut, { once: true });
  const close = async (): Promise<void> => {
    signal.removeEventListener("abort", cut);
    await client.close(true);
  };
  const attempt = async <Reply>(work: Promise<Reply>, secrets: string[] = []): Promise<Reply> => {
    try {
      return await work;
    } catch (error) {
      throw failureFrom(error, { login, secrets: [password, ...secrets], failureOf });
    }
  };
  try {
    await attempt(client.connect());
  } catch (error) {
    await close();
    throw error;
  }
  return {
    run: (command, secret) => attempt(client.db(dbname).command(command), secret ? [secret] : []),
    [Symbol.asyncDispose]: close,
  };
}

/** A client for user management: commands go to the primary, with majority write concern. */
function atPrimary(client: MongodbClient, login: Login, signal: AbortSignal): MongodbClient {
  let primary: MongodbClient | undefined;
  return {
    async run(command, secret) {
      // Servers before 4.4 and DocumentDB do not support `hello`.
      const member = await client.run({ isMaster: 1 });
      const address = otherPrimary(member);
      primary ??= address && (await openMongodb({ ...login, ...address }, signal));
      const isReplicated = "setName" in member && !("usersInfo" in command);
      const writeConcern = { w: "majority", wtimeout: connectLimitMs };
      const whole = isReplicated ? { ...command, writeConcern } : command;
      return await (primary ?? client).run(whole, secret);
    },
    [Symbol.asyncDispose]: async () => primary?.[Symbol.asyncDispose](),
  };
}

/** The primary's address. Undefined if the responding member is the primary, or knows of none. */
function otherPrimary({ ismaster, primary }: Document): Address | undefined {
  return ismaster !== true && typeof primary === "string" ? addressFrom(primary) : undefined;
}

async function open(login: Login, signal: AbortSignal): Promise<Session> {
  const member = await openMongodb(login, signal);
  const client = atPrimary(member, login, signal);
  const userDatabase = login.dbname ?? "admin";
  const session: Session = {
    async prove() {
      await member.run({ ping: 1 });
    },
    holdsPassword: (credential) => holdsPassword(member, credential),
    async setPassword({ username, password }) {
      const mechanisms = mechanismsOf(await userOf(client, username).catch(ignoreLasting));
      await client.run({ updateUser: username, pwd: password, ...mechanisms }, password);
    },
    setTwin: (change) => setTwin(client, change),
    async tryPassword(change) {
      if (change.username !== login.username) return await tryPasswordOnThrowAway(means, change);
      await requireOwnChange(member, login);
      return [notUndoable];
    },
    tryTwin: (change) => tryTwinOnThrowAway(means, change),
    async [Symbol.asyncDispose]() {
      await client[Symbol.asyncDispose]();
      await member[Symbol.asyncDispose]();
    },
  };
  const means: ThrowAwayMeans = {
    superuser: session,
    async logIn(credential) {
      // A new user may not have replicated to a secondary yet.
      const primary = otherPrimary(await member.run({ isMaster: 1 }));
      return await open({ ...login, ...primary, ...credential, userDatabase }, signal);
    },
    exists: async (username) => (await userOf(client, username)) !== undefined,
    drop: (username) => client.run({ dropUser: username }),
  };
  return session;
}

interface Privilege {
  readonly resource: { readonly db?: string; readonly anyResource?: boolean };
  readonly actions: readonly string[];
}

/** Throws `misconfigured` when the user's privileges show that it cannot change its password. */
async function requireOwnChange(client: MongodbClient, login: Login): Promise<void> {
  const { username, dbname = "admin" } = login;
  const status = await client
    .run({ connectionStatus: 1, showPrivileges: true })
    .catch(ignoreLasting);
  const known = status?.["authInfo"] as Record<string, Privilege[] | undefined> | undefined;
  const mayChange = known?.["authenticatedUserPrivileges"]?.some(
    ({ resource, actions }) =>
      (resource.anyResource === true || resource.db === "" || resource.db === dbname) &&
      actions.some((action) => /^(change(Own)?Password|anyAction)$/.test(action)),
  );
  if (mayChange !== false) return;
  throw misconfigured(
    `${quoted(username)} lacks the action changeOwnPassword: grant it, or add masterarn to the secret.`,
  );
}

async function setTwin(client: MongodbClient, change: TwinChange): Promise<void> {
  const { username, password: pwd, twin, rights } = change;
  const there = await userOf(client, username);
  const other = await userOf(client, twin);
  if (there !== undefined && rights === "own") {
    await client.run({ updateUser: twin, ...likeness(there, other) });
    await client.run({ updateUser: username, pwd, ...mechanismsOf(there) }, pwd);
    return;
  }
  const verb = there === undefined ? "createUser" : "updateUser";
  await client.run(
    { [verb]: username, pwd, ...likeness(other, there), ...mechanismsOf(other) },
    pwd,
  );
}

interface User {
  readonly roles: readonly unknown[];
  /** The client and server addresses that the user may log in from and to. */
  readonly authenticationRestrictions?: readonly unknown[];
  readonly customData?: object;
  readonly mechanisms?: readonly string[];
  readonly credentials?: Readonly<Record<string, ScramCredential | undefined>>;
}

interface ScramCredential {
  readonly iterationCount: number;
  readonly salt: string;
  readonly storedKey: string;
  readonly serverKey: string;
}

/** Copies `model`'s fields. Optional ones need extra privileges, so are sent only if in use. */
function likeness(model: User | undefined, there: User | undefined): Document {
  const { roles = [], authenticationRestrictions = [], customData = {} } = model ?? {};
  const both = [model, there];
  return {
    roles,
    ...(both.some((user) => user?.authenticationRestrictions?.length) && {
      authenticationRestrictions,
    }),
    ...(both.some((user) => user?.customData) && { customData }),
  };
}

/** Changing only the password would re-enable SCRAM-SHA-1 for a user who had it disabled. */
function mechanismsOf(user: User | undefined): Document {
  return user?.mechanisms?.length === 1 ? { mechanisms: user.mechanisms } : {};
}

async function holdsPassword(
  { run }: MongodbClient,
  { username, password }: Credential,
): Promise<"all" | "none"> {
  const { users } = await run({ usersInfo: username, showCredentials: true });
  const scram = (users as readonly User[])[0]?.credentials?.["SCRAM-SHA-256"];
  if (scram === undefined) return "none";
  const { iterationCount: rounds, salt, storedKey, serverKey } = scram;
  const stored = `SCRAM-SHA-256$${rounds}:${salt}$${storedKey}:${serverKey}`;
  const expected = scramVerifier(password, { salt: Buffer.from(salt, "base64"), rounds });
  return isSameSecret(Buffer.from(stored), Buffer.from(expected)) ? "all" : "none";
}

async function userOf({ run }: MongodbClient, username: string): Promise<User | undefined> {
  const command = { usersInfo: username };
  const response = await run({ ...command, showAuthenticationRestrictions: true }).catch(
    (error: unknown) => {
      // A server without authentication restrictions may reject the option.
      if (isLasting(error)) return run(command);
      throw error;
    },
  );
  return (response["users"] as readonly User[])[0];
}

/** Network, lock and write concern timeouts, shutdown, elections (MongoDB: "Error Codes"). */
const passing = new Set([
  6, 7, 24, 46, 50, 64, 89, 91, 112, 133, 134, 189, 202, 262, 9001, 10_107, 11_600, 11_601, 11_602,
  13_435, 13_436,
]);

function failureOf(code: string): Meaning | undefined {
  if (!/^\d+$/.test(code)) return undefined;
  // AuthenticationFailed.
  if (code === "18") return "refused";
  return passing.has(Number(code)) ? "transport" : "misconfigured";
}
