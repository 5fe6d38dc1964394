import assert from "node:assert/strict";
import { runFleet, type FleetBudget, type FleetSummary } from "./simulation-fleet.ts";

/** A failure names its seed, which `npm run simulate -- --seed 10` repeats. */
export async function assertSimulated(budget: Omit<FleetBudget, "seedMs">): Promise<FleetSummary> {
  const summary = await runFleet({
    budget: { ...budget, seedMs: 10 * 60_000 },
    stopAt: "first failure",
  });

  const findings = summary.failures.map(
    ({ seed, failure }) =>
      `seed ${String(seed)}, event ${String(failure?.event)}: ${failure?.finding ?? ""}`,
  );
  assert.deepEqual(findings, []);
  return summary;
}
