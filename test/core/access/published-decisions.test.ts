import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { decide } from "../../../src/core/access/decide.ts";
import { account, attached, requestOf } from "./example-access.ts";

type Context = Readonly<Record<string, string | readonly string[]>>;

interface Example {
  readonly condition: object;
  readonly rows: readonly (readonly [context: Context, matches: boolean])[];
}

const key1 = "key1*";
const tagging = {
  StringEqualsIgnoreCase: { "aws:RequestTag/environment": ["preprod", "storage"] },
  "ForAnyValue:StringEquals": { "aws:TagKeys": "environment" },
};
const sns = (owner: string) => `arn:aws:sns:us-west-2:${owner}:TOPIC-ID`;
const distribution = (owner: string, name: string) =>
  `arn:aws:cloudfront::${owner}:distribution/${name}`;
const logs = "logs:LogGeneratingResourceArns";
const binary = "QmluYXJ5VmFsdWVJbkJhc2U2NA==";

// The tables of the IAM User Guide that say what a condition comes to: "IAM JSON policy elements:
// Condition operators", "Multivalued context key examples", "Variables and tags".
const examples: readonly Example[] = [
  {
    condition: { StringEquals: { "aws:PrincipalTag/job-category": "iamuser-admin" } },
    rows: [
      [{ "aws:PrincipalTag/job-category": "iamuser-admin" }, true],
      [{ "aws:PrincipalTag/job-category": "dev-ops" }, false],
      [{}, false],
    ],
  },
  {
    condition: { StringLike: { "s3:prefix": ["", "home/", "home/${aws:username}/"] } },
    rows: [
      [{ "aws:username": "martha_rivera", "s3:prefix": "home/martha_rivera/" }, true],
      [{ "aws:username": "nikki_wolf", "s3:prefix": "home/martha_rivera/" }, false],
      [{ "aws:username": "nikki_wolf", "s3:prefix": "home/" }, true],
      [{ "s3:prefix": "home/martha_rivera/" }, false],
    ],
  },
  {
    condition: tagging,
    rows: [
      [{ "aws:TagKeys": "environment", "aws:RequestTag/environment": "preprod" }, true],
      [
        { "aws:TagKeys": ["environment", "costcenter"], "aws:RequestTag/environment": "PreProd" },
        true,
      ],
      [{ "aws:TagKeys": "Environment", "aws:RequestTag/Environment": "preprod" }, false],
      [{ "aws:TagKeys": "costcenter", "aws:RequestTag/environment": "preprod" }, false],
      [{ "aws:RequestTag/environment": "storage" }, false],
      [{ "aws:TagKeys": "environment" }, false],
      [{}, false],
    ],
  },
  {
    condition: { NumericLessThanEquals: { "s3:max-keys": "10" } },
    rows: [
      [{ "s3:max-keys": "10" }, true],
      [{ "s3:max-keys": "9" }, true],
      [{ "s3:max-keys": "11" }, false],
      [{}, false],
    ],
  },
  {
    condition: { DateGreaterThan: { "aws:TokenIssueTime": "2020-01-01T00:00:01Z" } },
    rows: [
      [{ "aws:TokenIssueTime": "2020-01-01T00:00:02Z" }, true],
      [{ "aws:TokenIssueTime": "2020-01-01T00:00:01Z" }, false],
      [{}, false],
    ],
  },
  {
    condition: { Bool: { "aws:SecureTransport": "false" } },
    rows: [
      [{ "aws:SecureTransport": "false" }, true],
      [{ "aws:SecureTransport": "true" }, false],
      [{}, false],
    ],
  },
  {
    condition: { BinaryEquals: { "aws:key": binary } },
    rows: [
      [{ "aws:key": binary }, true],
      [{ "aws:key": "ASIAIOSFODNN7EXAMPLE" }, false],
      [{}, false],
    ],
  },
  {
    condition: { IpAddress: { "aws:SourceIp": ["203.0.113.0/24", "2001:DB8:1234:5678::/64"] } },
    rows: [
      [{ "aws:SourceIp": "203.0.113.1" }, true],
      [{ "aws:SourceIp": "198.51.100.1" }, false],
      [{ "aws:SourceIp": "2001:db8:1234:5678::1" }, true],
      [{ "aws:SourceIp": "2001:db8:1234:5679::1" }, false],
      [{}, false],
    ],
  },
  {
    condition: { ArnEquals: { "aws:SourceArn": sns("123456789012") } },
    rows: [
      [{ "aws:SourceArn": sns("123456789012") }, true],
      [{ "aws:SourceArn": sns("777788889999") }, false],
      [{}, false],
    ],
  },
  {
    condition: {
      "ForAllValues:ArnLike": {
        [logs]: [
          distribution("123456789012", "costcenter"),
          distribution("123456789012", "support*"),
        ],
      },
    },
    rows: [
      [{ [logs]: distribution("123456789012", "costcenter") }, true],
      [
        { [logs]: ["costcenter", "support2025"].map((name) => distribution("123456789012", name)) },
        true,
      ],
      [
        { [logs]: ["costcenter", "admin"].map((name) => distribution("123456789012", name)) },
        false,
      ],
      [{ [logs]: distribution("777788889999", "costcenter") }, false],
      [{}, true],
    ],
  },
  {
    condition: { StringLikeIfExists: { "ec2:InstanceType": ["t1.*", "t2.*", "m3.*"] } },
    rows: [
      [{ "ec2:InstanceType": "t1.micro" }, true],
      [{ "ec2:InstanceType": "m2.micro" }, false],
      [{}, true],
    ],
  },
  {
    condition: { Null: { "aws:TokenIssueTime": "false" } },
    rows: [
      [{ "aws:TokenIssueTime": "2020-01-01T00:00:01Z" }, true],
      [{}, false],
    ],
  },
  {
    condition: { "ForAllValues:StringNotLike": { "aws:TagKeys": key1 } },
    rows: [
      [{ "aws:TagKeys": "key1:legal" }, false],
      [{ "aws:TagKeys": ["key1:hr", "key1:personnel"] }, false],
      [{ "aws:TagKeys": "key2:audit" }, true],
      [{}, true],
    ],
  },
  {
    condition: { "ForAllValues:StringNotLike": { "aws:TagKeys": [key1, "key2*"] } },
    rows: [
      [{ "aws:TagKeys": ["key1:hr", "key2:audit"] }, false],
      [{ "aws:TagKeys": "key3:legal" }, true],
      [{}, true],
    ],
  },
  {
    condition: { "ForAnyValue:StringEquals": { "aws:TagKeys": "webserver" } },
    rows: [
      [{ "aws:TagKeys": "webserver" }, true],
      [{ "aws:TagKeys": ["environment", "webserver", "test"] }, true],
      [{ "aws:TagKeys": ["environment", "test"] }, false],
      [{}, false],
    ],
  },
  {
    condition: {
      StringEquals: { "aws:ResourceTag/team": "${aws:PrincipalTag/team, 'company-wide'}" },
    },
    rows: [
      [{ "aws:ResourceTag/team": "yellow", "aws:PrincipalTag/team": "yellow" }, true],
      [{ "aws:ResourceTag/team": "company-wide", "aws:PrincipalTag/team": "yellow" }, false],
      [{ "aws:ResourceTag/team": "company-wide" }, true],
    ],
  },
  {
    condition: { StringNotEquals: { "aws:ResourceTag/team": "${aws:PrincipalTag/team}" } },
    rows: [
      [{ "aws:ResourceTag/team": "yellow", "aws:PrincipalTag/team": "yellow" }, false],
      [{ "aws:ResourceTag/team": "yellow" }, true],
    ],
  },
];

