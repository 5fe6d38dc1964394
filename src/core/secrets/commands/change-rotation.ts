// Updates a secret's rotation state by compare-and-set. The leader names the revision that it read;
// if the rotation has changed since, nothing is written and the leader plans again.
import { type Refusal, accept, refuse, type Outcome } from "../../../contract/errors/errors.ts";
import type { EpochMs } from "../../../base/ids.ts";
import { changeTo, identityOf, isTarget } from "../change.ts";
import { labelledVersions, labelsInRotation } from "../labels.ts";
import type { RotationRun, SecretRotation } from "../rotation.ts";
import {
  currentLabel,
  pendingLabel,
  type NewVersion,
  type SecretChange,
  type SecretRecord,
  type SecretTarget,
} from "../secret.ts";

export interface ChangeRotation extends SecretTarget {
  readonly kind: "change_rotation";
  /** 0: there was no rotation. */
  readonly expectedRevision: number;
  /** The new state. Apply sets its revision to `expectedRevision + 1`. */
  readonly rotation: SecretRotation;
  /** A copy of the current value for a test rotation, written as the pending version. */
  readonly version: NewVersion | undefined;
  /** The encoded rotation history for operators: see the region's `rotation-history` table. */
  readonly history: Uint8Array | undefined;
}

export type ChangeRotationReply = SecretTarget;

/**
 * Rejects with `secret_not_found`, `secret_deleted` and `records_changed`; with `version_not_found`
 * if a successful rotation has no value; and with `token_in_use` if a test copy's ID is taken or
 * the secret has no current version.
 */
export function changeRotation(
  secret: SecretRecord | undefined,
  command: ChangeRotation,
  at: EpochMs,
): Outcome<SecretChange, ChangeRotationReply> {
  if (!isTarget(secret, command)) return refuse("secret_not_found", {});
  const refusal = refusalOf(secret, command);
  if (refusal !== undefined) return { ok: false, refusal };

  const { expectedRevision, version, history } = command;
  const rotation = { ...command.rotation, revision: expectedRevision + 1 };
  const changed = { ...secret, changedAt: changedAt(secret, rotation, at), rotation };
  const change =
    version === undefined ? followed(changed, rotation.run) : withCopy(changed, version, at);
  const recorded = history === undefined ? {} : { rotationHistory: history };
  return accept({ ...change, ...recorded }, identityOf(secret));
}

function refusalOf(
  { arn, deletion, rotation, versions, labels }: SecretRecord,
  { expectedRevision, rotation: { run }, version }: ChangeRotation,
): Refusal | undefined {
  if (deletion !== undefined) return { code: "secret_deleted", facts: {} };
  if ((rotation?.revision ?? 0) !== expectedRevision) return { code: "records_changed", facts: {} };
  if (version === undefined) return missingVersion(versions, run);
  // A test copy needs a current value and an unused version ID.
  const { versionId: token } = version;
  const canBeCopy = labels.has(currentLabel) && !versions.has(token);
  return canBeCopy ? undefined : { code: "token_in_use", facts: { token, arn } };
}

function missingVersion(
  versions: SecretRecord["versions"],
  run: RotationRun | undefined,
): Refusal | undefined {
  if (run?.state !== "succeeded" || run.purpose === "test") return undefined;
  const { versionId } = run;
  if (versions.has(versionId)) return undefined;
  return { code: "version_not_found", facts: { versionId } };
}

/** The steps of a running rotation do not update `changedAt` (AWS: LastChangedDate). */
function changedAt(before: SecretRecord, { run }: SecretRotation, at: EpochMs): EpochMs {
  const isStep = before.rotation?.run?.state === "running" && run?.state === "running";
  return isStep ? before.changedAt : at;
}

function withCopy(
  secret: SecretRecord,
  { versionId, keyRef, fingerprint, value }: NewVersion,
  at: EpochMs,
): SecretChange {
  const versions = new Map(secret.versions);
  versions.set(versionId, { createdAt: at, keyRef, fingerprint });
  const labels = new Map(secret.labels).set(pendingLabel, versionId);
  return {
    secret: { ...secret, versions, labels },
    putValues: [{ versionId, value }],
    dropValues: [],
  };
}

/** Moves the labels for the run. Deletes a finished test's copy, unless a caller labelled it. */
function followed(before: SecretRecord, run: RotationRun | undefined): SecretChange {
  if (run === undefined) return changeTo(before);
  const { versionId, purpose, state } = run;
  const secret = { ...before, labels: labelsInRotation(before.labels, run) };
  const isOver = purpose === "test" && state !== "running" && secret.versions.has(versionId);
  if (!isOver || labelledVersions(secret.labels).has(versionId)) return changeTo(secret);
  const versions = new Map(secret.versions);
  versions.delete(versionId);
  return { secret: { ...secret, versions }, putValues: [], dropValues: [versionId] };
}
