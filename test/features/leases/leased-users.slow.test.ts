// The users of leases on real servers, through the driver process.
import assert from "node:assert/strict";
import { after, afterEach, before, beforeEach, describe, it } from "mocha";
import { Client, escapeIdentifier } from "pg";
import { openMysql } from "../../../src/features/rotation/engines/mysql-client.ts";
import { openPostgres } from "../../../src/features/rotation/engines/postgres-client.ts";
import type { Login } from "../../../src/features/rotation/functions/login.ts";
import type { LeasedUser, LeasedUsers } from "../../../src/features/leases/engines/leased-users.ts";
import { mariadbServer, mysqlServer, type MariadbServer } from "../../support/mariadb-server.ts";
import { pgbouncerServer } from "../../support/pgbouncer-server.ts";
import { postgresServer, type PostgresServer } from "../../support/postgres-server.ts";
import { eventually } from "../../support/waiting.ts";
import { leaseEngine } from "../../../src/features/leases/engines/leasing-engines.ts";

type Sql = (...statements: readonly string[]) => Promise<readonly string[]>;

const quotes = "'\"`\\;";
const role = `app${quotes}`;
const manager = { username: "manager", password: "managing" };

const unknownUser = { failure: "refused" };
const lockedUser = { obstacle: "blocked", message: /not permitted to log in|account is locked/i };
const endedSession = {
  failure: "transport",
  message: /terminat|not queryable|closed|killed|ECONNRESET|EPIPE|ended/,
};

let server: PostgresServer | MariadbServer;
let opened: AsyncDisposable[] = [];
let signal: AbortSignal;
let admin: Sql;
let leased: LeasedUsers;
let tests = 0;
let prefix: string;
let one: LeasedUser;
let two: LeasedUser;

const isPostgres = (): boolean => server.place.engine === "postgres";
const dropBoth = (users = leased) => users.drop(role, [one.username, two.username]);

function loginOf(login: Partial<Login>): Login {
  const { host, port, sslrootcert: authority } = server.place;
  return {
    host,
    port,
    authority,
    tls: "verified",
    dbname: undefined,
    ...server.superuser,
    ...login,
  };
}

/** A connection for the rest of the test. `$role` and `$one` stand for their quoted names. */
async function connect(login: Partial<Login> = {}): Promise<Sql> {
  const client = isPostgres()
    ? await openPostgres({ ...loginOf(login), dbname: login.dbname ?? "postgres" }, signal)
    : await openMysql(loginOf(login), signal);
  opened.push(client);
  const name = isPostgres() ? escapeIdentifier : client.text;
  return async (...statements) => {
    let rows: readonly unknown[] = [];
    for (const each of statements) {
      rows = await client.run(
        each.replace(/\$role|\$one/g, (word) => name(word === "$role" ? role : one.username)),
      );
    }
    return rows.map(String);
  };
}

async function leasedAs(login: Partial<Login>): Promise<LeasedUsers> {
  const engine = leaseEngine(server.place.engine);
  const session = await engine.open(loginOf(login), signal);
  opened.push(session);
  return session.leased;
}

function onEveryServer(administrator: Partial<Login>, setup: readonly string[]): void {
  let isSetUp = false;
  after(() => server[Symbol.asyncDispose]());
  beforeEach(async () => {
    signal = new AbortController().signal;
    prefix = `hf_${(tests += 1)}${quotes}`;
    const expiresAt = Date.now() + 3_600_000;
    one = { username: `${prefix}one`, password: `unlogged1${quotes}`, expiresAt };
    two = { username: `${prefix}two`, password: `unlogged2${quotes}`, expiresAt };
    admin = await connect();
    if (!isSetUp) await admin("CREATE ROLE $role", "CREATE DATABASE shop", ...setup);
    isSetUp = true;
    leased = await leasedAs(administrator);
    await leased.create(role, [one, two]);
  });
  afterEach(async () => {
    await Promise.allSettled(opened.map((each) => each[Symbol.asyncDispose]()));
    opened = [];
  });

  it("ends one user's sessions, and leaves its table to the next", async () => {
    const [first, second] = [await connect(one), await connect(two)];
    await first("CREATE TABLE shop.orders AS SELECT 7 AS id");
    assert.deepEqual(await second("SELECT id FROM shop.orders"), ["7"]);
    assert.deepEqual(await leased.drop(role, [one.username, "missing"]), {});
    await assert.rejects(first("SELECT 1"), endedSession);
    await assert.rejects(connect(one), unknownUser);
    assert.deepEqual(await second("SELECT id FROM shop.orders"), ["7"]);
    assert.deepEqual(await leased.list(prefix), [two.username]);
    assert.deepEqual(await leased.list(prefix.replace("f", "_")), []);
    assert.deepEqual(await leased.drop(role, [one.username]), {});
  });

  it("completes existing users in a batch of 50, and logs no password", async () => {
    const more = Array.from({ length: 49 }, (_, index) => ({
      ...two,
      username: `${prefix}${index}`,
    }));
    const changed = { ...one, password: "unlogged3" };
    await leased.create(role, [changed, ...more]);
    await connect(changed);
    assert(!server.said().includes("unlogged"));
    const all = await leased.list(prefix);
    assert.equal(all.length, 51);
    assert.deepEqual(await leased.drop(role, all), {});
    assert.deepEqual(await leased.list(prefix), []);
  });

  it("reads the server's clock", async () => {
    const [earlier, now, later] = [Date.now(), await leased.now(), Date.now()];
    assert(earlier <= now && now <= later);
  });

  it("rejects a role that is missing, logs in, or creates roles even indirectly", async () => {
    await leased.checkRole(role);
    await assert.rejects(leased.checkRole("missing"), /does not exist/);
    await assert.rejects(leased.checkRole(one.username), /can log in/);
    await admin("CREATE ROLE a", "CREATE ROLE b", "CREATE ROLE c", "GRANT a TO b", "GRANT b TO c");
    const changes = isPostgres()
      ? [["ALTER ROLE a CREATEROLE"], ["ALTER ROLE a NOCREATEROLE SUPERUSER"]]
      : [
          ["GRANT CREATE USER ON *.* TO a"],
          ["REVOKE CREATE USER ON *.* FROM a", "GRANT SELECT, UPDATE ON mysql.* TO a"],
        ];
    for (const change of changes) {
      await admin(...change);
      for (const name of ["a", "c"]) await assert.rejects(leased.checkRole(name), /create roles/);
    }
  });
}

