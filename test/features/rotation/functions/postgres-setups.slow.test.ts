// PostgreSQL as people run it: roles with settings and limits, host rules, a connection pooler.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { Client } from "pg";
import { pgbouncerServer, type Pooler } from "../../../support/pgbouncer-server.ts";
import { as, servePostgres, server, superuser, userSecret } from "./postgres-users.ts";
import { RotatedSecret, type Credential } from "./rotated-secret.ts";

let users = 0;

/** A new user with the password "first", on whom the superuser has run `setup`. */
async function prepared(
  strategy: "single-user" | "alternating-users",
  ...setup: readonly string[]
): Promise<{ readonly secret: RotatedSecret; readonly username: string }> {
  const username = `user${(users += 1)}`;
  const secret = await userSecret(strategy, { username, password: "first" });
  await as(server.superuser, ...setup.map((statement) => statement.replaceAll("$user", username)));
  return { secret, username };
}

function secretAt(
  place: object,
  strategy: string,
  username: string,
  more: object = {},
): RotatedSecret {
  const value = { ...place, username, password: "first", masterarn: "superuser", ...more };
  const secret = new RotatedSecret(`postgres-${strategy}`, value);
  secret.secrets.others.set("superuser", JSON.stringify({ ...place, ...server.superuser }));
  return secret;
}

async function verifierOf(username: string): Promise<string> {
  const query = `SELECT rolpassword FROM pg_authid WHERE rolname = '${username}'`;
  const [row] = (await as(server.superuser, query)) as readonly { rolpassword: string }[];
  return row?.rolpassword ?? "";
}

async function logInThrough(
  { place: { host, port } }: Pooler,
  { username: user, password }: Credential,
) {
  const client = new Client({ host, port, user, password, database: "postgres" });
  await client.connect();
  await client.query("SELECT 1").finally(() => client.end());
}

