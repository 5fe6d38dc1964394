import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { assertRefused } from "../../core/services/service-node.ts";
import { from, ProtectedFleet } from "./protected-fleet.ts";

const share = { holder: "readers/app/prod/", level: "read", prefix: "shared/" } as const;

let regions: ProtectedFleet;

describe("a share in regions with the same identities", () => {
  beforeEach(async () => {
    regions = await ProtectedFleet.open();
  });

  it("passes a dry run only in the region that manages the identities", async () => {
    const dryRun = { ...share, dryRun: true };
    await assertRefused(regions.europe.call("PutGrant", dryRun), "identities_elsewhere");
    await regions.america.call("PutGrant", dryRun);
  });

  it("is reported as undone by a failover, even if a sibling folder has the same source", async () => {
    const { america, europe } = regions;
    await america.call("PutGrant", { ...share, holder: "readers/app/test/" });
    await regions.settle();
    await america.call("PutGrant", share);
    await europe.call("FailOver", { from });
    await regions.settle();
    await regions.settle();
    const { undoneChanges } = await america.call("ListRegions", {});
    assert.deepEqual(undoneChanges, ["holdfast access grant readers/app/prod/ read shared/"]);
  });
});
