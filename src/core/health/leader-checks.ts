// The core's health checks that only the leader can evaluate.
import {
  errorOf,
  notChecked,
  type NodeReport,
  type Problem,
  warningOf,
} from "../../contract/health/finding.ts";
import { followUpProblems } from "./follow-up-check.ts";
import type { Checks, Evidence } from "../services/extensions.ts";
import { isOnHold } from "../storage/recovery-hold.ts";
import { dayMs } from "../secrets/limits.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";

export const coreChecks: Checks<"unsealing" | "audit" | "follow-ups"> = async ({
  deps,
  reports,
}) => ({
  unsealing: [
    ofMembers(reports, ({ unsealing }) => unsealing),
    "No member has a configured key that is out of date.",
  ],
  audit: [
    ofMembers(reports, ({ isAuditWritable, auditFileLostAt = -Infinity }) => {
      if (!isAuditWritable) return auditUnwritable;
      return auditFileLostAt > deps.clock.now() - dayMs ? auditFileLost : undefined;
    }),
    "No member fails to write its audit log.",
  ],
  "follow-ups": [
    [
      ...(await followUpProblems(deps.group.view)),
      isOnHold(deps.group.view)
        ? notChecked("more are listed once the region is resumed")
        : undefined,
    ],
    noFollowUps,
  ],
});

export const noFollowUps = "No recovery has left anything to do.";

const auditUnwritable = errorOf(
  "The node cannot write its audit log, so it returns no values.",
  "Free space in its audit directory, or repair its permissions. Its log has the cause.",
);

const auditFileLost = warningOf(
  "Another process removed or changed its open audit file within the last day, so a search may miss records.",
  `Keep log rotation and clean-up tools out of the audit directory. ${quotedCommand("audit verify")} names the gap.`,
);

export function ofMembers(
  reports: Evidence["reports"],
  problemOf: (report: NodeReport) => Problem | undefined,
): Problem[] {
  return [...reports].flatMap(([member, report]) => {
    const problem = report ? problemOf(report) : notChecked("it is down, or runs an older release");
    return problem ? [{ ...problem, member, message: `${member}: ${problem.message}` }] : [];
  });
}
