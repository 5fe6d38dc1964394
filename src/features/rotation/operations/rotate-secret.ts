// RotateSecret and CancelRotateSecret. They only record the requested rotation state; the engine in
// rotation/ acts on it, on the leader.
import { refuseCall, RefusedError } from "../../../contract/errors/errors.ts";
import type { EpochMs } from "../../../base/ids.ts";
import {
  unfinishedVersion,
  type PartnerRotation,
  type SecretRotation,
} from "../../../core/secrets/rotation.ts";
import {
  begun,
  cancelled,
  configured,
  reattempted,
  type RotatedSecret,
  type RotationWish,
} from "../../../core/secrets/rotation-progress.ts";
import {
  isRotationFunction,
  isRotationRole,
  parseRotationRules,
} from "../../../core/secrets/rotation-rules.ts";
import {
  currentLabel,
  type NewVersion,
  type SecretRecord,
  type VersionId,
} from "../../../core/secrets/secret.ts";
import { changeRotation, type PlannedRotation } from "./change-rotation.ts";
import { rotatorOf } from "../../../core/services/managed/ownership.ts";
import { findOwnSecret } from "../../../core/services/secrets/find-secret.ts";
import type { Handler, OperationCall } from "../../../core/services/operation-call.ts";
import type { RequestOf } from "../../../contract/operations.ts";
import { encodePrincipal, storedPrincipal } from "../../../core/services/principal-codec.ts";
import { sealFor } from "../../../core/services/secrets/request-value.ts";
import { requireSealedValue } from "../../../core/services/keys/stored-value.ts";
import { openStored } from "../../../core/services/secrets/read-secret.ts";
import { findRotationFunction, resolveFunctionName, functionToCall } from "./rotation-functions.ts";
import { requireNotOnHold } from "../../../core/storage/recovery-hold.ts";
import { awaitsRelink } from "../../../core/services/follow-ups.ts";

/**
 * AWS: RotateSecret. A retry with the same token changes nothing. Throws `rotation_not_configured`
 * without a function, `rotation_function_denied` for an unknown function, `token_in_use` if the
 * token is otherwise the ID of an existing version, and `rotation_unfinished` if an earlier
 * rotation is unfinished: that rotation is retried, and the new settings are not applied.
 */
export const rotateSecret: Handler<"RotateSecret"> = async (call, given) => {
  const request = {
    ...given,
    rotationLambdaArn: resolveFunctionName(call.deps, given.rotationLambdaArn),
  };
  const versionId = request.clientRequestToken;
  if (versionId === undefined) throw refuseCall("rotation_token_missing", {});
  requireCompleteMetadata(request);

  const found = findOwnSecret(call, request.secretId);
  const { name, arn } = found;
  requireNotOnHold(call.deps.group.view);
  const startsNow = request.rotateImmediately !== false;
  if (request.requireRelinked && startsNow && awaitsRelink(call.deps.group.view, found)) {
    throw refuseCall("rotation_not_relinked", {});
  }
  requireSoundRules(request);
  requireSoundFunction(call, request);
  requireSoundExternalRotation(request);
  const plans: RotationPlan[] = [];
  await changeRotation(call, { name, arn }, (secret, now) => {
    const plan = planRotation(call, request, { secret, versionId, now });
    plans.push(plan);
    return plan.change;
  });
  // The last plan is the one that committed.
  if (plans.at(-1)?.kind === "retry_of_another") throw refuseCall("rotation_unfinished", {});
  return { arn, name, versionId };
};

interface RotationPlan {
  readonly kind: "asked_for" | "retry_of_another";
  readonly change: PlannedRotation | undefined;
}

interface Beginning {
  readonly secret: SecretRecord;
  readonly versionId: VersionId;
  readonly now: EpochMs;
}

