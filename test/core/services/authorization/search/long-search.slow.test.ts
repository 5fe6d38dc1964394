import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { comparePredictions } from "./compare-predictions.ts";
import { credentialKinds } from "./credentials.ts";
import { seekEscalation } from "./seek-escalation.ts";
import { seekShareFaults } from "./seek-share-faults.ts";
import { seekTeamFaults } from "./seek-team-faults.ts";

describe("authorization under random policies", () => {
  it("is predicted by TestAccess and CheckPermissions, for every kind of credential", async () => {
    const kinds = Object.keys(credentialKinds);
    // A region gives 100 cases, and with few regions one strict policy decides the counts.
    const casesEach = 1_200;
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

  it("follows the model of shares in reading, explaining and giving", async () => {
    const counts = await seekShareFaults({ seed: 1, cases: 1_500 });

    const missed = [
      ...["list", "read", "can", "who-can"].map((each) => `${each} yes: derived`),
      ...["read", "grant", "rule", "approve"].map((each) => `${each} no: limit on a source`),
      ...["share no: level", "share no: limit", "share no: temporary manager"],
      ...["share yes", "share yes: limit further down a chain", "break-glass"],
    ].filter((each) => !(each in counts));
    assert.deepEqual(missed, []);
  });
});
