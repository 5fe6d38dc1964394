// A session never may what its role may not, whatever the policies are.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import * as fc from "fast-check";
import { decide } from "../../../../src/core/access/decide.ts";
import { sessionCaller } from "../../../../src/core/access/principal.ts";
import { compilePolicy } from "../../../../src/core/access/compiled-policy.ts";
import type { PolicyKind } from "../../../../src/core/access/policy-parse.ts";

const account = "000000000000";
const roleArn = `arn:aws:iam::${account}:role/worker`;
const uniqueId = "AROAAAAAAAAAAAAAAAAA";
const role = { arn: roleArn, account, userId: uniqueId };
const inSession = {
  ...sessionCaller(account, {
    name: "run",
    role: { id: "role/worker", uniqueId, sessionsEnded: 0 },
  }),
  account,
};

const secrets = ["a", "b"].map(
  (name) => `arn:aws:secretsmanager:us-east-1:${account}:secret:${name}`,
);
const actions = ["secretsmanager:GetSecretValue", "secretsmanager:DescribeSecret"];
const statement = fc.record({
  Effect: fc.constantFrom("Allow", "Allow", "Deny"),
  Action: fc.constantFrom(...actions, "*"),
  Resource: fc.constantFrom(...secrets, "*"),
});
const identity = fc.array(statement, { minLength: 1, maxLength: 3 });
const whom = fc.constantFrom(
  { Principal: "*" },
  { Principal: { AWS: account } },
  { Principal: { AWS: roleArn } },
  { Principal: { AWS: uniqueId } },
  { Principal: { AWS: `arn:aws:iam::${account}:user/other` } },
  { NotPrincipal: { AWS: `arn:aws:iam::${account}:user/other` } },
  { NotPrincipal: { AWS: roleArn } },
);
const ofResource = fc.array(
  fc.tuple(statement, whom).map(([one, of]) => ({ ...one, ...of })),
  { minLength: 1, maxLength: 2 },
);

function attached(kind: PolicyKind, statements: readonly object[]) {
  const text = JSON.stringify({ Version: "2012-10-17", Statement: statements });
  const compilation = compilePolicy(text, kind);
  assert.ok(compilation.ok);
  return { name: kind, policy: compilation.policy };
}

describe("a session and its role", () => {
  it("agree whenever the session may, in 2,000 random questions", async () => {
    const optional = <Value>(value: fc.Arbitrary<Value>) => fc.option(value, { nil: undefined });
    const allowed = { session: 0, role: 0 };
    const question = fc.record({
      own: identity,
      boundary: optional(identity),
      session: optional(identity),
      resource: optional(ofResource),
      action: fc.constantFrom(...actions),
      secret: fc.constantFrom(...secrets),
    });
    await fc.assert(
      fc.property(question, ({ own, boundary, session, resource, action, secret }) => {
        const policies = {
          identity: [attached("identity", own)],
          boundary: boundary && attached("identity", boundary),
          resource: resource && attached("resource", resource),
        };
        const asked = { action, resource: secret, context: () => undefined };
        const limits = session && attached("session", session);
        const may = decide({ ...asked, caller: inSession }, { ...policies, session: limits });
        const roleMay = decide({ ...asked, caller: role }, policies);
        allowed.session += may.allowed ? 1 : 0;
        allowed.role += roleMay.allowed ? 1 : 0;
        assert.ok(!may.allowed || roleMay.allowed);
      }),
      { seed: 1, numRuns: 2_000 },
    );
    assert.ok(allowed.session > 100 && allowed.role > allowed.session);
  });
});
