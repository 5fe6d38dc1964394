// This region's health and setup, as the readiness of a failover needs them.
import type { OperationCall } from "../../../core/services/operation-call.ts";
import { RegionHealth } from "../../../core/health/region-health.ts";
import type { HealthSource, RegionSetup, TargetHealth } from "../known-regions.ts";
import {
  isProblem,
  type Finding,
  type NodeSettings,
  withoutRepeats,
} from "../../../contract/health/finding.ts";
import { regionChecks } from "../../../contract/health/checks.ts";
import type { Evidence } from "../../../core/services/extensions.ts";
import { supportsInEveryRegion } from "../../../core/services/regions/linked-levels.ts";
import { webhookNames } from "../../../core/services/webhook-records.ts";

type Call = Omit<OperationCall, "keyring">;

export function healthSource(health: RegionHealth): HealthSource {
  return {
    backup: () => health.status().backup,

    async neededSetup(call: Call): Promise<RegionSetup> {
      const reports = await health.reports(call);
      const setup = setupOf(call, reports);
      // A member's own address cannot move to another region.
      const addresses = health
        .status()
        .members.flatMap(({ grpcAddress = "", httpsAddress = "" }) => [grpcAddress, httpsAddress])
        .map((address) => address.replace(/^https:\/\/|:\d+\/?$/g, "").toLowerCase());
      const fixed = new Set([...addresses, "localhost", "127.0.0.1", "[::1]"]);
      const movable = (names: readonly string[]) => names.filter((name) => !fixed.has(name));
      const { hostNames, certifiedNames } = setup;
      const consoleUrls = setup.consoleUrls.filter(
        (url) => url !== "" && !fixed.has(new URL(url).hostname),
      );
      const sharesWebhooks = await supportsInEveryRegion(call.deps.group.view, "sharedWebhooks");
      return {
        ...setup,
        webhooks: sharesWebhooks ? [] : setup.webhooks,
        // The standby needs backups if any member here has them.
        hasBackups: [...reports.values()].some((report) => report?.hasBackups),
        consoleUrls,
        hostNames: movable(hostNames),
        certifiedNames: movable(certifiedNames),
      };
    },

    /**
     * This region's health as a failover target. It cannot authorize the other region's caller, so
     * a restricted check reports only that it has findings, without their details.
     */
    async asTarget(call: Call): Promise<TargetHealth> {
      const reports = await health.reports(call);
      const findings = await health.evaluate(call, reports);
      const problems = withoutRepeats(
        findings.filter((each) => each.isRestricted !== true && bearsOnFailover(each)),
      );
      const [failing, atRisk]: [string[], string[]] = [[], []];
      for (const [check, { needs, stopsApplications, finds }] of regionChecks) {
        const found = problems.filter((each) => each.check === check);
        // This region's readiness to fail over in the other direction is irrelevant here.
        if (found.length === 0 || needs === "CheckReadiness") continue;
        if (needs !== undefined) atRisk.push(`${check}: ${finds}.`);
        for (const { status, message, remedy = "" } of needs === undefined ? found : []) {
          const list = stopsApplications && status === "error" ? failing : atRisk;
          list.push(`${check}: ${message} ${remedy}`.trim());
        }
      }
      return { ...setupOf(call, reports), failing, atRisk };
    },
  };
}

/** A check that could not run matters too, if its error would stop applications. */
function bearsOnFailover(finding: Finding): boolean {
  if (finding.status !== "skipped" && finding.isUnchecked !== true) return isProblem(finding);
  return regionChecks.get(finding.check)?.stopsApplications === true;
}

/** Any member may receive a request or become the leader, so only shared settings count. */
function setupOf({ deps }: Call, byMember: Evidence["reports"]): RegionSetup {
  const reports = [...byMember.values()].filter((report) => report !== undefined);
  const common = (list: Exclude<keyof NodeSettings, "limits" | "hasBackups">): readonly string[] =>
    (reports[0]?.[list] ?? []).filter((name) => reports.every((each) => each[list].includes(name)));
  const limits: Record<string, number> = {};
  for (const [key, value] of reports.flatMap((each) => Object.entries(each.limits))) {
    limits[key] = Math.min(value, limits[key] ?? Infinity);
  }
  return {
    webhooks: webhookNames(deps.group.view),
    consoleUrls: [...new Set(reports.map(({ consoleUrl }) => consoleUrl))],
    hostNames: common("hostNames"),
    certifiedNames: common("certifiedNames"),
    outboundHosts: common("outboundHosts"),
    ssoProviders: common("ssoProviders"),
    limits,
    hasBackups: reports.every(({ hasBackups }) => hasBackups),
  };
}
