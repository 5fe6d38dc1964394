// The health checks that only the leader can evaluate. Each reads a bounded number of rows.
import { caPhase, nextCaStep } from "../../contract/ca-phases.ts";
import type { CheckOf } from "../../contract/health/checks.ts";
import {
  errorOf,
  notChecked,
  warningOf,
  withoutPeriod,
  type NodeReport,
  type Problem,
  type ShippingStatus,
  type Verdict,
} from "../../contract/health/finding.ts";
import { defaultMaxLagSeconds } from "../../contract/limits.ts";
import type { ResponseOf } from "../../contract/operations.ts";
import type { QueryView } from "../machine/state-view.ts";
import type { listRegions } from "../../features/replication/operations/region-handlers.ts";
import { explanationOf, isBlocking, type Explanation } from "../../features/replication/protection/findings.ts";
import type { RegionProtection } from "../../features/replication/protection/region-protection.ts";
import { unfinishedVersion } from "../secrets/rotation.ts";
import { readAuthority } from "../services/cluster/region-authority.ts";
import type { ServiceDeps } from "../services/deps.ts";
import { troubledRotations } from "../../features/rotation/operations/rotation-counts.ts";
import { addressProblems } from "../../features/people/address-check.ts";
import { exposureProblem } from "../../features/incidents/exposure-check.ts";
import { followUpProblems } from "./follow-up-check.ts";
import { summaryOf } from "../../features/webhooks/handlers.ts";
import { allWebhooks } from "../../features/webhooks/registry.ts";
import { durationOf } from "../../base/time-text.ts";
import { allOf } from "../services/all-records.ts";
import { recordTables } from "../storage/codecs/record-table.ts";

export interface LinkedRegions {
  readonly list: ReturnType<typeof listRegions>;
  readonly protection: Pick<RegionProtection, "recentAssessment">;
}

/** What one evaluation reads. */
export interface Evidence extends Pick<LinkedRegions, "protection"> {
  readonly deps: ServiceDeps;
  /** By node ID. Undefined for a member that sent no report. */
  readonly reports: ReadonlyMap<string, NodeReport | undefined>;
  readonly links: ResponseOf<"ListRegions">;
}

type Link = NonNullable<Evidence["links"]["regions"]>[number];

/** At most this many rotations get their own finding; the rest share one. */
const maxNamed = 5;
const maxExamined = 1_000;
const noLinks = "No other region is linked.";

export const leaderChecks: Readonly<
  Record<CheckOf<"leader">, (evidence: Evidence) => Verdict | Promise<Verdict>>
> = {
  unsealing: ({ reports }) => [
    ofMembers(reports, ({ unsealing }) => unsealing),
    "No member has a configured key that is out of date.",
  ],
  audit: ({ reports }) => [
    ofMembers(reports, ({ isAuditWritable }) => (isAuditWritable ? undefined : auditUnwritable)),
    "No member fails to write its audit log.",
  ],
  "audit-shipping": ({ reports }) => [
    ofMembers(reports, ({ auditShipping = [] }) =>
      [...auditShipping.map(shippingLag), ...auditShipping.map(shippingLoss)].find(Boolean),
    ),
    "No audit collector or archive is behind.",
  ],
  "ca-rotation": ({ deps }) => [[unfinishedCaRotation(deps)], "No CA rotation is in progress."],
  rotations: async ({ deps }) => [await failedRotations(deps), "No rotation has failed."],
  deadlines: async ({ deps }) => [await overdueRotations(deps), "No rotation is overdue."],
  leases: async ({ deps }) => [await failingLeases(deps), "No leased secret is failing."],
  webhooks: ({ deps }) => [failingWebhooks(deps), "No webhook is failing."],
  addresses: async ({ deps }) => [
    await addressProblems(deps),
    "No address is believed by default, or disputed.",
  ],
  exposure: async ({ deps }) => [
    [await exposureProblem(deps)],
    "No former key reveals a current value or credential.",
  ],
  "follow-ups": async ({ deps }) => [
    await followUpProblems(deps.group.view, deps.identity.region),
    "No recovery has left anything to do.",
  ],
  replication: ({ links: { regions = [] } }) => [regions.map(linkProblem), noLinks],
  orphans: ({ links }) => [retainedOrphans(links), "No region retains an unreplicated write."],
  failover: (evidence) => [readinessProblems(evidence, "blocking"), noLinks],
  standby: (evidence) => [readinessProblems(evidence, "warnings"), noLinks],
};

