// What becomes of versions that nobody has named: of each of them AWS tells by itself.
import type { ServiceEventName } from "../../audit/service-event.ts";
import type { SecretRecord, VersionId } from "../../secrets/secret.ts";
import type { ServiceParts } from "../parts.ts";

type VersionEventName = Extract<ServiceEventName, `${string}VersionDelet${string}`>;

type Told = Pick<SecretRecord, "arn" | "versions">;

export function tellVersions(
  { trail }: Pick<ServiceParts, "trail">,
  name: VersionEventName,
  { arn, versions }: Told,
): void {
  if (versions.size === 0) trail.tell(name, { SecretId: arn });
  for (const versionId of versions.keys()) tellVersion(trail, name, { arn, versionId });
}

/** `before`: the secret before a value was written, which may have cost it an old one. */
export function tellPruned(
  { trail, group, limits }: Pick<ServiceParts, "trail" | "group" | "limits">,
  before: Told & Pick<SecretRecord, "name">,
): void {
  const { arn, name, versions } = before;
  const secret = group.view.secret(name);
  if (secret?.arn !== arn) return;
  if (Math.max(versions.size, secret.versions.size) < limits.secret.versions) return;
  const kept = new Set(secret.versions.keys());
  for (const versionId of versions.keys()) {
    if (kept.has(versionId)) continue;
    tellVersion(trail, "SecretVersionDeletion", { arn, versionId });
  }
}

function tellVersion(
  trail: ServiceParts["trail"],
  name: VersionEventName,
  { arn, versionId }: { readonly arn: string; readonly versionId: VersionId },
): void {
  trail.tell(name, { SecretId: arn, SecretVersionId: versionId });
}
