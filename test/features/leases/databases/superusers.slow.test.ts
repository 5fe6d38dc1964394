// What the check proves of a superuser. The managed services are imitated with the privileges that
// their manuals give for their administrators.
import assert from "node:assert/strict";
import { after, before, describe, it, type Context } from "mocha";
import { leasingNode, storeSuperuser, type LeasingNode } from "../leasing-node.ts";
import { mysql, postgres, type Server, type User } from "./servers.ts";

let server: Server;
let node: LeasingNode;

const password = "Boss-pass-word-12!";
const userNamed = (username: string): User => ({ username, password });
const create = (name: string, more = "") =>
  `lease create ${name}/db --superuser ${name} --role ${name}_app${more}`;

function withServer(start: (test: Context) => Promise<Server>): void {
  before(async function () {
    [server, node] = [await start(this), await leasingNode()];
  });
  after(async () => {
    await node[Symbol.asyncDispose]();
    await server[Symbol.asyncDispose]();
  });
}

function store(name: string, more: object = {}): Promise<void> {
  return storeSuperuser(node.client, name, { ...server.place, ...userNamed(name), ...more });
}

/** A login owns a table and is connected when it is revoked. The next one reads the table. */
async function wholeLife(name: string, ...statements: readonly string[]): Promise<void> {
  await node.says(0, create(name, ` --database ${name}`));
  const first = await node.login(`${name}/db`);
  await using session = await server.connect(first);
  await session.sql(...statements, "CREATE TABLE orders AS SELECT 7 AS id");
  await node.says(0, `lease revoke --secret ${name}/db`);
  await assert.rejects(session.sql("SELECT 1"));
  await assert.rejects(server.as(first, "SELECT 1"));
  assert.deepEqual(await server.as(await node.login(`${name}/db`), "SELECT id FROM orders"), ["7"]);
}

function tellsOfLostRole(setUp: (name: string) => Promise<void>): void {
  it("is told of a login that has lost its role", async () => {
    await setUp("lost");
    await node.says(0, create("lost"));
    const { username } = await node.login("lost/db");
    const revoke = `REVOKE lost_app FROM ${username}`;
    await server.as(userNamed("lost"), revoke);

    await node.says(0, "lease update lost/db");

    assert.ok((await node.says(0, "lease list")).includes(`holdfast lease revoke ${username}`));
  });
}

const postgresServices = {
  rds: ["rds_superuser", "pg_monitor, pg_signal_backend, pg_read_all_data, pg_write_all_data"],
  cloudsql: ["cloudsqlsuperuser", "pg_monitor, pg_signal_backend"],
  azure: ["azure_pg_admin", "pg_monitor, pg_signal_backend"],
};

