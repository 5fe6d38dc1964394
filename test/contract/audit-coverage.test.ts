import assert from "node:assert/strict";
import { epochMs } from "../../src/base/ids.ts";
import { Coverage } from "../../src/contract/incidents/coverage.ts";

describe("an archive in place of the audit log of a lost node", () => {
  const gapsWith = (chainId: string, seq: number) => {
    const coverage = new Coverage();
    const last = { chainId: "n1/old", seq: 40 };
    const missingRecords = [{ nodeId: "n1", reason: "gone", untilDate: epochMs(9_000), last }];
    coverage.addPage("us", { missingRecords } as never);
    const log = { region: "us", nodeId: "n1", from: 1_000, activities: [], gaps: [] };
    coverage.addArchived({ ...log, last: { chainId, seq } });
    return coverage.gaps();
  };

  it("closes the gap if it reaches the last record that the region committed", () => {
    assert.deepEqual(gapsWith("n1/old", 40), []);
  });

  it("leaves it open if it ends earlier, or is of another log of that node", () => {
    assert.match(gapsWith("n1/old", 39).join(), /The archive lacks them too/);
    assert.equal(gapsWith("n1/older", 99).length, 1);
  });
});
