// The health checks of the links to other regions, and the events that webhooks announce.
import type { ResponseOf } from "../../../contract/operations.ts";
import { listRegions } from "../operations/region-handlers.ts";
import { ReplicationRules } from "../rules/replication-rules.ts";
import type { ServiceDeps } from "../../../core/services/deps.ts";
import type { Checks } from "../../../core/services/extensions.ts";
import { noFollowUps } from "../../../core/health/leader-checks.ts";
import {
  type Problem,
  withoutPeriod,
  errorOf,
  warningOf,
  notChecked,
  notCheckedYet,
} from "../../../contract/health/finding.ts";
import { durationOf } from "../../../base/time-text.ts";
import { defaultMaxLagSeconds } from "../../../contract/limits.ts";
import {
  type Explanation,
  type FindingKind,
  activeElsewhere,
  assessedPair,
  isBlocking,
  explanationOf,
} from "../rules/findings.ts";
import type { QueryView } from "../../../core/machine/state-view.ts";
import type { ReportedFinding } from "../../../generated/record-types.ts";
import { identityHome } from "../identity-source.ts";
import { knownRegions } from "../known-regions.ts";
import { readRecord } from "../../../core/storage/codecs/record-table.ts";
import { recordTables } from "../../../core/storage/codecs/record-tables.ts";
import { type Scan, type Condition, isoTime } from "../../../core/services/conditions.ts";
import { undoneSettings } from "../undone-settings.ts";
import { lagOf } from "../sending/failed-replicas.ts";
import { unlinkedFollowers } from "../shared/region-moves.ts";
import { quotedCommand } from "../../../contract/commands/remedy.ts";
import { takeoverStatus } from "../../../core/services/regions/new-secrets.ts";
import { silentLink } from "../../../contract/health/links.ts";

type Links = ResponseOf<"ListRegions">;

interface LinkedRegions {
  readonly list: ReturnType<typeof listRegions>;
  readonly replicationRules: Pick<ReplicationRules, "recentAssessment" | "ownFindings">;
}

interface LinkEvidence extends Pick<LinkedRegions, "replicationRules"> {
  readonly deps: ServiceDeps;
  readonly links: Links;
}

export function replicationChecks({
  list,
  replicationRules,
}: LinkedRegions): Checks<"follow-ups" | "replication" | "orphans" | "failover" | "standby"> {
  return async ({ deps }) => {
    const all = await list({ deps }, {});
    // A forgotten region has no address. Only its link is reported, with what to do about it.
    const links = { ...all, regions: all.regions?.filter(({ addresses }) => addresses?.length) };
    const { replacedRegion } = takeoverStatus(deps.group.view);
    const linkProblems = (all.regions ?? []).map((link) =>
      linkProblem(link, deps.identity.region, replacedRegion),
    );
    const evidence = { deps, links, replicationRules };
    return {
      "follow-ups": [await unfinishedTakeovers(deps.group.view, deps.identity.region), noFollowUps],
      replication: [[...linkProblems, ...missingLinks(all)], noLinks],
      orphans: [
        [
          ...retainedOrphans(links),
          ...(await undoneSettings(deps.group.view)),
          ...unknownOrphans(links),
        ],
        "No region retains an unreplicated write.",
      ],
      failover: [
        [...ownProblems(evidence, "blocking"), ...readinessProblems(evidence, "blocking")],
        noLinks,
      ],
      standby: [
        [...ownProblems(evidence, "warnings"), ...readinessProblems(evidence, "warnings")],
        noLinks,
      ],
    };
  };
}

type Link = NonNullable<Links["regions"]>[number];

const noLinks = "No other region is linked.";

function linkProblem(
  { region = "", trouble, heardAt, silentSince, behindSeconds = 0 }: Link,
  here: string,
  replacedRegion: string | undefined,
): Problem {
  const lag = `Replication to ${region} is ${durationOf(behindSeconds)} behind.`;
  const silence = silentSince === undefined ? undefined : silentLink(here, region, silentSince);
  if (trouble !== undefined) {
    const failure = `Replication to ${region} fails. ${withoutPeriod(trouble)}.`;
    const message = silence === undefined ? failure : `${failure} ${silence.message}`;
    const takeover =
      region === replacedRegion
        ? "This region has already taken over from it."
        : `If ${region} is the active region and stays down, you can take over with ${quotedCommand("region failover", { to: here })}.`;
    const remedy = `Do what the message says, or else start ${region} and check the connection between the region ports. ${takeover}`;
    return { region, ...errorOf(message, remedy) };
  }
  if (behindSeconds > defaultMaxLagSeconds) {
    const remedy = `If ${quotedCommand("region status")} shows no progress, check the load and the disks of both leaders.`;
    return { region, ...warningOf(lag, remedy) };
  }
  if (heardAt === undefined) return notChecked(`there has been no contact with ${region} yet`);
  if (silence !== undefined) return { region, ...silence };
  return { status: "ok", region, message: `Replication to ${region} is up to date.` };
}