for (const release of ["Debian's", "the newest"] as const) {
  describe(`${release} PostgreSQL`, () => {
    servePostgres(release);

    for (const setting of ["default_transaction_read_only = on", "role = pg_monitor"]) {
      it(`rotates a user with ${setting}, without a superuser`, async () => {
        const { secret, username } = await prepared(
          "single-user",
          "GRANT pg_monitor TO $user",
          `ALTER ROLE $user SET ${setting}`,
        );

        await secret.checkAndRotate();

        await as(secret.valueAt("AWSCURRENT"));
        await assert.rejects(as({ username, password: "first" }), { code: "28P01" });
      });
    }

    const states = [
      ["CONNECTION LIMIT 0", "CONNECTION LIMIT -1", "53300"],
      ["NOLOGIN", "LOGIN", "28000"],
    ] as const;
    for (const [state, undo, code] of states) {
      it(`has the superuser rotate a user with ${state}, who stays so`, async () => {
        const { username } = await prepared("single-user", `ALTER ROLE $user ${state}`);
        const secret = secretAt(server.place, "single-user", username);

        await secret.checkAndRotate();

        await assert.rejects(as(secret.valueAt("AWSCURRENT")), { code });
        await as(server.superuser, `ALTER ROLE ${username} ${undo}`);
        await as(secret.valueAt("AWSCURRENT"));
      });
    }

    for (const strategy of ["single-user", "alternating-users"] as const) {
      it(`rotates an expired user with ${strategy}, and does not extend its access`, async () => {
        const { username } = await prepared(strategy, "ALTER ROLE $user VALID UNTIL '2020-01-01'");
        const forged = secretAt(server.place, strategy, username, { password: "guessed" });
        const secret = secretAt(server.place, strategy, username);

        await assert.rejects(forged.rotateFirstTime(), { failure: "misconfigured" });
        assert.match(JSON.stringify(await secret.check()), /untried[^}]*expired on 2020-01-01/);
        await secret.checkAndRotate();

        const current = secret.valueAt("AWSCURRENT");
        await assert.rejects(as(current), { code: "28P01" });
        await as(server.superuser, `ALTER ROLE ${current.username} VALID UNTIL 'infinity'`);
        await as(current);
      });
    }

    it("does not switch from a working clone to an expired first user", async () => {
      const { secret, username } = await prepared("alternating-users");
      await secret.rotate();
      await as(server.superuser, `ALTER ROLE ${username} VALID UNTIL '2020-01-01'`);
      const message = /expired on 2020-01-01/;

      assert.match((await secret.problem()) ?? "", message);
      await assert.rejects(secret.rotateFirstTime(), { failure: "misconfigured", message });

      await as(secret.valueAt("AWSCURRENT"));
    });

    for (const end of ["VALID UNTIL '2020-01-01'", "NOLOGIN"]) {
      it(`does not revive the password of a clone with ${end}`, async () => {
        const { secret, username } = await prepared("alternating-users");
        await secret.rotate();
        await as(server.superuser, `ALTER ROLE ${username}_clone ${end}`);

        await secret.checkAndRotate();

        await as(secret.valueAt("AWSCURRENT"));
        await assert.rejects(as(secret.valueAt("AWSPREVIOUS")), { code: /^28/ });
      });
    }

    it("alternates through a superuser who is read-only and has only CREATEROLE", async () => {
      const admin = await prepared("single-user", "ALTER ROLE $user CREATEROLE");
      const login = { username: admin.username, password: "first" };
      await as(login, "CREATE ROLE managed LOGIN PASSWORD 'first'");
      await as(
        server.superuser,
        `ALTER ROLE ${admin.username} SET default_transaction_read_only = on`,
      );
      const secret = secretAt(server.place, "alternating-users", "managed");
      secret.secrets.others.set("superuser", JSON.stringify({ ...superuser(), ...login }));

      await secret.checkAndRotate();
      await secret.checkAndRotate();

      await as(secret.valueAt("AWSCURRENT"));
      await as(secret.valueAt("AWSPREVIOUS"));
    });

    it("updates the clone when it rotates to the first user, and enables no disabled one", async () => {
      const { secret, username } = await prepared("alternating-users");
      await secret.rotate();
      await as(
        server.superuser,
        `ALTER ROLE ${username} NOLOGIN`,
        `ALTER ROLE ${username} SET work_mem = '5MB'`,
      );

      assert.match((await secret.problem()) ?? "", /is NOLOGIN/);
      await assert.rejects(secret.rotateFirstTime(), {
        failure: "misconfigured",
        message: /not permitted to log in/,
      });
      await as(server.superuser, `ALTER ROLE ${username} LOGIN`);
      await secret.checkAndRotate();

      assert.deepEqual(await as(secret.valueAt("AWSPREVIOUS"), "SHOW work_mem"), [
        { work_mem: "5MB" },
      ]);
    });

    it("follows pg_hba.conf, in the check as in the rotation", async () => {
      const names = ["named", "member", "remote", "plain"];
      await as(
        server.superuser,
        ...names.map((name) => `CREATE ROLE ${name} LOGIN PASSWORD 'first'`),
      );
      await server.useRules(
        "host all remote all reject",
        "hostssl all plain all password",
        "host all postgres,named,+member all md5",
        "host all all all reject",
      );
      const named = secretAt(server.place, "alternating-users", "named");
      const remote = secretAt(server.place, "single-user", "remote");

      try {
        assert.match((await named.problem()) ?? "", /pg_hba.conf rejects .* "named_clone"/);
        await assert.rejects(named.rotateFirstTime(), {
          failure: "misconfigured",
          message: /pg_hba/,
        });
        await secretAt(server.place, "alternating-users", "member").checkAndRotate();
        await secretAt(server.place, "single-user", "plain").checkAndRotate();
        await remote.checkAndRotate();
      } finally {
        await server.useRules();
      }
      await as(remote.valueAt("AWSCURRENT"));
    });

    it("shows an error that it does not know in the server's words, and does not retry it", async () => {
      const { secret } = await prepared(
        "single-user",
        "ALTER ROLE $user SET session_preload_libraries = 'missing'",
      );
      const message = /could not (access|load)/;

      assert.match((await secret.problem()) ?? "", message);
      await assert.rejects(secret.rotateFirstTime(), { failure: "misconfigured", message });
    });

    if (release === "the newest") {
      it("hashes with the server's number of SCRAM iterations", async () => {
        const { secret, username } = await prepared(
          "single-user",
          "ALTER ROLE $user SET scram_iterations = 110000",
        );

        await secret.checkAndRotate();

        assert.match(await verifierOf(username), /^SCRAM-SHA-256\$110000:/);
      });
    }

    const pools = [
      ["session", "single-user"],
      ["transaction", "alternating-users"],
      ["statement", "single-user"],
      ["statement", "alternating-users"],
    ] as const;
    for (const [mode, strategy] of pools) {
      it(`rotates with ${strategy} through PgBouncer in ${mode} mode`, async function () {
        await using pooler = await pgbouncerServer(this, server, { mode });
        const secret = secretAt(pooler.place, strategy, (await prepared(strategy)).username);

        await secret.checkAndRotate();
        await secret.rotate();

        await logInThrough(pooler, secret.valueAt("AWSCURRENT"));
        await as(secret.valueAt("AWSCURRENT"));
      });
    }

    if (release === "Debian's") {
      it("keeps the old password working when PgBouncer has its own copy", async function () {
        const [plain, hashed] = [await prepared("single-user"), await prepared("single-user")];
        const verifier = await verifierOf(hashed.username);
        const listed = { [plain.username]: "first", [hashed.username]: verifier };
        await using pooler = await pgbouncerServer(this, server, { mode: "transaction", listed });
        const secretOf = ({ username }: typeof plain) =>
          secretAt(pooler.place, "single-user", username);

        assert.match((await secretOf(plain).problem()) ?? "", /auth_file/);
        await assert.rejects(secretOf(hashed).rotateFirstTime(), {
          failure: "kept",
          message: /auth_file/,
        });

        assert.equal(await verifierOf(hashed.username), verifier);
        await logInThrough(pooler, { username: hashed.username, password: "first" });
      });

      it("does not retry a database that PgBouncer does not know", async function () {
        await using pooler = await pgbouncerServer(this, server, { mode: "session" });
        const secret = secretAt(pooler.place, "single-user", "postgres", {
          password: "root",
          dbname: "typo",
        });

        await assert.rejects(secret.rotate(), {
          failure: "misconfigured",
          message: /no such database: typo/,
        });
      });
    }
  });
}
