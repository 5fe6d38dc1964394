// PutResourcePolicy and DeleteResourcePolicy. Deleting an absent policy changes nothing.
import type { EpochMs } from "../../../base/ids.ts";
import { without } from "../../../base/objects.ts";
import { accept, refuse, type Outcome } from "../../../contract/errors/errors.ts";
import { changeTo, identityOf, isTarget, withoutPolicy } from "../change.ts";
import type { SecretChange, SecretRecord, SecretTarget } from "../secret.ts";

export interface PutResourcePolicy extends SecretTarget {
  readonly kind: "put_resource_policy";
  /** The policy's JSON exactly as given. The proposer has already validated it. */
  readonly policy: string;
  /** Unique IDs of the principals that it names. Absent: a name matches its current owner. */
  readonly principals?: readonly string[] | undefined;
}

export type PutResourcePolicyReply = SecretTarget;

/** Rejects with `secret_not_found` and `secret_deleted`. */
export function putResourcePolicy(
  secret: SecretRecord | undefined,
  command: PutResourcePolicy,
  at: EpochMs,
): Outcome<SecretChange, PutResourcePolicyReply> {
  if (!isTarget(secret, command)) return refuse("secret_not_found", {});
  if (secret.deletion !== undefined) return refuse("secret_deleted", {});

  const { policy, principals } = command;
  const successor: SecretRecord = {
    ...without(secret, "policyPrincipals"),
    changedAt: at,
    hasResourcePolicy: true,
    ...(principals !== undefined && { policyPrincipals: principals }),
  };
  return accept({ ...changeTo(successor), policy }, identityOf(secret));
}

export interface DeleteResourcePolicy extends SecretTarget {
  readonly kind: "delete_resource_policy";
}

export type DeleteResourcePolicyReply = SecretTarget;

/** Rejects with `secret_not_found` and `secret_deleted`. */
export function deleteResourcePolicy(
  secret: SecretRecord | undefined,
  command: DeleteResourcePolicy,
  at: EpochMs,
): Outcome<SecretChange, DeleteResourcePolicyReply> {
  if (!isTarget(secret, command)) return refuse("secret_not_found", {});
  if (secret.deletion !== undefined) return refuse("secret_deleted", {});

  if (secret.hasResourcePolicy === undefined) return accept(changeTo(secret), identityOf(secret));
  const rest = withoutPolicy(secret);
  return accept({ ...changeTo({ ...rest, changedAt: at }), policy: null }, identityOf(secret));
}
