// The operations on the resource policies of secrets. A policy is parsed, validated and stored
// verbatim; authorization evaluates it.
import { broadStatements, findingsOn, malformedFindings } from "../../access/policy-findings.ts";
import { parseResourcePolicy } from "../../access/policy-parse.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import { principalsNamedIn } from "../named-principals.ts";
import { PlannedRecords } from "../change-records.ts";
import { lookUpSecret, findLiveSecret, findOwnSecret } from "./find-secret.ts";
import { propose, type Handler } from "../operation-call.ts";

/**
 * AWS: PutResourcePolicy. Throws `policy_malformed`; with BlockPublicPolicy, `policy_too_broad`.
 */
export const putResourcePolicy: Handler<"PutResourcePolicy"> = async (call, request) => {
  const { secretId, resourcePolicy, blockPublicPolicy = false } = request;
  const { name, arn } = findOwnSecret(call, secretId);
  const parsing = parseResourcePolicy(resourcePolicy);
  if (!parsing.ok) {
    const problems = malformedFindings(parsing).map(({ sentence }) => sentence);
    throw refuseCall("policy_malformed", { problems });
  }
  if (blockPublicPolicy && broadStatements(parsing.policy).length > 0) {
    throw refuseCall("policy_too_broad", {});
  }
  const { view } = call.deps.group;
  const principals = principalsNamedIn(
    new PlannedRecords(view),
    resourcePolicy,
    "resource",
  ).uniqueIds;
  const command = { kind: "put_resource_policy", name, arn, policy: resourcePolicy } as const;
  return propose(call, { ...command, principals });
};

/** AWS: GetResourcePolicy. Returns the policy byte for byte; absent if there is none. */
export const getResourcePolicy: Handler<"GetResourcePolicy"> = async (call, request) => {
  const { environment } = lookUpSecret(call, request.secretId);
  if (environment !== undefined) return environment;
  const { name, arn } = findLiveSecret(call, request.secretId);
  return { arn, name, resourcePolicy: call.deps.group.view.resourcePolicy(name) };
};

/** AWS: DeleteResourcePolicy. Also succeeds if there is no policy. */
export const deleteResourcePolicy: Handler<"DeleteResourcePolicy"> = async (call, request) => {
  const { name, arn } = findOwnSecret(call, request.secretId);
  return propose(call, { kind: "delete_resource_policy", name, arn });
};

/**
 * AWS: ValidateResourcePolicy. Every problem with the policy is returned as a finding, not thrown.
 * Without a `SecretId`, the policy is checked as if attached to whichever secret it names.
 */
export const validateResourcePolicy: Handler<"ValidateResourcePolicy"> = async (call, request) => {
  const { secretId, resourcePolicy } = request;
  const secret = secretId === undefined ? undefined : findLiveSecret(call, secretId);
  const { principal: caller } = call.caller;
  const findings = findingsOn(resourcePolicy, { caller, resource: secret?.arn });
  return {
    policyValidationPassed: findings.length === 0,
    validationErrors: findings.map(({ check, sentence }) => ({
      checkName: check,
      errorMessage: sentence,
    })),
  };
};
