// A region of an earlier release ignores shares, and would delete them after a failover.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { since } from "../../../src/contract/feature-levels.ts";
import type { RegionWire } from "../../../src/features/replication/region-wire.ts";
import { regionCheck } from "../../../src/features/replication/region-support.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { from, ProtectedFleet, to } from "./protected-fleet.ts";
import { defineFeature, type NodeParts } from "../../../src/core/feature/feature.ts";
import type { Extensions } from "../../../src/core/services/extensions.ts";
import { features } from "../../../src/node/features.ts";
import { startDevNode } from "../../cli/dev-node.ts";

const share = { holder: "readers/app/prod/", level: "read", prefix: "shared/" } as const;

let regions: ProtectedFleet;

async function assertNeedsUpgrade(
  attempt: () => Promise<unknown>,
  code: "region_lacks_shares" | "upgrade_under_way",
): Promise<void> {
  regions.europe.announceLevel(since.shares - 1);
  await assertRefused(attempt(), code);
  regions.europe.announceLevel(since.shares);
  await attempt();
}

describe("a region that has a share", () => {
  beforeEach(async () => {
    regions = await ProtectedFleet.open("separate");
    await regions.america.call("PutGrant", share);
  });

  it("does not offer its identities to a region of an earlier release", async () => {
    const offer = () => regions.america.call("ShareIdentities", { region: to });
    await assertNeedsUpgrade(offer, "region_lacks_shares");
  });

  it("does not admit a standby of an earlier release", async () => {
    const { ticket } = await regions.america.call("InviteRegion", { standby: true });
    const join = () => regions.europe.call("JoinRegion", { ticket, standby: true });
    await assertNeedsUpgrade(join, "upgrade_under_way");
  });
});

describe("a share in regions with the same identities", () => {
  beforeEach(async () => {
    regions = await ProtectedFleet.open();
  });

  it("is rejected while the other region runs an earlier release", async () => {
    const { america, fleet } = regions;
    const wire: RegionWire = {
      ask: ({ region }, call, request) => fleet.ask(from, region, { call, request }),
    };
    // Only a whole node installs this check itself.
    const requireSupport = regionCheck(wire, () => since.shares - 1);
    Object.assign(america.parts.extensions.otherRegions ?? assert.fail(), { requireSupport });
    await assertNeedsUpgrade(() => america.call("PutGrant", share), "region_lacks_shares");
  });

  it("is not replicated to a region of an earlier release", async () => {
    await regions.america.call("PutGrant", share);
    await assertNeedsUpgrade(() => regions.america.push(to), "region_lacks_shares");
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

describe("a whole node", () => {
  it("installs the check of the other regions' support for shares", async () => {
    let extensions: Extensions | undefined;
    const observer = defineFeature({
      name: "observer",
      start({ services }: NodeParts) {
        ({ extensions } = services);
        return {};
      },
    });
    await using _node = await startDevNode({ features: [...features, observer] });
    assert.ok(extensions?.otherRegions?.requireSupport);
  });
});
