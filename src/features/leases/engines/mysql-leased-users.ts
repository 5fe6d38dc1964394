// Creates and drops the users of leases in MySQL and MariaDB. Each has one account, for any host.
import {
  RotationError,
  displayText,
  quotedAccount,
  type MysqlClient,
  defaultIdentification,
} from "../../rotation/api.ts";
import type { LeasedUser, LeasedUsers, Survey } from "./leased-users.ts";
import { alignWithRole, checkLeasedRole, definersAmong } from "./mysql-leased-role.ts";
import { disguisedSession, endSessions } from "./mysql-sessions.ts";
import { maxWaitMs, UserRemoval } from "./user-removal.ts";

const accountOf = (username: string): string => quotedAccount(username, "%");
const accountsOf = (usernames: readonly string[]): string => usernames.map(accountOf).join(", ");

export class MysqlLeasedUsers implements LeasedUsers {
  readonly #client: MysqlClient;
  readonly #requireWritable: () => Promise<void>;

  constructor(client: MysqlClient, requireWritable: () => Promise<void>) {
    this.#client = client;
    this.#requireWritable = requireWritable;
  }

  async now(): Promise<number> {
    const query = "SELECT TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(3)) DIV 1000";
    return Number((await this.#select(query))[0]);
  }

  list(prefix: string): Promise<readonly string[]> {
    return this.#users(`INSTR(User, ${this.#client.text(prefix)}) = 1`);
  }

  /** CREATE USER covers every account. */
  async foreign(): Promise<readonly string[]> {
    return [];
  }

  async survey(role: string, prefix: string): Promise<Survey> {
    const [senders, otherNodes = 0] = await this.#select(
      "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE COMMAND LIKE 'Binlog Dump%' " +
        "/*M! UNION ALL SELECT GREATEST(VARIABLE_VALUE - 1, 0) FROM information_schema.GLOBAL_STATUS " +
        "WHERE VARIABLE_NAME = 'WSREP_CLUSTER_SIZE' */",
    );
    const definers = await definersAmong(this.#client, prefix);
    const { text } = this.#client;
    const names = await this.#select(
      "SELECT CONCAT(EVENT_SCHEMA, '.', EVENT_NAME) FROM information_schema.EVENTS " +
        `WHERE DEFINER IN (${[role, `${role}@`, `${role}@%`].map(text).join(", ")}) ` +
        "ORDER BY LAST_ALTERED DESC LIMIT 5",
    );
    const events = names.map((name) => displayText(name, []));
    return { replicas: Number(senders) + Number(otherNodes), definers, events };
  }

  /** A session does not depend on its default database. */
  async isControlledBy(): Promise<boolean> {
    return false;
  }

  checkRole(role: string): Promise<readonly string[]> {
    return checkLeasedRole(this.#client, role);
  }

  align(role: string, usernames: readonly string[]): Promise<readonly string[]> {
    return this.#prepare().then(() => alignWithRole(this.#client, role, usernames));
  }

  withoutRole(role: string, usernames: readonly string[]): Promise<readonly string[]> {
    const { text, isMariadb } = this.#client;
    const members = isMariadb
      ? `SELECT User FROM mysql.roles_mapping WHERE Role = ${text(role)}`
      : `SELECT TO_USER FROM mysql.role_edges WHERE FROM_USER = ${text(role)}`;
    return this.#users(`User ${this.#among(usernames)} AND User NOT IN (${members})`);
  }

  /** An account owns nothing. `drop` looks for what it defines, whether or not there is any. */
  async tryAsUser(): Promise<readonly string[]> {
    return [];
  }

  async create(role: string, users: readonly LeasedUser[]): Promise<void> {
    if (users.length === 0) return;
    const { run, text, isMariadb } = this.#client;
    await this.#prepare();
    const usernames = users.map(({ username }) => username);
    const existing = await this.#users(`User ${this.#among(usernames)}`);
    const identified = await defaultIdentification(this.#client);
    for (const verb of ["CREATE", "ALTER"]) {
      const batch = users.filter((user) => existing.includes(user.username) === (verb === "ALTER"));
      if (batch.length === 0) continue;
      const accounts = batch.map(
        (user) => `${accountOf(user.username)} ${identified(user.password)}`,
      );
      // The server's defaults could end a lease early, or reject a repetition of this call.
      const options = isMariadb ? "" : " PASSWORD HISTORY 0 PASSWORD REUSE INTERVAL 0 DAY";
      await run(
        `${verb} USER ${accounts.join(", ")} PASSWORD EXPIRE NEVER${options}`,
        batch.map(({ password }) => password),
      );
    }
    await run(`GRANT ${text(role)} TO ${accountsOf(usernames)}`);
    const targets = isMariadb
      ? usernames.map((username) => `FOR ${accountOf(username)}`)
      : [`TO ${accountsOf(usernames)}`];
    for (const target of targets) await run(`SET DEFAULT ROLE ${text(role)} ${target}`);
    await alignWithRole(this.#client, role, usernames);
  }

  async drop(role: string, usernames: readonly string[]): Promise<Record<string, string>> {
    if (usernames.length === 0) return {};
    await this.#prepare().catch(async (error: unknown) => {
      // A read-only server can still end sessions.
      await endSessions(this.#client, new UserRemoval(), usernames);
      throw error;
    });
    const removal = new UserRemoval();
    const users = await this.#users(`User ${this.#among(usernames)}`);
    const lock = (accounts: string): string => `ALTER USER IF EXISTS ${accounts} ACCOUNT LOCK`;
    await this.#change(removal, users, lock);
    // Ends the sessions of users that could not be locked too: they may hold the lock in the way.
    if (removal.problems.size > 0) await endSessions(this.#client, new UserRemoval(), usernames);
    await endSessions(this.#client, removal, usernames);
    const unused = await this.#withoutDefiners(removal, users);
    await this.#change(removal, unused, (accounts) => `DROP USER IF EXISTS ${accounts}`);
    // A login may have been in progress. A session keeps its user's name after DROP USER.
    const end = (): Promise<void> => endSessions(this.#client, removal, usernames);
    const disguised = await disguisedSession(this.#client, role, end);
    await end();
    if (disguised !== undefined) removal.fail(usernames, disguised);
    const others = `SELECT User FROM mysql.user WHERE Host <> '%' AND User ${this.#among(usernames)}`;
    removal.fail(
      await this.#select(others),
      "It has an account for a host other than %, which Holdfast did not create. Drop that.",
    );
    return Object.fromEntries(removal.problems);
  }

  async #prepare(): Promise<void> {
    await this.#requireWritable();
    const seconds = maxWaitMs / 1000;
    // MariaDB ignores lock_wait_timeout for the grant tables.
    await this.#client.run(
      `SET lock_wait_timeout = ${seconds}, innodb_lock_wait_timeout = ${seconds} ` +
        `/*M! , max_statement_time = ${seconds} */`,
    );
  }

  /** All accounts share their locks, so after one timeout no user is tried alone. */
  async #change(
    removal: UserRemoval,
    users: readonly string[],
    statement: (accounts: string) => string,
  ): Promise<void> {
    let timeout: RotationError | undefined;
    await removal.run(users, async (batch) => {
      if (timeout !== undefined) throw timeout;
      await this.#client.run(statement(accountsOf(batch))).catch((error: unknown) => {
        if (error instanceof RotationError && error.failure === "transport") timeout = error;
        throw error;
      });
    });
  }

  /** What a user defines cannot be reassigned, and needs its account, even if that is locked. */
  async #withoutDefiners(
    removal: UserRemoval,
    users: readonly string[],
  ): Promise<readonly string[]> {
    // information_schema silently omits the objects on which the session has no privilege.
    const global = (await this.#select("SHOW GRANTS"))
      .filter((line) => line.includes(" ON *.* "))
      .join();
    if (
      !global.includes("ALL PRIVILEGES") &&
      !["SELECT", "TRIGGER", "EVENT"].every((each) => global.includes(each))
    ) {
      removal.fail(
        users,
        "Cannot see the objects that it defines without SELECT, TRIGGER and EVENT on *.*.",
      );
    }
    const definers = await definersAmong(this.#client, "hf_");
    return users.filter((user) => !definers.some(({ username }) => username === user));
  }

  #users(condition: string): Promise<readonly string[]> {
    return this.#select(`SELECT User FROM mysql.user WHERE Host = '%' AND ${condition}`);
  }

  #among(names: readonly string[]): string {
    return `IN (${names.map(this.#client.text).join(", ")})`;
  }

  async #select(query: string): Promise<readonly string[]> {
    return (await this.#client.run(query)).map(String);
  }
}
