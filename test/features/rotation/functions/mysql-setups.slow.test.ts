// MySQL and MariaDB as people run them: several hosts, other plugins, account options and states.
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { createConnection } from "mysql2/promise";
import { ed25519Signature } from "../../../../src/features/rotation/engines/mariadb-ed25519.ts";
import { mariadbServer, mysqlServer, type MariadbServer } from "../../../support/mariadb-server.ts";
import { RotatedSecret, type Credential } from "./rotated-secret.ts";

let server: MariadbServer;
let username = "";
let users = 0;

/** The first column of the last statement's rows. `$user` is the user of the test. */
async function as(
  { username: user, password, from }: Credential & { readonly from?: "localhost" },
  ...statements: readonly string[]
): Promise<readonly string[]> {
  const { host, port, sslrootcert: ca } = server.place;
  const connection = await createConnection({
    ...(from ? { socketPath: server.socketPath } : { host, port, ssl: { ca } }),
    user,
    password,
    rowsAsArray: true,
    authPlugins: { client_ed25519: () => (nonce) => ed25519Signature(password, nonce) },
  });
  try {
    let rows: unknown;
    for (const each of statements) {
      [rows] = await connection.query(each.replaceAll("$user", username));
    }
    return Array.isArray(rows) ? rows.map((row: unknown[]) => String(row[0])) : [];
  } finally {
    await connection.end();
  }
}

const admin = (...statements: readonly string[]) => as(server.superuser, ...statements);
const first = (): Credential => ({ username, password: "first" });
const create = "CREATE USER $user IDENTIFIED BY 'first'";

/** The secret of a new user, whom `setup` creates. `alone`: a single user without `masterarn`. */
async function prepared(
  strategy: "alone" | "single-user" | "alternating-users",
  ...setup: readonly string[]
): Promise<RotatedSecret> {
  username = `user${(users += 1)}`;
  await admin(...setup);
  const name = `${server.place.engine}-${strategy === "alone" ? "single-user" : strategy}`;
  const masterarn = strategy === "alone" ? undefined : "superuser";
  const secret = new RotatedSecret(name, { ...server.place, ...first(), masterarn });
  secret.secrets.others.set("superuser", JSON.stringify({ ...server.place, ...server.superuser }));
  return secret;
}

async function assertRotated(secret: RotatedSecret): Promise<void> {
  const { password } = secret.valueAt("AWSCURRENT");
  await as(secret.valueAt("AWSCURRENT"), "SELECT 1");
  await assert.rejects(as(first()));
  assert(!server.said().includes(password));
}

/** Everything about an account but its name and hash. */
async function description(name: string): Promise<string> {
  const hex = "SET @a = 1 /*!80017 , print_identified_with_as_hex = ON */";
  const lines = [
    ...(await admin(hex, `SHOW CREATE USER ${name}`)),
    ...[...(await admin(`SHOW GRANTS FOR ${name}`))].sort(),
  ];
  return lines
    .join("\n")
    .replaceAll("_clone", "")
    .replaceAll("`price`, `id`", "`id`, `price`")
    .replaceAll(/(AS|USING|PASSWORD) ('.*?'|0x\w+)/g, "");
}

async function assertAlike(): Promise<void> {
  assert.equal(await description("$user_clone"), await description("$user"));
}

