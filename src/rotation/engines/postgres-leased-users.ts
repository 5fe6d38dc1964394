// Creates and drops the users of leases in PostgreSQL, as a superuser or with CREATEROLE.
import { quoted, type Login } from "../functions/login.ts";
import { misconfigured } from "../functions/rotation-function.ts";
import type { LeasedUser, LeasedUsers } from "../strategies/leased-users.ts";
import type { PostgresClient } from "./postgres-client.ts";
import { roleOf, transactionSettings, untimed, verifierMaker } from "./postgres-roles.ts";
import { maxWaitMs, problemOf, untilNone, UserRemoval } from "./user-removal.ts";

type Owners = readonly [dbname: string | null, owners: string[]][];
type ConnectTo = (dbname: string) => Promise<PostgresClient>;

/** Logins past the LOGIN check: they hold their database's lock, but are not listed yet. */
const startingSessions = `SELECT virtualtransaction FROM pg_locks
  WHERE classid = 'pg_database'::regclass AND locktype = 'object' AND mode = 'RowExclusiveLock'
    AND pid NOT IN (SELECT pid FROM pg_stat_activity WHERE usesysid IS NOT NULL)`;

export class PostgresLeasedUsers implements LeasedUsers {
  readonly #client: PostgresClient;
  readonly #login: Login;
  readonly #connectTo: ConnectTo;

  constructor(client: PostgresClient, login: Login, connectTo: ConnectTo) {
    this.#client = client;
    this.#login = login;
    this.#connectTo = connectTo;
  }

