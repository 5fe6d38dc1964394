// Adds a version to a secret: detects retries, moves labels and prunes old versions.
import { hasSameBytes } from "../../base/bytes.ts";
import type { EpochMs } from "../../base/ids.ts";
import { accept, refuse, type Outcome } from "../../contract/errors/errors.ts";
import { labelledVersions, moveLabels, type Labels } from "./labels.ts";
import { pruneAgeMs } from "./limits.ts";
import { withRotation } from "./rotation-progress.ts";
import type {
  NewVersion,
  SecretChange,
  SecretLimits,
  SecretRecord,
  StagingLabel,
  VersionId,
  VersionRecord,
} from "./secret.ts";
import { withoutVersions, withVersion } from "./versions.ts";
import { producedKindOf } from "./owning-service.ts";

export interface ValueWrite {
  readonly version: NewVersion;
  /** Absent: move AWSCURRENT here. */
  readonly stages: readonly StagingLabel[] | undefined;
  readonly limits: SecretLimits;
}

/** A change that leaves the secret in place. */
export interface WrittenValue extends SecretChange {
  readonly secret: SecretRecord;
}

/**
 * Classifies a client request token as new, a retry of an earlier write, or a conflict.
 *
 * Compares fingerprints and decrypts nothing. A request without a value is never a retry.
 */
export function tokenUse(
  secret: SecretRecord,
  token: VersionId,
  content: Pick<NewVersion, "fingerprint"> | undefined,
): "unseen" | "retry" | "clash" {
  const existing = secret.versions.get(token);
  if (existing === undefined) return "unseen";
  if (content === undefined) return "clash";
  return hasSameBytes(existing.fingerprint, content.fingerprint) ? "retry" : "clash";
}

/**
 * Adds a version that the secret does not have, moves the labels and prunes excess versions.
 * Rejects with `too_many_labels` and `too_many_versions`.
 */
export function writeValue(
  secret: SecretRecord,
  { version, stages, limits }: ValueWrite,
  at: EpochMs,
): Outcome<WrittenValue, undefined> {
  const { versionId, keyRef, fingerprint, value, keepsSchedule } = version;
  const moved = moveLabels(secret, { kind: "value_written", versionId, stages }, limits.labels);
  if (!moved.ok) return moved;

  const byHand = { written: versionId, at, keepsSchedule };
  const { labels, rotation } = withRotation(secret, moved.state, byHand);
  const all = withVersion(secret.versions, versionId, { createdAt: at, keyRef, fingerprint });
  const dropValues =
    producedKindOf(secret)?.outdated([...all.keys()]) ??
    prunable({ versions: all, labels }, limits.versions, at);
  const versions = withoutVersions(all, dropValues);
  if (versions.size > limits.versions) {
    return refuse("too_many_versions", { limit: limits.versions });
  }

  const written = { ...secret, changedAt: at, versions, labels };
  const successor = rotation === undefined ? written : { ...written, rotation };
  return accept({ secret: successor, putValues: [{ versionId, value }], dropValues }, undefined);
}

/**
 * The oldest unlabelled versions, up to the excess over `limit`. Never one younger than a day: AWS
 * keeps those and rejects the write instead.
 */
function prunable(
  secret: { versions: ReadonlyMap<VersionId, VersionRecord>; labels: Labels },
  limit: number,
  at: EpochMs,
): readonly VersionId[] {
  const excess = secret.versions.size - limit;
  if (excess <= 0) return [];
  const labelled = labelledVersions(secret.labels);
  return [...secret.versions]
    .filter(([id, { createdAt }]) => !labelled.has(id) && at - createdAt >= pruneAgeMs)
    .slice(0, excess)
    .map(([id]) => id);
}
