import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { compareDenials, guardedOperations } from "./compare-denials.ts";
import { comparePredictions } from "./compare-predictions.ts";
import { seekEscalation } from "./seek-escalation.ts";

describe("authorization under random policies", function () {
  this.timeout(115_000);

  it("is predicted by TestAccess and CheckPermissions", async () => {
    const cases = 3_000;
    const counts = await comparePredictions({ seed: 1, cases });

    assert.ok(Math.min(counts.denied, counts.succeeded) > cases / 5, JSON.stringify(counts));
  });

  it("denies a caller without rights alike, whether or not the resource exists", async () => {
    const denied = await compareDenials({ seed: 1, cases: 2_000 });

    const neverDenied = guardedOperations.filter((name) => !denied.has(name));
    assert.deepEqual(neverDenied, []);
  });

  it("lets no caller without a strong permission come to read a secret", async () => {
    const counts = await seekEscalation({ seed: 1, cases: 15_000 });

    assert.ok(counts.changes > counts.regions && counts.credentials > 0, JSON.stringify(counts));
  });
});