function planRotation(
  call: OperationCall,
  request: RotationRequest,
  { secret, versionId, now }: Beginning,
): RotationPlan {
  const { rotation, deletion } = secret;
  if (deletion !== undefined) throw refuseCall("secret_deleted", {});
  if (hasBegun(rotation, request)) return { kind: "asked_for", change: undefined };
  const functionArn = functionToCall(call, secret, request.rotationLambdaArn);
  if (functionArn === undefined) throw refuseCall("rotation_not_configured", {});
  const waiting = unfinishedVersion(secret);
  if (waiting !== undefined) {
    return {
      kind: "retry_of_another",
      change: tryAgain(call, secret, { versionId: waiting, now }),
    };
  }
  requireFunction(call, functionArn);

  if (secret.versions.has(versionId)) {
    throw refuseCall("token_in_use", { token: versionId, arn: secret.arn });
  }
  const wish = wishOf(call, request, { secret, functionArn });
  const beginning = {
    secret: { ...secret, rotation: configured(secret, wish, now) },
    versionId,
    now,
  };
  const change = request.rotateImmediately === false ? planTest(call, beginning) : begin(beginning);
  return { kind: "asked_for", change };
}

/** AWS: CancelRotateSecret. Throws `rotation_not_configured`. */
export const cancelRotateSecret: Handler<"CancelRotateSecret"> = async (call, request) => {
  const { name, arn } = findOwnSecret(call, request.secretId);
  let versionId: VersionId | undefined;
  await changeRotation(call, { name, arn }, ({ rotation }, now) => {
    if (rotation === undefined) throw refuseCall("rotation_not_configured", {});
    const { run } = rotation;
    const isUnderWay = run?.state === "running";
    versionId = isUnderWay ? run.versionId : undefined;
    const note = isUnderWay ? ({ outcome: "cancelled", run } as const) : undefined;
    return { rotation: cancelled(rotation, now), note };
  });
  return { arn, name, versionId };
};

/**
 * Whether the request is a retry of the latest run, and that run is still in effect. An older
 * rotation leaves only its version, which cannot be distinguished from that of any other write.
 */
function hasBegun(
  rotation: SecretRotation | undefined,
  { clientRequestToken, rotateImmediately }: RotationRequest,
): boolean {
  const { run, isEnabled } = rotation ?? {};
  if (run?.versionId !== clientRequestToken || isEnabled !== true) return false;
  const purpose = rotateImmediately === false ? "test" : "rotation";
  return run?.purpose === purpose && run.state !== "abandoned" && run.state !== "cancelled";
}

interface RotationBeginning extends Beginning {
  readonly secret: RotatedSecret;
}

function begin({ secret, versionId, now }: RotationBeginning): PlannedRotation {
  return noted(begun(secret.rotation, { versionId, purpose: "rotation", now }));
}

/** A test rotation uses a copy of the current value. Without one, only the settings are stored. */
function planTest(
  call: OperationCall,
  { secret, versionId, now }: RotationBeginning,
): PlannedRotation {
  const version = copyOfCurrent(call, secret, versionId);
  if (version === undefined) return { rotation: secret.rotation };
  return { ...noted(begun(secret.rotation, { versionId, purpose: "test", now })), version };
}

/**
 * Resumes the unfinished rotation of a version. Throws what `requireFunction` throws if this
 * re-enables rotation.
 */
export function tryAgain(
  call: OperationCall,
  { rotation, ...secret }: SecretRecord,
  { versionId, now }: Omit<Beginning, "secret">,
): PlannedRotation | undefined {
  if (rotation === undefined) return undefined;
  if (!rotation.isEnabled) requireFunction(call, rotation.functionArn);
  const again = reattempted({ ...secret, rotation }, versionId, now);
  return again && noted(again);
}

function noted(rotation: RotatedSecret["rotation"]): PlannedRotation {
  const { run } = rotation;
  return { rotation, note: run && { outcome: "begun", run } };
}

