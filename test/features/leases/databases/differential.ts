// An application lives once as a fixed user, and once as a new leased login for each deployment.
// It must see the same, or Holdfast must have said that it will not.
import assert from "node:assert/strict";
import { it, type Context } from "mocha";
import { leasingNode, storeSuperuser } from "../leasing-node.ts";
import { mysql, postgres, type Server, type User } from "./servers.ts";

interface Life {
  /** Gives the role or user `NAME` a database of that name. */
  readonly setUp: readonly string[];
  readonly asFixedUser: string;
  /** For the superuser `lessor`: the privileges that the manual lists. */
  readonly lessor: readonly string[];
  readonly deployments: readonly (readonly string[])[];
}

const settings = `SELECT current_user = current_database(), current_setting('search_path'),
  current_setting('statement_timeout'), current_setting('timezone'), current_setting('work_mem')`;

const onPostgres: Life = {
  asFixedUser: "CREATE USER fixed PASSWORD 'fixed'",
  setUp: [
    "CREATE DATABASE NAME OWNER NAME",
    "REVOKE CONNECT ON DATABASE NAME FROM PUBLIC",
    `ALTER ROLE NAME SET search_path = "Sales, EU", public`,
    "ALTER ROLE NAME SET statement_timeout = '1h'",
    "ALTER ROLE NAME IN DATABASE NAME SET timezone = 'Asia/Tokyo'",
  ],
  lessor: [
    "CREATE USER lessor CREATEROLE PASSWORD 'lessor'",
    "GRANT leased TO lessor WITH ADMIN OPTION",
  ],
  deployments: [
    [
      settings,
      `CREATE SCHEMA "Sales, EU"`,
      "CREATE TYPE state AS ENUM ('new', 'paid')",
      "CREATE SEQUENCE numbers START 100",
      "CREATE TABLE orders (id serial PRIMARY KEY, number int DEFAULT nextval('numbers'), total int, state state)",
      "CREATE FUNCTION doubled() RETURNS trigger SECURITY DEFINER LANGUAGE plpgsql AS 'BEGIN NEW.total = NEW.total * 2; RETURN NEW; END'",
      "CREATE TRIGGER doubling BEFORE INSERT ON orders FOR EACH ROW EXECUTE FUNCTION doubled()",
      "CREATE VIEW large AS SELECT id FROM orders WHERE total > 10",
      "CREATE MATERIALIZED VIEW sums AS SELECT sum(total) FROM orders",
      "ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO pg_monitor",
      "INSERT INTO orders (total) VALUES (7) RETURNING *",
      "ALTER ROLE CURRENT_USER SET work_mem = '9MB'",
    ],
    [
      settings,
      "INSERT INTO orders (total) VALUES (9) RETURNING *",
      "ALTER TABLE orders ADD note text",
      "ALTER TYPE state ADD VALUE 'sent'",
      "ALTER SEQUENCE numbers INCREMENT 5",
      "CREATE INDEX ON orders (total)",
      "CREATE OR REPLACE VIEW large AS SELECT id, total FROM orders WHERE total > 15",
      "CREATE OR REPLACE FUNCTION doubled() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.total = NEW.total * 3; RETURN NEW; END'",
      "REFRESH MATERIALIZED VIEW sums",
      "CREATE TABLE later ()",
      "SELECT has_table_privilege('pg_monitor', 'later', 'SELECT')",
    ],
    [
      "INSERT INTO orders (total) VALUES (9) RETURNING *",
      "SELECT * FROM large, sums ORDER BY id",
      "SELECT DISTINCT pg_get_userbyid(relowner) = current_user FROM pg_class WHERE oid > 16383",
      "DROP TRIGGER doubling ON orders",
      "DROP TABLE orders CASCADE",
      "CREATE ROLE other",
    ],
  ],
};

const alterView = "ALTER VIEW large AS SELECT id FROM orders";

