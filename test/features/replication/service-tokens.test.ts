// Service tokens and the level `own` replicate with the identities.
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { epochMs } from "../../../src/base/ids.ts";
import { since } from "../../../src/contract/feature-levels.ts";
import { dayMs } from "../../../src/core/secrets/limits.ts";
import { regionCheck } from "../../../src/features/replication/region-support.ts";
import type { RegionWire } from "../../../src/features/replication/region-wire.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { from, ProtectedFleet, to } from "./protected-fleet.ts";

const deploy = { prefix: "shop/prod/", name: "deploy" };

let regions: ProtectedFleet;

describe("a service token in a standby", () => {
  beforeEach(async () => {
    regions = await ProtectedFleet.open();
  });

  for (const kind of ["token", "access-key"] as const) {
    for (const operation of ["RevokeServiceToken", "RenewServiceToken"] as const) {
      it(`obeys a ${operation} of its ${kind} that the failover lost`, async () => {
        const { america, europe, fleet } = regions;
        const { serviceToken } = await america.call("CreateServiceToken", { ...deploy, kind });
        const id = serviceToken?.credentials?.[0]?.id ?? assert.fail();
        const worksIn = (ms: number) =>
          europe.parts.access.known.holderOf(id, epochMs(fleet.clock.now() + ms)) !== undefined;
        await regions.settle();

        await america.call(operation, deploy);
        await europe.call("FailOver", { from });
        assert.equal(worksIn(2 * dayMs), true);
        await europe.push(from);
        await regions.settle();

        assert.deepEqual([worksIn(0), worksIn(dayMs)], [operation === "RenewServiceToken", false]);
      });
    }
  }

  it("is not created while the standby runs an earlier release", async () => {
    const { america, europe, fleet } = regions;
    const wire: RegionWire = {
      ask: ({ region }, call, request) => fleet.ask(from, region, { call, request }),
    };
    const requireSupport = regionCheck(wire, () => since.owners - 1);
    Object.assign(america.parts.extensions.otherRegions ?? assert.fail(), { requireSupport });
    europe.announceLevel(since.owners - 1);

    await assertRefused(america.call("CreateServiceToken", deploy), "region_lacks_feature");
  });
});

describe("a region that has an owner", () => {
  it("does not offer its identities to a region of an earlier release", async () => {
    const { america, europe } = await ProtectedFleet.open("separate");
    await america.call("CreateGroup", { group: "group/leads" });
    await america.call("PutGrant", { holder: "group/leads", level: "own", prefix: "shop/" });
    europe.announceLevel(since.owners - 1);

    await assertRefused(america.call("ShareIdentities", { region: to }), "region_lacks_feature");
  });

  it("does not offer them either if it has only a service token", async () => {
    const { america, europe } = await ProtectedFleet.open("separate");
    await america.call("CreateServiceToken", deploy);
    europe.announceLevel(since.owners - 1);

    await assertRefused(america.call("ShareIdentities", { region: to }), "region_lacks_feature");
  });
});