const auditUnwritable = errorOf(
  "The node cannot write its audit log, so it returns no values.",
  "Free space in its audit directory, or repair its permissions. Its log has the cause.",
);

/** Twice the longest interval of an archive. */
const maxShippingLagSeconds = 600;

function shippingLag(status: ShippingStatus): Problem | undefined {
  if (!status.isFailing && status.lagSeconds < maxShippingLagSeconds) return undefined;
  return warningOf(
    `The audit ${status.destination} ${status.isFailing ? "fails" : "is slow"}, and is ${status.lagRecords} records behind.`,
    "Repair it before audit.keptMiB deletes them. The node's log has the cause.",
  );
}

function shippingLoss(status: ShippingStatus): Problem | undefined {
  if (!status.hasDroppedRecently) return undefined;
  return warningOf(
    `The audit ${status.destination} has missed ${status.dropped} records.`,
    "The node's log names them. Raise audit.keptMiB if they were deleted, or the collector's limits if it rejected them.",
  );
}

function ofMembers(
  reports: Evidence["reports"],
  problemOf: (report: NodeReport) => Problem | undefined,
): Problem[] {
  return [...reports].flatMap(([member, report]) => {
    const problem = report ? problemOf(report) : notChecked("it is down, or runs an older release");
    return problem ? [{ ...problem, member, message: `${member}: ${problem.message}` }] : [];
  });
}

function unfinishedCaRotation({ group }: ServiceDeps): Problem | undefined {
  const { standby, phase, changedAt = 0 } = readAuthority(group.view)?.rotation ?? {};
  if (standby === undefined) return undefined;
  return warningOf(
    `The CA rotation has been ${caPhase(phase)} since ${new Date(changedAt).toISOString()}, and two CAs are trusted.`,
    `Once clients trust both, run "holdfast cluster rotate-ca ${nextCaStep[caPhase(phase)]}". To keep the old CA, run "holdfast cluster rotate-ca abort".`,
  );
}

const indexIncomplete = notChecked("the index is being rebuilt");

async function failedRotations({ group: { view } }: ServiceDeps): Promise<Problem[]> {
  if (!view.isIndexComplete()) return [indexIncomplete];
  const range = { prefix: "", direction: "ascending", after: undefined } as const;
  const failed = await view.indexed({ ...range, index: "rotation-failed", limit: maxExamined });
  // Rotations in progress sort first in this index.
  const due = await view.indexed({ ...range, index: "rotation", limit: 5 * maxNamed });
  const runOf = (name: string) => view.secret(name, "once")?.rotation?.run;
  const retried = due.filter(({ name }) => {
    const run = runOf(name);
    return run?.state === "running" && run.problem !== undefined;
  });
  const describe = (problemOf: typeof errorOf, state: string) => (name: string) =>
    problemOf(
      `The rotation of ${name} ${state}. ${runOf(name)?.problem ?? ""}`.trim(),
      `Fix the cause, then run "${nextAttempt(view, name)}".`,
    );
  return [
    ...firstOf(failed, describe(errorOf, "failed"), "have failed"),
    ...firstOf(retried, describe(warningOf, "is being retried"), "are being retried"),
  ];
}

async function overdueRotations({ group: { view }, clock }: ServiceDeps): Promise<Problem[]> {
  if (!view.isIndexComplete()) return [indexIncomplete];
  const { overdue } = await troubledRotations(view, clock.now());
  const describe = (name: string): Problem => {
    const dueBy = new Date(view.secret(name, "once")?.rotation?.dueBy ?? 0).toISOString();
    return warningOf(
      `The rotation of ${name} was due by ${dueBy}.`,
      `Fix what "holdfast rotation show ${name}" reports, then run "${nextAttempt(view, name)}".`,
    );
  };
  return firstOf(overdue, describe, "are overdue");
}

/** `retry` if a version is unfinished, otherwise `run`. Each command rejects the other case. */
function nextAttempt(view: QueryView, name: string): string {
  const secret = view.secret(name, "once");
  return `holdfast rotation ${secret && unfinishedVersion(secret) ? "retry" : "run"} ${name}`;
}

function firstOf(
  secrets: readonly { readonly name: string }[],
  describe: (name: string) => Problem,
  state: string,
): Problem[] {
  const named = secrets.slice(0, maxNamed).map(({ name }) => ({ ...describe(name), secret: name }));
  const [first] = named;
  if (first === undefined || secrets.length === named.length) return named;
  const message = `At least ${secrets.length - named.length} more rotations ${state}.`;
  return [...named, { status: first.status, message, remedy: 'See "holdfast rotation list".' }];
}

