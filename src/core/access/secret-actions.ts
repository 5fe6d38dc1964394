// The resource type and the condition keys of each Secrets Manager action (AWS: Service
// Authorization Reference, "Actions, resources, and condition keys for AWS Secrets Manager").
import type { AccessAttributes, ContextTag } from "./access-attributes.ts";

export interface SecretAction {
  /** `any`: a policy allows it on `*` only. */
  readonly resource: "secret" | "any";
  /** In addition to the global condition keys. */
  readonly keys: readonly SecretKey[];
}

/** The keys of every action on an existing secret. */
export const keysOfSecret = [
  "aws:ResourceTag",
  "secretsmanager:ResourceTag",
  "secretsmanager:SecretId",
  "secretsmanager:SecretPrimaryRegion",
  "secretsmanager:resource/AllowRotationLambdaArn",
  "secretsmanager:resource/Type",
] as const satisfies readonly SecretKey[];

function onSecret(...keys: readonly SecretKey[]): SecretAction {
  return { resource: "secret", keys: [...keysOfSecret, ...keys] };
}

const onAny: SecretAction = { resource: "any", keys: [] };

export const secretActions = {
  BatchGetSecretValue: onAny,
  CancelRotateSecret: onSecret(),
  CreateSecret: {
    resource: "secret",
    keys: [
      "aws:RequestTag",
      "aws:ResourceTag",
      "aws:TagKeys",
      "secretsmanager:AddReplicaRegions",
      "secretsmanager:Description",
      "secretsmanager:ForceOverwriteReplicaSecret",
      "secretsmanager:KmsKeyArn",
      "secretsmanager:KmsKeyId",
      "secretsmanager:Name",
      "secretsmanager:ResourceTag",
      "secretsmanager:Type",
    ],
  },
  DeleteResourcePolicy: onSecret(),
  DeleteSecret: onSecret(
    "secretsmanager:ForceDeleteWithoutRecovery",
    "secretsmanager:RecoveryWindowInDays",
  ),
  DescribeSecret: onSecret(),
  GetRandomPassword: onAny,
  GetResourcePolicy: onSecret(),
  GetSecretValue: onSecret("secretsmanager:VersionId", "secretsmanager:VersionStage"),
  ListSecretVersionIds: onSecret(),
  ListSecrets: onAny,
  PutResourcePolicy: onSecret("secretsmanager:BlockPublicPolicy"),
  PutSecretValue: onSecret(),
  RemoveRegionsFromReplication: onSecret(),
  ReplicateSecretToRegions: onSecret(
    "secretsmanager:AddReplicaRegions",
    "secretsmanager:ForceOverwriteReplicaSecret",
  ),
  RestoreSecret: onSecret(),
  RotateSecret: onSecret(
    "secretsmanager:ExternalSecretRotationRoleArn",
    "secretsmanager:ModifyRotationRules",
    "secretsmanager:RotateImmediately",
    "secretsmanager:RotationLambdaARN",
  ),
  StopReplicationToReplica: onSecret(),
  TagResource: onSecret("aws:RequestTag", "aws:TagKeys"),
  UntagResource: onSecret("aws:TagKeys"),
  UpdateSecret: onSecret(
    "secretsmanager:Description",
    "secretsmanager:KmsKeyArn",
    "secretsmanager:KmsKeyId",
    "secretsmanager:Type",
  ),
  UpdateSecretVersionStage: onSecret("secretsmanager:VersionStage"),
  ValidateResourcePolicy: onSecret(),
} as const satisfies Readonly<Record<string, SecretAction>>;

// The value of each condition key in a request. A key is absent if its request field is.

/** One value or several, of any type; the condition's operator converts it. */
export type KeyValue = string | number | boolean | readonly string[] | undefined;

export type KeyReader = (facts: AccessAttributes) => KeyValue;

