import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { grantFor, revocations } from "../../../../src/features/rotation/engines/mysql-accounts.ts";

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
      "GRANT ALL PRIVILEGES ON *.* TO `b``c`@`%` WITH GRANT OPTION",
    ],
    [
      "GRANT USAGE ON *.* TO `app`@`%` WITH MAX_QUERIES_PER_HOUR 5 MAX_USER_CONNECTIONS 5",
      "GRANT USAGE ON *.* TO `b``c`@`%`",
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

describe("rights that an account has in excess", () => {
  const to = { username: "b", host: "%" };
  const rows: readonly (readonly [there: string, wanted: string, revoked: readonly string[]])[] = [
    ["GRANT SELECT, INSERT ON `a`.*", "GRANT SELECT ON `a`.*", ["INSERT ON `a`.*"]],
    [
      "GRANT SELECT (`x, y`, `z`) ON `a`.`t`",
      "GRANT SELECT (`z`) ON `a`.`t`",
      ["SELECT (`x, y`) ON `a`.`t`"],
    ],
    ["GRANT `r ON s`@`%`,`w`@`%`", "GRANT `w`@`%`", ["`r ON s`@`%`"]],
    ["GRANT USAGE ON *.*", "GRANT SELECT ON *.*", []],
  ];
  for (const [there, wanted, revoked] of rows) {
    it(`${there}, where ${wanted} is wanted`, () => {
      assert.deepEqual(
        revocations([`${there} TO \`b\`@\`%\``], [`${wanted} TO \`b\`@\`%\``], to),
        revoked.map((right) => `REVOKE ${right} FROM \`b\`@\`%\``),
      );
    });
  }
});
