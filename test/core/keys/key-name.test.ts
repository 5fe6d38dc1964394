import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { aliasArn, checkNewAlias, keyArn, parseKeyId } from "../../../src/core/keys/key-name.ts";

const identity = { region: "eu-west-1", account: "000000000000" };
const id = "11111111-2222-4333-8444-555555555555";

describe("parseKeyId", () => {
  for (const [text, expected] of [
    [id, { kind: "id", id }],
    [keyArn(identity, id), { kind: "id", id }],
    ["alias/a/b", { kind: "alias", alias: "alias/a/b" }],
    [aliasArn(identity, "alias/a"), { kind: "alias", alias: "alias/a" }],
    [keyArn({ ...identity, region: "us-east-1" }, id), { kind: "elsewhere", region: "us-east-1" }],
    [
      aliasArn({ ...identity, account: "111111111111" }, "alias/a"),
      { kind: "elsewhere", region: undefined },
    ],
    ["arn:aws:kms:eu-west-1", { kind: "id", id: "arn:aws:kms:eu-west-1" }],
  ] as const) {
    it(`reads ${text}`, () => {
      assert.deepEqual(parseKeyId(identity, text), expected);
    });
  }
});

describe("checkNewAlias", () => {
  it("takes what AWS takes, and leaves its own names to the region", () => {
    const taken = ["alias/payments", "alias/a_b-c/D1", "alias/awsome", `alias/${"x".repeat(250)}`];
    const refused = [
      "payments",
      "alias/",
      "alias/a b",
      "alias/é",
      "alias/aws/mine",
      `alias/${"x".repeat(251)}`,
    ];

    assert.deepEqual(
      [...taken, ...refused].filter((alias) => checkNewAlias(alias).ok),
      taken,
    );
  });
});