/** Only the source sends identities, so a region that it cannot call gets no revocation. */
function missingLinks(links: Links): Problem[] {
  return unlinkedFollowers(links).map((region) => ({
    region,
    ...errorOf(
      `${region} shares these identities but is not linked to this region, so it receives no revocation.`,
      `Run ${quotedCommand("region invite")} here, and ${quotedCommand("region join")} there.`,
    ),
  }));
}

function retainedOrphans({ region: own, orphans = 0, regions = [] }: Links): Problem[] {
  const others = regions.filter(({ hasOrphans }) => hasOrphans === true);
  return [...(orphans > 0 ? [own] : []), ...others.map(({ region }) => region)].map(
    (region = "") => ({
      region,
      ...warningOf(
        `${region} retains unreplicated writes that a failover or a restore replaced.`,
        `In ${region}, run ${quotedCommand("region orphans list")}. After the failback, an administrator decides once for each environment, with ${quotedCommand("region orphans adopt", { prefix: "FOLDER" })} or ${quotedCommand("region orphans delete", { prefix: "FOLDER" })}. For other secrets, repeat the changes that ${quotedCommand("doctor")} there names, and run ${quotedCommand("region orphans adopt", "ID")} or ${quotedCommand("region orphans delete", "ID")} for each orphan.`,
      ),
    }),
  );
}

/**
 * A region reports its orphans in each response, so the report of one that fails is out of date.
 */
function unknownOrphans({ regions = [] }: Links): Problem[] {
  return regions.flatMap(({ region = "", hasOrphans, heardAt, silentSince, trouble }) => {
    if (hasOrphans === true) return [];
    const why = `${region} has not reported its orphans`;
    const isOutOfContact = heardAt === undefined || silentSince !== undefined;
    if (trouble !== undefined && isOutOfContact) return [notChecked(why)];
    return hasOrphans === undefined ? [notCheckedYet(why)] : [];
  });
}

function stepOf({ region, command }: Explanation["fixes"][number]): string {
  return `In ${region}, ${command.startsWith("holdfast ") ? `run "${command}"` : command}.`;
}

/** The findings of readiness that follow from a link that fails. */
const linkKinds: readonly string[] = [
  "unreachable",
  "failed_replica",
  "lagging_replica",
] satisfies FindingKind[];

/** A difference between two regions, which each finds when it assesses the other. */
const mutualKinds: readonly string[] = ["clock_differs"] satisfies FindingKind[];

/** A standby's own checks, among them `keys` and `backups`, report the causes of these warnings. */
const reportedInStandby: readonly string[] = [
  "target_at_risk",
  "application_key_without_backup",
] satisfies FindingKind[];

/**
 * Leaves out the warnings whose cause another finding of this region reports. One new key, for
 * example, lacks a backup in both regions. The check `keys` says so here, and the check `standby`
 * must repeat neither that nor the other region's own warning.
 */
function notReportedElsewhere(
  finding: ReportedFinding,
  all: readonly ReportedFinding[],
): ReportedFinding[] {
  if (finding.kind === "application_key_without_backup") return [];
  if (finding.kind !== "target_at_risk") return [finding];
  const lacksSchedule = all.some(({ kind }) => kind === "backups_missing");
  const reported = ["keys", "orphans", ...(lacksSchedule ? ["backups"] : [])];
  // Regions exchange each of these examples as "CHECK: MESSAGE".
  const repeated = finding.examples.filter((each) =>
    reported.some((check) => each.startsWith(`${check}: `)),
  );
  const count = finding.count - repeated.length;
  return count > 0 ? [{ ...finding, count }] : [];
}

