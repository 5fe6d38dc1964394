import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { SimulatedSite } from "../../core/health/simulated-site.ts";

describe("the check of audit shipping", () => {
  it("names a failing archive beside a failing collector", async () => {
    const site = await SimulatedSite.open();
    const failing = { lagRecords: 1, lagSeconds: 1, isFailing: true };
    const auditShipping = (["collector", "archive"] as const).map((destination) => ({
      ...failing,
      destination,
      dropped: 0,
      hasDroppedRecently: false,
    }));

    site.america.machine.report = { auditShipping };

    assert.match(await site.problems("leader/audit-shipping"), /collector fails.*archive fails/s);
  });
});