for (const engine of ["mariadb", "mysql"] as const) {
  describe(`a real ${engine} server`, () => {
    before(async function () {
      server = await (engine === "mysql" ? mysqlServer : mariadbServer)(this);
      await admin(
        "CREATE DATABASE shop",
        "CREATE TABLE shop.orders (id int, price int)",
        "CREATE ROLE reader",
      );
    });
    // There is none where the tests were skipped.
    after(() => (server as MariadbServer | undefined)?.[Symbol.asyncDispose]());

    it("changes the password of every host of a user", async () => {
      const secret = await prepared(
        "single-user",
        create,
        "CREATE USER $user@localhost IDENTIFIED BY 'first'",
      );

      await secret.checkAndRotate();

      await assertRotated(secret);
      await as({ ...secret.valueAt("AWSCURRENT"), from: "localhost" });
      await assert.rejects(as({ ...first(), from: "localhost" }), { errno: 1045 });
    });

    it("completes a change that reached only one host", async () => {
      const secret = await prepared(
        "single-user",
        create,
        "CREATE USER $user@localhost IDENTIFIED BY 'first'",
      );
      secret.begin({ ...secret.valueAt("AWSCURRENT"), password: "second" });
      await admin("ALTER USER $user IDENTIFIED BY 'second'");

      await assert.rejects(secret.run("testSecret"), { message: /Only some accounts/ });
      await secret.run("setSecret", "testSecret");

      await as({ username, password: "second", from: "localhost" });
    });

    it("changes nothing, and names the accounts, when it can see several and change one", async () => {
      const secret = await prepared(
        "alone",
        create,
        "CREATE USER $user@localhost IDENTIFIED BY 'first'",
        "GRANT SELECT ON mysql.* TO $user",
      );

      assert.match((await secret.problem()) ?? "", /`localhost`/);
      await assert.rejects(secret.rotateFirstTime(), {
        failure: "misconfigured",
        message: /`localhost`/,
      });

      await as(first());
    });

    it("warns of accounts that it cannot see, and changes nothing if a session shows one", async () => {
      const secret = await prepared(
        "alone",
        "CREATE USER $user@'127.0.0.%' IDENTIFIED BY 'first'",
        "CREATE USER $user@localhost IDENTIFIED BY 'first'",
      );
      assert.match(
        JSON.stringify(await secret.check()),
        /untried[^}]*user\d+@127.0.0.%.*masterarn/,
      );
      // MariaDB shows a user only the sessions of its own account.
      if (engine === "mariadb") return;
      const local = { socketPath: server.socketPath, user: username, password: "first" };
      const session = await createConnection(local);
      const message = /also connected from localhost.*masterarn/;

      try {
        assert.match((await secret.problem()) ?? "", message);
        await assert.rejects(secret.rotateFirstTime(), { failure: "misconfigured", message });
      } finally {
        await session.end();
      }
      await as(first());
    });

    const plugin =
      engine === "mysql" ? "sha256_password BY 'first'" : "ed25519 USING PASSWORD('first')";
    const withPlugin = [
      ...(engine === "mariadb"
        ? ["INSTALL PLUGIN IF NOT EXISTS ed25519 SONAME 'auth_ed25519'"]
        : []),
      `CREATE USER $user IDENTIFIED WITH ${plugin}`,
    ];
    const unaided: readonly (readonly string[])[] = [
      withPlugin,
      [`${create} PASSWORD EXPIRE`],
      [...withPlugin, "ALTER USER $user PASSWORD EXPIRE"],
      ...(engine === "mysql"
        ? [
            [`${create} PASSWORD REQUIRE CURRENT PASSWORD HISTORY 3`],
            [`${create} FAILED_LOGIN_ATTEMPTS 1 PASSWORD_LOCK_TIME 1`],
          ]
        : []),
    ];
    for (const setup of unaided) {
      it(`rotates without a superuser after ${setup.slice(-2).join("; ")}`, async () => {
        const secret = await prepared("alone", ...setup);
        const pluginNow = () => admin("SELECT plugin FROM mysql.user WHERE User = '$user'");
        const before = await pluginNow();

        await secret.checkAndRotate();

        await assertRotated(secret);
        assert.deepEqual(await pluginNow(), before);
      });
    }

    const aided: readonly (readonly [setup: string, undo: string])[] = [
      [`${create} ACCOUNT LOCK`, "ALTER USER $user ACCOUNT UNLOCK"],
      [`${create} REQUIRE X509`, "ALTER USER $user REQUIRE NONE"],
      [`${create} WITH MAX_QUERIES_PER_HOUR 1`, "ALTER USER $user WITH MAX_QUERIES_PER_HOUR 0"],
      ["CREATE USER $user@'10.%' IDENTIFIED BY 'first'", "RENAME USER $user@'10.%' TO $user"],
    ];
    for (const [setup, undo] of aided) {
      it(`has the superuser rotate, and keeps the restriction, after ${setup}`, async () => {
        const secret = await prepared("single-user", setup);

        await secret.checkAndRotate();

        await assert.rejects(as(secret.valueAt("AWSCURRENT"), "SELECT 1", "SELECT 2"));
        await admin(undo);
        await assertRotated(secret);
      });
    }

    it("hands no locked account to a secret without its password", async () => {
      const secret = await prepared(
        "single-user",
        "CREATE USER $user IDENTIFIED BY 'other' ACCOUNT LOCK",
      );

      await assert.rejects(secret.rotateFirstTime(), { message: /No value of the secret logs in/ });
    });

    it("ends a lockout that wrong passwords caused", async () => {
      const secret = await (engine === "mysql"
        ? prepared("single-user", `${create} FAILED_LOGIN_ATTEMPTS 2 PASSWORD_LOCK_TIME 1`)
        : prepared("single-user", create, "SET GLOBAL max_password_errors = 2"));
      for (const password of ["a", "b", "first"]) await assert.rejects(as({ username, password }));

      await secret.checkAndRotate();

      await assertRotated(secret);
      if (engine === "mariadb") await admin("SET GLOBAL max_password_errors = DEFAULT");
    });

    it("ends the second password of an account too", async () => {
      const secret = await (engine === "mysql"
        ? prepared(
            "single-user",
            create,
            "ALTER USER $user IDENTIFIED BY 'other' RETAIN CURRENT PASSWORD",
          )
        : prepared(
            "single-user",
            ...withPlugin.map((each) =>
              each.replace(plugin, `${plugin} OR mysql_native_password USING PASSWORD('first')`),
            ),
          ));

      await secret.checkAndRotate();

      await assertRotated(secret);
    });

    it("keeps the clone like the first user after every rotation", async () => {
      const more =
        engine === "mysql"
          ? `FAILED_LOGIN_ATTEMPTS 5 PASSWORD_LOCK_TIME 1 COMMENT ' ACCOUNT LOCK'`
          : "";
      const secret = await prepared(
        "alternating-users",
        ...withPlugin,
        `ALTER USER $user WITH MAX_USER_CONNECTIONS 5 PASSWORD EXPIRE NEVER ${more}`,
        "GRANT SELECT, INSERT, UPDATE (id, price) ON shop.orders TO $user WITH GRANT OPTION",
        "GRANT ALL ON shop.* TO $user",
        "GRANT reader TO $user",
        `SET DEFAULT ROLE reader ${engine === "mysql" ? "TO" : "FOR"} $user`,
      );
      const changes = [
        [
          "ALTER USER $user REQUIRE SSL WITH MAX_USER_CONNECTIONS 0",
          "REVOKE INSERT, UPDATE (price) ON shop.orders FROM $user",
          "REVOKE DROP ON shop.* FROM $user",
        ],
        [
          "ALTER USER $user PASSWORD EXPIRE INTERVAL 90 DAY",
          "REVOKE GRANT OPTION ON shop.orders FROM $user",
          `SET DEFAULT ROLE NONE ${engine === "mysql" ? "TO" : "FOR"} $user`,
          "REVOKE reader FROM $user",
        ],
      ];

      for (const statements of [[], ...changes]) {
        await admin(...statements);
        await secret.checkAndRotate();
        await assertAlike();
        await as(secret.valueAt("AWSPREVIOUS"), "SELECT * FROM shop.orders");
      }
      assert.deepEqual(await admin("SELECT User FROM mysql.user WHERE User LIKE 'holdfast%'"), []);
    });

    it("drops a host of the clone that the first user has lost", async () => {
      const secret = await prepared(
        "alternating-users",
        create,
        "CREATE USER $user@localhost IDENTIFIED BY 'first'",
      );
      await secret.rotate();
      await admin("DROP USER $user@localhost");

      await secret.rotate();
      await secret.rotate();

      assert.deepEqual(await admin("SELECT Host FROM mysql.user WHERE User = '$user_clone'"), [
        "%",
      ]);
    });

    it("recognizes the rejection of an unknown user, whatever plugin the server offers it", async () => {
      for (let count = 0; count < (engine === "mysql" ? 12 : 1); count += 1) {
        const secret = await prepared("alternating-users", create);

        await secret.rotate();

        await as(secret.valueAt("AWSCURRENT"));
      }
    });

    it("does not let the superuser change a read-only replica", async () => {
      const secret = await prepared("alternating-users", create, "SET GLOBAL read_only = ON");

      try {
        assert.match((await secret.problem()) ?? "", /must be the primary/);
        await assert.rejects(secret.rotate(), { failure: "transport" });
      } finally {
        await admin("SET GLOBAL read_only = OFF");
      }
    });

    if (engine === "mysql") {
      it("takes hostile names, and connects without TLS when the secret says so", async () => {
        const hostile = { username: "o'b\"\\`x`@`%` Ü?", password: "first" };
        await admin("CREATE USER `o'b\"\\``x``@``%`` Ü?` IDENTIFIED BY 'first'");
        for (const strategy of ["single-user", "alternating-users"]) {
          const place = { ...server.place, ssl: false };
          const secret = new RotatedSecret(`mysql-${strategy}`, {
            ...place,
            ...hostile,
            masterarn: "superuser",
          });
          secret.secrets.others.set("superuser", JSON.stringify({ ...place, ...server.superuser }));

          await secret.checkAndRotate();

          Object.assign(hostile, secret.valueAt("AWSCURRENT"));
          await as(hostile);
        }
      });
    }

    it("fails a check on the server's minimum length, which the secret can then meet", async () => {
      const secret = await prepared(
        "alone",
        create,
        ...(engine === "mysql"
          ? [
              "INSTALL COMPONENT 'file://component_validate_password'",
              "SET GLOBAL validate_password.length = 40",
            ]
          : [
              "INSTALL SONAME 'simple_password_check'",
              "SET GLOBAL simple_password_check_minimal_length = 40",
            ]),
      );
      const longer = new RotatedSecret(`${engine}-single-user`, {
        ...secret.valueAt("AWSCURRENT"),
        passwordLength: 40,
      });

      assert.match((await secret.problem()) ?? "", /Set passwordLength/);
      await assert.rejects(secret.rotateFirstTime(), { failure: "refused" });
      await longer.checkAndRotate();

      await as(longer.valueAt("AWSCURRENT"));
      const plain = new RotatedSecret(`${engine}-single-user`, {
        ...longer.valueAt("AWSCURRENT"),
        excludeCharacters: "0123456789",
      });
      assert.match((await plain.problem()) ?? "", /(number_count|digits) is 1.*excludeCharacters/);
    });
  });
}

// In GBK, the second byte of a character can be a backslash, which the driver guards against.
describe("a server whose default character set is not UTF-8", () => {
  const ignoresClient = "--skip-character-set-client-handshake";
  const servers = [
    ["MySQL", mysqlServer, ["--character-set-server=gbk"]],
    ["MariaDB", mariadbServer, ["--character-set-server=gbk"]],
    ["MariaDB", mariadbServer, ["--character-set-server=gbk", ignoresClient]],
    ["MariaDB", mariadbServer, ["--character-set-server=latin1", ignoresClient]],
  ] as const;
  for (const [name, start, flags] of servers) {
    describe(`${name} ${flags.join(" ")}`, () => {
      before(async function () {
        server = await start(this, ...flags);
      });
      after(() => (server as MariadbServer | undefined)?.[Symbol.asyncDispose]());

      for (const [strategy, setup] of [
        ["alone", create],
        ["alone", `${create} PASSWORD EXPIRE`],
        ["single-user", `${create} PASSWORD EXPIRE`],
      ] as const) {
        it(`rotates ${strategy} after ${setup}`, async () => {
          const secret = await prepared(strategy, setup);

          await secret.checkAndRotate();

          await assertRotated(secret);
        });
      }
    });
  }
});
