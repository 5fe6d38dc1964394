// What people do about a rotation that does not end by itself: have it go on now, or give it up.
import { refuseCall } from "../../base/errors.ts";
import { unfinishedVersion } from "../../secrets/rotation.ts";
import { failed, isOpen } from "../../secrets/rotation-progress.ts";
import { pendingLabel, type SecretRecord, type VersionId } from "../../secrets/secret.ts";
import { changeRotation } from "./change-rotation.ts";
import { findOwnSecret } from "../secrets/find-secret.ts";
import type { Handler } from "../operation-call.ts";
import { requireNotOnHold } from "../recovery-hold.ts";
import { tryAgain } from "./rotation.ts";

/**
 * One that is at it this very moment goes on as it is; one that was cancelled is turned on again.
 * Throws `rotation_idle`.
 */
export const retryRotation: Handler<"RetryRotation"> = async (call, { secretId }) => {
  const { name, arn } = await findOwnSecret(call, "RetryRotation", secretId);
  requireNotOnHold(call.parts.group.view);
  let versionId: VersionId | undefined;
  await changeRotation(call, { name, arn }, (secret, now) => {
    versionId = unfinishedVersion(secret);
    if (secret.rotation === undefined || versionId === undefined) {
      throw refuseCall("rotation_idle", {});
    }
    return tryAgain(call, secret, { versionId, now });
  });
  return { versionId };
};

/** Nothing else changes but that AWSPENDING comes off its version. Throws `rotation_idle`. */
export const abandonRotation: Handler<"AbandonRotation"> = async (call, { secretId }) => {
  const { name, arn } = await findOwnSecret(call, "AbandonRotation", secretId);
  const { rotation: after } = await changeRotation(call, { name, arn }, (secret, now) => {
    const { rotation } = secret;
    const run = rotation?.run;
    const isThere = isOpen(run) || hasLeftPending(secret);
    if (rotation === undefined || run === undefined || !isThere) {
      throw refuseCall("rotation_idle", {});
    }
    // A window that is open would begin the next at once.
    const isOpenNow = rotation.window !== undefined && rotation.window.opensAt <= now;
    const { window } = isOpenNow ? failed(rotation, run, { problem: "", now }) : rotation;
    const ended = { ...run, state: "abandoned", at: now } as const;
    return { rotation: { ...rotation, window, run: ended }, note: { outcome: "abandoned", run } };
  });
  return { versionId: after?.run?.versionId };
};

/** One that was cancelled leaves AWSPENDING where it is, and so stands in the way of the next. */
function hasLeftPending({ labels, rotation }: SecretRecord): boolean {
  const run = rotation?.run;
  return run?.state === "cancelled" && labels.get(pendingLabel) === run.versionId;
}
