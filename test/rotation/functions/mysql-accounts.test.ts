// The tests run no MySQL: here is what it would be told. MariaDB has real ones.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { setOwnPassword, setTwin } from "../../../src/rotation/functions/engines/mysql-accounts.ts";
import type { MysqlClient } from "../../../src/rotation/functions/engines/mysql-client.ts";
import { grantFor } from "../../../src/rotation/functions/engines/mysql-grants.ts";

/** Answers by the beginning of a statement, and keeps those that change something. */
function mysqlThatAnswers(
  answers: Readonly<Record<string, readonly unknown[] | (() => readonly unknown[])>>,
) {
  const told: string[] = [];
  const client: MysqlClient = {
    isMariadb: false,
    text: (text) => `'${text}'`,
    run: async (statement) => {
      const known = Object.entries(answers).find(([beginning]) => statement.startsWith(beginning));
      if (known === undefined) told.push(statement);
      const [, answer = []] = known ?? [];
      return typeof answer === "function" ? answer() : answer;
    },
    [Symbol.asyncDispose]: async () => undefined,
  };
  return { client, told };
}

describe("a MySQL account", () => {
  it("is given its password in clear, for MySQL hides it in its logs", async () => {
    const { client, told } = mysqlThatAnswers({});

    await setOwnPassword(client, "next");

    assert.deepEqual(told, ["SET PASSWORD FOR CURRENT_USER() = 'next'"]);
  });

  it("has a twin wherever it may come from, with its roles, and TLS where it must", async () => {
    const { client, told } = mysqlThatAnswers({
      "SELECT Host FROM mysql.user WHERE User = 'app'": ["10.%"],
      "SELECT Host": () => (told.length === 0 ? [] : ["10.%"]),
      "SELECT ssl_type": ["ANY"],
      "SHOW GRANTS FOR `app`@": [
        "GRANT USAGE ON *.* TO `app`@`10.%`",
        "GRANT SELECT ON `shop`.* TO `app`@`10.%`",
        "GRANT `reader`@`%`,`writer`@`%` TO `app`@`10.%`",
      ],
      "SELECT 1 FROM information_schema.TABLES": [1],
      "SELECT CONCAT(QUOTE(DEFAULT_ROLE_USER)": ["'reader'@'%'", "'writer'@'%'"],
      "SHOW GRANTS": ["GRANT USAGE ON *.* TO `app_clone`@`10.%`"],
    });

    const change = { username: "app_clone", password: "next", twin: "app", rights: "own" } as const;
    await setTwin(client, change);

    const [created = "", ...others] = told;
    assert.match(created, /^CREATE USER `app_clone`@`10.%` IDENTIFIED BY '.{36}next' REQUIRE SSL$/);
    assert.deepEqual(others, [
      "GRANT SELECT ON `shop`.* TO `app_clone`@`10.%`",
      "GRANT `reader`@`%`,`writer`@`%` TO `app_clone`@`10.%`",
      "SET DEFAULT ROLE 'reader'@'%', 'writer'@'%' TO `app_clone`@`10.%`",
      "SET PASSWORD FOR `app_clone`@`10.%` = 'next'",
    ]);
  });
});

describe("rights of an account, written for another", () => {
  const from = { username: "app", host: "%" };
  const to = { username: "b`c", host: "%" };
  const rows: readonly (readonly [line: string, forOther: string])[] = [
    ["GRANT SELECT ON `a`.* TO `app`@`%`", "GRANT SELECT ON `a`.* TO `b``c`@`%`"],
    ["GRANT SELECT ON `a`.* TO 'app'@'%'", "GRANT SELECT ON `a`.* TO `b``c`@`%`"],
    ["GRANT `role` TO `app`@`%` WITH ADMIN OPTION", "GRANT `role` TO `b``c`@`%` WITH ADMIN OPTION"],
    ["SET DEFAULT ROLE `r` FOR `app`@`%`", "SET DEFAULT ROLE `r` FOR `b``c`@`%`"],
    ["REVOKE INSERT ON `a`.* FROM `app`@`%`", "REVOKE INSERT ON `a`.* FROM `b``c`@`%`"],
    [
      "GRANT ALL PRIVILEGES ON *.* TO `app`@`%` IDENTIFIED BY PASSWORD '*0' REQUIRE SSL WITH GRANT OPTION",
      "GRANT ALL PRIVILEGES ON *.* TO `b``c`@`%` REQUIRE SSL WITH GRANT OPTION",
    ],
    [
      "GRANT SELECT ON `x`` TO ``app``@``%``.* TO `app`@`%`",
      "GRANT SELECT ON `x`` TO ``app``@``%``.* TO `b``c`@`%`",
    ],
  ];
  for (const [line, forOther] of rows) {
    it(line, () => {
      assert.equal(grantFor(line, from, to), forOther);
    });
  }
});
