// Evaluates the health checks of a running region: for callers, for the metrics, and for another
// region's readiness. It keeps no state, and runs only on request.
import { nodeId } from "../../base/ids.ts";
import type { ForwardedResponse, ReceivedRequest } from "../consensus/raft-group.ts";
import { checksOf, regionChecks, type RegionCheck } from "../../contract/health/checks.ts";
import {
  findingsOf,
  isProblem,
  notChecked,
  type Finding,
  type NodeReport,
  type NodeSettings,
} from "../../contract/health/finding.ts";
import { checkStatus, surveyFrom } from "../../contract/health/status-checks.ts";
import type { StatusResponse } from "../../generated/public-contract.ts";
import type { Sample } from "../observability/node-metrics.ts";
import type { HealthSource, RegionSetup, TargetHealth } from "../../features/replication/known-regions.ts";
import { visibleStatus } from "../services/cluster/visible-status.ts";
import { nameVisibleTo } from "../services/listing/visible-secrets.ts";
import type { ServiceDeps } from "../services/deps.ts";
import { requirements } from "../services/dispatch/requirements.ts";
import { nodeCaller } from "../services/node-caller.ts";
import type { Handlers, OperationCall } from "../services/operation-call.ts";
import { queryMember, responseOf } from "../services/reports/member-queries.ts";
import { isMet, own, required, type RequirementTable } from "../services/requirements.ts";
import { webhookNames } from "../../features/webhooks/registry.ts";
import { leaderChecks, type Evidence, type LinkedRegions } from "./leader-checks.ts";

export interface HealthDeps {
  readonly status: () => StatusResponse;
  /** Returns this node's own report. */
  readonly report: () => Promise<NodeReport>;
  readonly regions: () => LinkedRegions;
}

type Call = Omit<OperationCall, "keyring">;
type Needed = NonNullable<RegionCheck["needs"]>;

/** A member that does not report in time is shown as not checked. */
const reportTimeoutMs = 1_500;

export class RegionHealth implements HealthSource {
  readonly #deps: HealthDeps;

  readonly handlers: Handlers = {
    CheckHealth: async (call) => {
      const all = await this.#evaluate(call, await this.#reports(call));
      const isVisible = nameVisibleTo(call);
      const findings = [...regionChecks].flatMap(([check, { needs, finds }]) => {
        const denial = needs && denialOf(call, needs);
        if (denial !== undefined) return [{ check, ...notChecked(denial) }];
        const unnamed = {
          message: `${finds}, of a secret that you may not see.`,
          remedy: "Tell an administrator.",
        };
        return all
          .filter((each) => each.check === check)
          .map((each) =>
            each.secret === undefined || isVisible(each.secret)
              ? each
              : { check, status: each.status, ...unnamed },
          );
      });
      return { findings };
    },
  };

  constructor(deps: HealthDeps) {
    this.#deps = deps;
  }

  /** Serves the leader's query for this node's report. Undefined for any other request. */
  serve({ operation }: ReceivedRequest): Promise<ForwardedResponse> | undefined {
    return operation === "NodeReport" ? this.#deps.report().then(responseOf) : undefined;
  }

  /** A follower that knows a leader returns no samples, so that each finding raises one alert. */
  async samples(deps: ServiceDeps): Promise<readonly Sample[]> {
    const status = this.#deps.status();
    const isLeader = deps.group.leadership().kind === "leader";
    if (!isLeader && status.leader !== undefined) return [];
    const caller = nodeCaller(deps, nodeId(status.nodeId ?? ""), { deadlineMs: Infinity });
    const findings = isLeader
      ? await this.#evaluate({ deps, caller }, await this.#reports({ deps, caller }))
      : checkStatus(surveyFrom(status), deps.clock.now());
    const samples = new Map<string, Sample>();
    const count = (labels: Sample[0], more: number): void => {
      const key = JSON.stringify(labels);
      samples.set(key, [labels, (samples.get(key)?.[1] ?? 0) + more]);
    };
    for (const { check } of findings) {
      for (const severity of ["error", "warning"]) count({ check, status: severity }, 0);
    }
    for (const { check, status: severity, member, region } of findings.filter(isProblem)) {
      count({ check, status: severity, ...(member && { member }), ...(region && { region }) }, 1);
    }
    return [...samples.values()];
  }

  async neededSetup(call: Call): Promise<RegionSetup> {
    const setup = setupOf(call, await this.#reports(call));
    // A member's own address cannot move to another region.
    const addresses = this.#deps
      .status()
      .members.flatMap(({ grpcAddress = "", httpsAddress = "" }) => [grpcAddress, httpsAddress])
      .map((address) => address.replace(/^https:\/\/|:\d+\/?$/g, "").toLowerCase());
    const fixed = new Set([...addresses, "localhost", "127.0.0.1", "[::1]"]);
    const movable = (names: readonly string[]) => names.filter((name) => !fixed.has(name));
    const { hostNames, certifiedNames } = setup;
    return { ...setup, hostNames: movable(hostNames), certifiedNames: movable(certifiedNames) };
  }

  /**
   * This region's health as a failover target. It cannot authorize the other region's caller, so a
   * restricted check reports only that it has findings, without their details.
   */
  async asTarget(call: Call): Promise<TargetHealth> {
    const reports = await this.#reports(call);
    const problems = (await this.#evaluate(call, reports)).filter(isProblem);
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
  }

  async #evaluate({ deps, caller }: Call, reports: Evidence["reports"]): Promise<Finding[]> {
    const { list, protection } = this.#deps.regions();
    const evidence = { deps, reports, protection, links: await list({ deps }, {}) };
    const ofLeader = checksOf("leader").map(async (check) =>
      findingsOf(check, ...(await leaderChecks[check](evidence))),
    );
    const found = (await Promise.all(ofLeader)).flat();
    const status = visibleStatus({ deps, caller }, this.#deps.status());
    return [...checkStatus(surveyFrom(status), deps.clock.now()), ...found];
  }

  async #reports({ deps, caller }: Call): Promise<Evidence["reports"]> {
    const { nodeId: self, members } = this.#deps.status();
    const deadlineMs = Math.min(caller.deadlineMs, deps.clock.monotonicMs() + reportTimeoutMs);
    const call = { deps, caller: { ...caller, deadlineMs } };
    const reports = members.map(async ({ nodeId: member = "", reachable }) => {
      if (member === self) return [member, await this.#deps.report()] as const;
      const report = reachable && (await queryMember(call, nodeId(member), "NodeReport", {}));
      return [member, typeof report === "object" ? report : undefined] as const;
    });
    return new Map(await Promise.all(reports));
  }
}

/** A message that names the first permission for `operation` that the caller lacks, if any. */
function denialOf(call: Call, operation: Needed): string | undefined {
  const table = requirements as RequirementTable<Needed>;
  // The findings name any secret, so the right to list one's own rotations is not enough.
  const needed =
    operation === "ListRotations"
      ? [own({ operation, context: {} })]
      : [...required(table, call, operation, {})];
  const lacking = needed.find((each) => !isMet(call, [each]));
  return lacking && "action" in lacking ? `you lack the permission ${lacking.action}` : undefined;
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
    hostNames: common("hostNames"),
    certifiedNames: common("certifiedNames"),
    outboundHosts: common("outboundHosts"),
    ssoProviders: common("ssoProviders"),
    limits,
    hasBackups: reports.every(({ hasBackups }) => hasBackups),
  };
}
