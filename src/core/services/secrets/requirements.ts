// What each operation on secrets requires (AWS: the API reference's "Required permissions").
import { parseSecretId, unmintedArn } from "../../../base/arn.ts";
import {
  policyAction,
  type OperationName,
  type SecretOperationName,
} from "../../../contract/operations.ts";
import type { Outcome } from "../../../contract/errors/errors.ts";
import { tagResource, untagResource } from "../../secrets/commands/tag-resource.ts";
import { keyIdOf } from "../../secrets/data-keys.ts";
import { chooseVersion } from "../../secrets/queries/get-secret-value.ts";
import type { SecretChange, SecretRecord, VersionId } from "../../secrets/secret.ts";
import type { Resource } from "../authorization/resource.ts";
import { withKeyArn } from "../keys/find-key.ts";
import { rotatedLabels, versionsUnderOtherKeys } from "../keys/key-of-secret.ts";
import { chosenKey, keyUse, toDecrypt, toEncrypt } from "../keys/key-use.ts";
import { completeTags } from "../request-tags.ts";
import {
  onRegion,
  own,
  type CallerInState,
  type PartialRequest,
  type Permission,
  type Requirement,
  type Requirements,
  type RequirementTable,
  type Scope,
} from "../requirements.ts";
import { localArn } from "../regions/stand-in.ts";
import { requireAllowedSecretId, resourceNamed } from "./find-secret.ts";
import { ownerOfNew, requireOwner } from "../managed/ownership.ts";

interface OfSecret {
  readonly secretId?: string | undefined;
}

/** Throws `invalid_name`. */
export function secretResource(
  { deps, caller }: CallerInState,
  { secretId }: OfSecret,
): Resource | undefined {
  if (secretId === undefined) return undefined;
  requireAllowedSecretId(secretId);
  return resourceNamed(deps, secretId, caller.principal).resource;
}

export function onSecret(scope: Scope, request: OfSecret): readonly Permission[] {
  return [own(scope, secretResource(scope, request))];
}

/** A write; only the owning service may change a managed secret. Returns the secret's resource. */
export function* toChange(
  scope: Scope,
  request: OfSecret,
): Generator<Permission, Resource | undefined> {
  const resource = secretResource(scope, request);
  yield own(scope, resource);
  if (resource?.secret !== undefined) requireOwner(scope, resource.secret);
  return resource;
}

/** Another operation's action, with this request's condition keys. */
export function also(
  { context }: Scope,
  operation: OperationName,
  resource: Resource | undefined,
): Permission {
  return { action: policyAction(operation), resource, context };
}

/**
 * A caller who causes a rotation to copy a value from one key to another must be able to decrypt
 * that value. `secret` is the state that the request would produce.
 */
export function toRotate(
  call: CallerInState,
  secret: SecretRecord,
  versionIds?: readonly VersionId[],
): readonly Permission[] {
  return versionsUnderOtherKeys(call, secret, versionIds).flatMap(({ versionId, key }) =>
    keyUse(call, key, ["Decrypt"], { arn: secret.arn, versionId }),
  );
}

/** Permissions on the keys chosen for replicas, for those keys that this region knows. */
function toEncryptReplicas(
  scope: Scope,
  arn: string,
  { addReplicaRegions = [] }: PartialRequest<"CreateSecret">,
): readonly Permission[] {
  return addReplicaRegions.flatMap(({ kmsKeyId }) =>
    keyUse(
      scope,
      chosenKey(scope, kmsKeyId?.replace(/^arn:aws:kms:[^:]*:[^:]*:(?:key\/)?/, "")),
      ["GenerateDataKey", "Encrypt"],
      { arn },
    ),
  );
}

/** Authorized as if no secret had the name, so that the result does not reveal one. */
function* toCreate(
  given: Scope,
  request: PartialRequest<"CreateSecret">,
  chosenArn?: string,
): Generator<Requirement> {
  const scope = { ...given, context: withKeyArn(given.deps, given.context) };
  const { name = "", tags, kmsKeyId, addReplicaRegions, clientRequestToken: versionId } = request;
  const unminted = unmintedArn(scope.deps.identity, name);
  for (const arn of chosenArn === undefined ? [unminted] : [chosenArn, unminted]) {
    const resource = name === "" ? undefined : ({ named: name, arn, isNew: true } as const);
    yield also(scope, "CreateSecret", resource);
    if (tags !== undefined) yield also(scope, "TagResource", resource);
    if (addReplicaRegions !== undefined) yield also(scope, "ReplicateSecretToRegions", resource);
  }
  ownerOfNew(scope, name);
  const arn = chosenArn ?? unminted;
  yield* toEncrypt(scope, kmsKeyId, { arn });
  if (hasValue(request)) yield* toEncrypt(scope, kmsKeyId, { arn, versionId });
  yield* toEncryptReplicas(scope, arn, request);
}

function hasValue({ secretString, secretBinary }: PartialRequest<"PutSecretValue">): boolean {
  return (secretString ?? secretBinary) !== undefined;
}

/** Policies and applications trust an ARN, so choosing one needs a separate permission. */
function* recreateSecret(
  scope: Scope,
  request: PartialRequest<"RecreateSecret">,
): Generator<Requirement> {
  yield own(scope);
  if (request.name === undefined) return;
  const reference = parseSecretId(scope.deps.identity, localArn(scope, request.arn ?? ""));
  const isOwn = reference.kind === "arn" && reference.name === request.name;
  yield* toCreate(scope, request, isOwn ? reference.arn : undefined);
}

