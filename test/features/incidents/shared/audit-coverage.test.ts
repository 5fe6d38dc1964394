import assert from "node:assert/strict";
import { epochMs } from "../../../../src/base/ids.ts";
import { Coverage } from "../../../../src/features/incidents/shared/coverage.ts";

describe("an archive in place of the audit log of a lost node", () => {
  const gapsWith = (chainId: string, seq: number) => {
    const coverage = new Coverage();
    const last = { chainId: "n1/old", seq: 40 };
    const missingRecords = [{ nodeId: "n1", reason: "gone", untilDate: epochMs(9_000), last }];
    coverage.addPage("us", { missingRecords } as never);
    const log = { region: "us", nodeId: "n1", from: 1_000, activities: [], gaps: [] };
    coverage.addArchived({ ...log, last: { chainId, seq } });
    return coverage.gaps((advice) => advice);
  };

  it("closes the gap if it reaches the last record that the region committed", () => {
    assert.deepEqual(gapsWith("n1/old", 40), []);
  });

  it("leaves it open if it ends earlier, or is of another log of that node", () => {
    assert.match(gapsWith("n1/old", 39).join(), /The archive lacks them too/);
    assert.equal(gapsWith("n1/older", 99).length, 1);
  });
});

describe("the period that a report covers", () => {
  it("begins with the oldest region's log, unless records are missing", () => {
    const coverage = new Coverage();
    coverage.addPage("us", { oldestDate: 1_000, missingRecords: [] } as never);
    coverage.addPage("eu", { oldestDate: 5_000, missingRecords: [] } as never);
    assert.equal(coverage.period?.From, "1970-01-01T00:00:01.000Z");

    coverage.addPage("eu", {
      missingRecords: [{ reason: "retention", untilDate: 5_000 }],
    } as never);

    assert.equal(coverage.period.From, "1970-01-01T00:00:05.000Z");
  });
});

describe("an archive that cannot be shown to be complete", () => {
  function gapsAfter(gap: object, ...areCutShort: boolean[]) {
    const coverage = new Coverage();
    coverage.addPage("us", { missingRecords: [{ ...gap, untilDate: 9_000 }] } as never);
    const log = { region: "us", nodeId: "n1", from: 1_000, activities: [], gaps: [] };
    for (const isCutShort of areCutShort) {
      coverage.addArchived({ ...log, isCutShort, last: { chainId: "n1/old", seq: 1 } });
    }
    return coverage.gaps((advice) => advice).join();
  }

  it("leaves the gap of a rebuilt region", () => {
    assert.match(gapsAfter({ reason: "rebuilt" }, false), /was rebuilt.*every former node/);
  });

  it("leaves the last records of a lost node open, unless a copy ends with its shutdown", () => {
    const gone = { nodeId: "n1", reason: "gone" };

    assert.match(gapsAfter(gone, true, true), /n1 of us ended without.*audit directory/);
    assert.equal(gapsAfter(gone, true, false), "");
    assert.equal(gapsAfter({ nodeId: "n1", reason: "retention" }, true), "");
  });
});
