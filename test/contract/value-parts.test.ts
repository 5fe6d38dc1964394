import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { sensitivityOf } from "../../src/contract/sensitive.ts";
import { partsOf } from "../../src/contract/value-parts.ts";

const word = "Zx81mQ4tLw97RbKc20Vd";
const key = `-----BEGIN PRIVATE KEY-----\n${word}\n${word}\n-----END PRIVATE KEY-----`;

/** Each value, and the innermost parts that are sensitive. */
const values: Readonly<Record<string, readonly string[]>> = {
  hunter2: ["hunter2"],
  "postgres://app:p%40ss@db:5432/shop?sslmode=require": ["p@ss"],
  "mongodb://app:a/b?c@one:27017,two:27017/shop": ["a/b?c"],
  [`Basic ${btoa("u:Mq7Zr2Kx9Lp4")}`]: ["Mq7Zr2Kx9Lp4"],
  [`Basic ${btoa("mailer:hunter2-4711")}`]: ["hunter2-4711"],
  "redis://:hunter2@cache": ["hunter2"],
  "jdbc:mysql://db/shop?user=app&password=hunter2": ["hunter2"],
  "app:hunter2@tcp(db:3306)/shop": ["hunter2"],
  "Server=db;User Id=app;Password='a;b'": ["a;b"],
  "host=db user=app password=hunter2": ["hunter2"],
  [`https://hooks.example.com/services/${word}`]: [word],
  [`Use the token ${word} on Mondays.`]: [word],
  "PORT=3000\r\nexport API_KEY='hunter2' # old\r\nDEBUG=true": ["hunter2"],
  '{"host":"db","port":5432,"pin":48151623,"db":{"url":"pg://a:hunter2@db"}}': [
    "48151623",
    "hunter2",
  ],
  [JSON.stringify({ private_key: key })]: [word + word],
  [`${key.replaceAll("PRIVATE KEY", "CERTIFICATE").replaceAll(word, "public")}\n${key}`]: [
    word + word,
  ],
  "pg://app:{{holdfast:./db#password}}@db/shop": [],
  "{{holdfast:./USER}}:opensesame": ["opensesame"],
  "redis://:first@localhost:1,redis://:second@localhost:2": ["first", "second"],
  "https://u:first@localhost/in/Qw83Hd72Ks91Lp04": ["first", "Qw83Hd72Ks91Lp04"],
  "Bearer {{holdfast:./TOKEN}}": [],
  "https://{{holdfast:./HOST}}/accounts/callback": [],
  "Server=localhost;Password=hunter2;TrustServerCertificate=true": ["hunter2"],
  "host=localhost password=required sslkey=/run/client.key": ["required"],
};

describe("the parts of a value", () => {
  for (const [value, expected] of Object.entries(values)) {
    it(`are ${expected.length} in ${JSON.stringify(value).slice(0, 70)}`, () => {
      const parts = partsOf(value, undefined, sensitivityOf());

      const innermost = parts.filter(({ kind, hasParts }) => kind === "sensitive" && !hasParts);
      assert.deepEqual(
        innermost.map((part) => part.value),
        expected,
      );
    });
  }

  it("have the field that holds them, and its mark", () => {
    const value = JSON.stringify({ url: "pg://app:hunter2@db", color: "green" });

    const parts = partsOf(value, undefined, sensitivityOf("color")).slice(2);

    assert.deepEqual(
      parts.map(({ value: text, field, kind }) => [text, field, kind]),
      [
        ["hunter2", "url", "sensitive"],
        ["green", "color", "plain"],
      ],
    );
  });
});
