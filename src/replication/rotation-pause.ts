// A home that was taken over from may live on, and be in the middle of a rotation. Its successor
// makes no value of its own for a while, so that the two do not tell one target different ones.
import { epochMs, type EpochMs } from "../base/ids.ts";
import { rotationDueAt, type SecretRotation } from "../secrets/rotation.ts";
import type { SecretRecord } from "../secrets/secret.ts";

const pauseMs = 600_000;

/**
 * The rotation of a secret that is taken over `now`, put off to the end of the pause. Nothing where
 * it is not due before, or has its value: that is the old home's, and the target may have it.
 */
export function pausedRotation(secret: SecretRecord, now: EpochMs): SecretRotation | undefined {
  const { rotation, versions } = secret;
  const delayMs = now + pauseMs - (rotationDueAt(secret) ?? Infinity);
  if (rotation === undefined || delayMs <= 0) return undefined;
  const later = (at: EpochMs): EpochMs => epochMs(at + delayMs);
  const { run, window } = rotation;
  const revision = rotation.revision + 1;
  if (run?.state !== "running") {
    const moved = window && { opensAt: later(window.opensAt), closesAt: later(window.closesAt) };
    return { ...rotation, revision, window: moved };
  }
  if (versions.has(run.versionId)) return undefined;
  return { ...rotation, revision, run: { ...run, at: later(run.at), until: later(run.until) } };
}
