// What the grammar of logins reads, where it finds the password, and what it rejects.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { connectionIn } from "../../src/contract/login-grammar.ts";

describe("the grammar of logins", () => {
  const accepted: [form: string, written: string, password?: string][] = [
    ["postgresql://app:*@127.0.0.1:9/shop?schema=public", "a%40b:c+", "a@b:c+"],
    ["jdbc:postgresql://127.0.0.1:9/shop?user=app&password=*", "a%26b", "a&b"],
    ["jdbc:mariadb://127.0.0.1:9/shop?user=app&password=*", "a%26b+"],
    ["sqlserver://127.0.0.1:9;database=shop;user=app;password={*};encrypt=true", "a@;b"],
    ["host=127.0.0.1 port=9 user=app password=* dbname=shop", "a&b;c=d"],
    ["host=127.0.0.1 port=9 user=app password = '*' dbname=shop", "a \\'b", "a 'b"],
    ["Server=tcp:127.0.0.1,9;Initial Catalog=shop;User ID=app;Password=*;", "a&b c"],
    ['Host=127.0.0.1; Port=9; Database=shop; Username=app; Password="*"', 'a;""b', 'a;"b'],
    ["app:*@tcp(127.0.0.1:9)/shop?parseTime=true", "a@b/c%40"],
  ];
  for (const [form, written, value = written] of accepted) {
    it(`reads ${form}`, () => {
      const text = form.replace("*", written);
      const { user, password, endpoints, database } = connectionIn(text) ?? {};

      assert.deepEqual(
        [user?.value, password?.value, endpoints, database],
        ["app", value, [{ host: "127.0.0.1", port: 9 }], "shop"],
      );
      assert.equal(text.slice(password?.start, password?.end), written);
    });
  }

  for (const text of [
    "postgres://app:a@b@127.0.0.1/shop",
    "postgres://app:12/b@127.0.0.1/shop",
    "postgres://app:100%@127.0.0.1/shop",
    "postgres://app:a@127.0.0.1/shop?host=127.0.0.2",
    "postgres://127.0.0.1/shop?user=app&password=a+b",
    "psql postgres://app:a@127.0.0.1/shop",
    "mysql://app:a@tcp(127.0.0.1:9)/shop",
    "host=127.0.0.1 password=a password=b",
    "Server=127.0.0.1;Password=a;b",
    "host=127.0.0.1",
    "host=127.0.0.1 password=a\u0001b",
    "host=127.0.0.1 password=a\u00a0b",
    "host=127.0.0.1 password='a",
    "host=127.0.0.1 password=a\\ b",
    "host=127.0.0.1 service=shop",
    "host=127.0.0.1 hostaddr=127.0.0.2",
    "host=127.0.0.1 port=0x9",
    "postgres://127.0.0.1:9/shop?port=10",
    "postgres://127.0.0.1/a%2Fb",
    "postgres://127.0.0.1/shop?password=a#b",
    "app:a@tcp(127.0.0.1:9)/shop?loc=a/b",
    "sqlserver://127.0.0.1;password='a'",
    "sqlserver://127.0.0.1;password=a ;",
    "Server=127.0.0.1;Password={a}",
  ]) {
    it(`rejects ${JSON.stringify(text)}`, () => {
      assert.equal(connectionIn(text), undefined);
    });
  }

  it("reads at most 8,192 characters", () => {
    assert.ok(connectionIn("postgres://127.0.0.1/".padEnd(8_192, "a")));
    assert.equal(connectionIn("postgres://127.0.0.1/".padEnd(8_193, "a")), undefined);
  });
});
