// CompareVersions: whether the values that a person saw are still in use.
import { homeRegionOf } from "../../core/secrets/placement.ts";
import type { VersionState } from "../../contract/incidents/activity.ts";
import type { SecretRecord } from "../../core/secrets/secret.ts";
import type { ServiceDeps } from "../../core/services/deps.ts";
import { versionState } from "../../core/services/exposure/version-state.ts";
import { mayDescribe } from "../../core/services/listing/visible-secrets.ts";
import type { Handler } from "../../core/services/operation-call.ts";
import { WorkSlices } from "../../core/services/work-slices.ts";
import { resourceNamed } from "../../core/services/secrets/find-secret.ts";

export const compareVersions: Handler<"CompareVersions"> = async (call, request) => {
  const slices = new WorkSlices(call.deps.clock, call.caller.deadlineMs);
  const versions = [];
  for (const { name, versionId, seenDate } of request.versions ?? []) {
    if (slices.isOver()) await slices.rest();
    const { secret, resource } = resourceNamed(call.deps, name);
    if (!mayDescribe(call, resource)) versions.push({ state: "denied" });
    else if (secret === undefined) versions.push({ state: "absent" });
    else {
      versions.push({
        state: stateOfSeen(call.deps, secret, { versionId, seenDate }),
        primaryRegion: homeRegionOf(secret),
        hasRotation: secret.rotation?.isEnabled === true,
        isDeleted: secret.deletion !== undefined,
      });
    }
  }
  return { versions };
};

/** A version that was lost probably had much in common with the one before it. */
function stateOfSeen(
  deps: ServiceDeps,
  secret: SecretRecord,
  { versionId, seenDate = 0 }: { versionId: string; seenDate: number | undefined },
): VersionState {
  if (secret.versions.has(versionId)) return versionState(deps, secret, versionId);
  const [before] = [...secret.versions].findLast(([, each]) => each.createdAt <= seenDate) ?? [];
  const state = before === undefined ? "replaced" : versionState(deps, secret, before);
  return state === "replaced" || state === "plain" ? state : "unknown";
}
