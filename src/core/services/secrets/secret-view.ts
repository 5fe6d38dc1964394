// A secret as DescribeSecret and ListSecrets return it. Both use the same field names, except for
// the labels.
import { epochMs, type EpochMs } from "../../../base/ids.ts";
import { dayMs } from "../../secrets/limits.ts";
import { owningServiceOf } from "../../secrets/owning-service.ts";
import type { SecretDescription } from "../../secrets/queries/describe-secret.ts";
import { nextRotationDate, type SecretRotation } from "../../secrets/rotation.ts";
import type { ResponseOf } from "../../../contract/operations.ts";

/** The fields that both responses share. An undefined field is omitted from the response. */
export function describedMembers(
  description: SecretDescription,
): Omit<ResponseOf<"DescribeSecret">, "versionIdsToStages" | "replicationStatus"> {
  const { arn, name, type, kmsKeyId, tags } = description;
  return {
    arn,
    name,
    type,
    description: description.description,
    kmsKeyId,
    ...rotationView(description.rotation),
    lastChangedDate: description.changedAt,
    lastAccessedDate: dayToTime(description.accessedDay),
    deletedDate: description.deletedAt,
    tags,
    owningService: owningServiceOf(description),
    createdDate: description.createdAt,
  };
}

/** For a cancelled rotation, AWS shows the function and the rules, but no next date. */
function rotationView(
  rotation: SecretRotation | undefined,
): Omit<ResponseOf<"DescribeSecret">, "versionIdsToStages" | "replicationStatus"> {
  if (rotation === undefined) return {};
  const { isEnabled, functionArn, rules, partner, rotatedAt } = rotation;
  return {
    rotationEnabled: isEnabled,
    rotationLambdaArn: functionArn,
    rotationRules: rules,
    externalSecretRotationMetadata: partner?.metadata,
    externalSecretRotationRoleArn: partner?.roleArn,
    lastRotatedDate: rotatedAt,
    nextRotationDate: nextRotationDate(rotation),
  };
}

/** AWS reports a day of access as the midnight UTC at which it began (AWS: LastAccessedDate). */
export function dayToTime(day: number | undefined): EpochMs | undefined {
  return day === undefined ? undefined : epochMs(day * dayMs);
}

/** Labelled versions only; absent when there is none (AWS: VersionIdsToStages). */
export function stagesByVersion({
  labelledVersions,
}: SecretDescription): ReadonlyMap<string, readonly string[]> | undefined {
  if (labelledVersions === undefined) return undefined;
  return new Map(labelledVersions.map(({ versionId, labels }) => [versionId, labels]));
}
