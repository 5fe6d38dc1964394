// PostgreSQL, directly or behind a connection pooler such as PgBouncer.
import { setTimeout as pause } from "node:timers/promises";
import type {
  Credential,
  DatabaseEngine,
  PasswordChange,
  Session,
  TwinChange,
} from "../strategies/database-engine.ts";
import { quoted, type Login } from "../functions/login.ts";
import { isLoginRejection, misconfigured, RotationError } from "../functions/rotation-function.ts";
import { scramParametersOf, scramVerifier } from "./scram-verifier.ts";
import { tryTwinOnThrowAway, type ThrowAwayMeans } from "../strategies/throw-away-login.ts";
import { openPostgres, type PostgresClient } from "./postgres-client.ts";
import {
  isVerifierOf,
  expiryOf,
  newVerifier,
  roleOf,
  storedVerifier,
  transactionSettings,
  twinStatements,
  untimed,
} from "./postgres-roles.ts";

export const postgres: DatabaseEngine = {
  title: "PostgreSQL",
  engines: ["postgres", "postgresql", "aurora-postgresql"],
  port: 5432,
  longestNameBytes: 63,
  cloneSuffix: "_clone",
  open: openPostgresSession,
};

export async function openPostgresSession(
  login: Login,
  signal: AbortSignal,
): Promise<PostgresSession> {
  const { dbname = "postgres" } = login;
  const connect = (other?: Override) => openPostgres({ ...login, dbname, ...other }, signal);
  return new PostgresSession(await connect(), login, connect);
}

type TransactionEnd = "COMMIT" | "ROLLBACK";
type Override = Credential | { readonly dbname: string };
type Connect = (other: Override) => Promise<PostgresClient>;

/** How long a pooler may take to notice a new password. */
const poolerWait = { attempts: 4, pauseMs: 500 };

class PostgresSession implements Session {
  readonly client: PostgresClient;
  readonly #login: Login;
  readonly connect: Connect;

  constructor(client: PostgresClient, login: Login, connect: Connect) {
    this.client = client;
    this.#login = login;
    this.connect = connect;
  }

  async prove(): Promise<void> {
    await untimed(this.client, "SELECT now()");
  }

