// The core's health checks that only the leader can evaluate.
import {
  errorOf,
  notChecked,
  notCheckedYet,
  type StartCheck,
  type Verdict,
  warningOf,
} from "../../contract/health/finding.ts";
import { followUpProblems } from "./follow-up-check.ts";
import type { Checks, Evidence } from "../services/extensions.ts";
import { isOnHold } from "../storage/recovery-hold.ts";
import { dayMs } from "../secrets/limits.ts";
import { quotedCommand } from "../../contract/commands/remedy.ts";
import { durationOf } from "../../base/time-text.ts";
import { checkExpiries } from "./expiry-check.ts";
import { ofMembers } from "./member-reports.ts";
import { RecentExpiries } from "./recent-expiries.ts";

export function createCoreChecks(): Checks<
  StartCheck | "key-storage" | "jobs" | "audit" | "expiry" | "follow-ups"
> {
  const recentExpiries = new RecentExpiries();
  return async (evidence) => ({
    restart: checkRestart(evidence),
    certificates: checkCertificateFiles(evidence),
    unsealing: checkUnsealing(evidence),
    "key-storage": checkKeyStorage(evidence),
    jobs: checkJobs(evidence),
    audit: checkAudit(evidence),
    expiry: await checkExpiries(evidence, recentExpiries),
    "follow-ups": await checkFollowUps(evidence),
  });
}

function checkRestart({ reports }: Evidence): Verdict {
  const problems = ofMembers(reports, ({ nextStart }) => nextStart.restart);
  return [problems, "Each member's configuration and files would let it start again."];
}

/** Adds to the check of the same name that judges the certificates in use by their dates. */
function checkCertificateFiles({ reports }: Evidence): Verdict {
  const problems = ofMembers(reports, ({ nextStart }) => nextStart.certificates);
  return [problems, "The next start could use each member's certificate files."];
}

function checkUnsealing({ reports }: Evidence): Verdict {
  const problems = ofMembers(reports, ({ nextStart }) => nextStart.unsealing);
  return [problems, "No member has a key that is out of date, or a key program that fails."];
}

function checkKeyStorage({ reports }: Evidence): Verdict {
  const unreported = notCheckedYet("its release does not say where its key is");
  const problems = ofMembers(reports, ({ keyStorage }) => keyStorage ?? unreported);
  return [problems, "No member's data directory has an unseal key or an admin.env."];
}

function checkJobs({ reports }: Evidence): Verdict {
  const problems = ofMembers(reports, ({ troubledJobs = {} }) =>
    Object.entries(troubledJobs)
      .filter(([, trouble]) => trouble)
      .map(([job, trouble]) =>
        trouble === "failing"
          ? errorOf(
              `The background job "${job}" fails.`,
              "The node's log shows where. The job is retried, and recovers when the cause is fixed.",
            )
          : warningOf(
              `The background job "${job}" has not finished a run in over an hour.`,
              "Check for a network mount that does not respond. A restart of the node ends the run.",
            ),
      ),
  );
  return [problems, "No member has a background job with a fault."];
}

function checkAudit({ deps, reports }: Evidence): Verdict {
  const now = deps.clock.now();
  const problems = ofMembers(reports, ({ isAuditWritable, auditFileLostAt = -Infinity }) => {
    if (!isAuditWritable) return auditUnwritable;
    return auditFileLostAt > now - dayMs ? auditFileLost : undefined;
  });
  const notes = [...describeCoverage(reports, now), ...describeForeignFiles(reports)];
  return [problems, ["No member fails to write its audit log.", ...notes].join(" ")];
}

/** Such files take the space that the member's own log could use, so it covers less time. */
function describeForeignFiles(reports: Evidence["reports"]): string[] {
  return [...reports].flatMap(([member, report]) => {
    if (!report?.foreignAuditBytes) return [];
    const mebibytes = Math.ceil(report.foreignAuditBytes / 1_048_576);
    return `The audit directory of ${member} also has ${mebibytes} MiB of other node IDs' files, which it never deletes. Move those of removed nodes to your archive.`;
  });
}

/** The members' logs begin at different times, so this names the one that begins last. */
function describeCoverage(reports: Evidence["reports"], now: number): string[] {
  const sentences: string[] = [];
  let shortest: { readonly member: string; readonly since: number } | undefined;
  for (const [member, report] of reports) {
    const since = report?.auditedSince;
    if (since === "off") sentences.push(`${member} keeps none, because audit.enabled is false.`);
    else if (since === undefined) sentences.push(`${member} does not say how much its log covers.`);
    else if (since > (shortest?.since ?? -Infinity)) shortest = { member, since };
  }
  if (shortest !== undefined) {
    const period = durationOf(Math.max(0, Math.floor((now - shortest.since) / 1_000)));
    const which = reports.size === 1 ? "The log" : `The shortest log, of ${shortest.member},`;
    sentences.unshift(`${which} covers the last ${period}.`);
  }
  return sentences;
}

async function checkFollowUps({ deps: { group } }: Evidence): Promise<Verdict> {
  const problems = await followUpProblems(group.view);
  if (isOnHold(group.view)) problems.push(notChecked("more are listed once the region is resumed"));
  return [problems, noFollowUps];
}

export const noFollowUps = "No recovery has left anything to do.";

const auditUnwritable = errorOf(
  "The node cannot write its audit log, so it returns no values.",
  "Enlarge the volume of its audit directory, move other programs' files off it, or repair its permissions. Its log has the cause.",
);

const auditFileLost = warningOf(
  "Another process removed or changed its open audit file within the last day, so a search may miss records.",
  `Keep log rotation and clean-up tools out of the audit directory. ${quotedCommand("audit verify")} names the gap.`,
);
