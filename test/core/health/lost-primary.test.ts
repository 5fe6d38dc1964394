import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { RegionUnreachable } from "../../../src/features/replication/region-wire.ts";
import { from } from "../../features/replication/protected-fleet.ts";
import { SimulatedSite } from "./simulated-site.ts";

describe("the check replication in a standby whose primary is down", () => {
  it("suggests a failover only until it has taken over", async () => {
    const { regions, europe } = await SimulatedSite.open();
    await regions.protect();
    regions.fleet.network = () => Promise.reject(new RegionUnreachable("no route"));
    await europe.links.runRound(from);
    const remedy = async () => {
      const { findings = [] } = await europe.call("CheckHealth", {});
      return String(findings.find(({ check }) => check === "replication")?.remedy);
    };
    assert.match(await remedy(), /region failover/);

    await europe.call("FailOver", { from });

    assert.match(await remedy(), /has already taken over from it\.$/);
  });
});