  async holdsPassword(credential: Credential): Promise<"all" | "none"> {
    // What the server stores says nothing about a pooler that rejects it.
    if (await this.#isPooled()) return "none";
    const stored = await storedVerifier(this.client, credential.username);
    return stored !== undefined && isVerifierOf(stored, credential) ? "all" : "none";
  }

  /**
   * A pooler with its own copy of the password goes on demanding the old one, and can no longer
   * log in to the server with it. Then the old one is restored while this session is still open.
   */
  async setPassword(change: PasswordChange): Promise<void> {
    const { username } = change;
    const before = (await this.#isPooled()) ? await this.#formerVerifier(change) : undefined;
    await this.#setVerifier("COMMIT", username, await this.#nextVerifier(change));
    if (before === undefined || (await this.#poolerAccepts(change))) return;
    await this.#setVerifier("COMMIT", username, before);
    throw new RotationError(
      "kept",
      `The old password was restored. ${this.#stalePooler(username)}`,
    );
  }

  async setTwin(change: TwinChange): Promise<void> {
    await this.#changeTwin("COMMIT", change);
    if (!(await this.#isPooled()) || (await this.#poolerAccepts(change))) return;
    throw new RotationError("kept", this.#stalePooler(change.username));
  }

  async tryPassword(change: PasswordChange): Promise<readonly string[]> {
    const { username, former } = change;
    await this.#setVerifier(
      "ROLLBACK",
      username,
      await newVerifier(this.client, this.#login, change),
    );
    if (!(await this.#isPooled())) return await this.#expiryNote(username);
    // A pooler with the plaintext password generates its own salt, which differs from the server's.
    const isOwn = username === this.#login.username;
    await using user = await this.connect({ username, password: former });
    const stored = isOwn ? undefined : await storedVerifier(this.client, username);
    const expected = isOwn ? this.client.handshake.scram : scramParametersOf(stored ?? "");
    const offered = user.handshake.scram;
    if (expected && offered && !Buffer.from(expected.salt).equals(offered.salt)) {
      throw misconfigured(this.#stalePooler(username));
    }
    return [
      "A connection pooler is in use. If its auth_file has this user's SCRAM secret, a rotation " +
        "restores the old password and fails: set auth_query, and remove the user from auth_file.",
    ];
  }

  async tryTwin(change: TwinChange): Promise<readonly string[]> {
    const client = this.client;
    await this.#changeTwin("ROLLBACK", change);
    const exists = async (username: string): Promise<boolean> =>
      (await roleOf(client, username)) !== undefined;
    // pg_hba.conf may admit users by name, so only the real name shows whether it has a rule.
    const rejection = await this.#rejectionOf(change);
    const hasRule = rejection?.obstacle !== "barred";
    if (!hasRule && (await exists(change.username))) throw rejection;
    if (hasRule && !(await this.#isPooled())) return await this.#requireLogin(change);
    // A rule for members of the first user applies once the clone exists, as does auth_query.
    const means: ThrowAwayMeans = {
      superuser: this,
      logIn: async (credential) =>
        new PostgresSession(await this.connect(credential), this.#login, this.connect),
      exists,
      drop: (username) => this.#transact("COMMIT", [`DROP ROLE ${client.name(username)}`]),
    };
    return await tryTwinOnThrowAway(means, change).catch((error: unknown) => {
      throw !hasRule && isLoginRejection(error) ? rejection : error;
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.client[Symbol.asyncDispose]();
  }

  /** An operator may have disabled the first user while its clone was in use. */
  async #requireLogin({ username, twin, rights }: TwinChange): Promise<readonly string[]> {
    if (rights !== "own") return await this.#expiryNote(twin);
    if ((await roleOf(this.client, username))?.canLogIn === false) {
      const message = `${quoted(username)} is NOLOGIN. To rotate to it, run ALTER ROLE … LOGIN.`;
      throw new RotationError("misconfigured", message, "blocked");
    }
    return await this.#expiryNote(username);
  }

  async #expiryNote(username: string): Promise<readonly string[]> {
    const role = await roleOf(this.client, username);
    return role?.hasExpired === true ? [expiryOf(username, role)] : [];
  }

  async #changeTwin(end: TransactionEnd, change: TwinChange): Promise<void> {
    const statements = await twinStatements(this.client, change);
    const verifier = await newVerifier(this.client, this.#login, change);
    await this.#transact(end, [...statements, this.#passwordStatement(change.username, verifier)]);
  }

  async #setVerifier(end: TransactionEnd, username: string, verifier: string): Promise<void> {
    // A user that acts as another role may not change its own password in that role.
    const role = username === this.#login.username ? ["SET LOCAL ROLE NONE"] : [];
    await this.#transact(end, [...role, this.#passwordStatement(username, verifier)]);
  }

  #passwordStatement(username: string, verifier: string): string {
    return `ALTER ROLE ${this.client.name(username)} PASSWORD ${this.client.text(verifier)}`;
  }

  /** Sends the whole transaction in one message, which even a pooler in statement mode accepts. */
  async #transact(end: TransactionEnd, statements: readonly string[]): Promise<void> {
    const { run } = this.client;
    await run(["BEGIN READ WRITE", transactionSettings, ...statements, end].join("; ")).catch(
      async (error: unknown) => {
        await run("ROLLBACK").catch(() => undefined);
        throw error;
      },
    );
  }

  /**
   * A pooler at another address may hold a copy of the verifier. The salt then stays, so that
   * restoring the old password gives that exact verifier, whichever leader does it.
   */
  async #nextVerifier(change: PasswordChange): Promise<string> {
    const [{ scram }, { username, sameServer = [] }] = [this.client.handshake, this.#login];
    return scram && sameServer.length > 0 && username === change.username
      ? scramVerifier(change.password, scram)
      : await newVerifier(this.client, this.#login, change);
  }

  /**
   * Reuses the old salt if it is known, because a pooler may hold a copy of that exact verifier.
   */
  async #formerVerifier({ username, former }: PasswordChange): Promise<string> {
    const { scram } = this.client.handshake;
    if (username === this.#login.username && scram) return scramVerifier(former, scram);
    const stored = await storedVerifier(this.client, username);
    return stored ?? (await newVerifier(this.client, this.#login, { username, password: former }));
  }

  async #poolerAccepts(credential: Credential): Promise<boolean> {
    for (let attempt = 0; attempt < poolerWait.attempts; attempt += 1) {
      await pause(attempt * poolerWait.pauseMs);
      if ((await this.#rejectionOf(credential))?.failure !== "refused") return true;
    }
    return false;
  }

  async #rejectionOf({ username, password }: Credential): Promise<RotationError | undefined> {
    try {
      const client = await this.connect({ username, password });
      await client[Symbol.asyncDispose]();
      return undefined;
    } catch (error) {
      if (isLoginRejection(error)) return error;
      throw error;
    }
  }

  async #isPooled(): Promise<boolean> {
    const [processId] = await untimed(this.client, "SELECT pg_backend_pid()");
    return processId !== this.client.handshake.processId;
  }

  #stalePooler(username: string): string {
    const { host, port } = this.#login;
    return (
      `The connection pooler at ${host}:${port} does not take the password of ${quoted(username)} ` +
      "from the server: set auth_query, and remove the user from auth_file."
    );
  }
}
