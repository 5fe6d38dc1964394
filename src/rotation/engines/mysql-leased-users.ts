// Creates and drops the users of leases in MySQL and MariaDB. Each has one account, for any host.
import { quoted } from "../functions/login.ts";
import { misconfigured, RotationError } from "../functions/rotation-function.ts";
import { displayText } from "../functions/target-failure.ts";
import type { LeasedUser, LeasedUsers } from "../strategies/leased-users.ts";
import { quotedAccount } from "./mysql-accounts.ts";
import type { MysqlClient } from "./mysql-client.ts";
import { defaultIdentification } from "./mysql-passwords.ts";
import { maxWaitMs, problemOf, UserRemoval } from "./user-removal.ts";

/** Lines of `SHOW GRANTS` that allow managing accounts, directly or through the grant tables. */
const managesAccounts =
  /^GRANT (?:.*[ ,])?(?:ALL PRIVILEGES|CREATE USER|CREATE ROLE|ROLE_ADMIN|SUPER|INSERT|UPDATE)\b.* ON (?:\*|`mysql`)\./;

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

  async checkRole(role: string): Promise<void> {
    const { text, isMariadb } = this.#client;
    // A role of MySQL is a locked account.
    const [isRole] = await this.#select(
      isMariadb
        ? `SELECT is_role FROM mysql.user WHERE User = ${text(role)} ORDER BY 1 DESC`
        : `SELECT account_locked FROM mysql.user WHERE User = ${text(role)} AND Host = '%'`,
    );
    if (isRole === undefined) throw misconfigured(`The role ${quoted(role)} does not exist.`);
    if (isRole !== "Y") {
      throw misconfigured(`${quoted(role)} can log in. Use a role made with CREATE ROLE.`);
    }
    // MariaDB includes the privileges of granted roles by itself.
    const granted = isMariadb
      ? []
      : await this.#select(
          "SELECT CONCAT(QUOTE(FROM_USER), '@', QUOTE(FROM_HOST)) FROM mysql.role_edges " +
            `WHERE TO_USER = ${text(role)} AND TO_HOST = '%'`,
        );
    const using = granted.length === 0 ? "" : ` USING ${granted.join(", ")}`;
    const grants = await this.#select(`SHOW GRANTS FOR ${text(role)}${using}`);
    const grant = grants.find((line) => managesAccounts.test(line));
    if (grant === undefined) return;
    throw misconfigured(
      `The role ${quoted(role)} can create roles or users (${displayText(grant, [])}). Use a role ` +
        "with fewer privileges.",
    );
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
  }

  async drop(_role: string, usernames: readonly string[]): Promise<Record<string, string>> {
    if (usernames.length === 0) return {};
    await this.#prepare().catch(async (error: unknown) => {
      // A read-only server can still end sessions.
      await this.#endSessions(new UserRemoval(), usernames);
      throw error;
    });
    const removal = new UserRemoval();
    const users = await this.#users(`User ${this.#among(usernames)}`);
    const lock = (accounts: string): string => `ALTER USER IF EXISTS ${accounts} ACCOUNT LOCK`;
    await this.#change(removal, users, lock);
    // Ends the sessions of users that could not be locked too: they may hold the lock in the way.
    if (removal.problems.size > 0) await this.#endSessions(new UserRemoval(), usernames);
    await this.#endSessions(removal, usernames);
    await this.#keepDefiners(removal, users);
    await this.#change(removal, users, (accounts) => `DROP USER IF EXISTS ${accounts}`);
    // A login may have been in progress. A session keeps its user's name after DROP USER.
    await this.#endSessions(removal, usernames);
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

  async #endSessions(removal: UserRemoval, users: readonly string[]): Promise<void> {
    const { run } = this.#client;
    // Without PROCESS, the list silently omits other users' sessions. This statement fails instead.
    const unseen = await problemOf(run("SHOW ENGINE INNODB STATUS"));
    if (unseen !== undefined) removal.fail(users, `Cannot see the user's sessions: ${unseen}`);
    const sessions = (column: string, batch: readonly string[]): Promise<readonly string[]> =>
      this.#select(
        `SELECT DISTINCT ${column} FROM information_schema.PROCESSLIST ` +
          `WHERE CAST(USER AS BINARY) ${this.#among(batch)}`,
      );
    await removal.endSessions(
      () => sessions("USER", users),
      async (batch) => {
        for (const id of await sessions("ID", batch)) {
          await run(`KILL CONNECTION ${Number(id)}`).catch(async (error: unknown) => {
            if ((await sessions("ID", batch)).includes(id)) throw error;
          });
        }
      },
    );
  }

  /** These objects cannot be reassigned. They need their definer, even if it is locked. */
  async #keepDefiners(removal: UserRemoval, users: readonly string[]): Promise<void> {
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
    const definers = await this.#select(
      "/*M! SET STATEMENT max_statement_time = 0 FOR */ " +
        ["VIEWS", "ROUTINES", "TRIGGERS", "EVENTS"]
          .map((table) => `SELECT CAST(DEFINER AS BINARY) FROM information_schema.${table}`)
          .join(" UNION "),
    );
    removal.fail(
      users.filter((username) => definers.includes(`${username}@%`)),
      "The user is locked, but is the DEFINER of a view, routine, trigger or event, which would " +
        "stop working without it. Find it in information_schema, and recreate it with another DEFINER.",
    );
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
