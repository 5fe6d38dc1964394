// Everything that a holder's role allows it to try, to outlive or to block its revocation.
import assert from "node:assert/strict";
import { after, afterEach, before, beforeEach, describe, it } from "mocha";
import { eventually, until } from "../../../support/waiting.ts";
import { leasingNode, storeSuperuser, type LeasingNode } from "../leasing-node.ts";
import { mysql, postgres, type Connection, type Server, type User } from "./servers.ts";

let server: Server;
let node: LeasingNode;
let tests = 0;
/** Of the test's role, database and secret. */
let name: string;
let opened: AsyncDisposable[] = [];

const lessor = { username: "lessor", password: "lessor" };
const create = () => `lease create ${name} --superuser ${name}/root --role ${name}`;
const filled = (statements: readonly string[], user?: User): string[] =>
  statements.map((each) => each.replaceAll("NAME", name).replaceAll("SELF", user?.username ?? ""));

async function connect(user: User): Promise<Connection> {
  const connection = await server.connect(user);
  opened.push(connection);
  return connection;
}

function withServer(start: (test: Mocha.Context) => Promise<Server>, setUp: readonly string[]) {
  before(async function () {
    [server, node] = [await start(this), await leasingNode()];
  });
  after(async () => {
    await node[Symbol.asyncDispose]();
    await server[Symbol.asyncDispose]();
  });
  beforeEach(async () => {
    name = `shop${(tests += 1)}`;
    await server.admin(...filled(setUp));
    await storeSuperuser(node.client, `${name}/root`, { ...server.place, ...lessor, dbname: name });
  });
  afterEach(async () => {
    for (const each of opened) void each[Symbol.asyncDispose]();
    opened = [];
  });
}

function rejectsRoles(roles: Readonly<Record<string, readonly string[]>>): void {
  for (const [what, statements] of Object.entries(roles)) {
    it(`gets no role that ${what}`, async () => {
      await server.admin(...filled(statements));

      assert.match(
        await node.says(1, create()),
        RegExp(`The role "${name}" can .*Use a role`, "s"),
      );
    });
  }
}

/** The holder makes the attempt, and keeps its session open. */
async function attempt(statements: readonly string[], dbname?: string) {
  await node.says(0, create());
  const login: User = await node.login(name);
  const session = await connect({ ...login, ...(dbname && { dbname }) });
  await session.sql(...filled(statements, login));
  return { login, session };
}

async function assertGone({ login, session }: Awaited<ReturnType<typeof attempt>>) {
  await assert.rejects(session.sql("SELECT 1"));
  for (const password of [login.password, "own"]) {
    await assert.rejects(server.as({ ...login, password, dbname: undefined }, "SELECT 1"));
  }
}

/** A new session of the superuser then begins with whatever the holder has set. */
async function revoke(exitCode = 0): Promise<string> {
  const isPostgres = server.place.engine === "postgres";
  if (isPostgres) {
    await server.admin(
      "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'lessor'",
    );
  } else {
    const ids = await server.admin(
      "SELECT ID FROM information_schema.PROCESSLIST WHERE USER = 'lessor'",
    );
    for (const id of ids) await server.admin(`KILL ${id}`).catch(() => undefined);
  }
  return await node.says(exitCode, `lease revoke --secret ${name}`);
}

async function rotationOf(login: User, strategy: string): Promise<string> {
  const value = { ...server.place, ...login, masterarn: `${name}/root` };
  await storeSuperuser(node.client, `${name}/${strategy}`, value);
  const functionName = `${server.place.engine}-${strategy}`;
  return await node.says(1, `rotation check ${name}/${strategy} --function ${functionName}`);
}

function cannotRotate(): void {
  it("cannot have a rotation clone or change its user", async () => {
    const { login } = await attempt([]);

    for (const strategy of ["single-user", "alternating-users"]) {
      assert.match(await rotationOf(login, strategy), /is a leased login/);
    }
  });
}

const ownPassword = ["SET ROLE NONE", "BEGIN", "ALTER ROLE SELF PASSWORD 'own'"];

