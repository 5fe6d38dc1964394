// Audit events for the side effects of a write: pruned versions and abandoned rotations.
import { isOpen } from "../../secrets/rotation-progress.ts";
import type { RotationRun } from "../../secrets/rotation.ts";
import type { SecretRecord, VersionId } from "../../secrets/secret.ts";
import type { ServiceDeps } from "../deps.ts";
import type { ServiceEventName } from "../../../contract/service-events.ts";

type VersionEventName = Extract<ServiceEventName, `${string}VersionDelet${string}`>;

type AuditedSecret = Pick<SecretRecord, "arn" | "versions">;

export function auditVersions(
  { trail }: Pick<ServiceDeps, "trail">,
  name: VersionEventName,
  { arn, versions }: AuditedSecret,
): void {
  if (versions.size === 0) trail.record(name, { SecretId: arn });
  for (const versionId of versions.keys()) reportVersion(trail, name, { arn, versionId });
}

/** `before`: the secret before a value was written, which may have pruned an old version. */
export function auditPruned(
  { trail, group, limits }: Pick<ServiceDeps, "trail" | "group" | "limits">,
  before: AuditedSecret & Pick<SecretRecord, "name">,
): void {
  const { arn, name, versions } = before;
  const secret = group.view.secret(name);
  if (secret?.arn !== arn) return;
  if (Math.max(versions.size, secret.versions.size) < limits.secret.versions) return;
  const kept = new Set(secret.versions.keys());
  for (const versionId of versions.keys()) {
    if (kept.has(versionId)) continue;
    reportVersion(trail, "SecretVersionDeletion", { arn, versionId });
  }
}

function reportVersion(
  trail: ServiceDeps["trail"],
  name: VersionEventName,
  { arn, versionId }: { readonly arn: string; readonly versionId: VersionId },
): void {
  trail.record(name, { SecretId: arn, SecretVersionId: versionId });
}

// The node that served the request records an abandoned rotation, because the node that rotates may
// have no attempt in progress.

/** `found`: the secret before the change. */
export function auditAbandoned(
  { group, trail }: Pick<ServiceDeps, "group" | "trail">,
  { name, arn, rotation }: SecretRecord,
): void {
  const run = group.view.secret(name)?.rotation?.run;
  if (run === undefined || !isGivenUp(rotation?.run, run)) return;
  const { versionId, attempt, purpose } = run;
  const event = purpose === "test" ? "TestRotationAbandoned" : "RotationAbandoned";
  const requestID = rotationRequestId(arn, run);
  trail.record(event, { SecretId: arn, versionId, attempt }, { requestID });
}

function isGivenUp(before: RotationRun | undefined, after: RotationRun): boolean {
  const isSame = isOpen(before) && before.startedAt === after.startedAt;
  return isSame && (after.state === "abandoned" || after.state === "cancelled");
}

/** The request ID of a rotation's audit events, in AWS's format. */
export function rotationRequestId(
  arn: string,
  { versionId }: Pick<RotationRun, "versionId">,
): string {
  return `Rotation-${arn}-${versionId}`;
}