for (const [release, attribute] of [
  ["Debian's", "SUPERUSER"],
  ["Debian's", "CREATEROLE"],
  ["the newest", "CREATEROLE"],
] as const) {
  describe(`leased users of ${release} PostgreSQL, managed with ${attribute}`, () => {
    let direct: PostgresServer;
    before(async function () {
      server = direct = await postgresServer(this, release);
    });
    onEveryServer(manager, [
      `CREATE USER manager ${attribute} PASSWORD 'managing'`,
      "ALTER USER manager SET default_transaction_read_only = on",
      "CREATE SCHEMA shop AUTHORIZATION $role",
      "GRANT CREATE ON DATABASE shop TO $role",
      ...(release === "the newest"
        ? ["GRANT $role TO manager WITH ADMIN TRUE, INHERIT FALSE, SET FALSE"]
        : []),
    ]);

    it("leaves the expiry to the server", async () => {
      const expired = { ...one, username: `${prefix}old`, expiresAt: Date.now() - 1 };
      await leased.create(role, [expired]);
      await assert.rejects(connect(expired), { failure: "refused" });
    });

    it("gives the role what a user owns in another database", async () => {
      const owner = await connect({ ...one, dbname: "shop" });
      await owner(
        "SET ROLE NONE",
        "CREATE SCHEMA own",
        "CREATE TABLE own.kept AS SELECT 7 AS id",
        "ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO PUBLIC",
      );
      assert.deepEqual(await leased.drop(role, [one.username]), {});
      const next = await connect({ ...two, dbname: "shop" });
      assert.deepEqual(await next("SELECT id FROM own.kept"), ["7"]);
    });

    it("bars a user whose table is locked, and drops the others", async () => {
      const owner = await connect(one);
      await owner("SET ROLE NONE", "CREATE TABLE shop.busy ()");
      await admin("BEGIN", "LOCK shop.busy");
      assert.match((await dropBoth())[one.username] ?? "", /lock timeout.*REASSIGN OWNED/);
      assert.deepEqual(await leased.list(prefix), [one.username]);
      await assert.rejects(owner("SELECT 1"), endedSession);
      await leased.create(role, [one]);
      await assert.rejects(connect(one), lockedUser);
      await admin("COMMIT");
      assert.deepEqual(await dropBoth(), {});
    });

    it("drops a user whose open transaction locks its role", async () => {
      await (
        await connect(one)
      )("SET ROLE NONE", "BEGIN", "ALTER ROLE $one PASSWORD 'other'");
      assert.deepEqual(await dropBoth(), {});
    });

    it("rolls back a prepared transaction that locks a user's role", async () => {
      const holder = await connect(one);
      await holder("SET ROLE NONE", "BEGIN", "ALTER ROLE $one PASSWORD 'other'");
      await holder("SET ROLE $role", "PREPARE TRANSACTION 'held'");
      assert.deepEqual(await dropBoth(), {});
      assert.deepEqual(await admin("SELECT gid FROM pg_prepared_xacts"), []);
    });

    it("reports no success while a login is under way", async () => {
      const { host, port } = server.place;
      const slow = new Client({
        host,
        port,
        user: one.username,
        password: one.password,
        database: "postgres",
        options: "-c post_auth_delay=60",
      });
      slow.on("error", () => undefined);
      const login = slow.connect().catch(() => undefined);
      const starting = "FROM pg_locks WHERE classid = 'pg_database'::regclass";
      await eventually(async () => (await admin(`SELECT pid ${starting}`)).length > 0);
      assert.match((await dropBoth())[one.username] ?? "", /still starting/);
      await admin(`SELECT pg_terminate_backend(pid) ${starting}`);
      await login;
      assert.deepEqual(await dropBoth(), {});
    });

    it("works behind PgBouncer", async function () {
      await using pooler = await pgbouncerServer(this, direct, { mode: "statement" });
      const place = { port: pooler.place.port, tls: "off" } as const;
      const pooled = await leasedAs({ ...manager, ...place });
      const user = { ...one, username: "hf_pooled" };
      await pooled.create(role, [user]);
      const session = await connect({ ...user, ...place });
      assert.deepEqual(await session("SELECT current_user"), [role]);
      // The pooler has no route to this database.
      await (
        await connect({ ...one, dbname: "shop" })
      )("SET ROLE NONE", "CREATE SCHEMA far");
      const left = await pooled.drop(role, [user.username, one.username]);
      assert.deepEqual(Object.keys(left), [one.username]);
      await assert.rejects(connect({ ...user, ...place }), unknownUser);
      assert.deepEqual(
        await admin("SELECT pid FROM pg_stat_activity WHERE usename IS NULL AND usesysid > 0"),
        [],
      );
      // The pooler would close a connection that a failure left in a transaction.
      await (
        await connect(two)
      )("SET ROLE NONE", "CREATE TABLE shop.pooled ()");
      await admin("BEGIN", "LOCK shop.pooled");
      await pooled.create(role, [user]);
      assert.deepEqual(Object.keys(await pooled.drop(role, [two.username, user.username])), [
        two.username,
      ]);
    });
  });
}

