// Validates the two parts of a request that both its requirements and its handler read.
import { toPairs, type EncryptionContext } from "../../contract/encryption-context.ts";
import { refuseCall } from "../../contract/errors/errors.ts";
import { encryptionLimits } from "../../contract/limits.ts";
import { versionNamedIn, type VersionName } from "../../core/crypto/application-data.ts";
import { OpenError } from "../../core/crypto/open-error.ts";
import { invalid } from "../../contract/errors/invalid.ts";

/**
 * Throws `validation_failed`. A policy's `kms:EncryptionContext:NAME` ignores the case of the name,
 * so with both `team` and `Team` a caller could satisfy a condition with one and bind the other.
 */
export function parseContext(given: EncryptionContext): ReadonlyMap<string, string> {
  const pairs = toPairs(given);
  const bytes = pairs.flat().reduce((sum, text) => sum + Buffer.byteLength(text), 0);
  if (bytes > encryptionLimits.contextBytes) {
    throw invalid("encryptionContext", `have at most ${encryptionLimits.contextBytes} bytes`);
  }
  if (new Set(pairs.map(([name]) => name.toLowerCase())).size < pairs.length) {
    throw invalid("encryptionContext", "have no two names that differ only in case");
  }
  return new Map(pairs);
}

/** Throws `kms_ciphertext_invalid`, which reveals nothing about any key. */
export function parseCiphertext(ciphertext: Uint8Array): VersionName {
  try {
    return versionNamedIn(ciphertext);
  } catch (error) {
    if (!(error instanceof OpenError)) throw error;
    throw refuseCall("kms_ciphertext_invalid", { fault: "malformed" });
  }
}