describe("a condition that AWS documents the outcome of", () => {
  for (const { condition, rows } of examples) {
    for (const [given, matches] of rows) {
      it(`${matches ? "holds" : "fails"}: ${JSON.stringify(condition)} of ${JSON.stringify(given)}`, () => {
        const context = new Map(
          Object.entries(given).map(([key, value]) => [key.toLowerCase(), [value].flat()]),
        );
        const request = requestOf({ context: (key) => context.get(key) });
        const statement = { Action: "*", Resource: "*", Condition: condition };
        const allow = attached("identity", { ...statement, Effect: "Allow" });
        const allowAll = attached("identity", {
          ...statement,
          Effect: "Allow",
          Condition: undefined,
        });
        const deny = attached("identity", { ...statement, Effect: "Deny" });

        assert.equal(decide(request, { identity: [allow] }).allowed, matches);
        assert.equal(decide(request, { identity: [allowAll, deny] }).allowed, !matches);
      });
    }
  }
});

/** AWS: IAM User Guide, "Policy evaluation for requests within a single account", the example. */
describe("the example of Carlos", () => {
  const carlos = { arn: `arn:aws:iam::${account}:user/carlossalazar`, account };
  const bucket = "arn:aws:s3:::amzn-s3-demo-bucket-carlossalazar";
  const identity = [
    attached(
      "identity",
      { Effect: "Allow", Action: ["s3:GetBucketLocation", "s3:List*"], Resource: "arn:aws:s3:::*" },
      { Effect: "Allow", Action: "s3:*", Resource: [bucket, `${bucket}/*`] },
      { Effect: "Deny", Action: "s3:*", Resource: "arn:aws:s3:::*log*" },
    ),
  ];
  const resource = attached("resource", {
    Effect: "Allow",
    Principal: { AWS: carlos.arn },
    Action: "s3:*",
    Resource: [bucket, `${bucket}/*`],
  });
  const rows: readonly (readonly [action: string, resource: string, decision: string])[] = [
    ["s3:PutObject", `${bucket}-logs/file`, "explicit_deny"],
    ["s3:PutObject", `${bucket}/file`, "allowed"],
    ["s3:ListBucket", "arn:aws:s3:::another", "allowed"],
    ["s3:PutObject", "arn:aws:s3:::another/file", "no_allow"],
  ];
  for (const [action, wanted, says] of rows) {
    it(`comes to "${says}" for ${action} on ${wanted}`, () => {
      const request = requestOf({ caller: carlos, action, resource: wanted });

      const decision = decide(request, { identity, resource });

      assert.equal(decision.allowed ? "allowed" : decision.reason, says);
    });
  }
});