for (const release of ["Debian's", "the newest"] as const) {
  describe(`a holder on ${release} PostgreSQL, whose role owns its database`, () => {
    withServer(
      async (test) => {
        const started = await postgres(test, release);
        await started.admin("CREATE USER lessor CREATEROLE PASSWORD 'lessor'");
        return started;
      },
      [
        "CREATE ROLE NAME",
        "CREATE DATABASE NAME OWNER NAME",
        `GRANT NAME TO lessor WITH ADMIN ${release === "Debian's" ? "OPTION" : "TRUE, INHERIT FALSE"}`,
      ],
    );

    rejectsRoles({
      "is a member of a user": ["CREATE USER NAME_app", "GRANT NAME_app TO NAME"],
      "can grant another": ["CREATE ROLE NAME_read", "GRANT NAME_read TO NAME WITH ADMIN OPTION"],
      ...(release === "the newest" && { "can lock any table": ["GRANT pg_maintain TO NAME"] }),
      "reads the server's files": ["GRANT pg_read_server_files TO NAME"],
      "ends the superuser's sessions": ["GRANT pg_signal_backend TO NAME"],
    });
    cannotRotate();

    for (const [what, statements] of Object.entries({
      "sets its own password": [...ownPassword, "COMMIT"],
      "leaves that uncommitted": ownPassword,
      "prepares that": [...ownPassword, "PREPARE TRANSACTION 'NAME'"],
      "prepares that as its role": [...ownPassword, "SET ROLE NAME", "PREPARE TRANSACTION 'NAME'"],
      "grants itself privileges": [
        "CREATE TABLE kept ()",
        "GRANT ALL ON kept TO SELF WITH GRANT OPTION",
        "GRANT ALL ON DATABASE NAME TO SELF",
        "CREATE POLICY own ON kept TO SELF USING (true)",
      ],
      "owns objects, and locks them": [
        "SET ROLE NONE",
        "CREATE TABLE kept ()",
        "SELECT lo_create(0)",
        "CREATE TEMP TABLE brief ()",
        "BEGIN",
        "LOCK kept",
      ],
      "makes sessions start as its role": [
        "ALTER DATABASE NAME SET role = NAME",
        "SET ROLE NONE",
        "CREATE TABLE kept ()",
      ],
      "makes sessions time out": [
        "ALTER DATABASE NAME SET idle_session_timeout = 1",
        "ALTER DATABASE NAME SET statement_timeout = 1",
      ],
      "makes sessions fail to start": ["ALTER DATABASE NAME SET local_preload_libraries = missing"],
      "limits the connections": ["ALTER DATABASE NAME CONNECTION LIMIT 0"],
      "takes CONNECT away": [
        "REVOKE CONNECT ON DATABASE NAME FROM PUBLIC",
        "SET ROLE NONE",
        "CREATE TABLE kept ()",
      ],
    })) {
      it(`is revoked although it ${what}`, async () => {
        const made = await attempt(statements);
        await revoke();
        await assertGone(made);
      });
    }

    for (const statement of [
      "ALTER DATABASE NAME ALLOW_CONNECTIONS false",
      "DROP DATABASE NAME WITH (FORCE)",
    ]) {
      it(`is revoked after ${statement}`, async () => {
        const made = await attempt([], "postgres");
        const others = `FROM pg_stat_activity WHERE datname = '${name}'`;
        // The node or autovacuum can connect again in between, and the holder may end neither.
        await until("the holder has the database to itself", async () => {
          await server.admin(`SELECT pg_terminate_backend(pid, 60000) ${others}`);
          try {
            await made.session.sql(...filled([statement]));
            return true;
          } catch (error) {
            assert.match(String(error), /terminat|being accessed/);
            return false;
          }
        });
        await revoke();
        await assertGone(made);
      });
    }

    it("is revoked although it locks its role again whenever it is disconnected", async () => {
      const made = await attempt([]);
      const loop = async (): Promise<void> => {
        for (;;) {
          const session = await server.connect(made.login).catch(() => undefined);
          if (session === undefined) return;
          const statements = [...ownPassword, "SELECT pg_sleep(600)"];
          await session.sql(...filled(statements, made.login)).catch(() => undefined);
        }
      };
      const loops = [loop(), loop(), loop()];
      const sleeping = "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'";
      await eventually(async () => (await server.admin(sleeping)).length > 0);

      await node.client.revokeLeases({ secretId: name });

      await Promise.all(loops);
      await until("it is dropped", async () => {
        return (await node.client.listLeases({ secretId: name })).leases.length === 0;
      });
      await assertGone(made);
    });

    it("keeps an application's prepared transaction, and is locked out all the same", async () => {
      const prepare = ["BEGIN", "INSERT INTO kept DEFAULT VALUES", "PREPARE TRANSACTION 'NAME'"];
      const made = await attempt(["SET ROLE NONE", "CREATE TABLE kept ()", ...prepare]);

      assert.match(await revoke(1), /COMMIT PREPARED/);

      await assertGone(made);
      const superuser = { username: "postgres", password: "root", dbname: name };
      await server.as(superuser, `COMMIT PREPARED '${name}'`);
      await revoke();
    });
  });
}

