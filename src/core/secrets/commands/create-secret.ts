// CreateSecret: a new secret, with its first version when the caller gave a value.
import type { EpochMs } from "../../../base/ids.ts";
import { accept, refuse, type Outcome } from "../../../contract/errors/errors.ts";
import { changeTo, identityOf, textAfter } from "../change.ts";
import { owningServiceTag } from "../owning-service.ts";
import { isHiddenTombstone, type Placement } from "../placement.ts";
import { mergeTags } from "../tags.ts";
import { tokenUse, writeValue } from "../write-value.ts";
import type {
  NewVersion,
  SecretChange,
  SecretLimits,
  SecretRecord,
  SecretTarget,
  Tag,
  VersionId,
} from "../secret.ts";

export interface CreateSecret extends SecretTarget {
  readonly kind: "create_secret";
  readonly token: VersionId;
  readonly description: string | undefined;
  readonly type: string | undefined;
  readonly kmsKeyId: string | undefined;
  readonly tags: readonly Tag[] | undefined;
  readonly version: NewVersion | undefined;
  readonly limits: SecretLimits;
  /** How many secrets the region may hold; absent: any number. */
  readonly regionSecretLimit?: number | undefined;
  /** Absent in commands that predate `creationToken`, so that replaying them stores no token. */
  readonly keepsToken?: true;
  /** Set if the secret has a standby, or is created for another region. From feature level 13. */
  readonly placement?: Placement | undefined;
  /** The service that manages it. From feature level 13. */
  readonly owningService?: string | undefined;
}

export interface CreateSecretReply extends SecretTarget {
  readonly versionId: VersionId | undefined;
}

/** Region-wide counters that no secret's record holds. */
export interface RegionCount {
  /** The `order` of the next secret. */
  readonly nextOrder: number;
  readonly secretCount: number;
}

/**
 * Matches by name, not ARN: each attempt generates a new ARN, and a retry gets the stored one back.
 * A retry with a value is recognized by the version that the first attempt created; a retry without
 * one, by `creationToken`.
 *
 * Rejects with `secret_name_scheduled`, `token_in_use`, `secret_exists`, `too_many_secrets`,
 * `reserved_tag_key`, `too_many_tags` and the errors of `writeValue`.
 */
export function createSecret(
  secret: SecretRecord | undefined,
  command: CreateSecret,
  at: EpochMs,
  region: RegionCount,
): Outcome<SecretChange, CreateSecretReply> {
  if (secret === undefined) return created(command, at, region);
  if (!isHiddenTombstone(secret)) return responseTaken(secret, command);
  // The new secret replaces the tombstone, and must remove or replace its old replicas.
  const successor = { ...command, placement: command.placement ?? secret.placement };
  return created(successor, at, { nextOrder: secret.order, secretCount: region.secretCount - 1 });
}

function created(
  command: CreateSecret,
  at: EpochMs,
  region: RegionCount,
): Outcome<SecretChange, CreateSecretReply> {
  const { name, arn, version, limits, regionSecretLimit: limit } = command;
  if (limit !== undefined && region.secretCount >= limit) {
    return refuse("too_many_secrets", { limit });
  }
  const tags = mergeTags(systemTags(command), command.tags ?? [], limits.tags);
  if (!tags.ok) return tags;

  const secret: SecretRecord = {
    name,
    arn,
    order: region.nextOrder,
    createdAt: at,
    changedAt: at,
    description: textAfter(undefined, command.description),
    type: textAfter(undefined, command.type),
    kmsKeyId: textAfter(undefined, command.kmsKeyId),
    tags: tags.state.length === 0 ? undefined : tags.state,
    deletion: undefined,
    versions: new Map(),
    labels: new Map(),
    ...keptToken(command),
    ...(command.placement && { placement: command.placement }),
  };
  if (version === undefined) return accept(changeTo(secret), { name, arn, versionId: undefined });

  const written = writeValue(secret, { version, stages: undefined, limits }, at);
  if (!written.ok) return written;
  return accept(written.state, { name, arn, versionId: version.versionId });
}

function systemTags({ owningService }: CreateSecret): readonly Tag[] {
  return owningService === undefined ? [] : [{ key: owningServiceTag, value: owningService }];
}

function keptToken({
  token,
  version,
  keepsToken,
}: CreateSecret): Pick<SecretRecord, "creationToken"> {
  return version === undefined && keepsToken ? { creationToken: token } : {};
}

/** Whether a CreateSecret with this token could be a retry. Does not compare the value. */
export function mayBeRetry(secret: SecretRecord, token: VersionId): boolean {
  return secret.versions.has(token) || secret.creationToken === token;
}

function responseTaken(
  secret: SecretRecord,
  { name, token, version }: CreateSecret,
): Outcome<SecretChange, CreateSecretReply> {
  if (secret.deletion !== undefined) return refuse("secret_name_scheduled", {});
  if (version === undefined && secret.creationToken === token) {
    return accept(changeTo(secret), { ...identityOf(secret), versionId: undefined });
  }
  switch (tokenUse(secret, token, version)) {
    case "retry":
      return accept(changeTo(secret), { ...identityOf(secret), versionId: token });
    case "clash":
      return refuse("token_in_use", { token, arn: secret.arn });
    case "unseen":
      return refuse("secret_exists", { name });
  }
}