/** Uses the background assessment, because a fresh one would read every secret. */
function readinessProblems(
  { deps, links: { regions = [] }, replicationRules }: LinkEvidence,
  which: "blocking" | "warnings",
): Problem[] {
  const isWanted = which === "blocking";
  return regions.flatMap(({ region = "", trouble }): Problem[] => {
    const isLinkFailing = trouble !== undefined;
    const { findings: all, secrets = 0 } = replicationRules.recentAssessment(region) ?? {};
    if (!all) return [{ region, ...notChecked(`the leader has not assessed ${region} yet`) }];
    const wanted = all.filter((each) => isBlocking(each) === isWanted);
    const found = wanted.flatMap((each) => notReportedElsewhere(each, all));
    if (found.length === 0 && all.some(({ kind }) => kind === "unreachable")) {
      return [notChecked(`${region} could not be asked`)];
    }
    if (found.length === 0) {
      const warnings = wanted.length === 0 ? "no warnings" : "no further warnings";
      const state = isWanted ? "is ready to take over" : `has ${warnings} from readiness`;
      return [{ status: "ok", region, message: `${region} ${state}.` }];
    }
    const verdict = isWanted ? `${region} is not ready to take over. ` : "";
    const pair = assessedPair(deps, region, secrets);
    return found.map(({ kind, count }) => {
      const { summary, fixes } = explanationOf(kind, pair);
      const steps = fixes.map(stepOf).join(" ");
      const remedy = `${steps} For details, run ${quotedCommand("region readiness", { to: region })}.`;
      const repeats = isLinkFailing && linkKinds.includes(kind) ? "replication" : undefined;
      return { region, repeats, ...warningOf(`${verdict}${summary}: ${count}.`, remedy) };
    });
  });
}

/** In a standby: what the active region has found this one to lack. */
function ownProblems(
  { deps, replicationRules }: LinkEvidence,
  which: "blocking" | "warnings",
): Problem[] {
  const [from, region] = [activeElsewhere(deps), deps.identity.region];
  if (from === undefined) return [];
  const command = quotedCommand("region readiness", { to: region });
  const all = replicationRules.ownFindings(from);
  if (all === undefined) {
    return [
      {
        region,
        ...notChecked(`${from} has sent no recent assessment of ${region}. Run ${command}`),
      },
    ];
  }
  const isWanted = which === "blocking";
  const found = all.filter(
    (each) => isBlocking(each) === isWanted && !reportedInStandby.includes(each.kind),
  );
  if (found.length === 0 && isWanted) {
    return [{ status: "ok", region, message: `${region} is ready to take over from ${from}.` }];
  }
  const verdict = isWanted ? `${region} is not ready to take over. ` : "";
  const reverse = replicationRules.recentAssessment(from)?.findings ?? [];
  return found.map(({ kind, count }): Problem => {
    const { summary } = explanationOf(kind, { from, to: region });
    const isSeenFromHere = mutualKinds.includes(kind) && reverse.some((each) => each.kind === kind);
    return {
      region,
      ...(isSeenFromHere && { repeats: isWanted ? "failover" : "standby" }),
      ...(kind === "backups_missing" && { repeats: "backups" }),
      ...(kind === "target_failing" && { countsErrors: true }),
      ...warningOf(`${verdict}${summary}: ${count}.`, `For the fix, run ${command}.`),
    };
  });
}

/** A later failover has moved on, and only this region knows what was created here meanwhile. */
async function unfinishedTakeovers(view: QueryView, here: string): Promise<Problem[]> {
  const home = identityHome(view);
  return (await knownRegions(view))
    .filter(({ region }) => {
      const takeover = home?.region === region && readRecord(view, recordTables.takeover, region);
      if (!takeover) return false;
      const { firstOrder, endOrder, deletions } = takeover;
      if (deletions.length > 0) return true;
      return endOrder === undefined ? view.counters().nextOrder > firstOrder : endOrder > 0;
    })
    .map(({ region }) =>
      warningOf(
        `${here} had taken over from ${region}, and has not finished its failback.`,
        `Run ${quotedCommand("region failback")} in ${here}.`,
      ),
    );
}

const maxLagMs = 300_000;

export async function laggingRegions({ view, now }: Scan): Promise<readonly Condition[]> {
  const found: Condition[] = [];
  for (const { region } of await knownRegions(view)) {
    const { behindSince } = await lagOf(region, view);
    if (behindSince === undefined || now - behindSince < maxLagMs) continue;
    found.push({
      type: "region.lagging",
      key: `${region} ${behindSince}`,
      episode: region,
      at: now,
      summary: `Replication to ${region} has been behind since ${isoTime(behindSince)}. ${quotedCommand("region status")} has the cause.`,
      detail: { targetRegion: region, behindSince: isoTime(behindSince) },
    });
  }
  return found;
}
