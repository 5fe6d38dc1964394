// DeleteSecret (with or without a recovery window), RestoreSecret, and the purge when the window
// ends.
import { epochMs, type EpochMs } from "../../../base/ids.ts";
import { accept, refuse, type Outcome } from "../../../contract/errors/errors.ts";
import { changeTo, identityOf, isTarget, removed, withoutPolicy } from "../change.ts";
import { dayMs, recoveryWindowDays as range } from "../limits.ts";
import { owedCopy, isLinkedByRule } from "../placement.ts";
import type { SecretChange, SecretRecord, SecretTarget } from "../secret.ts";

export interface DeleteSecret extends SecretTarget {
  readonly kind: "delete_secret";
  /** Days until it may be purged; 0 removes it now, without recovery. */
  readonly recoveryWindowDays: number;
}

export interface DeleteSecretReply extends SecretTarget {
  readonly deletionDate: EpochMs;
}

/**
 * Until every other region has confirmed that its replica is gone, the record stays as a tombstone.
 * Otherwise a region that was unreachable could bring the secret back.
 */
function ended(secret: SecretRecord, at: EpochMs): SecretChange {
  if ((secret.placement?.copies.length ?? 0) === 0) return removed(secret);
  return { ...removed(secret), secret: emptied(secret, at) };
}

/** The tombstone of a deleted secret. It has no values and cannot be restored. */
export function emptied(secret: SecretRecord, at: EpochMs): SecretRecord {
  const deletion = { requestedAt: at, scheduledFor: at };
  const rest = withoutRuleReplicas(withoutPolicy(secret), at);
  return { ...rest, changedAt: at, deletion, versions: new Map(), labels: new Map() };
}

/** A rule's replicas stay through the recovery window, and are removed with the secret. */
function withoutRuleReplicas(secret: SecretRecord, at: EpochMs): SecretRecord {
  const { placement } = secret;
  if (placement?.byRule === undefined) return secret;
  const copies = placement.copies.map((copy) =>
    copy.task === "copy" && isLinkedByRule(secret, copy.region)
      ? owedCopy(copy, "remove", at)
      : copy,
  );
  return { ...secret, placement: { ...placement, copies } };
}

export function isEmptied({ deletion }: Pick<SecretRecord, "deletion">): boolean {
  return deletion !== undefined && deletion.scheduledFor === deletion.requestedAt;
}

/**
 * A forced deletion also removes a secret that is already scheduled for deletion. Rejects with
 * `secret_not_found`, `recovery_window_out_of_range` and `secret_already_deleted`.
 */
export function deleteSecret(
  secret: SecretRecord | undefined,
  command: DeleteSecret,
  at: EpochMs,
): Outcome<SecretChange, DeleteSecretReply> {
  if (!isTarget(secret, command)) return refuse("secret_not_found", {});

  const { recoveryWindowDays: days } = command;
  if (days === 0) return accept(ended(secret, at), { ...identityOf(secret), deletionDate: at });
  if (!Number.isInteger(days) || days < range.least || days > range.most) {
    return refuse("recovery_window_out_of_range", {});
  }
  if (secret.deletion !== undefined) return refuse("secret_already_deleted", {});

  // Clamped to the valid range, so that a proposer's clock cannot make this throw.
  const scheduledFor = epochMs(Math.min(at + days * dayMs, Number.MAX_SAFE_INTEGER));
  const marked = { ...secret, changedAt: at, deletion: { requestedAt: at, scheduledFor } };
  return accept(changeTo(marked), { ...identityOf(secret), deletionDate: scheduledFor });
}

export interface RestoreSecret extends SecretTarget {
  readonly kind: "restore_secret";
}

export type RestoreSecretReply = SecretTarget;

/** Restoring a secret that is not deleted changes nothing. Rejects with `secret_not_found`. */
export function restoreSecret(
  secret: SecretRecord | undefined,
  command: RestoreSecret,
  at: EpochMs,
): Outcome<SecretChange, RestoreSecretReply> {
  if (!isTarget(secret, command)) return refuse("secret_not_found", {});
  const { deletion } = secret;
  if (deletion === undefined) return accept(changeTo(secret), identityOf(secret));
  // A tombstone, kept only until other regions have confirmed the deletion.
  if (isEmptied(secret)) return refuse("secret_not_found", {});
  return accept(changeTo({ ...secret, changedAt: at, deletion: undefined }), identityOf(secret));
}

// Purging removes a secret's values together with their data keys. Older files and the log lose
// both some minutes later (consensus/runtime/data-maintenance.ts).

export interface PurgeSecrets {
  readonly kind: "purge_secrets";
  /** At most `purgeSecretsMax`. */
  readonly targets: readonly SecretTarget[];
}

export interface PurgeSecretsReply {
  /** How many were removed. */
  readonly purged: number;
}

/** How many secrets a proposer puts into one command; apply accepts any number. */
export const purgeSecretsMax = 100;

/**
 * State time decides whether the purge is due, not the proposer's clock. A secret that was
 * restored, or whose window is still open, is skipped.
 */
export function purgeSecret(
  secret: SecretRecord | undefined,
  target: SecretTarget,
  at: EpochMs,
): SecretChange | undefined {
  if (!isTarget(secret, target)) return undefined;
  const { deletion, placement } = secret;
  // Another region has not confirmed the deletion yet: see `ended`.
  if ((placement?.copies.length ?? 0) > 0) return undefined;
  return deletion !== undefined && deletion.scheduledFor <= at ? removed(secret) : undefined;
}
