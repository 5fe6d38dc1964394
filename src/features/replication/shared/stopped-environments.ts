// The hazards of removing a replication rule, for the command line and the console.
import { hazard, type Hazard } from "../../../contract/hazards.ts";
import type { PlanUnprotectRegionResponse } from "../../../generated/public-contract.ts";

/** Returns a hazard for each environment that the removal would stop in the region `to`. */
export function findStoppedEnvironments(
  to: string,
  { environments, moreCount = 0, hiddenCount = 0 }: PlanUnprotectRegionResponse,
): Hazard[] {
  const named = environments.map(({ name, isProtected }) =>
    hazard("replicas_needed", { what: String(name), to, environment: name, isProtected }),
  );
  const what = `further environments (${moreCount + hiddenCount})`;
  return moreCount + hiddenCount === 0
    ? named
    : [...named, hazard("replicas_needed", { what, to })];
}
