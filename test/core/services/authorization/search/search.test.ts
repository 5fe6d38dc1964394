import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { compareDenials, guardedOperations } from "./compare-denials.ts";
import { compareListings } from "./compare-listings.ts";
import { comparePredictions } from "./compare-predictions.ts";
import { credentialKinds } from "./credentials.ts";
import { seekEscalation } from "./seek-escalation.ts";
import { seekTeamFaults } from "./seek-team-faults.ts";

describe("authorization under random policies", () => {
  it("is predicted by TestAccess and CheckPermissions, for every kind of credential", async () => {
    const kinds = Object.keys(credentialKinds);
    const casesEach = 600;
    const counts = await comparePredictions({ seed: 1, cases: casesEach * kinds.length });

    assert.deepEqual(Object.keys(counts), kinds);
    for (const outcome of ["denied", "succeeded"] as const) {
      const byKind = Object.values(counts).map((each) => each[outcome]);
      const mean = byKind.reduce((sum, count) => sum + count) / kinds.length;
      assert.ok(
        mean > casesEach / 5 && Math.min(...byKind) > casesEach / 10,
        JSON.stringify(counts),
      );
    }
  });

  it("denies a caller without rights alike, whether or not the resource exists", async () => {
    const denied = await compareDenials({ seed: 1, cases: 2_000 });

    const neverDenied = guardedOperations.filter((name) => !denied.has(name));
    assert.deepEqual(neverDenied, []);
  });

  it("lists a limited caller's own secrets, as if there were no others", async () => {
    const { shown, hidden } = await compareListings({ seed: 1, cases: 200 });

    assert.ok(Math.min(shown, hidden) > 500, JSON.stringify({ shown, hidden }));
  });

  it("lets no caller without a strong permission come to read a secret", async () => {
    const counts = await seekEscalation({ seed: 1, cases: 15_000 });

    assert.ok(counts.changes > counts.regions && counts.credentials > 0, JSON.stringify(counts));
  });

  it("lets nobody give what a limit keeps from them, and leaves a leaver nothing", async () => {
    const { worlds, gains, denied, offboarded } = await seekTeamFaults({ seed: 1, cases: 6_000 });

    assert.ok(
      Math.min(gains, denied, offboarded) > worlds,
      JSON.stringify({ gains, denied, offboarded }),
    );
  });
});
