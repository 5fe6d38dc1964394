import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { epochMs, nodeId } from "../../../src/base/ids.ts";
import { changeRecords } from "../../../src/core/services/change-records.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";
import { ProtectedFleet, to } from "./protected-fleet.ts";
import type { RegionInProcess } from "./region-in-process.ts";

describe("audit logs that a region has lost", () => {
  let regions: ProtectedFleet;

  beforeEach(async () => {
    regions = await ProtectedFleet.open();
  });

  /** The reasons, which a search and a report must agree on. */
  async function gaps(region: RegionInProcess, since = epochMs(0)) {
    const { lostLogs = [] } = await region.call("SearchAudit", { since });
    const { missingRecords = [] } = await region.call("SummarizeAudit", { since });
    const reasons = lostLogs.map(({ reason }) => reason);
    assert.deepEqual(
      missingRecords.map(({ reason }) => reason),
      reasons,
    );
    return reasons;
  }

  it("do not include the logs of a linked region, which a search names instead", async () => {
    const { america, europe } = regions;
    const searched = await europe.call("SearchAudit", {});
    assert.deepEqual([searched.regions, searched.lostLogs], [[europe.name, america.name], []]);
  });

  for (const isForgotten of [false, true]) {
    it(`are a gap once it is ${isForgotten ? "forgotten, " : ""}rebuilt and linked, but not after a link alone`, async () => {
      const link = async () => {
        if (isForgotten) await regions.america.call("ForgetRegion", { region: to });
        await regions.relink();
      };
      await link();
      assert.deepEqual(await gaps(regions.europe), []);

      await regions.fleet.rebuild(regions.europe);
      await link();

      assert.deepEqual(
        [await gaps(regions.europe), await gaps(regions.america)],
        [["rebuilt"], []],
      );
      assert.deepEqual(await gaps(regions.europe, regions.fleet.clock.now()), []);
    });
  }

  it("are one gap if it was restored with new keys, which looks like a rebuild to others", async () => {
    await regions.fleet.rebuild(regions.europe);
    regions.europe.group.view.forgottenTimes = () => [{ after: epochMs(1), until: epochMs(2) }];
    await regions.relink();

    assert.deepEqual(await gaps(regions.europe), ["restore"]);
  });

  it("are a gap after the upgrade, if it was rebuilt before", async () => {
    await regions.fleet.rebuild(regions.america);
    await regions.relink();
    // Release 0.6.0 or earlier stored nothing about a rebuild.
    const writes = [{ table: "region-past", id: regions.america.name, content: undefined }];
    await regions.america.group.propose({ kind: "change_records", expected: [], writes });

    await regions.settle();

    assert.deepEqual(await gaps(regions.america), ["rebuilt"]);
  });

  it("are a gap until their node was removed, which is after its last committed record", async () => {
    const { america } = regions;
    const head = { nodeId: nodeId("n9"), chainId: "n9/a", seq: 1, hash: "", notedAt: 1_000 };
    const record = { nodeId: head.nodeId, removedAt: epochMs(9_000) };
    america.group.view.absorb([{ row: "removed_node", record }]);
    assert.deepEqual(await gaps(america, epochMs(5_000)), ["gone"], "even without a head");
    await changeRecords((await america.pushParts()).call, (records) => {
      records.put(recordTables.auditHead, head.chainId, head);
    });

    assert.deepEqual(await gaps(america, epochMs(5_000)), ["gone"]);
    assert.deepEqual(await gaps(america, epochMs(9_000)), []);
  });
});