for (const [title, start] of [
  ["MariaDB", mariadbServer],
  ["MySQL", mysqlServer],
] as const) {
  describe(`leased users of ${title}`, () => {
    before(async function () {
      server = await start(this);
    });
    // The privileges that the manual lists.
    onEveryServer({ ...manager, username: "lessor" }, [
      "GRANT ALL ON shop.* TO $role",
      "CREATE USER lessor IDENTIFIED BY 'managing'",
      "GRANT CREATE USER, PROCESS, SELECT, TRIGGER, EVENT ON *.* TO lessor",
      "GRANT $role TO lessor WITH ADMIN OPTION",
      ...(title === "MySQL"
        ? ["GRANT CONNECTION_ADMIN ON *.* TO lessor"]
        : ["GRANT CONNECTION ADMIN ON *.* TO lessor", "GRANT UPDATE ON mysql.* TO lessor"]),
    ]);

    it("reports sessions that it cannot see or end", async () => {
      await admin(
        "CREATE USER manager IDENTIFIED BY 'managing'",
        "GRANT CREATE USER, SELECT, TRIGGER, EVENT ON *.* TO manager",
      );
      await connect(one);
      assert.match((await dropBoth(await leasedAs(manager)))[one.username] ?? "", /PROCESS/);
      await assert.rejects(connect(one), lockedUser);
      await admin("GRANT PROCESS ON *.* TO manager");
      assert.match((await dropBoth(await leasedAs(manager)))[one.username] ?? "", /not owner/);
      assert.deepEqual(await leased.list(prefix), [one.username]);
    });

    it("keeps a user whose objects it cannot see", async () => {
      await admin(
        "CREATE USER blind IDENTIFIED BY 'managing'",
        "GRANT CREATE USER, PROCESS ON *.* TO blind",
        "GRANT SELECT ON mysql.* TO blind",
      );
      const blind = await leasedAs({ ...manager, username: "blind" });
      assert.match((await dropBoth(blind))[one.username] ?? "", /Cannot see the objects/);
    });

    it("ends sessions on a read-only server", async () => {
      const session = await connect(one);
      await admin("SET GLOBAL read_only = 1");
      await assert.rejects(
        dropBoth().finally(() => admin("SET GLOBAL read_only = 0")),
        { failure: "transport", message: /--read-only option/ },
      );
      await assert.rejects(session("SELECT 1"), endedSession);
    });

    it("ends the session of a user that is already dropped", async () => {
      const session = await connect(one);
      await admin("DROP USER $one");
      assert.deepEqual(await dropBoth(), {});
      await assert.rejects(session("SELECT 1"), endedSession);
    });

    it("keeps the definer of a view locked, so that the view works", async () => {
      const definer = { ...one, username: "hf_definer" };
      await leased.create(role, [definer]);
      await (
        await connect(definer)
      )("CREATE VIEW shop.seven AS SELECT 7 AS id");
      assert.deepEqual(await leased.drop(role, [definer.username]), {});
      const [kept] = (await leased.survey(role, "hf_")).definers;
      assert.deepEqual([kept?.username, kept?.isLocked], [definer.username, true]);
      await assert.rejects(connect(definer), lockedUser);
      assert.deepEqual(await (await connect(two))("SELECT id FROM shop.seven"), ["7"]);
      await admin("DROP VIEW shop.seven");
      assert.deepEqual(await leased.drop(role, [definer.username]), {});
      assert.deepEqual(await leased.list(definer.username), []);
    });

    it("ends sessions, and stops waiting, while a backup locks the accounts", async () => {
      const session = await connect(one);
      await admin("FLUSH TABLES WITH READ LOCK");
      assert.match((await dropBoth())[two.username] ?? "", /Lock wait timeout|max_statement_time/);
      await assert.rejects(session("SELECT 1"), endedSession);
    });
  });
}
