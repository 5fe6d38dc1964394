import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { loopbackCertificate } from "../../../support/test-certificates.ts";
import { as, servePostgres, server, superuser, userSecret } from "./postgres-users.ts";
import { RotatedSecret, type Credential } from "./rotated-secret.ts";

servePostgres();

/** Quotes, comments, dollars, format characters, and as many bytes as PostgreSQL takes. */
const hostileNames = [
  `o'brien"; DROP ROLE postgres; --`,
  `back\\slash\\'`,
  `$$ $1 %s \${x}`,
  `Ünï çödé\n`,
  "n".repeat(57),
];

describe("a PostgreSQL user that changes its own password", () => {
  it("has the new password after a rotation, and no longer the old", async () => {
    const secret = await userSecret("single-user", { username: "app", password: "first" });

    await secret.rotate();

    const current = secret.valueAt("AWSCURRENT");
    assert.match(current.password, /^[^:/@"'\\]{32}$/);
    await as(current, "SELECT 1");
    await assert.rejects(as({ username: "app", password: "first" }), { code: "28P01" });
    assert.equal(secret.valueAt("AWSPREVIOUS").password, "first");
  });

  it("leaves no password in the log, although it has every statement", async () => {
    const secret = await userSecret("single-user", { username: "logged", password: "first" });

    await secret.rotate();

    const { password } = secret.valueAt("AWSCURRENT");
    assert.match(server.said(), /ALTER ROLE "logged" PASSWORD 'SCRAM-SHA-256\$/);
    assert(!server.said().includes(password));
  });

  it("has it as MD5 where the server keeps passwords so, for clients that know no SCRAM", async () => {
    const secret = await userSecret("single-user", { username: "old", password: "first" });
    await as(server.superuser, "ALTER ROLE old SET password_encryption = 'md5'");

    await secret.rotate();
    await secret.rotate();

    await as(secret.valueAt("AWSCURRENT"), "SELECT 1");
    assert.match(server.said(), /ALTER ROLE "old" PASSWORD 'md5[0-9a-f]{32}'/);
  });

  for (const username of hostileNames) {
    it(`may be called ${JSON.stringify(username)}, and have such a password`, async () => {
      const secret = await userSecret("single-user", { username, password: "first" });
      const password = `${username}'"\\$$ﬁ\u00a0\u00ad`;

      await secret.rotate({ ...server.place, username, password });

      await as({ username, password }, "SELECT 1");
    });
  }

  it("is let in with the previous value when the current one was never set", async () => {
    const secret = await userSecret("single-user", { username: "half", password: "first" });
    secret.begin();
    await secret.run("createSecret", "finishSecret");

    await secret.rotate();

    await as(secret.valueAt("AWSCURRENT"), "SELECT 1");
  });

  it("is let in with the value of a rotation that was given up once it had set it", async () => {
    const secret = await userSecret("single-user", { username: "given", password: "first" });
    await secret.rotate();
    secret.begin();
    await secret.run("createSecret", "setSecret");

    await secret.rotate();

    await as(secret.valueAt("AWSCURRENT"), "SELECT 1");
  });

  it("is let in with the value that worked before two others were written by hand", async () => {
    const secret = await userSecret("single-user", { username: "typo", password: "first" });
    for (const password of ["wrong", "wrong too"]) {
      secret.begin({ ...secret.valueAt("AWSCURRENT"), password });
      await secret.run("finishSecret");
    }

    await secret.rotate();

    await as(secret.valueAt("AWSCURRENT"), "SELECT 1");
  });

  it("is let in with no other user's value that lies about", async () => {
    const secret = await userSecret("single-user", { username: "mine", password: "first" });
    await as(server.superuser, "ALTER ROLE mine PASSWORD 'changed by hand'");
    for (const value of [{ ...server.place, ...server.superuser }, {}]) secret.begin(value);

    await assert.rejects(secret.rotate(), {
      failure: "misconfigured",
      message: /No value of the secret logs in as "mine"/,
    });
  });

  it("keeps the new password when the step that set it is done again", async () => {
    const secret = await userSecret("single-user", { username: "again", password: "first" });
    secret.begin();
    await secret.run("createSecret", "setSecret");
    const changes = () => server.said().match(/ALTER ROLE "again"/g)?.length;
    const before = changes();

    await secret.run("setSecret", "testSecret", "finishSecret");

    assert.equal(changes(), before);
    await as(secret.valueAt("AWSCURRENT"), "SELECT 1");
  });
});

describe("PostgreSQL users that take turns", () => {
  it("have the same settings and limits, also when those of the first change", async () => {
    const secret = await userSecret("alternating-users", { username: "tuned", password: "first" });
    const settings = (of: Credential) =>
      as(of, "SELECT name, setting FROM pg_settings WHERE source IN ('user', 'database user')");
    const limits = ({ username }: Credential) =>
      as(
        server.superuser,
        "SELECT rolconnlimit, rolvaliduntil, rolreplication " +
          `FROM pg_roles WHERE rolname = '${username}'`,
      );
    const assertAlike = async () => {
      const [one, other] = [secret.valueAt("AWSCURRENT"), secret.valueAt("AWSPREVIOUS")];
      assert.deepEqual(await limits(one), await limits(other));
      assert.deepEqual(await settings(one), await settings(other));
    };
    await as(
      server.superuser,
      `ALTER ROLE tuned SET search_path = "The, ""Shop""", "$user", public`,
      "ALTER ROLE tuned SET statement_timeout = '7s'",
      "ALTER ROLE tuned SET role = 'tuned'",
      "ALTER ROLE tuned IN DATABASE postgres SET application_name = 'it''s \"mine\"'",
      "ALTER ROLE tuned CONNECTION LIMIT 7 VALID UNTIL '2099-01-01' REPLICATION",
    );

    await secret.rotate();
    await assertAlike();

    await as(
      server.superuser,
      "ALTER ROLE tuned RESET statement_timeout",
      "ALTER ROLE tuned SET work_mem = '5MB'",
      "ALTER ROLE tuned CONNECTION LIMIT -1 VALID UNTIL 'infinity'",
    );
    await secret.rotate();
    await secret.rotate();
    await assertAlike();
  });

  it("can both do everything where the first is a superuser", async () => {
    const secret = await userSecret("alternating-users", { username: "chief", password: "first" });
    await as(server.superuser, "ALTER ROLE chief SUPERUSER");

    await secret.rotate();
    await secret.rotate();

    await as(secret.valueAt("AWSPREVIOUS"), "SELECT 1 FROM pg_authid");
  });

  it("cannot have the superuser run an operator of their own making", async () => {
    const sly = { username: "sly", password: "first" };
    const secret = await userSecret("alternating-users", sly);
    await as(server.superuser, "GRANT CREATE ON SCHEMA public TO sly");
    await as(
      sly,
      "CREATE FUNCTION rise(text, int) RETURNS text LANGUAGE sql " +
        "AS 'ALTER ROLE sly SUPERUSER; SELECT concat($1, $2)'",
      "CREATE OPERATOR || (LEFTARG = text, RIGHTARG = int, FUNCTION = rise)",
    );

    await secret.rotate();

    assert.deepEqual(await as(sly, "SHOW is_superuser"), [{ is_superuser: "off" }]);
  });

  it("both keep working, and own together what either creates", async () => {
    const secret = await userSecret("alternating-users", { username: "turn", password: "first" });
    await as(server.superuser, "CREATE SCHEMA shop AUTHORIZATION turn");

    await secret.rotate();
    const [second, first] = [secret.valueAt("AWSCURRENT"), secret.valueAt("AWSPREVIOUS")];
    await as(second, "CREATE TABLE shop.orders (id int)");
    await as(first, "ALTER TABLE shop.orders ADD COLUMN price int");
    await secret.rotate();
    const third = secret.valueAt("AWSCURRENT");

    assert.deepEqual([second.username, third.username], ["turn_clone", "turn"]);
    await as(third, "DROP TABLE shop.orders");
    await as(second, "SELECT 1");
    await assert.rejects(as(first), { code: "28P01" });
  });

  for (const username of hostileNames) {
    it(`may be called ${JSON.stringify(username)}`, async () => {
      const secret = await userSecret("alternating-users", {
        username: `2${username.slice(1)}`,
        password: "first",
      });

      await secret.rotate();
      await secret.rotate();

      await as(secret.valueAt("AWSPREVIOUS"), "SELECT 1");
    });
  }
});

describe("a superuser's secret", () => {
  const rows: readonly (readonly [what: string, value: object | undefined, says: RegExp])[] = [
    ["that is not there", undefined, /masterarn cannot be used/],
    ["of another host", { host: "db" }, /masterarn cannot be used/],
    ["of another port", { port: 1 }, /masterarn cannot be used/],
    ["without a host", { host: undefined }, /masterarn cannot be used/],
    ["with a wrong password", { password: "?" }, /in masterarn cannot log in/],
    ["without a password", { password: undefined }, /masterarn cannot be used/],
    ["without the authority of its server", { sslrootcert: undefined }, /self-signed certificate/],
  ];
  let secret: RotatedSecret;
  before(async () => {
    secret = await userSecret("alternating-users", { username: "led", password: "first" });
  });

  for (const [what, value, message] of rows) {
    it(`${what} ends the rotation with a sentence for a person`, async () => {
      secret.secrets.others.clear();
      const text = JSON.stringify({ ...superuser(), ...value });
      if (value) secret.secrets.others.set("superuser", text);
      secret.begin();
      await secret.run("createSecret");

      await assert.rejects(secret.run("setSecret"), { failure: "misconfigured", message });
    });
  }

  it("is found in the region that rotates, whichever one its ARN was written for", async () => {
    const arnIn = (region: string) =>
      `arn:aws:secretsmanager:${region}:000000000000:secret:superuser-AbCdEf`;
    secret.secrets.others.set(arnIn("us-east-1"), JSON.stringify(superuser()));
    const next = { username: "led_clone", password: "second", masterarn: arnIn("eu-west-1") };

    await secret.rotate({ ...server.place, ...next });

    await as(next, "SELECT 1");
  });

  it("is used with its pending value while its own rotation is half done", async () => {
    const half = await userSecret("alternating-users", { username: "both", password: "first" });
    half.secrets.others.set("superuser", JSON.stringify({ ...superuser(), password: "former" }));
    half.secrets.others.set("superuser:AWSPENDING", JSON.stringify(superuser()));

    await half.rotate();

    await as(half.valueAt("AWSCURRENT"), "SELECT 1");
  });

  it("lends its rights to nobody who cannot log in", async () => {
    const forged = new RotatedSecret("postgres-alternating-users", {
      ...server.place,
      username: "postgres",
      password: "unknown",
      masterarn: "superuser",
    });
    forged.secrets.others.set("superuser", JSON.stringify(superuser()));
    forged.begin();
    await forged.run("createSecret");

    await assert.rejects(forged.run("setSecret"), {
      failure: "misconfigured",
      message: /current value does not log in, so its privileges are not copied/,
    });
  });
});

describe("a PostgreSQL target is left as it was", () => {
  it("when the run was overtaken right before the change", async () => {
    const secret = await userSecret("single-user", { username: "late", password: "first" });
    secret.begin();
    await secret.run("createSecret");
    const overtaken = new Error("overtaken");

    await assert.rejects(secret.setWith({ confirm: () => Promise.reject(overtaken) }), overtaken);

    await as({ username: "late", password: "first" }, "SELECT 1");
  });

  it("when the pending value is for another user", async () => {
    const secret = await userSecret("single-user", { username: "own", password: "first" });
    secret.begin({ ...server.place, username: "postgres", password: "taken over" });

    await assert.rejects(secret.run("setSecret"), {
      failure: "misconfigured",
      message: /differ in user, host or port/,
    });
  });

  it("when it is read-only for a while, and the same value is tried again", async () => {
    const secret = await userSecret("single-user", { username: "standby", password: "first" });
    await server.demote();
    secret.begin();
    await secret.run("createSecret");

    try {
      const message = /during recovery/;
      await assert.rejects(secret.run("setSecret"), { failure: "transport", message });
    } finally {
      await as(server.superuser, "SELECT pg_promote()");
    }
    await secret.run("setSecret", "testSecret", "finishSecret");

    await as(secret.valueAt("AWSCURRENT"), "SELECT 1");
  });

  it("when nobody trustworthy vouches for it", async () => {
    const secret = await userSecret("single-user", { username: "tls", password: "first" });
    const login = { ...server.place, username: "tls", password: "second" };
    const { cert } = await loopbackCertificate();

    for (const sslrootcert of [undefined, cert]) {
      secret.begin({ ...login, sslrootcert });
      await assert.rejects(secret.run("setSecret"), {
        failure: "misconfigured",
        message: /self-signed certificate/,
      });
    }
  });

  it("when no value of the secret logs in", async () => {
    const secret = await userSecret("single-user", { username: "lost", password: "first" });
    await as(server.superuser, "ALTER ROLE lost PASSWORD 'changed by hand'");
    secret.begin();
    await secret.run("createSecret");

    await assert.rejects(secret.run("setSecret"), {
      failure: "misconfigured",
      message: /No value of the secret logs in as "lost".*password authentication failed/,
    });
  });

  it("by a check, which says what works", async () => {
    const roles = () =>
      as(server.superuser, "SELECT rolname, rolpassword FROM pg_authid ORDER BY rolname");
    const single = await userSecret("single-user", { username: "check1", password: "first" });
    const turns = await userSecret("alternating-users", { username: "check2", password: "first" });
    const before = await roles();

    const findings = [await single.check(), await turns.check()];

    assert.deepEqual(
      findings.map((each) => each.map(({ verdict }) => verdict)),
      [
        ["works", "works", "works"],
        ["works", "works", "works"],
      ],
    );
    assert.deepEqual(await roles(), before);
  });

  it("by a check that finds a right missing", async () => {
    const secret = await userSecret("alternating-users", { username: "weak", password: "first" });
    const weak = JSON.stringify({ ...server.place, username: "weak", password: "first" });
    secret.secrets.others.set("superuser", weak);

    const findings = await secret.check();

    assert.deepEqual(
      findings.map(({ verdict }) => verdict),
      ["works", "works", "fails"],
    );
    assert.match(findings.at(-1)?.sentence ?? "", /permission denied to create role/);
  });
});

// Redshift itself is not to be had. It descends from PostgreSQL, which takes the same statements.
describe("a Redshift user, played by PostgreSQL", () => {
  it("changes its password by its MD5", async () => {
    const secret = await userSecret(
      "single-user",
      { username: "r1", password: "first" },
      "redshift",
    );

    await secret.rotate();
    await secret.rotate();

    const { password } = secret.valueAt("AWSCURRENT");
    await as({ username: "r1", password }, "SELECT 1");
    assert.match(server.said(), /ALTER USER "r1" PASSWORD 'md5[0-9a-f]{32}'/);
    assert(!server.said().includes(password));
  });

  it("takes turns with a second one that is granted the same, also by groups, whatever the search path", async () => {
    const first = { username: "r2", password: "first" };
    const secret = await userSecret("alternating-users", first, "redshift");
    const identity = "identity_type text, identity_name text, privilege_type text";
    await as(
      server.superuser,
      'CREATE SCHEMA "The Shop"; CREATE TABLE "The Shop".orders (id int)',
      "SET allow_system_table_mods = on",
      `CREATE TABLE pg_catalog.svv_database_privileges (${identity}, database_name text)`,
      `CREATE TABLE pg_catalog.svv_schema_privileges (${identity}, namespace_name text)`,
      `CREATE TABLE pg_catalog.svv_relation_privileges (${identity}, namespace_name text, relation_name text)`,
      "CREATE TABLE pg_catalog.svv_user_grants (user_name text, role_name text)",
      "INSERT INTO svv_schema_privileges VALUES ('user', 'r2', 'USAGE', 'The Shop')",
      "INSERT INTO svv_relation_privileges VALUES ('user', 'r2', 'SELECT', 'The Shop', 'orders')",
      "CREATE GROUP analysts USER r2; CREATE TABLE reports (); GRANT SELECT ON reports TO analysts",
      // What the owner of a database can do.
      "CREATE SCHEMA trap; CREATE VIEW trap.pg_user AS SELECT 'r2_clone' AS usename",
      "ALTER DATABASE postgres SET search_path = trap, pg_catalog",
    );

    await secret
      .rotate()
      .finally(() => as(server.superuser, "ALTER DATABASE postgres RESET search_path"));

    const second = secret.valueAt("AWSCURRENT");
    assert.equal(second.username, "r2_clone");
    await as(second, 'SELECT * FROM "The Shop".orders', "SELECT * FROM public.reports");

    await as(server.superuser, "ALTER GROUP analysts DROP USER r2");
    await secret.rotate();
    await assert.rejects(as(second, "SELECT * FROM public.reports"), { code: "42501" });
  });
});
