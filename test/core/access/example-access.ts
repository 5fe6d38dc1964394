// Requests and policies as tests of decisions need them.
import assert from "node:assert/strict";
import { compilePolicy } from "../../../src/core/access/compiled-policy.ts";
import type { AccessRequest, AttachedPolicy } from "../../../src/core/access/decide.ts";
import type { PolicyKind } from "../../../src/core/access/policy-parse.ts";
import { policyText } from "./example-policy.ts";

export const account = "000000000000";
export const secret = `arn:aws:secretsmanager:us-east-1:${account}:secret:db/password-a1b2c3`;
export const alice = { arn: `arn:aws:iam::${account}:user/alice`, account };

/** Named after its kind. */
export function attached(kind: PolicyKind, ...statements: readonly object[]): AttachedPolicy {
  const compilation = compilePolicy(policyText(...statements), kind);
  assert.ok(compilation.ok, JSON.stringify(compilation));
  return { name: kind, policy: compilation.policy };
}

/** Alice reads the password, unless a member says otherwise. */
export function requestOf(request: Partial<AccessRequest> = {}): AccessRequest {
  return {
    caller: alice,
    action: "secretsmanager:GetSecretValue",
    resource: secret,
    context: () => undefined,
    ...request,
  };
}