export const secretKeyReaders = {
  "aws:TagKeys": ({ request: { tags, tagKeys, removeTags } }) => {
    const lists = [tags?.map(({ key = "" }) => key), tagKeys, removeTags];
    const given = lists.filter((keys) => keys !== undefined);
    return given.length === 0 ? undefined : given.flat();
  },
  "secretsmanager:AddReplicaRegions": ({ request }) =>
    request.addReplicaRegions?.map(({ region = "" }) => region),
  "secretsmanager:BlockPublicPolicy": ({ request }) => request.blockPublicPolicy,
  "secretsmanager:Description": ({ request }) => request.description,
  "secretsmanager:ExternalSecretRotationRoleArn": ({ request }) =>
    request.externalSecretRotationRoleArn,
  "secretsmanager:ForceDeleteWithoutRecovery": ({ request }) => request.forceDeleteWithoutRecovery,
  "secretsmanager:ForceOverwriteReplicaSecret": ({ request }) =>
    request.forceOverwriteReplicaSecret,
  "secretsmanager:KmsKeyArn": ({ request }) => request.kmsKeyArn,
  "secretsmanager:KmsKeyId": ({ request }) => request.kmsKeyId,
  "secretsmanager:ModifyRotationRules": ({ request }) => request.rotationRules !== undefined,
  "secretsmanager:Name": ({ request }) => request.name,
  "secretsmanager:RecoveryWindowInDays": ({ request }) => request.recoveryWindowInDays,
  "secretsmanager:RotateImmediately": ({ request }) => request.rotateImmediately,
  "secretsmanager:RotationLambdaARN": ({ request }) => unqualified(request.rotationLambdaArn),
  // Independent of how the caller named it: two names must not give two decisions.
  "secretsmanager:SecretId": ({ secret }) => secret?.arn,
  "secretsmanager:SecretPrimaryRegion": ({ secret }) => secret?.primaryRegion,
  "secretsmanager:Type": ({ request }) => request.type,
  "secretsmanager:VersionId": ({ request }) => request.versionId,
  "secretsmanager:VersionStage": ({ request }) => request.versionStage,
  "secretsmanager:resource/AllowRotationLambdaArn": ({ secret }) =>
    unqualified(secret?.rotationLambdaArn),
  "secretsmanager:resource/Type": ({ secret }) => secret?.type,
} as const satisfies Readonly<Record<string, KeyReader>>;

/** A function has no versions or aliases here, so a qualifier must not change a decision. */
export function unqualified<Arn extends string | undefined>(functionArn: Arn): Arn {
  return functionArn?.replace(/(:function:[^:]+):.*$/s, "$1") as Arn;
}

/** The condition keys of AWS IAM, for Holdfast's actions on principals and policies. */
export const iamReaders: Readonly<Record<string, KeyReader>> = {
  "iam:PermissionsBoundary": ({ request }) => request.boundaryArn,
  "iam:PolicyARN": ({ request }) => request.policyArn,
};

/** Secrets Manager sets the context when it uses a key, and a direct caller chooses its own. */
export function encryptionContextOf({
  keyUse,
  directUse,
}: AccessAttributes["request"]): ReadonlyMap<string, string> {
  if (keyUse === undefined) return directUse?.context ?? new Map();
  return new Map([
    ["SecretARN", keyUse.secretArn],
    ["SecretVersionId", keyUse.secretVersionId],
  ]);
}

/** The condition keys of AWS KMS. Most have a value only when a key encrypts or decrypts. */
export const kmsReaders: Readonly<Record<string, KeyReader>> = {
  "kms:CallerAccount": ({ caller }) => caller.account,
  // AWS has deprecated this name of kms:KeySpec, but still supplies it.
  "kms:CustomerMasterKeySpec": () => "SYMMETRIC_DEFAULT",
  "kms:EncryptionContextKeys": ({ request }) => {
    const names = [...encryptionContextOf(request).keys()];
    return names.length === 0 ? undefined : names;
  },
  "kms:EncryptionAlgorithm": ({ request }) =>
    (request.keyUse ?? request.directUse) && "SYMMETRIC_DEFAULT",
  "kms:KeyOrigin": () => "AWS_KMS",
  "kms:KeySpec": () => "SYMMETRIC_DEFAULT",
  "kms:KeyUsage": () => "ENCRYPT_DECRYPT",
  "kms:MultiRegion": () => false,
  "kms:ReEncryptOnSameKey": ({ request }) => request.directUse?.isOnSameKey,
  "kms:RequestAlias": ({ request }) => /(?:^|:)(alias\/.*)$/s.exec(request.keyId ?? "")?.[1],
  "kms:RotationPeriodInDays": ({ request }) => request.rotationPeriodInDays,
  "kms:ScheduleKeyDeletionPendingWindowInDays": ({ request }) => request.pendingWindowInDays,
  "kms:ResourceAliases": ({ secret }) => secret?.aliases,
  "kms:ViaService": ({ request }) => request.keyUse?.viaService,
};

/** The condition keys of AWS STS for a request to assume a role. */
export const roleKeyReaders: Readonly<Record<string, KeyReader>> = {
  "sts:ExternalId": ({ request }) => request.externalId,
  "sts:RoleSessionName": ({ request }) => request.sessionName,
  "sts:SourceIdentity": ({ request }) => request.sourceIdentity,
  "sts:TransitiveTagKeys": ({ request }) => request.transitiveTagKeys,
};

export type TagReader = (facts: AccessAttributes) => readonly ContextTag[] | undefined;

/** Keys that end in the key of a tag, such as `aws:RequestTag/team`. */
export const secretTagReaders = {
  "aws:RequestTag": ({ request }) => request.tags,
  "aws:ResourceTag": ({ secret }) => secret?.tags,
  "iam:ResourceTag": ({ secret }) =>
    secret?.arn.startsWith("arn:aws:iam:") === true ? secret.tags : undefined,
  "secretsmanager:ResourceTag": ({ secret }) => secret?.tags,
} as const satisfies Readonly<Record<string, TagReader>>;

export type SecretKey = keyof typeof secretKeyReaders | keyof typeof secretTagReaders;
