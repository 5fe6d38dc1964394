import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import {
  adviseOnFailure,
  describeRelink,
} from "../../../src/features/replication/relink-advice.ts";
import { from, ProtectedFleet, to } from "./protected-fleet.ts";
import type { RegionInProcess } from "./region-in-process.ts";
import { ReplicaComparison } from "../../../src/features/replication/sending/replica-comparison.ts";
import { until } from "../../support/waiting.ts";

describe("the way to link a region again", () => {
  let regions: ProtectedFleet;

  /** The flag that the advice adds to a plain invitation and join, if any. */
  const flagFor = (here: RegionInProcess, other: string): string | undefined =>
    /--\w+/.exec(describeRelink(here.parts, here.known(other) ?? assert.fail(other)))?.[0];

  beforeEach(async () => {
    regions = await ProtectedFleet.open("separate");
  });

  it("is a plain link between regions that do not share identities", () => {
    assert.equal(flagFor(regions.america, to), undefined);
  });

  it("is to follow where a rule replicates only some secrets", async () => {
    await regions.protect({ prefix: "app/" });

    assert.equal(flagFor(regions.america, to), "--follow");
  });

  describe("between a primary and its standby", () => {
    beforeEach(async () => {
      const { ticket } = await regions.america.call("InviteRegion", { standby: true });
      await regions.europe.call("JoinRegion", { ticket, standby: true });
      await regions.settle();
      await regions.settle();
    });

    it("is a standby's token in the active region only", async () => {
      assert.equal(flagFor(regions.america, to), "--standby");
      assert.equal(flagFor(regions.europe, from), undefined);
      await regions.europe.call("FailOver", { from });
      assert.equal(flagFor(regions.europe, from), "--standby");
    });

    it("begins with a failover only if the primary may be empty", () => {
      const adviceIn = (here: RegionInProcess, other: string) =>
        adviseOnFailure(here.parts, here.known(other) ?? assert.fail(other));

      assert.match(adviceIn(regions.europe, from), /rebuilt empty, run "holdfast region failover/);
      assert.doesNotMatch(adviceIn(regions.america, to), /failover/);
    });

    it("leaves no stranded replica in a primary that was linked empty before the failover", async () => {
      const { fleet, europe } = regions;
      await regions.create("db");
      await regions.settle();
      const rebuilt = await fleet.rebuild(regions.america);
      const { ticket } = await europe.call("InviteRegion", {});
      await rebuilt.call("JoinRegion", { ticket });
      const comparison = new ReplicaComparison({
        service: rebuilt.service,
        wire: { ask: ({ region }, call, request) => fleet.ask(from, region, { call, request }) },
        fetchLatest: rebuilt.fetchLatest,
        onJobError: assert.ifError,
      });
      const compareUntil = (count: number) =>
        until(`${count} replicas are stranded`, () => {
          comparison.beginIfDue(rebuilt.known(to) ?? assert.fail());
          return comparison.stranded.length === count;
        });
      await compareUntil(1);

      await europe.call("FailOver", { from });
      await rebuilt.call("FollowIdentities", { region: to });
      await fleet.settle();
      await fleet.settle();

      await compareUntil(0);
      assert.equal(comparison.trouble, undefined);
    });

    it("is to follow once the other region is forgotten", async () => {
      await regions.europe.call("FailOver", { from });
      await regions.europe.call("ForgetRegion", { region: from });

      assert.equal(flagFor(regions.europe, from), "--follow");
    });

    it("is a plain link in a restored region, which may have been replaced", async () => {
      const restored = await regions.fleet.restore(regions.america, regions.america.keep());

      assert.equal(flagFor(restored, to), undefined);
    });
  });
});
