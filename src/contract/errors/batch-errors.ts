// BatchGetSecretValue reports some errors for one secret, and goes on with the others.
import type { RefusalCode } from "./errors.ts";

/** The errors that concern a single secret, with the codes that AWS returns for them. */
export const errorCodes: ReadonlyMap<RefusalCode, string> = new Map<RefusalCode, string>([
  ["invalid_name", "ValidationException"],
  ["access_denied", "AccessDeniedException"],
  ["secret_not_found", "ResourceNotFoundException"],
  ["label_not_found", "ResourceNotFoundException"],
  ["secret_deleted", "InvalidRequestException"],
  ["environment_unresolved", "InvalidRequestException"],
  ["secret_leased", "InvalidRequestException"],
  ["lease_elsewhere", "ServiceUnavailableException"],
  ["lease_limit", "LimitExceededException"],
  ["lease_unavailable", "ServiceUnavailableException"],
  ["decryption_failed", "DecryptionFailure"],
  ["kms_access_denied", "AccessDeniedException"],
]);