for (const release of ["Debian's", "the newest"] as const) {
  describe(`a superuser of ${release} PostgreSQL`, () => {
    withServer((test) => postgres(test, release));
    const manager = async (name: string, attributes = ""): Promise<void> => {
      await server.admin(
        `CREATE USER ${name} CREATEROLE ${attributes} PASSWORD '${password}'`,
        `CREATE ROLE ${name}_app ADMIN ${name}`,
        `CREATE DATABASE ${name} OWNER ${name}_app`,
        `REVOKE CONNECT ON DATABASE ${name} FROM PUBLIC`,
      );
      await store(name);
    };

    for (const [name, [group, roles]] of Object.entries(postgresServices)) {
      it(`may be the administrator of ${name}, whose role is no role for leases`, async () => {
        await server.admin(
          `CREATE ROLE ${group} IN ROLE ${roles}`,
          `CREATE USER ${name} CREATEROLE CREATEDB PASSWORD '${password}' IN ROLE ${group}`,
        );
        await server.as(userNamed(name), `CREATE ROLE ${name}_app`, `CREATE DATABASE ${name}`);
        const grant = `GRANT ALL ON SCHEMA public TO ${name}_app`;
        await server.as({ ...userNamed(name), dbname: name }, grant);
        await store(name);

        await wholeLife(name, "SET ROLE NONE");

        const line = `lease create other --superuser ${name} --role ${group}`;
        assert.match(await node.says(1, line), /can create roles/);
      });
    }

    it("needs INHERIT only before release 16, and is told so", async () => {
      await manager("plain", "NOINHERIT");
      if (release === "Debian's") {
        assert.match(await node.says(1, create("plain")), /ALTER ROLE "plain" INHERIT/);
        await server.admin("ALTER ROLE plain INHERIT");
      }

      await wholeLife("plain", "SET ROLE NONE");
    });

    it("is told of a setting that it may not give a login", async () => {
      await manager("logged");
      await server.admin("ALTER ROLE logged_app SET log_statement = 'ddl'");
      const lacking = /lack a setting.*log_statement.*SET on that parameter/;

      assert.match(await node.says(0, create("logged")), lacking);
      const login = await node.login("logged/db");
      await node.says(0, "lease update logged/db");
      assert.match(await node.says(0, "doctor -o json"), lacking);

      await server.admin("GRANT SET ON PARAMETER log_statement TO logged");
      await node.says(0, "lease update logged/db");
      assert.doesNotMatch(await node.says(0, "lease list logged/db"), lacking);
      const own = "SELECT rolconfig FROM pg_roles WHERE rolname = session_user";
      assert.match((await server.as(login, own)).join(), /log_statement=ddl/);
    });

    it("is told of a policy that tells a login from its role", async () => {
      await manager("policed");
      await server.as(
        { username: "postgres", password: "root", dbname: "policed" },
        "CREATE TABLE own (name text)",
        "CREATE POLICY mine ON own USING (name = session_user)",
      );

      assert.match(
        await node.says(0, create("policed", " --database policed")),
        /"own" tests session_user/,
      );
    });

    tellsOfLostRole(manager);

    it("is replaced only by one that can revoke the existing logins", async () => {
      await manager("one");
      await manager("two");
      await server.admin("GRANT one_app TO two WITH ADMIN OPTION");
      await node.says(0, create("one"));
      const login = await node.login("one/db");
      const update = "lease update one/db --superuser two";

      if (release === "the newest") {
        assert.match(await node.says(1, update), RegExp(`not revoke.*${login.username}`));
        await server.admin("GRANT one TO two");
      }
      await node.says(0, update);

      await node.says(0, "lease revoke --secret one/db");
      await assert.rejects(server.as(login, "SELECT 1"));
    });
  });
}

/** What Amazon RDS and Azure give their administrators. Neither may end another's session. */
const managed =
  "SELECT, INSERT, UPDATE, DELETE, CREATE, DROP, RELOAD, PROCESS, REFERENCES, INDEX, ALTER, " +
  "SHOW DATABASES, CREATE TEMPORARY TABLES, LOCK TABLES, EXECUTE, REPLICATION SLAVE, " +
  "REPLICATION CLIENT, CREATE VIEW, SHOW VIEW, CREATE ROUTINE, ALTER ROUTINE, CREATE USER, EVENT, TRIGGER";

