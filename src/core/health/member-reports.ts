// Applies a check to the report of each member.
import { notChecked, type NodeReport, type Problem } from "../../contract/health/finding.ts";
import type { Evidence } from "../services/extensions.ts";

export function ofMembers(
  reports: Evidence["reports"],
  problemOf: (report: NodeReport) => Problem | undefined,
): Problem[] {
  return [...reports].flatMap(([member, report]) => {
    const problem = report ? problemOf(report) : notChecked("it is down, or runs an older release");
    return problem ? [{ ...problem, member, message: `${member}: ${problem.message}` }] : [];
  });
}
