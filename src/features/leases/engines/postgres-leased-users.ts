// Creates and drops the users of leases in PostgreSQL, as a superuser or with CREATEROLE.
import {
  quoted,
  type Login,
  misconfigured,
  type PostgresClient,
  missingClauses,
  transactionSettings,
  untimed,
  verifierMaker,
} from "../../rotation/api.ts";
import type { LeasedUser, LeasedUsers, Survey } from "./leased-users.ts";
import { ownsDatabase, requireSafeRole } from "./postgres-leased-role.ts";
import { rollBackRoleChanges } from "./postgres-prepared.ts";
import { maxWaitMs, problemOf, untilNone, UserRemoval } from "./user-removal.ts";

type Owners = readonly [dbname: string | null, owners: string[]][];
type ConnectTo = (dbname: string) => Promise<PostgresClient>;

/** Logins past the LOGIN check: they hold their database's lock, but are not listed yet. */
const startingSessions = `SELECT virtualtransaction FROM pg_locks
  WHERE classid = 'pg_database'::regclass AND locktype = 'object' AND mode = 'RowExclusiveLock'
    AND pid NOT IN (SELECT pid FROM pg_stat_activity WHERE usesysid IS NOT NULL)`;

/** From release 16, CREATEROLE covers only the roles on which the user has the ADMIN OPTION. */
const hasRoleOptions = "current_setting('server_version_num')::int >= 160000";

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

  foreign(prefix: string): Promise<readonly string[]> {
    return this.#select(
      `SELECT rolname FROM pg_roles WHERE strpos(rolname, ${this.#client.text(prefix)}) = 1
        AND NOT (SELECT rolsuper OR rolcreaterole AND NOT (${hasRoleOptions} AND NOT
          pg_has_role(pg_roles.oid, 'MEMBER WITH ADMIN OPTION'))
          FROM pg_roles own WHERE own.rolname = current_user)`,
    );
  }

  async survey(): Promise<Survey> {
    // The sender of a logical subscription has a database, and passes on no users.
    const senders = await this.#select(
      "SELECT pid FROM pg_stat_replication JOIN pg_stat_activity USING (pid) WHERE datid IS NULL",
    );
    return { replicas: senders.length, definers: [], events: [] };
  }

  isControlledBy(role: string): Promise<boolean> {
    return ownsDatabase(this.#client, role);
  }

  async checkRole(role: string): Promise<readonly string[]> {
    await requireSafeRole(this.#client, role);
    const [lacksInherit] = await this.#select(
      `SELECT rolname FROM pg_roles WHERE rolname = current_user
        AND NOT (rolinherit OR rolsuper OR ${hasRoleOptions})`,
    );
    if (lacksInherit !== undefined) {
      throw misconfigured(
        `The superuser cannot end sessions without INHERIT. Run ALTER ROLE ${this.#client.name(lacksInherit)} INHERIT.`,
      );
    }
    if (!(await this.isControlledBy(role))) return [];
    return [
      `The role ${quoted(role)} owns the only database that the superuser can reach, so a holder could close it to block its revocation. Give the superuser's secret the dbname of another.`,
    ];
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
    await this.align(role, usernames);
  }

  async align(role: string, usernames: readonly string[]): Promise<readonly string[]> {
    const client = this.#client;
    const warnings: string[] = [];
    for (const [clause, users] of await missingClauses(client, role, this.#anyOf(usernames))) {
      const statements = users.map((user) => `ALTER ROLE ${client.name(user)} ${clause}`);
      const problem = await problemOf(commit(client, maxWaitMs / 4, statements));
      if (problem === undefined) continue;
      // The value may be confidential.
      const setting = clause.replace(/ TO .*/s, "");
      warnings.push(
        `Logins lack a setting of the role ${quoted(role)} (${setting}): ${problem}. Give the superuser SET on that parameter, or set it on the database.`,
      );
    }
    return warnings;
  }

  withoutRole(role: string, usernames: readonly string[]): Promise<readonly string[]> {
    return this.#select(
      `SELECT rolname FROM pg_roles WHERE rolname = ${this.#anyOf(usernames)}
        AND NOT pg_has_role(oid, ${this.#client.text(role)}, 'MEMBER')`,
    );
  }

  async tryAsUser(role: string): Promise<readonly string[]> {
    // Default privileges need no privilege, and leave nothing behind.
    const grant = `GRANT SELECT ON TABLES TO ${this.#client.name(role)}`;
    await commit(this.#client, maxWaitMs, [
      "SET LOCAL ROLE NONE",
      `ALTER DEFAULT PRIVILEGES ${grant}`,
    ]);
    const tables = await this.#select(
      `SELECT DISTINCT tablename FROM pg_policies
        WHERE concat(qual, with_check) LIKE '%SESSION_USER%' LIMIT 5`,
    );
    return tables.map(
      (table) =>
        `A policy on the table ${quoted(table)} tests session_user, which is each login's own name. Use current_user, which is the role.`,
    );
  }

  async drop(role: string, usernames: readonly string[]): Promise<Record<string, string>> {
    const client = this.#client;
    const users = await this.#existing(usernames);
    if (users.length === 0) return {};
    const removal = new UserRemoval();
    // A user that cannot be joined is still locked out. The step that needs it reports the error.
    await new UserRemoval().run(users, (batch, waitMs) => this.#join(batch, waitMs));
    await this.#lockOut(removal, users);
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

  /** Gives an administrator with only CREATEROLE the users' privileges, until they are dropped. */
  async #join(users: readonly string[], waitMs: number): Promise<void> {
    const lacking = await this.#select(
      `SELECT rolname FROM pg_roles
        WHERE rolname = ${this.#anyOf(users)} AND NOT pg_has_role(oid, 'USAGE')`,
    );
    if (lacking.length === 0) return;
    await commit(this.#client, waitMs, [await this.#grantToSelf(lacking)]);
  }

  async #grantToSelf(roles: readonly string[]): Promise<string> {
    const [option = ""] = await this.#select(`SELECT 'WITH INHERIT TRUE' WHERE ${hasRoleOptions}`);
    return `GRANT ${roles.map(this.#client.name).join(", ")} TO CURRENT_USER ${option}`;
  }

  /**
   * DROP OWNED revokes a privilege as the nearest role that could have granted it. For what `role`
   * gave a user WITH GRANT OPTION, that is the user, unless we are a direct member of `role`.
   */
  async #asMemberOf(role: string, statements: readonly string[]): Promise<readonly string[]> {
    const { name, text } = this.#client;
    const [isMember] = await this.#select(
      `SELECT 1 FROM pg_roles own WHERE rolname = current_user AND (rolsuper OR EXISTS (
        SELECT FROM pg_auth_members held JOIN pg_roles above ON above.oid = roleid
        WHERE member = own.oid AND above.rolname = ${text(role)}
          AND (grantor = own.oid OR to_jsonb(held) ->> 'inherit_option' IS DISTINCT FROM 'false')))`,
    );
    if (isMember !== undefined) return statements;
    return [
      await this.#grantToSelf([role]),
      ...statements,
      `REVOKE ${name(role)} FROM CURRENT_USER`,
    ];
  }

  async #lockOut(removal: UserRemoval, users: readonly string[]): Promise<void> {
    const client = this.#client;
    const forbid = (batch: readonly string[]): readonly string[] =>
      batch.map((user) => `ALTER ROLE ${client.name(user)} NOLOGIN`);
    if ((await problemOf(commit(client, maxWaitMs / 4, forbid(users)))) === undefined) return;
    // A user that changes its password locks its role. It must not have time to connect again.
    const force = (batch: readonly string[], waitMs: number): Promise<void> =>
      commit(client, waitMs, [this.#terminate(batch), ...forbid(batch)]);
    const left = await untilNone(async () => {
      await problemOf(rollBackRoleChanges(client, this.#anyOf(users), this.#connectTo));
      const attempt = new UserRemoval();
      await attempt.run(users, (batch, waitMs) => force(batch, Math.ceil(waitMs / 10)));
      return [...attempt.problems.keys()];
    });
    await removal.run(left, force);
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
        problem.includes("permission denied to alter role") &&
          "Make the superuser a member of the user that created it.",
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
    const connected = `SELECT DISTINCT usename FROM pg_stat_activity WHERE usename = ${this.#anyOf(users)}`;
    await removal.endSessions(
      () => this.#select(connected),
      (batch, waitMs) => commit(this.#client, waitMs, [this.#terminate(batch)]),
    );
  }

  #terminate(users: readonly string[]): string {
    return `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = ${this.#anyOf(users)}`;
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
        await commit(other ?? this.#client, waitMs, await this.#asMemberOf(role, statements));
      });
    }
    return databases;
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