function copyOfCurrent(
  call: OperationCall,
  secret: SecretRecord,
  versionId: VersionId,
): NewVersion | undefined {
  const current = secret.labels.get(currentLabel);
  if (current === undefined) return undefined;
  const stored = requireSealedValue(call.deps.group.view, secret, current);
  using plaintext = openStored(call, { secret, versionId: current, stored });
  return sealFor(call, { ...secret, versionId }, { kind: stored.kind, plaintext });
}

/** The function reads other secrets as the principal that configures it, from that address. */
function wishOf(
  call: OperationCall,
  request: RotationRequest,
  { secret, functionArn }: { secret: SecretRecord; functionArn: string },
): RotationWish {
  const { caller } = call;
  const { rotation: before } = secret;
  const service = rotatorOf(call, secret).principal;
  const { rotationLambdaArn, rotationRules: rules } = request;
  const partner = partnerOf(request);
  const isReported = [rotationLambdaArn, rules, partner].some((member) => member !== undefined);
  const principal =
    before === undefined || isReported
      ? encodePrincipal(service ?? storedPrincipal(caller.principal), service ? {} : caller)
      : before.principal;
  return { functionArn, rules, partner, principal };
}

function partnerOf({
  externalSecretRotationRoleArn: roleArn,
  externalSecretRotationMetadata: metadata,
}: RotationRequest): PartnerRotation | undefined {
  if (roleArn === undefined && metadata === undefined) return undefined;
  return {
    roleArn,
    metadata: (metadata ?? []).map(({ key = "", value = "" }) => ({ key, value })),
  };
}

/** Throws `rotation_function_denied` when there is no such function. */
function requireFunction(
  { deps: { group, identity, functionRules } }: OperationCall,
  arn: string,
): void {
  const found = findRotationFunction({ view: group.view, identity, functionRules }, arn);
  if (found === undefined) throw refuseCall("rotation_function_denied", {});
}

type RotationRequest = RequestOf<"RotateSecret">;

/** Throws `rotation_rules_invalid`. */
function requireSoundRules({ rotationRules }: RotationRequest): void {
  if (rotationRules === undefined) return;
  const rules = parseRotationRules(rotationRules);
  if (!rules.ok) throw new RefusedError(rules.refusal);
}

/** Throws `rotation_function_invalid`. */
function requireSoundFunction(
  { deps }: OperationCall,
  { rotationLambdaArn }: RotationRequest,
): void {
  if (rotationLambdaArn === undefined) return;
  if (!isRotationFunction(rotationLambdaArn, deps.identity)) {
    throw refuseCall("rotation_function_invalid", {});
  }
}

/** Throws `external_rotation_invalid`. */
function requireSoundExternalRotation(request: RotationRequest): void {
  const { externalSecretRotationRoleArn: role, externalSecretRotationMetadata = [] } = request;
  if (role !== undefined && !isRotationRole(role)) {
    throw refuseCall("external_rotation_invalid", { problem: "role_arn" });
  }
  const keys = new Set(externalSecretRotationMetadata.map(({ key }) => key));
  if (keys.size < externalSecretRotationMetadata.length) {
    throw refuseCall("external_rotation_invalid", { problem: "metadata_twice" });
  }
}

/** The API model makes both fields optional. Throws `validation_failed` if either is missing. */
function requireCompleteMetadata({
  externalSecretRotationMetadata: metadata = [],
}: RotationRequest): void {
  const missing = metadata.flatMap(({ key, value }, at) => {
    const path = `externalSecretRotationMetadata.${at + 1}.member`;
    return [
      ...(key === undefined ? [`${path}.key`] : []),
      ...(value === undefined ? [`${path}.value`] : []),
    ];
  });
  if (missing.length === 0) return;
  throw refuseCall("validation_failed", {
    violations: missing.map(
      (path) => `Value null at '${path}' failed to satisfy constraint: Member must not be null`,
    ),
  });
}