for (const title of ["MySQL", "MariaDB"] as const) {
  describe(`a superuser of ${title}`, () => {
    withServer((test) => mysql(test, title));
    const isMysql = title === "MySQL";
    const kill = isMysql ? "CONNECTION_ADMIN" : "CONNECTION ADMIN";
    const manager = async (name: string, more = "", own = "SELECT, INSERT, CREATE") => {
      await server.admin(
        `CREATE USER ${name} IDENTIFIED BY '${password}'`,
        `GRANT ${managed}${isMysql ? ", ROLE_ADMIN" : ""}${more} ON *.* TO ${name} WITH GRANT OPTION`,
      );
      const role = [`CREATE ROLE ${name}_app`, `GRANT ${own} ON ${name}.* TO ${name}_app`];
      await server.as(userNamed(name), `CREATE DATABASE ${name}`, ...role);
      await store(name);
    };

    for (const [name, procedure] of Object.entries({ rds: "rds_kill", azure: "az_kill" })) {
      it(`may be the administrator of ${name}, which needs ${procedure}`, async () => {
        await manager(name);
        assert.match(await node.says(1, create(name)), /cannot be dropped.*not owner/s);
        await server.admin(`CREATE PROCEDURE mysql.${procedure}(id bigint) KILL CONNECTION id`);

        await wholeLife(name).finally(() => server.admin(`DROP PROCEDURE mysql.${procedure}`));
      });
    }

    it("is told when the password policy needs longer passwords, which then always pass", async () => {
      await manager("strict", `, ${kill}`);
      const [install, variable, uninstall] = isMysql
        ? [
            "INSTALL COMPONENT 'file://component_validate_password'",
            "validate_password.special_char_count",
            "UNINSTALL COMPONENT 'file://component_validate_password'",
          ]
        : [
            "INSTALL SONAME 'simple_password_check'",
            "simple_password_check_other_characters",
            "UNINSTALL SONAME 'simple_password_check'",
          ];
      await server.admin(install, `SET GLOBAL ${variable} = 9`);
      assert.match(await node.says(1, create("strict")), /set passwordLength/);

      const fields = { ...server.place, ...userNamed("strict"), passwordLength: 36 };
      const secretString = JSON.stringify(fields);
      await node.client.putSecretValue({ secretId: "strict", secretString });
      await wholeLife("strict");

      await node.says(0, "lease revoke --secret strict/db");
      await server.admin(`SET GLOBAL ${variable} = 10`);
      await assert.rejects(node.client.getSecretValue({ secretId: "strict/db" }));
      const longer = JSON.stringify({ ...fields, passwordLength: 40 });
      await node.client.putSecretValue({ secretId: "strict", secretString: longer });
      assert.equal((await node.login("strict/db")).password.length, 40);
      await server.admin(uninstall);
    });

    tellsOfLostRole((name) => manager(name, `, ${kill}`));

    if (isMysql) {
      it("may be the administrator of Cloud SQL, which cannot write the grant tables", async () => {
        const writes = "INSERT, UPDATE, DELETE, CREATE, DROP, ALTER";
        await server.admin(
          "SET GLOBAL partial_revokes = ON",
          "CREATE ROLE cloudsqlsuperuser",
          `GRANT ${managed}, ROLE_ADMIN, CONNECTION_ADMIN ON *.* TO cloudsqlsuperuser WITH GRANT OPTION`,
          `REVOKE ${writes} ON mysql.* FROM cloudsqlsuperuser`,
          `CREATE USER cloudsql IDENTIFIED BY '${password}' DEFAULT ROLE cloudsqlsuperuser`,
        );
        await server.as(
          userNamed("cloudsql"),
          "CREATE DATABASE cloudsql",
          "CREATE ROLE cloudsql_app",
          "GRANT SELECT, INSERT, CREATE ON *.* TO cloudsql_app",
        );
        await store("cloudsql");

        await wholeLife("cloudsql");
      });

      it("gives each login the limits of the role", async () => {
        await manager("limited", `, ${kill}`);
        await server.admin("ALTER USER limited_app REQUIRE SSL WITH MAX_USER_CONNECTIONS 5");
        await node.says(0, create("limited"));

        const own = await server.as(
          await node.login("limited/db"),
          "SHOW CREATE USER CURRENT_USER",
        );

        assert.match(own.join(), /REQUIRE SSL WITH MAX_USER_CONNECTIONS 5/);
      });
    } else {
      it("is told if a login's views would fail, and takes back what the role loses", async () => {
        await manager("views", `, ${kill}`, "SELECT, INSERT, CREATE, CREATE VIEW");
        await server.admin("REVOKE GRANT OPTION ON *.* FROM views");
        assert.match(await node.says(0, create("views")), /will fail.*WITH GRANT OPTION/);

        await server.admin("GRANT USAGE ON *.* TO views WITH GRANT OPTION");
        const login = { ...(await node.login("views/db")), dbname: "views" };
        await server.as(login, "CREATE TABLE orders (id int)", "INSERT INTO orders VALUES (1)");
        await server.admin("REVOKE INSERT, CREATE VIEW ON views.* FROM views_app");
        assert.doesNotMatch(await node.says(0, "lease update views/db"), /will fail/);

        await assert.rejects(server.as(login, "INSERT INTO orders VALUES (2)"));
        assert.deepEqual(await server.as(login, "SELECT id FROM orders"), ["1"]);
      });
    }
  });
}
