import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { lintPolicy } from "../../../src/core/access/policy-lint.ts";
import { actionCatalog } from "../../../src/contract/action-catalog.ts";
import { addUser } from "../services/access/known-user.ts";
import { serviceNode } from "../services/service-node.ts";
import { policyText } from "./example-policy.ts";

const secrets = "arn:aws:secretsmanager:*:*:secret:";
const keys = "arn:aws:kms:*:*:key/*";
const rotator = "arn:aws:lambda:*:*:function:rotate";
const reads = { Effect: "Allow", Action: "secretsmanager:GetSecretValue", Resource: "*" };

function lint(...statements: readonly object[]): string {
  const findings = lintPolicy(policyText(...statements), "identity", actionCatalog);
  return findings.map(({ check, message }) => `${check}: ${message}`).join("\n");
}

describe("the policy linter", () => {
  const mistakes: readonly (readonly [change: object, finding: RegExp])[] = [
    [
      { Action: "secretsmanager:GetSecretValues" },
      /^UnknownAction: Statement\[0\]: .* the closest is secretsmanager:GetSecretValue\.$/,
    ],
    [{ Action: "secretmanager:*" }, /^UnknownAction: .*"secretmanager:\*" matches no action\.$/],
    [{ Resource: `${secrets}ops/x` }, /^MissingArnSuffix: .*append -\?{6}\.$/],
    [{ Resource: `${secrets}\${aws:username}` }, /^MissingArnSuffix: .*$/],
    [{ Resource: `${secrets}ops/* ` }, /^StrayWhiteSpace: .*$/],
    [{ Resource: `${secrets}\u200bops/*` }, /^StrayWhiteSpace: .*$/],
    [{ Condition: { StringEquals: { "aws:username": "bob " } } }, /^StrayWhiteSpace: .*$/],
    [
      { Condition: { IpAddress: { "aws:SourceIps": "10.0.0.0/8" } } },
      /^UnknownConditionKey: .*the closest is aws:SourceIp\.$/,
    ],
    [
      { Action: "secretsmanager:ListSecrets", Resource: `${secrets}*` },
      /^NoEffect: .*only on the Resource "\*"\.$/,
    ],
    [{ Action: "kms:Decrypt", Resource: `${secrets}*` }, /^NoEffect: .*a different service.*$/],
    [
      { Action: "kms:CreateAlias", Resource: keys },
      /^MissingAlias: .*kms:CreateAlias.*alias\/NAME.*$/,
    ],
    [{ Action: "kms:*Alias", Resource: keys }, /^MissingAlias: .*$/],
    [
      { Action: "kms:DeleteAlias", Resource: undefined, NotResource: "arn:aws:kms:*:*:alias/*" },
      /^MissingAlias: .*$/,
    ],
    [
      { Action: "kms:Encrypt", Resource: "arn:aws:kms:*:*:alias/sops" },
      /^AliasAsKey: .*kms:ResourceAliases\.$/,
    ],
    [
      { Effect: "Deny", Action: "kms:*", Resource: "arn:aws:kms:*:*:alias/sops" },
      /^AliasAsKey: .*$/,
    ],
    [
      { Effect: "Deny", Action: "kms:Encrypt", Resource: [keys, "arn:aws:kms:*:*:alias/sops"] },
      /^AliasAsKey: .*$/,
    ],
    [
      { Action: "kms:*", Resource: undefined, NotResource: "arn:aws:kms:*:*:alias/sops" },
      /^AliasAsKey: .*$/,
    ],
    [
      { Condition: { StringEquals: { "secretsmanager:KmsKeyArn": "alias/sops" } } },
      /^AliasAsKey: .*$/,
    ],
    [{ Action: "holdfast:whoami" }, /^NoEffect: .*every authenticated caller.*$/],
    [{ Action: "holdfast:Status", Effect: "Deny" }, /^NoEffect: .*every authenticated caller.*$/],
    [
      { Action: "iam:CreateUser" },
      /^NoEffect: .*grants nothing.*allow holdfast:CreatePrincipal\.$/,
    ],
    [{ Action: "iam:*" }, /^NoEffect: .*grants nothing.*allow holdfast:.*$/],
    [{ Action: "kms:ListResourceTags" }, /^NoEffect: .*allow kms:DescribeKey\.$/],
    [
      { Effect: "Deny", Action: undefined, NotAction: "iam:CreateUser" },
      /^NoEffect: .*exempts nothing.*list holdfast:CreatePrincipal\.$/,
    ],
    [
      { Action: "lambda:InvokeFunction", Resource: `${rotator}:live` },
      /^QualifiedFunction: .*allow ".*:function:rotate"\.$/,
    ],
    [{ Action: "lambda:*", Resource: `${rotator}:*` }, /^QualifiedFunction: .*$/],
    [
      { Action: [reads.Action, "kms:Decrypt"] },
      /^DirectDecrypt: .*the condition .*kms:ViaService.*$/,
    ],
    [
      { Condition: { "ForAllValues:StringEquals": { "kms:EncryptionContext:app": "shop" } } },
      /^PermissiveCondition: .*remove ForAllValues\.$/,
    ],
    [{ Effect: "Permit" }, /^Syntax: .*Statement\[0\]\.Effect.*$/],
  ];
  for (const [change, finding] of mistakes) {
    it(`finds the mistake in ${JSON.stringify(change)}`, () => {
      assert.match(lint({ ...reads, ...change }), finding);
    });
  }

  it("finds nothing in an Allow that names a key beside its alias", () => {
    const Resource = [keys, "arn:aws:kms:*:*:alias/sops"];

    assert.equal(lint({ ...reads, Action: "kms:Encrypt", Resource }), "");
  });

  it("finds an Allow that a Deny overrides, unless the Deny is narrower", () => {
    const deny = { Effect: "Deny", Action: "secretsmanager:Get*", Resource: "*" };
    const Condition = { Bool: { "aws:SecureTransport": "false" } };

    assert.match(lint(reads, deny), /^NoEffect: Statement\[0\]: Statement\[1\] denies everything/);
    assert.equal(lint(reads, { ...deny, Condition }, { ...deny, Resource: `${secrets}a/*` }), "");
  });

  it("finds a variable that the policy's version does not know", () => {
    const text = JSON.stringify({
      Statement: { ...reads, Resource: `${secrets}\${aws:userid}/*` },
    });

    const [finding] = lintPolicy(text, "identity", actionCatalog);

    assert.equal(finding?.check, "VariableWithoutVersion");
  });

  it("finds nothing in correct statements", () => {
    const Condition = {
      StringEquals: { "aws:resourcetag/Team": "blue team" },
      StringLike: { "kms:ViaService": "secretsmanager.*.amazonaws.com" },
    };
    const names = ["a-??????", "a-AbC123", "a/*", "${aws:PrincipalTag/team, 'none'}/*"];

    const findings = lint(
      { ...reads, Action: "SecretsManager:*", Resource: names.map((name) => secrets + name) },
      { ...reads, Action: ["lambda:InvokeFunction", "holdfast:CreateBackup", "sts:AssumeRole"] },
      { ...reads, Action: "kms:Decrypt", Resource: "arn:aws:kms:*:*:key/*", Condition },
    );

    assert.equal(findings, "");
  });

  it("accepts the ARN of an alias in a statement that manages aliases", () => {
    const alias = "arn:aws:kms:*:*:alias/sops";

    assert.equal(lint({ ...reads, Action: "kms:*", Resource: [keys, alias] }), "");
    assert.equal(lint({ ...reads, Action: "kms:*Alias", Resource: alias }), "");
  });

  it("accepts kms:Decrypt in a policy that reads no secret", () => {
    assert.equal(lint({ ...reads, Action: "kms:Decrypt" }), "");
  });

  it("accepts an alias or an unqualified function that another statement allows", () => {
    const Action = ["kms:CreateAlias", "lambda:InvokeFunction"];
    const first = { ...reads, Action, Resource: [keys, `${rotator}:live`] };

    for (const alias of ["arn:aws:kms:*:*:alias/${aws:username}", "arn:aws:kms:*:*:*", "*"]) {
      assert.equal(lint(first, { ...reads, Action, Resource: [alias, `${rotator}*`] }), "");
    }
  });

  it("does not expect an alias in a key policy, or of a wildcard for all of KMS", () => {
    const text = policyText({
      ...reads,
      Principal: "*",
      Action: "kms:CreateAlias",
      Resource: keys,
    });

    assert.deepEqual(lintPolicy(text, "resource", actionCatalog), []);
    assert.equal(lint({ ...reads, Action: "kms:*", Resource: keys }), "");
  });

  it("accepts AWS's names where they restrict, or stand beside Holdfast's", () => {
    const findings = lint(
      {
        ...reads,
        Effect: "Deny",
        Action: ["iam:CreateUser", "iam:Delete*", "kms:ListResourceTags"],
      },
      { ...reads, Action: undefined, NotAction: "iam:CreateUser" },
      { ...reads, Action: ["kms:DescribeKey", "kms:ListResourceTags", "holdfast:*"] },
    );

    assert.equal(findings, "");
  });

  it("is an operation for any principal, and warns on a put that still takes effect", async () => {
    const node = await serviceNode();
    const { principal } = await addUser(node, "nobody");
    const policyDocument = policyText({ ...reads, Resource: `${secrets}db` });

    const linted = await node.call("LintPolicy", { policyDocument }, principal);
    const put = await node.call("PutPolicy", { policyName: "p", policyDocument });

    assert.equal(linted.findings?.[0]?.check, "MissingArnSuffix");
    assert.deepEqual(put, linted);
    const stored = await node.call("DescribePolicy", { policyName: "p" });
    assert.equal(stored.policyDocument, policyDocument);
  });
});