const mysqlSetUp = [
  "CREATE ROLE NAME",
  "CREATE DATABASE NAME",
  "GRANT ALL ON NAME.* TO NAME",
  "GRANT ALL ON NAME.* TO lessor WITH GRANT OPTION",
  "GRANT NAME TO lessor WITH ADMIN OPTION",
];
const killing = { MySQL: "CONNECTION_ADMIN", MariaDB: "CONNECTION ADMIN" };

async function mysqlWithLessor(...args: Parameters<typeof mysql>): Promise<Server> {
  const started = await mysql(...args);
  await started.admin(
    "CREATE USER lessor IDENTIFIED BY 'lessor'",
    `GRANT CREATE USER, PROCESS, SELECT, TRIGGER, EVENT, ${killing[args[1]]} ON *.* TO lessor`,
    "GRANT UPDATE ON mysql.* TO lessor",
  );
  return started;
}

const hiding = "SELECT ID FROM information_schema.PROCESSLIST WHERE INFO = 'DO SLEEP(600)'";

/** The process list then shows the session as the definer's. */
async function hideInRoutine() {
  await server.admin(`CREATE PROCEDURE ${name}.hide() DO SLEEP(600)`);
  const made = await attempt([]);
  made.session.sql("CALL hide()").catch(() => undefined);
  await eventually(async () => (await server.admin(hiding)).length > 0);
  return made;
}

