// CompareVersions: whether the values that a person saw are still in use.
import { homeRegionOf } from "../../secrets/placement.ts";
import { versionState } from "../exposure/version-state.ts";
import { mayDescribe } from "../listing/visible-secrets.ts";
import type { Handler } from "../operation-call.ts";
import { WorkSlices } from "../search/work-slices.ts";
import { resourceNamed } from "../secrets/find-secret.ts";

export const compareVersions: Handler<"CompareVersions"> = async (call, request) => {
  const slices = new WorkSlices(call.deps.clock, call.caller.deadlineMs);
  const versions = [];
  for (const { name, versionId } of request.versions ?? []) {
    if (slices.isOver()) await slices.rest();
    const { secret, resource } = resourceNamed(call.deps, name);
    if (!mayDescribe(call, resource)) versions.push({ state: "denied" });
    else if (secret === undefined) versions.push({ state: "absent" });
    else {
      versions.push({
        state: versionState(call.deps, secret, versionId),
        primaryRegion: homeRegionOf(secret),
        hasRotation: secret.rotation?.isEnabled === true,
        isDeleted: secret.deletion !== undefined,
      });
    }
  }
  return { versions };
};
