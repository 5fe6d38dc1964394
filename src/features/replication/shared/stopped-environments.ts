// What the command line and the console say before a replication rule is removed.
import type { PlanUnprotectRegionResponse } from "../../../generated/public-contract.ts";

/** Returns undefined if the removal stops no environment in the region `to`. */
export function describeStopped(
  to: string,
  { environments, moreCount = 0, hiddenCount = 0 }: PlanUnprotectRegionResponse,
): string | undefined {
  const parts = environments.map(({ name, isProtected }) =>
    isProtected === true ? `${name} (protected)` : name,
  );
  if (moreCount > 0) parts.push(`${moreCount} more`);
  if (hiddenCount > 0) parts.push(`${hiddenCount} that you may not see`);
  if (parts.length === 0) return undefined;
  return `Without this rule, ${to} cannot serve these environments with all their variables: ${parts.join(", ")}.`;
}
