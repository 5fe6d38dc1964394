import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { createConnection, escape } from "mysql2/promise";
import { quotedAccount } from "../../../../src/features/rotation/engines/mysql-accounts.ts";
import { mariadbServer, type MariadbServer } from "../../../support/mariadb-server.ts";
import { RotatedSecret, type Credential } from "./rotated-secret.ts";

let server: MariadbServer;
before(async function () {
  server = await mariadbServer(this);
  await as(server.superuser, "CREATE DATABASE shop", "CREATE TABLE shop.orders (id int)");
});
// There is none where the tests were skipped.
after(() => (server as MariadbServer | undefined)?.[Symbol.asyncDispose]());

async function as(
  { username: user, password }: Credential,
  ...statements: readonly string[]
): Promise<unknown> {
  const { host, port, sslrootcert: ca } = server.place;
  const connection = await createConnection({ host, port, user, password, ssl: { ca } });
  try {
    let answer: unknown;
    for (const statement of statements) [answer] = await connection.query(statement);
    return answer;
  } finally {
    await connection.end();
  }
}

/** A user that nobody else has, with the secret that lets it in. */
async function userSecret(
  strategy: "single-user" | "alternating-users",
  { username, password }: Credential,
): Promise<RotatedSecret> {
  const account = quotedAccount(username, "127.0.0.1");
  await as(
    server.superuser,
    `CREATE USER ${account} IDENTIFIED BY ${escape(password)} REQUIRE SSL`,
    `GRANT SELECT, INSERT ON shop.* TO ${account} WITH GRANT OPTION`,
  );
  const secret = new RotatedSecret(`mariadb-${strategy}`, {
    ...server.place,
    username,
    password,
    masterarn: "superuser",
  });
  secret.secrets.others.set("superuser", JSON.stringify({ ...server.place, ...server.superuser }));
  return secret;
}

const hostileNames = [`o'brien"; DROP USER admin; --`, "back\\slash\\'`x`@`%`", `Ünï ? ?? $$ %s`];

