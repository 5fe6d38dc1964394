// A rotation that somebody has given up, or written over by hand, is told of by the node that was
// asked for that: the one that rotates may have no attempt under way, and nothing to say.
import type { RotationRun } from "../../secrets/rotation.ts";
import { isOpen } from "../../secrets/rotation-progress.ts";
import type { SecretRecord } from "../../secrets/secret.ts";
import type { ServiceParts } from "../parts.ts";

/** `found`: the secret before the change. */
export function tellGivenUp(
  { group, trail }: Pick<ServiceParts, "group" | "trail">,
  { name, arn, rotation }: SecretRecord,
): void {
  const run = group.view.secret(name)?.rotation?.run;
  if (run === undefined || !isGivenUp(rotation?.run, run)) return;
  const { versionId, attempt, purpose } = run;
  const event = purpose === "test" ? "TestRotationAbandoned" : "RotationAbandoned";
  const requestID = rotationRequestId(arn, run);
  trail.tell(event, { SecretId: arn, versionId, attempt }, { requestID });
}

function isGivenUp(before: RotationRun | undefined, after: RotationRun): boolean {
  const isSame = isOpen(before) && before.startedAt === after.startedAt;
  return isSame && (after.state === "abandoned" || after.state === "cancelled");
}

/** As AWS names it. */
export function rotationRequestId(
  arn: string,
  { versionId }: Pick<RotationRun, "versionId">,
): string {
  return `Rotation-${arn}-${versionId}`;
}
