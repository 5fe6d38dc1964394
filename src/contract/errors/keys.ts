// Errors of KMS keys. Operations on keys use the exception names of AWS KMS.
import type { ErrorRow } from "./error-row.ts";
import { quotedCommand } from "../commands/remedy.ts";
import { accessDenied, error, limitExceeded, type ErrorStatus } from "./error-row.ts";

/**
 * AWS's key states, and two more. AWS reports a `Destroyed` key as not found. `NotPendingDeletion`
 * is a disabled key in a call for which being disabled is not the obstacle.
 */
const keyStates = {
  Enabled: "is not pending deletion",
  NotPendingDeletion: "is not pending deletion",
  Disabled: "is disabled",
  PendingDeletion: "is pending deletion",
  Destroyed: "was destroyed and cannot be restored",
};

const invalidKey: ErrorStatus = ["NOT_FOUND", "InvalidParameterException"];
const invalidKeyState: ErrorStatus = ["FAILED_PRECONDITION", "KMSInvalidStateException"];

/** Names a key that exists, but is not enabled. `key` is its alias, or else its ID. */
export interface UnusableKey {
  readonly keyId?: string;
  readonly key?: string;
  readonly state?: "disabled" | "scheduled for deletion";
}

function keyFailure(awsType: string, awsMessage: string): ErrorRow<UnusableKey> {
  const describe = ({ key, state }: UnusableKey): string => {
    if (key === undefined) return awsMessage;
    const enable = quotedCommand("key enable", key);
    const remedy =
      state === "disabled" ? enable : `${quotedCommand("key restore", key)} and ${enable}`;
    return `The secret's key ${key} is ${state}. To use it again, an administrator runs ${remedy}.`;
  };
  return { ...error(["FAILED_PRECONDITION", awsType], describe), awsMessage };
}

export const keyErrors = {
  kms_key_not_found: error<{ keyId: string }>(
    invalidKey,
    ({ keyId }) => `The operation failed because of an invalid KMS key: Not found ${keyId}`,
  ),
  kms_key_elsewhere: error<{ region: string }>(
    invalidKey,
    ({ region }) => `The operation failed because of an invalid KMS key: Invalid arn ${region}`,
  ),
  kms_alias_invalid: error<{ alias: string }>(
    ["INVALID_ARGUMENT", "InvalidAliasNameException"],
    ({ alias }) =>
      `Invalid alias ${alias}: expected alias/ and up to 250 letters, digits, slashes, underscores and ` +
      "hyphens. The prefix alias/aws/ is reserved.",
  ),
  kms_key_state: error<{ keyId: string; alias?: string; state: keyof typeof keyStates }>(
    invalidKeyState,
    ({ keyId, alias = keyId, state }) => `The key ${alias} ${keyStates[state]}.`,
  ),
  kms_enabling_elsewhere: error<{ keyId: string; region: string }>(
    invalidKeyState,
    ({ keyId, region }) =>
      `A disabled key is disabled for all regions, and only ${region} can enable it. Run ${quotedCommand("key enable", keyId)} there. If that region is lost, fail over first.`,
  ),
  kms_key_of_region: error(
    ["FAILED_PRECONDITION", "UnsupportedOperationException"],
    "The region's default key can only be rotated. Create a key of your own to manage it.",
  ),
  kms_key_unsupported: error<{ parameter: string }>(
    ["INVALID_ARGUMENT", "UnsupportedOperationException"],
    ({ parameter }) =>
      `This value of ${parameter} is not supported: Holdfast has only symmetric, single-region ` +
      "encryption keys whose material it generates. Omit the parameter, or name such a key.",
  ),
  /** `unnamed`: how many secrets there are besides those listed. */
  kms_key_in_use: error<{
    secrets: readonly string[];
    unnamed: number;
    replicas?: readonly string[];
    hasData?: true;
  }>(
    invalidKeyState,
    ({ secrets, unnamed, replicas = [], hasData }) =>
      (secrets.length === 0
        ? `The key still encrypts secrets that you may not list (${unnamed}). `
        : `The key still encrypts ${secrets.join(", ")}${unnamed === 0 ? "" : ` and ${unnamed} more`}. `) +
      "Their values would be lost with it. Move them to another key, or force the deletion." +
      (hasData
        ? " Applications have also encrypted data with it, which would be unreadable."
        : "") +
      (replicas.length === 0
        ? ""
        : ` The replicas ${replicas.join(", ")} would remain, with the key disabled, until it is deleted in their regions too.`),
  ),
  kms_alias_exists: error<{ alias: string }>(
    ["ALREADY_EXISTS", "AlreadyExistsException"],
    ({ alias }) =>
      `The alias ${alias} already exists. Choose another name, or delete the alias first.`,
  ),
  kms_alias_not_found: error<{ alias: string }>(
    ["NOT_FOUND", "NotFoundException"],
    ({ alias }) => `The alias ${alias} does not exist.`,
  ),
  /** AWS's message has no place for the decision ID. */
  kms_access_denied: error<{ decision?: string | undefined }>(
    accessDenied,
    "Access to KMS is not allowed",
  ),
  encryption_failed: keyFailure(
    "EncryptionFailure",
    "Secrets Manager can't encrypt the protected secret text using the provided KMS key. Check that " +
      "the KMS key is available, enabled, and not in an invalid state.",
  ),
  decryption_failed: keyFailure(
    "DecryptionFailure",
    "Secrets Manager can't decrypt the protected secret text using the provided KMS key.",
  ),
  /** `destroyable`: the ID of a key that gets room again if its retired versions are destroyed. */
  too_many_of_keys: error<{
    limit: number;
    of: "keys" | "aliases of a key" | "versions of a key";
    destroyable?: string;
  }>(
    limitExceeded,
    ({ limit, of, destroyable }) =>
      `You have reached the limit of ${limit} ${of}.` +
      (destroyable === undefined
        ? ""
        : ` To make room, run ${quotedCommand("key rotate", destroyable, { destroyRetired: true })}.`),
  ),
};