  async now(): Promise<number> {
    return Number((await this.#select("SELECT floor(extract(epoch FROM now()) * 1000)"))[0]);
  }

  list(prefix: string): Promise<readonly string[]> {
    return this.#select(
      `SELECT rolname FROM pg_roles WHERE strpos(rolname, ${this.#client.text(prefix)}) = 1`,
    );
  }

  async checkRole(role: string): Promise<void> {
    const found = await roleOf(this.#client, role);
    if (found === undefined) throw misconfigured(`The role ${quoted(role)} does not exist.`);
    if (found.canLogIn) {
      throw misconfigured(`The role ${quoted(role)} can log in. Use a role with NOLOGIN.`);
    }
    // A member may SET ROLE to any role above it. The two predefined ones can become a superuser.
    const name = this.#client.text(role);
    const [privileged] = await this.#select(
      `SELECT rolname FROM pg_roles WHERE pg_has_role(${name}, oid, 'MEMBER') AND (rolsuper OR
        rolcreaterole OR rolname IN ('pg_execute_server_program', 'pg_write_server_files'))
        ORDER BY rolname <> ${name}`,
    );
    if (privileged === undefined) return;
    const how = privileged === role ? "" : ` as a member of ${quoted(privileged)}`;
    throw misconfigured(
      `The role ${quoted(role)} can create roles${how}. Use a role with fewer privileges.`,
    );
  }

  async create(role: string, users: readonly LeasedUser[]): Promise<void> {
    if (users.length === 0) return;
    const { name, text } = this.#client;
    const usernames = users.map(({ username }) => username);
    const existing = await this.#existing(usernames);
    const verifierOf = await verifierMaker(this.#client, this.#login);
    const statements = users.flatMap((user) => {
      const target = `ROLE ${name(user.username)}`;
      // An existing user is not given LOGIN, which would undo a revocation in progress.
      const start = existing.includes(user.username) ? `ALTER ${target}` : `CREATE ${target} LOGIN`;
      const expiry = text(new Date(user.expiresAt).toISOString());
      return [
        `${start} PASSWORD ${text(verifierOf(user))} VALID UNTIL ${expiry}`,
        `ALTER ${target} SET role TO ${text(role)}`,
      ];
    });
    const grant = `GRANT ${name(role)} TO ${usernames.map(name).join(", ")}`;
    await commit(this.#client, maxWaitMs, [...statements, grant]);
  }

  async drop(role: string, usernames: readonly string[]): Promise<Record<string, string>> {
    const client = this.#client;
    const users = await this.#existing(usernames);
    if (users.length === 0) return {};
    const removal = new UserRemoval();
    const forbid = (batch: readonly string[], waitMs: number): Promise<void> =>
      commit(
        client,
        waitMs,
        batch.map((user) => `ALTER ROLE ${client.name(user)} NOLOGIN`),
      );
    if ((await problemOf(forbid(users, maxWaitMs / 4))) !== undefined) {
      // A user's own transaction can hold the lock on its role.
      await this.#endSessions(new UserRemoval(), users);
      await removal.run(users, forbid);
    }
    const starting = await this.#awaitStartingSessions();
    await this.#endSessions(removal, users);
    // Once the role is dropped, its sessions can no longer be found by name.
    if (starting.length > 0) {
      removal.fail(users, "A session that may be the user's is still starting.");
    }
    const owners = await this.#reassign(removal, role, users);
    await removal.run(users, (batch, waitMs) =>
      commit(client, waitMs, [`DROP ROLE IF EXISTS ${batch.map(client.name).join(", ")}`]),
    );
    return await this.#withRemedies(removal.problems, role, owners);
  }

  async #withRemedies(
    problems: ReadonlyMap<string, string>,
    role: string,
    owners: Owners,
  ): Promise<Record<string, string>> {
    if (problems.size === 0) return {};
    // A prepared transaction keeps its locks after its session has ended. Only an operator can tell
    // whether its coordinator is going to commit it.
    const prepared = await this.#select("SELECT 1 FROM pg_prepared_xacts LIMIT 1").catch(() => []);
    const entries = [...problems].map(([user, problem]) => {
      const where = owners
        .filter(([, names]) => names.includes(user))
        .map(([dbname]) => quoted(dbname ?? this.#login.dbname ?? "postgres"));
      const sentences = [
        problem.replace(/\.?$/, "."),
        prepared.length > 0 &&
          "If a transaction in pg_prepared_xacts holds a lock, end it with COMMIT PREPARED or ROLLBACK PREPARED.",
        where.length > 0 &&
          `If this lasts, run as a superuser in ${where.join(" and ")}: REASSIGN OWNED BY ${user} TO ${this.#client.name(role)}; DROP OWNED BY ${user}.`,
      ];
      return [user, sentences.filter(Boolean).join(" ")] as const;
    });
    return Object.fromEntries(entries);
  }

  /** Waits only for those that are starting now, and returns those that did not finish. */
  async #awaitStartingSessions(): Promise<readonly string[]> {
    const starting = await this.#select(startingSessions);
    if (starting.length === 0) return [];
    const query = `${startingSessions} AND virtualtransaction = ${this.#anyOf(starting)}`;
    return await untilNone(() => this.#select(query));
  }

  async #endSessions(removal: UserRemoval, users: readonly string[]): Promise<void> {
    const sessionsOf = (batch: readonly string[]): string =>
      `FROM pg_stat_activity WHERE usename = ${this.#anyOf(batch)}`;
    await removal.endSessions(
      () => this.#select(`SELECT DISTINCT usename ${sessionsOf(users)}`),
      async (batch, waitMs) => {
        const terminate = `SELECT pg_terminate_backend(pid) ${sessionsOf(batch)}`;
        await commit(this.#client, waitMs, await this.#asMemberOf(batch, [terminate]));
      },
    );
  }

  /** REASSIGN OWNED covers only the current database and shared objects. */
  async #reassign(removal: UserRemoval, role: string, users: readonly string[]): Promise<Owners> {
    const { name } = this.#client;
    const databases = (await untimed(
      this.#client,
      `SELECT json_build_array(NULLIF(datname, current_database()), array_agg(DISTINCT rolname))
        FROM pg_shdepend JOIN pg_roles ON pg_roles.oid = refobjid
        LEFT JOIN pg_database ON pg_database.oid = dbid
        WHERE refclassid = 'pg_authid'::regclass AND rolname = ${this.#anyOf(users)}
        GROUP BY datname`,
    )) as Owners;
    for (const [dbname, owners] of databases) {
      await removal.run(owners, async (batch, waitMs) => {
        const names = batch.map(name).join(", ");
        // After REASSIGN in the same transaction, DROP OWNED finds only privileges.
        const statements = [
          `REASSIGN OWNED BY ${names} TO ${name(role)}`,
          `DROP OWNED BY ${names}`,
        ];
        await using other = dbname === null ? undefined : await this.#connectTo(dbname);
        await commit(other ?? this.#client, waitMs, await this.#asMemberOf(batch, statements));
      });
    }
    return databases;
  }

  /** Lends the privileges of `roles` to an administrator with only CREATEROLE, for `statements`. */
  async #asMemberOf(roles: readonly string[], statements: string[]): Promise<readonly string[]> {
    const lacking = await this.#select(
      `SELECT rolname FROM pg_roles
        WHERE rolname = ${this.#anyOf(roles)} AND NOT pg_has_role(oid, 'USAGE')`,
    );
    if (lacking.length === 0) return statements;
    const names = lacking.map(this.#client.name).join(", ");
    return [`GRANT ${names} TO CURRENT_USER`, ...statements, `REVOKE ${names} FROM CURRENT_USER`];
  }

  #existing(usernames: readonly string[]): Promise<readonly string[]> {
    return this.#select(`SELECT rolname FROM pg_roles WHERE rolname = ${this.#anyOf(usernames)}`);
  }

  #anyOf(names: readonly string[]): string {
    return `ANY (ARRAY[${names.map(this.#client.text).join(", ")}]::name[])`;
  }

  async #select(query: string): Promise<readonly string[]> {
    return (await untimed(this.#client, query)).map(String);
  }
}

/**
 * One message is one transaction, which rolls back by itself. After BEGIN, a failure would leave
 * it open, and a pooler in statement mode would disconnect.
 */
async function commit(
  client: PostgresClient,
  lockWaitMs: number,
  statements: readonly string[],
): Promise<void> {
  const settings = [transactionSettings, `SET LOCAL lock_timeout = ${lockWaitMs}`];
  await client.run(["SET TRANSACTION READ WRITE", ...settings, ...statements].join("; "));
}