const getSecretValue: Requirements<"GetSecretValue"> = (scope, request) => {
  const resource = secretResource(scope, request);
  const permission = own(scope, resource);
  const secret = resource?.secret;
  const chosen =
    secret && chooseVersion(secret, { versionId: request.versionId, label: request.versionStage });
  if (secret === undefined || chosen?.ok !== true) return [permission];
  const { versionId, version } = chosen.reply;
  return [permission, ...toDecrypt(scope, version.keyRef, { arn: secret.arn, versionId })];
};

function* putSecretValue(
  scope: Scope,
  request: PartialRequest<"PutSecretValue">,
): Generator<Requirement> {
  const { secret } = (yield* toChange(scope, request)) ?? {};
  if (secret === undefined) return;
  yield* toEncrypt(scope, secret.kmsKeyId, {
    arn: secret.arn,
    versionId: request.clientRequestToken,
  });
}

function* updateSecret(
  given: Scope,
  request: PartialRequest<"UpdateSecret">,
): Generator<Requirement> {
  const scope = { ...given, context: withKeyArn(given.deps, given.context) };
  const { secret } = (yield* toChange(scope, request)) ?? {};
  if (secret === undefined) return;
  const { arn } = secret;
  const { kmsKeyId = secret.kmsKeyId, clientRequestToken: versionId } = request;
  if (request.kmsKeyId !== undefined) {
    yield* toEncrypt(scope, kmsKeyId, { arn });
    if (secret.rotation !== undefined) yield* toRotate(scope, { ...secret, kmsKeyId });
  }
  if (hasValue(request)) yield* toEncrypt(scope, kmsKeyId, { arn, versionId });
}

function* updateVersionStage(
  scope: Scope,
  request: PartialRequest<"UpdateSecretVersionStage">,
): Generator<Requirement> {
  const { secret } = (yield* toChange(scope, request)) ?? {};
  const { versionStage = "", moveToVersionId } = request;
  if (secret?.rotation === undefined || moveToVersionId === undefined) return;
  if (rotatedLabels.includes(versionStage)) yield* toRotate(scope, secret, [moveToVersionId]);
}

/** Policies may depend on tags, so the caller must still be allowed the call afterwards. */
function* toRetag(
  scope: Scope,
  request: OfSecret,
  change: (secret: SecretRecord) => Outcome<SecretChange, unknown>,
): Generator<Permission> {
  const resource = yield* toChange(scope, request);
  const after = resource?.secret && change(resource.secret);
  if (resource === undefined || after?.ok !== true) return;
  yield own(scope, { ...resource, secret: after.state.secret });
}

/** Replication re-encrypts every version, and future values under the secret's chosen key. */
function* replicate(
  scope: Scope,
  request: PartialRequest<"ReplicateSecretToRegions">,
): Generator<Requirement> {
  const { secret } = (yield* toChange(scope, request)) ?? {};
  if (secret === undefined) return;
  const { arn, versions } = secret;
  const chosen = chosenKey(scope, secret.kmsKeyId);
  const isInUse = [...versions.values()].some(({ keyRef }) => keyIdOf(keyRef) === chosen?.id);
  if (!isInUse) yield* keyUse(scope, chosen, ["Decrypt"], { arn });
  for (const [versionId, { keyRef }] of versions) {
    yield* toDecrypt(scope, keyRef, { arn, versionId });
  }
  yield* toEncryptReplicas(scope, arn, request);
}

/** What Watch and webhooks require for each event about a secret, in addition to `listing`. */
export function toSeeEvent(resource: Resource): Permission {
  return own({ operation: "DescribeSecret", context: {} }, resource);
}

/** A batch permits nothing beyond its steps, so only an explicit Deny applies to it. */
export function inBatch(resource: Resource | undefined): Permission {
  return { action: policyAction("ChangeSecrets"), resource, allowedByDefault: true };
}

/** The others belong to the features rotation, search and undo. */
type Name =
  | Exclude<
      SecretOperationName,
      "RotateSecret" | "CancelRotateSecret" | "BatchGetSecretValue" | `List${string}`
    >
  | "ChangeSecrets"
  | "RecreateSecret";

export const secretRequirements: RequirementTable<Name> = {
  CreateSecret: (scope, request) => toCreate(scope, request),
  RecreateSecret: recreateSecret,
  PutSecretValue: putSecretValue,
  UpdateSecret: updateSecret,
  UpdateSecretVersionStage: updateVersionStage,
  GetSecretValue: getSecretValue,
  GetRandomPassword: onRegion,
  DescribeSecret: onSecret,
  DeleteSecret: toChange,
  RestoreSecret: toChange,
  TagResource: (scope, request) => {
    const change = {
      kind: "tag_resource",
      tags: completeTags(request.tags ?? []),
      limits: scope.deps.limits.secret,
    } as const;
    return toRetag(scope, request, (secret) =>
      tagResource(secret, { ...change, name: secret.name, arn: secret.arn }, secret.changedAt),
    );
  },
  UntagResource: (scope, request) => {
    const change = { kind: "untag_resource", tagKeys: request.tagKeys ?? [] } as const;
    return toRetag(scope, request, (secret) =>
      untagResource(secret, { ...change, name: secret.name, arn: secret.arn }, secret.changedAt),
    );
  },
  PutResourcePolicy: toChange,
  GetResourcePolicy: onSecret,
  DeleteResourcePolicy: toChange,
  ValidateResourcePolicy: (scope, request) => {
    const resource = secretResource(scope, request);
    return [own(scope, resource), also(scope, "PutResourcePolicy", resource)];
  },
  ReplicateSecretToRegions: replicate,
  RemoveRegionsFromReplication: toChange,
  StopReplicationToReplica: toChange,
  // Each step is performed as its own operation, on the result of the steps before: batch-steps.ts.
  ChangeSecrets: (_scope, { changes = [] }) => (changes.length === 0 ? [inBatch(undefined)] : []),
};
