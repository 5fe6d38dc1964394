// The requirement function of each operation of the core.
import { returnsValues, type CallName } from "../../../contract/operations.ts";
import { refuseCall } from "../../../contract/errors/errors.ts";
import { accessRequirements } from "../access/requirements.ts";
import { clusterRequirements } from "../cluster/requirements.ts";
import { keyRequirements } from "../keys/requirements.ts";
import type { Needs } from "../extensions.ts";
import type { OperationCall } from "../operation-call.ts";
import {
  required,
  type CallerInState,
  type PartialRequest,
  type PendingRequirements,
  type Requirement,
} from "../requirements.ts";
import { lookUpSecret } from "../secrets/find-secret.ts";
import { secretRequirements } from "../secrets/requirements.ts";

export const coreRequirements = {
  ...accessRequirements,
  ...clusterRequirements,
  ...keyRequirements,
  ...secretRequirements,
};

/** For a request that is only simulated. */
export async function requirementsOf(
  call: CallerInState,
  operation: CallName,
  request: object,
): Promise<Iterable<Requirement>> {
  const first = await declaredFor(call, operation, request);
  const name = environmentAsSecret(call, operation, request);
  if (name === undefined) return first;
  // The handler also requires the right to see the definition.
  return [...first, ...(await declaredFor(call, "GetEnvironment", { name, view: "secrets" }))];
}

/** What a read of an environment needs beyond `requirementsOf`. Undefined for other requests. */
export async function environmentNeeds(
  call: OperationCall,
  operation: CallName,
  request: PartialRequest<"GetEnvironment">,
): Promise<Needs | undefined> {
  const isOwnCall = operation === "GetEnvironment" && returnsValues(request.view);
  if (!isOwnCall && operation !== "GetSecretValue") return undefined;
  const name = environmentAsSecret(
    call,
    "GetSecretValue",
    isOwnCall ? { secretId: request.name } : request,
  );
  if (name === undefined) return undefined;
  const needs = await call.deps.extensions.environments?.needsOf(call, name);
  if (needs !== undefined) return needs;
  throw refuseCall("environment_unresolved", { name, reason: "Its sources cannot be determined" });
}

function environmentAsSecret(call: CallerInState, operation: CallName, request: object) {
  const { secretId }: PartialRequest<"DescribeSecret"> = request;
  const isServed = operation === "GetSecretValue" || operation === "DescribeSecret";
  return isServed && secretId ? lookUpSecret(call, secretId).environment?.name : undefined;
}

function declaredFor(
  call: CallerInState,
  operation: CallName,
  request: object,
): PendingRequirements {
  return required<CallName, PendingRequirements>(
    call.deps.extensions.requirements,
    call,
    operation,
    request,
  );
}
