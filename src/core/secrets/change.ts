// The change that a command makes to one secret, and the helpers that commands share.
import { without } from "../../base/objects.ts";
import type { SecretChange, SecretRecord, SecretTarget } from "./secret.ts";

/**
 * A change that touches no version. Given the unchanged record it writes nothing, which is how
 * retries and no-op requests are handled.
 */
export function changeTo(secret: SecretRecord): SecretChange {
  return { secret, putValues: [], dropValues: [] };
}

/** Removes a secret with all its values and its policy. */
export function removed(secret: SecretRecord): SecretChange {
  return {
    secret: undefined,
    putValues: [],
    dropValues: [...secret.versions.keys()],
    ...(secret.hasResourcePolicy && { policy: null }),
  };
}

/** Also clears the record's fields that describe the policy. */
export function withoutPolicy(secret: SecretRecord): SecretRecord {
  return without(without(secret, "hasResourcePolicy"), "policyPrincipals");
}

/** Whether the record found under a name is the command's target, and not a recreated secret. */
export function isTarget(
  secret: SecretRecord | undefined,
  target: SecretTarget,
): secret is SecretRecord {
  return secret?.arn === target.arn;
}

/** The identity that every reply carries. */
export function identityOf({ name, arn }: SecretRecord): SecretTarget {
  return { name, arn };
}

/** Undefined keeps the old string; the empty string removes it (AWS: UpdateSecret). */
export function textAfter(
  before: string | undefined,
  given: string | undefined,
): string | undefined {
  if (given === undefined) return before;
  return given === "" ? undefined : given;
}
