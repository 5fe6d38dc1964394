import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { compilePolicy } from "../../../src/core/access/compiled-policy.ts";
import { isWithin, withinBoth } from "../../../src/core/access/policy-overlap.ts";
import { policyText } from "./example-policy.ts";

const allow = (Action: unknown, Resource: unknown, more = {}) => ({
  Effect: "Allow",
  Action,
  Resource,
  ...more,
});
const arn = (name: string) => `arn:aws:secretsmanager:*:*:secret:${name}`;
const from = (...ranges: string[]) => ({ Condition: { IpAddress: { "aws:SourceIp": ranges } } });

describe("two versions of a policy", () => {
  const narrower = {
    "fewer actions": [allow("secretsmanager:Get*", "*"), allow("secretsmanager:*", "*")],
    "fewer resources": [allow("*", arn("app/a*")), allow("*", [arn("app/*"), arn("b")])],
    "a condition": [allow("*", "*", from("10.0.0.0/8")), allow("*", "*")],
    "one character for any number": [allow("*", arn("a?")), allow("*", arn("a*"))],
  };
  for (const [what, [one = {}, other = {}]] of Object.entries(narrower)) {
    it(`are ordered by ${what}`, () => {
      assert.deepEqual(
        [
          isWithin(policyText(one), policyText(other)),
          isWithin(policyText(other), policyText(one)),
        ],
        [true, false],
      );
    });
  }

  it("have in common what both allow, with every Deny", () => {
    const denial = { Effect: "Deny", Action: "kms:*", Resource: "*" };
    const one = policyText(
      allow("secretsmanager:*", arn("app/a*"), from("10.0.0.0/8", "127.0.0.0/8")),
      denial,
    );
    const other = policyText(
      allow("secretsmanager:GetSecretValue", arn("app/*"), from("127.0.0.0/8")),
    );

    const both = withinBoth(one, other) ?? "";

    assert.ok(compilePolicy(both, "identity").ok);
    const expected = allow(["secretsmanager:GetSecretValue"], [arn("app/a*")], from("127.0.0.0/8"));
    assert.deepEqual((JSON.parse(both) as { Statement: unknown }).Statement, [expected, denial]);
  });

  it("have nothing in common where their exceptions or their principals differ", () => {
    const except = (name: string) =>
      policyText({ Effect: "Allow", Action: "*", NotResource: arn(name) });
    const trusting = (...AWS: string[]) =>
      policyText({ Effect: "Allow", Action: "sts:AssumeRole", Principal: { AWS } });

    assert.equal(withinBoth(except("a"), except("b")), undefined);
    assert.equal(withinBoth(trusting("a"), trusting("b")), undefined);
    assert.match(withinBoth(trusting("a", "b"), trusting("b", "c")) ?? "", /"AWS":\["b"\]/);
  });
});

describe("policies of different versions", () => {
  const Statement = { Effect: "Allow", Action: "*", Resource: "arn:aws:s3:::${aws:username}" };
  const [literal, variable] = ["2008-10-17", "2012-10-17"].map((Version) =>
    JSON.stringify({ Version, Statement }),
  );

  it("have nothing in common where only one of them has variables", () => {
    assert.equal(withinBoth(literal, variable), undefined);
  });
});
