// The metrics of the links to other regions. Only the leader has them.
import type { ServiceDeps } from "../../../core/services/deps.ts";
import { RegionLinks } from "../sending/region-links.ts";
import { ReplicationRules } from "../rules/replication-rules.ts";
import type { Clock } from "../../../base/clock.ts";
import { type RegionLag, lagOf } from "../sending/failed-replicas.ts";
import type { ReportedFinding } from "../../../generated/record-types.ts";
import type { Metric, Sample } from "../../../core/observability/node-metrics.ts";
import { gauge } from "../../../core/observability/metric-kinds.ts";
import { knownRegions } from "../known-regions.ts";
import { isBlocking } from "../rules/findings.ts";

export interface MeasuredLinks {
  readonly services: ServiceDeps;
  readonly links: RegionLinks;
  readonly replicationRules: ReplicationRules;
  readonly clock: Pick<Clock, "now">;
}

interface LinkMetrics extends RegionLag {
  readonly region: string;
  /** Wall-clock time of the region's last request or response, as known to this node. */
  readonly heardAt: number | undefined;
  /** Of the last readiness assessment, without its warnings; absent before the first. */
  readonly findings?: readonly ReportedFinding[] | undefined;
}

export function regionMetrics(deps: MeasuredLinks): readonly Metric[] {
  const { clock } = deps;
  // The gauges of one scrape share one call, so the index is scanned once.
  let underWay: Promise<readonly LinkMetrics[]> | undefined;
  const linked = (): Promise<readonly LinkMetrics[]> =>
    (underWay ??= linkMetrics(deps).finally(() => {
      underWay = undefined;
    }));
  const ofLink = (name: string, help: string, pick: (link: LinkMetrics) => number | undefined) =>
    gauge(`holdfast_region_${name}`, help, {
      labels: ["region"],
      read: async () =>
        (await linked()).flatMap((link): readonly Sample[] => {
          const value = pick(link);
          return value === undefined ? [] : [[{ region: link.region }, value]];
        }),
    });
  const since = (time: number | undefined) => time && (clock.now() - time) / 1_000;
  const isReady = ({ findings }: LinkMetrics) => findings && Number(findings.length === 0);
  return [
    ofLink("owed_secrets", "Secrets pending replication to another region.", ({ owed }) => owed),
    ofLink(
      "failed_secrets",
      "Secrets whose replica in another region has failed.",
      (link) => link.failed,
    ),
    ofLink(
      "lag_seconds",
      "The replication lag to another region.",
      (link) => since(link.behindSince) ?? 0,
    ),
    ofLink("silent_seconds", "The time since the last contact with another region.", (link) =>
      since(link.heardAt),
    ),
    ofLink(
      "ready",
      "Whether another region is ready for failover. Warnings do not count.",
      isReady,
    ),
    gauge(
      "holdfast_region_readiness_findings",
      "Readiness findings that would affect a failover to a region.",
      {
        labels: ["region", "kind"],
        read: async () =>
          (await linked()).flatMap(({ region, findings = [] }) =>
            findings.map(({ kind, count }): Sample => [{ region, kind }, count]),
          ),
      },
    ),
  ];
}

async function linkMetrics({
  services,
  links,
  replicationRules,
}: MeasuredLinks): Promise<readonly LinkMetrics[]> {
  if (services.group.leadership().kind !== "leader") return [];
  const { view } = services.group;
  const metrics = (await knownRegions(view)).map(async ({ region }) => {
    const { heardAt } = links.stateOf(region);
    const findings = replicationRules.lastAssessment(region)?.findings.filter(isBlocking);
    return { region, heardAt, findings, ...(await lagOf(region, view)) };
  });
  return Promise.all(metrics);
}
