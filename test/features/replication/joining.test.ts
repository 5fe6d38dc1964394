import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { changeRecords } from "../../../src/core/services/change-records.ts";
import { recordTables } from "../../../src/core/storage/codecs/record-tables.ts";
import { assertRefused } from "../../core/services/service-node.ts";
import { FleetInProcess } from "./fleet-in-process.ts";

describe("a region whose nodes have announced no address for other regions", () => {
  it("cannot join until one has, because the inviter could never call it", async () => {
    const fleet = await FleetInProcess.open("us-east-1");
    const inviter = fleet.region("us-east-1");
    const joiner = await fleet.add("eu-west-1");
    await changeRecords((await joiner.pushParts()).call, (records) => {
      records.remove(recordTables["region-listener"], "eu-west-1-n1");
    });
    const { ticket } = await inviter.call("InviteRegion", {});

    await assertRefused(joiner.call("JoinRegion", { ticket }), "region_join_impossible", {
      reason: "not_listening",
    });
    assert.equal(inviter.known("eu-west-1"), undefined);

    await joiner.open();
    await joiner.call("JoinRegion", { ticket });
    assert.deepEqual(inviter.known("eu-west-1")?.addresses, ["eu-west-1:4"]);
  });
});
