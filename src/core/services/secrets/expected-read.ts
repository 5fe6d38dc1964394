// Predicts the outcome of a GetSecretValue from the state before its read barrier, so that its
// audit record can be written during the quorum round. The call does not use the prediction.
import { RefusedError } from "../../../contract/errors/errors.ts";
import type { DraftOf } from "../../../contract/operations.ts";
import { validateRequest } from "../../../contract/validate-request.ts";
import { chooseVersion } from "../../secrets/queries/get-secret-value.ts";
import type { Authorize } from "../authorization/authorization.ts";
import type { Caller } from "../authorization/caller.ts";
import { requireKeyring, type ServiceDeps } from "../deps.ts";
import { openingMaterial } from "../keys/key-of-secret.ts";
import { addressedCaller } from "../regions/stand-in.ts";
import { required, requirePermission } from "../requirements.ts";
import { lookUpSecret } from "./find-secret.ts";
import { secretRequirements } from "./requirements.ts";
import { hasStoredValue } from "../../secrets/owning-service.ts";

/** The fields of the response that the audit record has. */
export interface ExpectedRead {
  readonly arn: string;
  readonly versionId: string;
}

/**
 * Undefined if the call would fail, or has no stored value. Decrypts nothing, records no denial,
 * and has no effect except on `caller.onAllowed`.
 */
export function expectedRead(
  deps: ServiceDeps,
  caller: Caller,
  draft: DraftOf<"GetSecretValue">,
): ExpectedRead | undefined {
  try {
    return predict(deps, caller, draft);
  } catch (error) {
    if (error instanceof RefusedError) return undefined;
    throw error;
  }
}

const predict: typeof expectedRead = (deps, original, draft) => {
  const request = validateRequest("GetSecretValue", draft);
  const { secretId, versionId, versionStage: label } = request;
  const caller = addressedCaller(deps, original, secretId);
  const call = { deps, caller, keyring: requireKeyring(deps.keys) };
  const silently: Authorize = (requester, action, resource) =>
    deps.authorize({ ...requester, silent: true }, action, resource);
  for (const requirement of required(secretRequirements, call, "GetSecretValue", request)) {
    if ("action" in requirement) requirePermission(silently, caller, requirement);
  }
  const { secret } = lookUpSecret(call, secretId);
  if (secret === undefined || !hasStoredValue(secret)) return undefined;
  const chosen = chooseVersion(secret, { versionId, label });
  if (!chosen.ok) return undefined;
  // Throws if the key is disabled.
  openingMaterial(call, chosen.reply.version.keyRef);
  return { arn: secret.arn, versionId: chosen.reply.versionId };
};
