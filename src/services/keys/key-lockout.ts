// Whether the policy of a key can still be put right by whoever gives it one (AWS: PutKeyPolicy,
// BypassPolicyLockoutSafetyCheck): nobody may use a key that its policy does not let in, and the
// values under it would be lost with it.
import { compilePolicy } from "../../access/compiled-policy.ts";
import { decide, type AttachedPolicy } from "../../access/decide.ts";
import { assert } from "../../base/assert.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import type { Key } from "../../generated/record-types.ts";
import { questionOf } from "../authorization/question.ts";
import { standingOf } from "../authorization/known-principals.ts";
import type { OperationCall } from "../operation-call.ts";
import { keyResource } from "./find-key.ts";

const action = "kms:PutKeyPolicy";

/**
 * Throws `policy_malformed`. What the caller's own policies say may change any day, and does not
 * count. The administrator of the configuration file can always put it right.
 */
export function requireRepairable({ parts, caller, asked }: OperationCall, key: Key): void {
  const { known, region, clock } = parts.access;
  const now = clock.now();
  const standing = standingOf(caller.principal, known, now);
  // Who is nobody any more is refused by whatever asks next.
  if (typeof standing === "string") return;
  const { tags, roleArn } = standing;
  const grounds = {
    known,
    region,
    now,
    standing: { tags, roleArn, identity: [allowingAll()], boundary: undefined },
  };
  const resource = keyResource(parts.identity, key.id, key);
  const { request, policies } = questionOf(
    { asker: { ...caller, asked }, action, resource },
    grounds,
  );
  if (decide(request, policies).allowed) return;
  // AWS: the text of its MalformedPolicyDocumentException.
  const problem = "The new key policy will not allow you to update the key policy in the future.";
  throw refuseCall("policy_malformed", { problems: [problem] });
}

function allowingAll(): AttachedPolicy {
  const statement = { Effect: "Allow", Action: "*", Resource: "*" };
  const compilation = compilePolicy(JSON.stringify({ Statement: statement }), "identity");
  assert(compilation.ok, "it is a policy");
  return { name: "everything", policy: compilation.policy };
}
