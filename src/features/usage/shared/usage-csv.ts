// The usage reports as CSV, the same from `holdfast usage` and from the console.
import type { GetUsageResponse, UnusedSecret } from "../../../generated/public-contract.ts";
import { csvText } from "../../../contract/csv.ts";

export const usageGroupings = ["month", "principal", "tag"] as const;
export type UsageGrouping = (typeof usageGroupings)[number];

export function usageCsv(usage: GetUsageResponse, by: UsageGrouping): string {
  if (by === "month") {
    const rows = usage.months.map(({ month, secrets, calls }) => [month, secrets, calls]);
    return csvText([["Month", "Secrets", "Calls"], ...rows]);
  }
  const [heading, rows] = by === "tag" ? ["Tag", usage.tags] : ["Principal", usage.principals];
  return csvText([
    ["Month", heading, "Secrets", "Calls"],
    ...rows.map(({ name, secrets, calls }) => [usage.month, name, secrets, calls]),
  ]);
}

export function unusedCsv(secrets: readonly UnusedSecret[]): string {
  const day = (ms: number | undefined): string =>
    ms === undefined ? "" : new Date(ms).toISOString().slice(0, 10);
  return csvText([
    ["Name", "LastAccessedDate", "CreatedDate"],
    ...secrets.map((each) => [each.name, day(each.lastAccessedDate), day(each.createdDate)]),
  ]);
}