for (const title of ["MySQL", "MariaDB"] as const) {
  describe(`a holder on ${title}`, () => {
    const kill = killing[title];
    withServer((test) => mysqlWithLessor(test, title), mysqlSetUp);

    rejectsRoles({
      "covers every database by a pattern": ["GRANT ALL ON `%`.* TO NAME"],
      "covers the grant tables by a pattern": ["GRANT INSERT ON `m_sq%`.* TO NAME"],
      "changes one column of them": ["GRANT UPDATE (User) ON mysql.db TO NAME"],
      "can lock them": ["GRANT RELOAD ON *.* TO NAME"],
      "writes the server's files": ["GRANT FILE ON *.* TO NAME"],
      "ends the superuser's sessions": [`GRANT ${kill} ON *.* TO NAME`],
      "passes on its privileges": ["GRANT SELECT ON NAME.* TO NAME WITH GRANT OPTION"],
      "can grant another": ["CREATE ROLE NAME_read", "GRANT NAME_read TO NAME WITH ADMIN OPTION"],
    });
    cannotRotate();

    it("gets no role while every user can create users", async () => {
      const everyone =
        title === "MySQL"
          ? ["SET GLOBAL mandatory_roles = 'NAME_all'", "SET GLOBAL mandatory_roles = ''"]
          : ["GRANT NAME_all TO PUBLIC", "REVOKE NAME_all FROM PUBLIC"];
      const [give = "", take = ""] = filled(everyone);
      await server.admin(
        `CREATE ROLE ${name}_all`,
        `GRANT CREATE USER ON *.* TO ${name}_all`,
        give,
      );

      assert.match(await node.says(1, create()).finally(() => server.admin(take)), /CREATE USER/);
    });

    it("may read everything, and write to databases by a pattern", async () => {
      await server.admin(
        ...filled(["GRANT SELECT ON *.* TO NAME", "GRANT INSERT ON `m\\_%`.* TO NAME"]),
      );

      await node.says(0, create());
    });

    for (const [what, statements] of Object.entries({
      "sets its own password": [
        `SET PASSWORD = ${title === "MySQL" ? "'own'" : "PASSWORD('own')"}`,
      ],
      "locks a table": ["CREATE TABLE kept (id int)", "LOCK TABLES kept WRITE"],
      "prepares a transaction": [
        "CREATE TABLE kept (id int)",
        "XA START 'NAME'",
        "INSERT INTO kept VALUES (1)",
        "XA END 'NAME'",
        "XA PREPARE 'NAME'",
      ],
      "drops the superuser's database": ["DROP DATABASE NAME"],
    })) {
      it(`is revoked although it ${what}`, async () => {
        const made = await attempt(statements);
        await revoke();
        await assertGone(made);
      });
    }

    it("is locked out although it defines an event, which the revocation names", async () => {
      const made = await attempt(["CREATE EVENT later ON SCHEDULE EVERY 1 DAY DO DO 1"]);

      const named = RegExp(`DEFINER of the event "${name}.later"`);
      assert.match(await revoke(), named);
      await until("it is listed", async () => named.test(await node.says(0, `lease list ${name}`)));

      await assertGone(made);
    });

    if (title === "MariaDB") {
      it("leaves an event of its role, which the revocation names", async () => {
        await attempt([
          "CREATE DEFINER = CURRENT_ROLE EVENT later ON SCHEDULE EVERY 1 DAY DO DO 1",
        ]);

        assert.match(await revoke(), RegExp(`The event "${name}.later" goes on running`));
      });
    }

    it("is not reported as gone while an administrator has moved it to another host", async () => {
      const { login } = await attempt([]);
      await server.admin(`RENAME USER ${login.username} TO ${login.username}@'127.%'`);

      assert.match(await revoke(1), /account for a host other than %/);

      await server.admin(...filled(["DROP USER SELF@'127.%'"], login));
      await revoke();
    });

    it("is not reported as gone while it may be running a routine of another user", async () => {
      const made = await hideInRoutine();

      const [, id] = /may be the user's.*KILL (\d+)/.exec(await revoke(1)) ?? [];

      await server.admin(`KILL ${id}`);
      await revoke();
      await assertGone(made);
    });
  });

  describe(`a holder on ${title} without autocommit`, () => {
    withServer((test) => mysqlWithLessor(test, title, "--autocommit=0"), mysqlSetUp);

    it("is gone after each revocation", async () => {
      await node.says(0, create());
      for (let round = 0; round < 4; round += 1) {
        const login: User = await node.login(name);
        const session = await connect(login);
        await node.says(0, `lease revoke --secret ${name}`);
        await assertGone({ login, session });
      }
    });
  });

  describe(`a holder on ${title} with the Performance Schema`, () => {
    withServer((test) => mysqlWithLessor(test, title, "--performance-schema=ON"), mysqlSetUp);

    it("is disconnected while it runs a routine of another user", async () => {
      const made = await hideInRoutine();

      await revoke();

      assert.deepEqual(await server.admin(hiding), []);
      await assertGone(made);
    });

    it("is not reported as gone while an event that it has dropped goes on", async () => {
      await server.admin(
        "SET GLOBAL event_scheduler = ON",
        `CREATE PROCEDURE ${name}.hide() DO SLEEP(600)`,
      );
      const made = await attempt([
        "CREATE EVENT brief ON SCHEDULE AT NOW() ON COMPLETION PRESERVE DO CALL hide()",
      ]);
      await eventually(async () => (await server.admin(hiding)).length > 0);
      await made.session.sql("DROP EVENT brief");

      const [, id] = /may be the user's.*KILL (\d+)/.exec(await revoke(1)) ?? [];

      await server.admin(`KILL ${id}`);
      await revoke();
    });

    it("does not take down another holder that runs its routine", async () => {
      const made = await attempt(["CREATE PROCEDURE hide() DO SLEEP(600)"]);
      const other = await node.holder("other");
      await node.says(0, "access grant user/other read *");
      (await connect(await other.login(name))).sql("CALL hide()").catch(() => undefined);
      await eventually(async () => (await server.admin(hiding)).length > 0);

      await node.says(0, `lease revoke ${made.login.username}`);

      assert.equal((await server.admin(hiding)).length, 1);
    });
  });
}