function onMysql(title: "MySQL" | "MariaDB"): Life {
  return {
    asFixedUser: "CREATE USER fixed IDENTIFIED BY 'fixed'",
    setUp: ["CREATE DATABASE NAME", "GRANT ALL ON NAME.* TO NAME"],
    lessor: [
      "CREATE USER lessor IDENTIFIED BY 'lessor'",
      "GRANT CREATE USER, PROCESS, SELECT, TRIGGER, EVENT ON *.* TO lessor",
      "GRANT leased TO lessor WITH ADMIN OPTION",
      ...(title === "MySQL"
        ? ["GRANT CONNECTION_ADMIN ON *.* TO lessor"]
        : [
            "GRANT CONNECTION ADMIN ON *.* TO lessor",
            "GRANT UPDATE ON mysql.* TO lessor",
            "GRANT ALL ON leased.* TO lessor WITH GRANT OPTION",
          ]),
    ],
    deployments: [
      [
        "SELECT @@sql_mode, @@time_zone, @@autocommit",
        "CREATE TABLE orders (id int AUTO_INCREMENT PRIMARY KEY, total int)",
        "CREATE TABLE journal (total int)",
        title === "MariaDB" ? "CREATE SEQUENCE numbers START WITH 100" : "DO 0",
        "CREATE FUNCTION counted() RETURNS int READS SQL DATA RETURN (SELECT COUNT(*) FROM orders)",
        "CREATE PROCEDURE place(amount int) INSERT INTO orders (total) VALUES (amount)",
        "CREATE TRIGGER noting AFTER INSERT ON orders FOR EACH ROW INSERT INTO journal VALUES (NEW.total)",
        "CREATE VIEW large AS SELECT id FROM orders WHERE total > 10",
        "CALL place(14)",
        "SELECT counted(), id FROM large",
      ],
      [
        "CALL place(18)",
        "SELECT counted(), id, total FROM large, journal ORDER BY 2, 3",
        title === "MariaDB" ? "SELECT NEXTVAL(numbers)" : "DO 0",
        "ALTER TABLE orders ADD note text",
        alterView,
        "CREATE OR REPLACE VIEW large AS SELECT id, total FROM orders WHERE total > 15",
        "DROP TRIGGER noting",
        "CREATE TRIGGER noting AFTER INSERT ON orders FOR EACH ROW INSERT INTO journal VALUES (-NEW.total)",
      ],
      [
        "CALL place(20)",
        "SELECT large.total, journal.total FROM large, journal ORDER BY 1, 2",
        "DROP PROCEDURE place",
        "DROP FUNCTION counted",
        "CREATE USER other",
      ],
    ],
  };
}

/** What each statement returns, on whichever connection of a pool. An error is only "rejected". */
async function deploy(server: Server, user: User, statements: readonly string[]) {
  await using pool = server.pool(user);
  await Promise.all([1, 2, 3].map(() => pool.sql("SELECT 1")));
  const seen: [string, string[] | "rejected"][] = [];
  for (const each of statements) seen.push([each, await pool.sql(each).catch(() => "rejected")]);
  return seen;
}

type Candidate = readonly [title: string, life: Life, start: (test: Context) => Promise<Server>];

export const servers: readonly Candidate[] = [
  ["PostgreSQL 15", onPostgres, (test) => postgres(test, "Debian's")],
  ["the newest PostgreSQL", onPostgres, (test) => postgres(test, "the newest")],
  ["PgBouncer's sessions", onPostgres, (test) => postgres(test, "Debian's", "session")],
  ["PgBouncer's transactions", onPostgres, (test) => postgres(test, "the newest", "transaction")],
  ["MySQL", onMysql("MySQL"), (test) => mysql(test, "MySQL")],
  ["MariaDB", onMysql("MariaDB"), (test) => mysql(test, "MariaDB")],
];

export function differentialTests(chosen: readonly Candidate[]): void {
  for (const [title, life, start] of chosen) {
    it(`sees what a fixed user sees on ${title}`, async function () {
      await using server = await start(this);
      await using node = await leasingNode();
      const setUp = (name: string) => life.setUp.map((each) => each.replaceAll("NAME", name));
      await server.admin(life.asFixedUser, "CREATE ROLE leased", ...setUp("fixed"));
      await server.admin(...setUp("leased"), ...life.lessor);
      const lessor = { username: "lessor", password: "lessor" };
      await storeSuperuser(node.client, "root", { ...server.place, ...lessor });
      const said = await node.says(
        0,
        "lease create app/db --superuser root --role leased --database leased",
      );
      const hasDefiners = life !== onPostgres;
      assert.equal(said.includes("not ALTER a view"), hasDefiners);
      assert.equal(said.split("Warning").length - 1, Number(hasDefiners), said);

      const rejected = [];
      for (const statements of life.deployments) {
        const fixed = { username: "fixed", password: "fixed", dbname: "fixed" };
        // A pooler keeps the fixed user's sessions, with the settings from before a migration.
        if (title.startsWith("PgBouncer")) {
          await server.admin(
            "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE usename = 'fixed'",
          );
        }
        const expected = await deploy(server, fixed, statements);
        const seen = await deploy(server, await node.login(), statements);
        const agreed = ([statement]: (typeof seen)[number]) => statement !== alterView;
        assert.deepEqual(seen.filter(agreed), expected.filter(agreed));
        rejected.push(...expected.filter(([, rows]) => rows === "rejected"));
        await node.says(0, "lease revoke --secret app/db");
      }
      assert.deepEqual(rejected, [[life.deployments.at(-1)?.at(-1), "rejected"]]);

      await node.says(0, "lease update app/db");
      const doctor = await node.says(0, "doctor -o json");
      const named = /DEFINER of the view ..leased.large.., the trigger ..leased.noting.*Drop each/;
      assert.equal(named.test(doctor), hasDefiners, doctor);
      if (hasDefiners) await server.admin("DROP DATABASE leased", "CREATE DATABASE leased");
      await node.says(0, "lease update app/db");
      assert.doesNotMatch(await node.says(0, "doctor -o json"), /app\/db/);
      const users = hasDefiners ? "SELECT User FROM mysql.user" : "SELECT rolname FROM pg_roles";
      assert.doesNotMatch((await server.admin(users)).join(), /hf_/);
    });
  }
}