describe("a MariaDB user that changes its own password", () => {
  it("has the new password after a rotation, and none stands in the log", async () => {
    const secret = await userSecret("single-user", { username: "app", password: "first" });

    await secret.rotate();

    const { password } = secret.valueAt("AWSCURRENT");
    assert.match(password, /^[^/@"'\\]{32}$/);
    await as({ username: "app", password }, "SELECT 1");
    await assert.rejects(as({ username: "app", password: "first" }), { errno: 1045 });
    assert.match(server.said(), /SET PASSWORD FOR CURRENT_USER\(\) = '\*[0-9A-F]{40}'/);
    assert(!server.said().includes(password));
  });

  for (const username of hostileNames) {
    it(`may be called ${JSON.stringify(username)}, and have such a password`, async () => {
      const secret = await userSecret("single-user", { username, password: "first" });
      const password = `${username}'"\\$$`;

      await secret.rotate({ ...server.place, username, password });

      await as({ username, password }, "SELECT 1");
    });
  }
});

describe("MariaDB users that take turns", () => {
  it("both keep working, with the same rights from the same place", async () => {
    const secret = await userSecret("alternating-users", { username: "turn", password: "first" });

    await secret.rotate();
    await as(server.superuser, "GRANT DELETE ON shop.* TO turn@127.0.0.1");
    await secret.rotate();
    await secret.rotate();

    const second = secret.valueAt("AWSCURRENT");
    assert.equal(second.username, "turn_clone");
    await as(second, "INSERT INTO shop.orders VALUES (1)", "DELETE FROM shop.orders");
    await as(secret.valueAt("AWSPREVIOUS"), "SELECT * FROM shop.orders");
    const grants = await as(server.superuser, "SHOW GRANTS FOR turn_clone@127.0.0.1");
    assert.match(JSON.stringify(grants), /REQUIRE SSL.*SELECT, INSERT, DELETE.*WITH GRANT OPTION/);
  });

  it("have the new password wherever they come from, also when setting it broke off", async () => {
    const first = { username: "many", password: "first" };
    const secret = await userSecret("alternating-users", first);
    await as(server.superuser, "CREATE USER many@10.0.0.7 IDENTIFIED BY 'first'");
    secret.begin();
    await secret.run("createSecret", "setSecret");
    await as(server.superuser, "SET PASSWORD FOR many_clone@10.0.0.7 = PASSWORD('former')");

    await secret.run("setSecret");

    const hashes = "SELECT DISTINCT Password FROM mysql.user WHERE User = 'many_clone'";
    assert.equal(((await as(server.superuser, hashes)) as readonly unknown[]).length, 1);
  });

  for (const username of hostileNames) {
    it(`may be called ${JSON.stringify(username)}`, async () => {
      const secret = await userSecret("alternating-users", {
        username: `2${username}`,
        password: "first",
      });

      await secret.rotate();

      await as(secret.valueAt("AWSCURRENT"), "SELECT * FROM shop.orders");
    });
  }
});

describe("a MariaDB target", () => {
  it("is left as it was by a check", async () => {
    const accounts = () => as(server.superuser, "SELECT * FROM mysql.global_priv ORDER BY User");
    const single = await userSecret("single-user", { username: "check1", password: "first" });
    const turns = await userSecret("alternating-users", { username: "check2", password: "first" });
    const before = await accounts();

    const findings = [await single.check(), await turns.check()];

    assert.deepEqual(
      findings.map((each) => each.map(({ verdict }) => verdict)),
      [
        ["works", "works", "works"],
        ["works", "works", "works"],
      ],
    );
    assert.deepEqual(await accounts(), before);
  });

  it("has a throw-away user change its password in a check, if somebody may make one", async () => {
    const first = { username: "check3", password: "first" };
    const secret = await userSecret("single-user", first);
    const before = server.said().length;

    await secret.check();
    assert.match(server.said().slice(before), /Connect\sholdfast_.*SET PASSWORD FOR CURRENT_USER/s);

    await as(server.superuser, "CREATE USER weak IDENTIFIED BY 'first'");
    // The rotation needs no superuser, so one that is of no use fails no check.
    for (const password of ["first", "wrong"]) {
      secret.secrets.others.set(
        "superuser",
        JSON.stringify({ ...server.place, username: "weak", password }),
      );
      const findings = await secret.check();
      assert.deepEqual(
        findings.map(({ verdict }) => verdict),
        ["works", "works", "untried", "untried", "untried"],
      );
      assert.match(JSON.stringify(findings), /temporary user[^}]*denied/);
      assert.match(JSON.stringify(findings), /other hosts are not visible/);
    }
  });

  it("that is read-only for a while is left alone, and the same value is tried again", async () => {
    const secret = await userSecret("single-user", { username: "standby", password: "first" });
    secret.begin();
    await secret.run("createSecret");
    await as(server.superuser, "SET GLOBAL read_only = ON");

    try {
      const message = /--read-only option/;
      await assert.rejects(secret.run("setSecret"), { failure: "transport", message });
    } finally {
      await as(server.superuser, "SET GLOBAL read_only = OFF");
    }
    await secret.run("setSecret", "testSecret", "finishSecret");

    await as(secret.valueAt("AWSCURRENT"), "SELECT 1");
  });

  it("that judges passwords says no to one, and another may do", async () => {
    const secret = await userSecret("single-user", { username: "judged", password: "first" });
    await as(server.superuser, "INSTALL SONAME 'simple_password_check'");
    secret.begin({ ...server.place, username: "judged", password: "weak" });

    await assert.rejects(secret.run("setSecret"), {
      failure: "refused",
      message: /does not satisfy the current policy/,
    });
    await secret.rotate();

    await as(secret.valueAt("AWSCURRENT"), "SELECT 1");
    const turns = await userSecret("alternating-users", {
      username: "Judge",
      password: "First-1.",
    });
    const verdicts = (await turns.check()).map(({ verdict }) => verdict);
    assert.deepEqual(verdicts, ["works", "works", "works"]);
  });

  it("that judges passwords is asked about such as a rotation makes, also by a check", async () => {
    const first = { username: "strict", password: "First-1." };
    const secret = await userSecret("alternating-users", first);
    const single = await userSecret("single-user", { ...first, username: "strict1" });
    const rule = "SET GLOBAL simple_password_check";
    await as(
      server.superuser,
      "INSTALL SONAME 'simple_password_check'",
      `${rule}_minimal_length = 33`,
    );

    assert.match((await single.check()).at(-1)?.sentence ?? "", /not satisfy the current policy/);
    assert.match((await secret.check()).at(-1)?.sentence ?? "", /not satisfy the current policy/);

    await as(server.superuser, `${rule}_letters_same_case = 2`);
    const second = { username: "strict_clone", password: "Long-1.".repeat(5) };
    await secret.rotate({ ...secret.valueAt("AWSCURRENT"), ...second });
    await as(second, "SELECT 1");
  });
});
