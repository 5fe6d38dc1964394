import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { decide, type AccessPolicies } from "../../../src/core/access/decide.ts";
import {
  denialReason,
  describeExplanation,
  explainDecision,
} from "../../../src/core/access/explain-decision.ts";
import { account, alice, attached, requestOf, secret } from "./example-access.ts";

const action = "secretsmanager:GetSecretValue";
const allow = { Effect: "Allow", Action: "secretsmanager:Get*", Resource: "*" };
const deny = { ...allow, Effect: "Deny" };
const other = { ...allow, Action: "secretsmanager:PutSecretValue" };
const resourceArn = "arn:aws:secretsmanager:us-east-1:000000000000:secret:api-*";
const context = (key: string) => (key === "aws:sourceip" ? ["192.168.1.1"] : undefined);

function sentences(policies: AccessPolicies): readonly string[] {
  return describeExplanation(explainDecision(requestOf({ context }), policies));
}

describe("an explanation", () => {
  it("only counts many statements about other resources", () => {
    const elsewhere = Array.from({ length: 4 }, () => ({ ...allow, Resource: resourceArn }));

    assert.deepEqual(sentences({ identity: [attached("identity", ...elsewhere)] }).slice(1), [
      "4 statements allow or deny it only on other resources.",
    ]);
  });

  it("names the statement that allows", () => {
    const identity = [attached("identity", other, { ...allow, Sid: "Read" })];

    assert.deepEqual(sentences({ identity }), [
      `${alice.arn} may call ${action} on ${secret}.`,
      'Statement[1] ("Read") of the identity-based policy "identity" allows it.',
    ]);
  });

  it("does not say that a statement about the whole account allows the call", () => {
    const Principal = { AWS: `arn:aws:iam::${account}:root` };
    const resource = attached("resource", { ...allow, Principal });

    assert.equal(
      sentences({ identity: [], resource })[1],
      'Statement[0] of the resource-based policy "resource" leaves it to the caller\'s own policies and grants.',
    );
  });

  it("names everything that was missing, with what was wanted and what was found", () => {
    const conditions = {
      IpAddress: { "aws:SourceIp": ["10.0.0.0/8", "172.16.0.0/12"] },
      "ForAnyValue:StringEqualsIfExists": { "aws:SourceIp": "x" },
      StringEquals: { "aws:PrincipalTag/Team": "red" },
      NotIpAddress: { "aws:SourceIp": "192.168.0.0/16" },
    };
    const identity = [
      attached("identity", { ...allow, Resource: resourceArn, Condition: conditions }),
    ];

    assert.deepEqual(sentences({ identity }), [
      `${alice.arn} may not call ${action} on ${secret}, because no identity-based policy allows ` +
        `the ${action} action.`,
      'Statement[0] of the identity-based policy "identity" would allow it, but does not apply: ' +
        `the resource is not "${resourceArn}"; ` +
        'aws:SourceIp is "192.168.1.1", and IpAddress requires "10.0.0.0/8" or "172.16.0.0/12"; ' +
        'aws:SourceIp is "192.168.1.1", and ForAnyValue:StringEqualsIfExists requires "x"; ' +
        'aws:PrincipalTag/Team is not in the request, and StringEquals requires "red"; ' +
        'aws:SourceIp is "192.168.1.1", and NotIpAddress excludes "192.168.0.0/16".',
    ]);
  });

  it("says so when no policy is about the action", () => {
    assert.equal(
      sentences({ identity: [attached("identity", other)] }).at(-1),
      `No policy statement applies to ${action}.`,
    );
  });

  it("tells of a statement about somebody else, and of a NotResource", () => {
    const resource = attached("resource", { ...allow, Principal: { AWS: "111122223333" } });
    const identity = [attached("identity", { ...allow, Resource: undefined, NotResource: secret })];

    assert.deepEqual(sentences({ identity, resource }).slice(1), [
      'Statement[0] of the identity-based policy "identity" would allow it, but does not apply: ' +
        `the resource is excluded by "${secret}".`,
      'Statement[0] of the resource-based policy "resource" would allow it, but does not apply: ' +
        "its principal does not match the caller.",
    ]);
  });

  it("has the statements of every policy, with what was missing as data", () => {
    const policies = {
      identity: [attached("identity", other)],
      boundary: attached("identity", allow),
      session: attached("session", { ...allow, Condition: { Null: { "aws:SourceIp": "true" } } }),
      resource: attached("resource", { ...deny, Principal: { AWS: account } }),
    };

    const { decision, considered } = explainDecision(requestOf({ context }), policies);

    assert.deepEqual(decision, decide(requestOf({ context }), policies));
    assert.deepEqual(
      considered.map(({ source, place, misses }) => ({ source, place, misses })),
      [
        { source: "identity", place: 0, misses: [{ kind: "action" }] },
        { source: "boundary", place: 0, misses: [] },
        {
          source: "session",
          place: 0,
          misses: [
            {
              kind: "condition",
              condition: considered[2]?.statement.conditions[0],
              found: ["192.168.1.1"],
            },
          ],
        },
        { source: "resource", place: 0, misses: [] },
      ],
    );
  });
});

describe("the reason for a denial", () => {
  const own = attached("identity", allow);
  const rows: readonly (readonly [AccessPolicies, string])[] = [
    [{ identity: [] }, `because no identity-based policy allows the ${action} action`],
    [
      { identity: [own], boundary: attached("identity", other) },
      `because no permissions boundary allows the ${action} action`,
    ],
    [
      { identity: [own], session: attached("session", other) },
      `because no session policy allows the ${action} action`,
    ],
    [
      { identity: [attached("identity", deny)] },
      "with an explicit deny in an identity-based policy",
    ],
    [
      { identity: [own], resource: attached("resource", { ...deny, Principal: "*" }) },
      "with an explicit deny in a resource-based policy",
    ],
  ];
  for (const [policies, reason] of rows) {
    it(`is, in AWS's words, "${reason}"`, () => {
      const decision = decide(requestOf(), policies);

      assert.ok(!decision.allowed);
      assert.equal(denialReason(decision, action), reason);
    });
  }
});
