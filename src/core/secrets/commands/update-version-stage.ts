// UpdateSecretVersionStage: attach, move or detach one staging label.
import type { EpochMs } from "../../../base/ids.ts";
import { accept, refuse, type Outcome } from "../../../contract/errors/errors.ts";
import { changeTo, identityOf, isTarget } from "../change.ts";
import { moveLabels } from "../labels.ts";
import { withoutEmptyVersion, withRotation } from "../rotation-progress.ts";
import { versionWithoutValue } from "../rotation.ts";
import {
  pendingLabel,
  type SecretChange,
  type SecretLimits,
  type SecretRecord,
  type SecretTarget,
  type StagingLabel,
  type VersionId,
} from "../secret.ts";

export interface UpdateVersionStage extends SecretTarget {
  readonly kind: "update_version_stage";
  readonly label: StagingLabel;
  readonly removeFrom: VersionId | undefined;
  readonly moveTo: VersionId | undefined;
  readonly limits: SecretLimits;
}

export type UpdateVersionStageReply = SecretTarget;

/** Rejects with `secret_not_found`, `secret_deleted` and the errors of `moveLabels`. */
export function updateVersionStage(
  secret: SecretRecord | undefined,
  command: UpdateVersionStage,
  at: EpochMs,
): Outcome<SecretChange, UpdateVersionStageReply> {
  if (!isTarget(secret, command)) return refuse("secret_not_found", {});
  if (secret.deletion !== undefined) return refuse("secret_deleted", {});

  const { label, removeFrom, moveTo, limits } = command;
  const empty = versionWithoutValue(secret);
  if (label === pendingLabel && moveTo === undefined && removeFrom === empty) {
    return accept(changeTo(withoutEmptyVersion(secret, at)), identityOf(secret));
  }
  const moved = moveLabels(
    secret,
    { kind: "stage_updated", label, removeFrom, moveTo },
    limits.labels,
  );
  if (!moved.ok) return moved;
  const isSame = moved.state.get(label) === secret.labels.get(label);
  const followed = withRotation(secret, moved.state, { written: undefined, at });
  const successor = isSame ? secret : { ...secret, changedAt: at, ...followed };
  return accept(changeTo(successor), identityOf(secret));
}
