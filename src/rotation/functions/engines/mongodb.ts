// MongoDB and DocumentDB. Only the very host of the secret is spoken to, whatever other members it
// names; the server keeps passwords out of its logs.
import type { Document } from "mongodb";
import { systemEntropy } from "../../../base/entropy.ts";
import type { DatabaseEngine, Session, TwinChange } from "../database-engine.ts";
import { trustOf, type Login } from "../login.ts";
import { notUndoable } from "../preflight.ts";
import { RotationError, type RotationFailure } from "../rotation-function.ts";
import { failureFrom } from "../target-failure.ts";
import { connectLimitMs, connectTo } from "../target-stream.ts";
import { tryOnThrowAway } from "../throw-away-login.ts";

export const mongodb: DatabaseEngine = {
  title: "MongoDB",
  engines: ["mongo"],
  port: 27_017,
  longestNameBytes: 128,
  cloneSuffix: "_clone",
  passwords: { passwordLength: 32, excludeCharacters: "/@\"'\\" },
  triesOnThrowAway: true,
  open,
};

interface MongodbClient extends AsyncDisposable {
  /** Runs a command in the database that has the users. */
  readonly run: (command: Document, secret?: string) => Promise<Document>;
}

async function openMongodb(login: Login, signal: AbortSignal): Promise<MongodbClient> {
  const { MongoClient } = await import("mongodb");
  // The driver waits for a server that is not there: this finds out at once, and says so.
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
    // Whoever waits for a command hears of it there.
    client.close(true).catch(() => undefined);
  };
  signal.addEventListener("abort", cut, { once: true });
  const close = async (): Promise<void> => {
    signal.removeEventListener("abort", cut);
    await client.close(true);
  };
  const attempt = async <Answer>(
    work: Promise<Answer>,
    secrets: string[] = [],
  ): Promise<Answer> => {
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

async function open(login: Login, signal: AbortSignal): Promise<Session> {
  const client = await openMongodb(login, signal);
  const userDatabase = login.dbname ?? "admin";
  const session: Session = {
    async prove() {
      await client.run({ ping: 1 });
    },
    async setPassword({ username, password }) {
      await client.run({ updateUser: username, pwd: password }, password);
    },
    setTwin: (change) => setTwin(client, change),
    async tryPassword(change) {
      if (change.username === login.username) return [notUndoable];
      return await tryOnThrowAway(
        {
          superuser: session,
          logIn: (username, password) =>
            open({ ...login, username, password, userDatabase }, signal),
          drop: async (username) => {
            if (await userOf(client, username)) await client.run({ dropUser: username });
          },
        },
        change,
      );
    },
    async tryTwin({ twin, password }) {
      const username = `holdfast_${systemEntropy.uuid().slice(0, 8)}`;
      await setTwin(client, { username, password, twin, rights: "own" });
      await client.run({ dropUser: username });
      return [];
    },
    [Symbol.asyncDispose]: () => client[Symbol.asyncDispose](),
  };
  return session;
}

async function setTwin(client: MongodbClient, change: TwinChange): Promise<void> {
  const { username, password, twin, rights } = change;
  const there = await userOf(client, username);
  const { roles = [], authenticationRestrictions = [] } = (await userOf(client, twin)) ?? {};
  // Named only where there are any: that takes a right of its own, and DocumentDB has none.
  const isRestricted =
    [...authenticationRestrictions, ...(there?.authenticationRestrictions ?? [])].length > 0;
  const alike = { roles, ...(isRestricted && { authenticationRestrictions }) };
  const pwd = password;
  if (there === undefined) await client.run({ createUser: username, pwd, ...alike }, pwd);
  else if (rights === "own") await client.run({ updateUser: username, pwd }, pwd);
  else await client.run({ updateUser: username, pwd, ...alike }, pwd);
}

interface User {
  readonly roles: readonly unknown[];
  /** From where, and at which address of the server, it may log in. */
  readonly authenticationRestrictions?: readonly unknown[];
}

async function userOf({ run }: MongodbClient, username: string): Promise<User | undefined> {
  const asked = { usersInfo: username };
  const answer = await run({ ...asked, showAuthenticationRestrictions: true }).catch(
    (error: unknown) => {
      // A server that knows no restrictions may refuse the question.
      if (error instanceof RotationError && error.failure === "misconfigured") return run(asked);
      throw error;
    },
  );
  return (answer["users"] as readonly User[])[0];
}

/** By number (MongoDB: "Error Codes"). */
function failureOf(code: string): RotationFailure | undefined {
  // AuthenticationFailed.
  if (code === "18") return "refused";
  // BadValue, UserNotFound, Unauthorized, CommandNotFound; what DocumentDB does not support.
  return ["2", "11", "13", "59", "303"].includes(code) ? "misconfigured" : undefined;
}