async function failingLeases({ group }: ServiceDeps): Promise<Problem[]> {
  const all = await allOf(group.view, recordTables.leaseStatus);
  return all.flatMap(([{ name, problem, isStuck, warnings, withoutAccess }]) => {
    const retry = group.view.secret(name)?.deletion ? "revoke --secret" : "update";
    const subject = isStuck ? `A revocation for ${name} is stuck` : `${name} cannot create logins`;
    const remedy = `Fix the cause. "holdfast lease ${retry} ${name}" then retries; otherwise the leader does within minutes.`;
    const problems = warnings.map((each) => warningOf(`${name}: ${each}`));
    if (withoutAccess.length > 0) {
      const message = `These holders could no longer read ${name}, and their logins still work: ${withoutAccess.join(", ")}.`;
      problems.unshift(
        warningOf(message, `"holdfast lease list ${name}" has the command that revokes each.`),
      );
    }
    if (problem !== undefined) {
      problems.unshift(errorOf(`${subject}. ${withoutPeriod(problem)}.`, remedy));
    }
    return problems.map((each) => ({ ...each, secret: name }));
  });
}

function failingWebhooks(deps: ServiceDeps): Problem[] {
  return allWebhooks(deps.group.view)
    .map((webhook) => summaryOf(deps, webhook))
    .filter(({ state }) => state === "failing")
    .map(({ name = "", lastFailure = "" }) =>
      warningOf(
        `The webhook ${name} cannot deliver. ${withoutPeriod(lastFailure)}.`,
        `Fix the cause until "holdfast webhook test ${name}" succeeds. Delivery is retried within 5 minutes.`,
      ),
    );
}

function linkProblem({ region = "", trouble, heardAt, behindSeconds = 0 }: Link): Problem {
  const lag = `Replication to ${region} is ${durationOf(behindSeconds)} behind.`;
  if (trouble !== undefined) {
    const message = `Replication to ${region} fails. ${withoutPeriod(trouble)}.`;
    const remedy = `Do what the message says, or else start ${region} and check the connection between the region ports.`;
    return { region, ...errorOf(message, remedy) };
  }
  if (behindSeconds > defaultMaxLagSeconds) {
    const remedy = `If "holdfast region status" shows no progress, check the load and the disks of both leaders.`;
    return { region, ...warningOf(lag, remedy) };
  }
  if (heardAt === undefined) return notChecked(`there has been no contact with ${region} yet`);
  return { status: "ok", region, message: `Replication to ${region} is up to date.` };
}

function retainedOrphans({ region: own, orphans = 0, regions = [] }: Evidence["links"]): Problem[] {
  const others = regions.filter(({ hasOrphans }) => hasOrphans === true);
  return [...(orphans > 0 ? [own] : []), ...others.map(({ region }) => region)].map(
    (region = "") => ({
      region,
      ...warningOf(
        `${region} retains unreplicated writes that a failover or a restore replaced.`,
        `In ${region}, run "holdfast region orphans list", then "holdfast region orphans adopt ID" or "holdfast region orphans discard ID" for each.`,
      ),
    }),
  );
}

function stepOf({ region, command }: Explanation["fixes"][number]): string {
  return `In ${region}, ${command.startsWith("holdfast ") ? `run "${command}"` : command}.`;
}

/** Uses the background assessment, because a fresh one would read every secret. */
function readinessProblems(
  { deps, links: { regions = [] }, protection }: Evidence,
  which: "blocking" | "warnings",
): Problem[] {
  const isWanted = which === "blocking";
  return regions.flatMap(({ region = "" }): Problem[] => {
    const all = protection.recentAssessment(region)?.findings;
    if (all === undefined) return [notChecked(`the leader has not assessed ${region} yet`)];
    const found = all.filter((each) => isBlocking(each) === isWanted);
    if (found.length === 0) {
      const state = isWanted ? "is ready to take over" : "has no warnings from readiness";
      return [{ status: "ok", region, message: `${region} ${state}.` }];
    }
    const verdict = isWanted ? `${region} is not ready to take over. ` : "";
    return found.map(({ kind, count }) => {
      const { summary, fixes } = explanationOf(kind, { from: deps.identity.region, to: region });
      const steps = fixes.map(stepOf).join(" ");
      const remedy = `${steps} For details, run "holdfast region readiness --to ${region}".`;
      return { region, ...warningOf(`${verdict}${summary}: ${count}.`, remedy) };
    });
  });
}
