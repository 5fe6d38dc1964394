// Applies a check to the report of each member.
import { notChecked, type NodeReport, type Problem } from "../../contract/health/finding.ts";
import type { Evidence } from "../services/extensions.ts";

export function ofMembers(
  reports: Evidence["reports"],
  problemsOf: (report: NodeReport) => Problem | readonly Problem[] | undefined,
): Problem[] {
  return [...reports].flatMap(([member, report]) => {
    const found = report ? problemsOf(report) : notChecked("it did not respond");
    return [found ?? []]
      .flat()
      .map((each) => ({ ...each, member, message: `${member}: ${each.message}` }));
  });
}
