// Evaluates the health checks of a running region: for callers, for the metrics, and for another
// region's readiness. It keeps no state, and runs only on request.
import { nodeId } from "../../base/ids.ts";
import type { ForwardedResponse, ReceivedRequest } from "../consensus/raft-group.ts";
import type { RegionCheck } from "../../contract/health/check-row.ts";
import { regionChecks } from "../../contract/health/checks.ts";
import {
  findingsOf,
  isProblem,
  mergeFindings,
  notChecked,
  type Finding,
  type Freshness,
  type NodeReport,
  type Verdict,
} from "../../contract/health/finding.ts";
import { checkStatus, surveyFrom } from "../../contract/health/status-checks.ts";
import type { StatusResponse } from "../../generated/public-contract.ts";
import type { Sample } from "../observability/node-metrics.ts";
import { visibleStatus } from "../services/cluster/visible-status.ts";
import { nameVisibleTo } from "../services/listing/visible-secrets.ts";
import type { ServiceDeps } from "../services/deps.ts";
import { nodeCaller } from "../services/node-caller.ts";
import type { OperationCall, HandlersFor } from "../services/operation-call.ts";
import { queryMember, responseOf } from "../services/reports/member-queries.ts";
import { isMet, own, required, type RequirementTable } from "../services/requirements.ts";
import type { Checks, Evidence } from "../services/extensions.ts";

export interface HealthDeps {
  readonly status: () => StatusResponse;
  /** Returns the checks of every feature. */
  readonly checks: () => readonly Checks[];
  /** Returns this node's own report. */
  readonly report: (freshness: Freshness) => Promise<NodeReport>;
}

type Call = Omit<OperationCall, "keyring">;
type Needed = NonNullable<RegionCheck["needs"]>;

/** A member that does not report in time is shown as not checked. */
const reportTimeoutMs: Readonly<Record<Freshness, number>> = { daily: 1_500, fresh: 5_000 };

export class RegionHealth {
  readonly #deps: HealthDeps;

  readonly handlers: HandlersFor<"CheckHealth"> = {
    CheckHealth: async (call, { runKeyPrograms }) => {
      const reports = await this.reports(call, runKeyPrograms === true ? "fresh" : "daily");
      const all = await this.evaluate(call, reports);
      const isVisible = nameVisibleTo(call);
      const evaluated = new Set(all.map(({ check }) => check));
      const checks = [...new Set([...regionChecks.keys(), ...evaluated])];
      const findings = checks
        .filter((check) => evaluated.has(check))
        .flatMap((check) => {
          const { needs, finds = check } = regionChecks.get(check) ?? {};
          const denial = needs && denialOf(call, needs);
          if (denial !== undefined) {
            // The lead of one application must still learn why its rotation waits.
            const visible = all.filter(
              ({ check: each, secret }) =>
                each === "deadlines" && each === check && secret !== undefined && isVisible(secret),
            );
            return [...visible.map(publicFields), { check, ...notChecked(denial) }];
          }
          const unnamed = {
            message: `${finds}, of a secret that you may not see.`,
            remedy: "Tell an administrator.",
          };
          return all
            .filter((each) => each.check === check)
            .map((each) =>
              each.secret === undefined || isVisible(each.secret)
                ? publicFields(each)
                : { check, status: each.status, ...unnamed },
            );
        });
      return { findings };
    },
  };

  constructor(deps: HealthDeps) {
    this.#deps = deps;
  }

  status(): StatusResponse {
    return this.#deps.status();
  }

  /** Serves the leader's query for this node's report. Undefined for any other request. */
  serve({ operation, body }: ReceivedRequest): Promise<ForwardedResponse> | undefined {
    if (operation !== "NodeReport") return undefined;
    const query = JSON.parse(Buffer.from(body).toString()) as { freshness: Freshness };
    return this.#deps.report(query.freshness).then(responseOf);
  }

  /** A follower that knows a leader returns no samples, so that each finding raises one alert. */
  async samples(deps: ServiceDeps): Promise<readonly Sample[]> {
    const status = this.#deps.status();
    const isLeader = deps.group.leadership().kind === "leader";
    if (!isLeader && status.leader !== undefined) return [];
    const caller = nodeCaller(deps, nodeId(status.nodeId ?? ""), { deadlineMs: Infinity });
    const findings = isLeader
      ? await this.evaluate({ deps, caller }, await this.reports({ deps, caller }))
      : checkStatus(surveyFrom(status), deps.clock.now());
    const samples = new Map<string, Sample>();
    const count = (labels: Sample[0], more: number): void => {
      const key = JSON.stringify(labels);
      samples.set(key, [labels, (samples.get(key)?.[1] ?? 0) + more]);
    };
    for (const { check } of findings) {
      for (const severity of ["error", "warning"]) count({ check, status: severity }, 0);
    }
    for (const finding of findings.filter((each) => isProblem(each) && each.isUnchecked !== true)) {
      const { check, status: severity, member, region, kind } = finding;
      const subject = {
        ...(member && { member }),
        ...(region && { region }),
        ...(kind && { kind }),
      };
      count({ check, status: severity, ...subject }, 1);
    }
    return [...samples.values()];
  }

  async evaluate({ deps, caller }: Call, reports: Evidence["reports"]): Promise<Finding[]> {
    const verdicts = await Promise.all(
      this.#deps.checks().map((each) => each({ deps, caller, reports })),
    );
    const byCheck = new Map<string, Verdict>();
    for (const [check, [problems, allIsWell]] of verdicts.flatMap(Object.entries<Verdict>)) {
      byCheck.set(check, [[...(byCheck.get(check)?.[0] ?? []), ...problems], allIsWell]);
    }
    const found = [...byCheck].flatMap(([check, verdict]) => findingsOf(check, ...verdict));
    const status = visibleStatus({ deps, caller }, this.#deps.status());
    // Some checks of the status also have evidence that only the leader collects.
    const byStatus = checkStatus(surveyFrom(status), deps.clock.now());
    const statusChecks = new Set(byStatus.map(({ check }) => check));
    const further = found.filter((each) => statusChecks.has(each.check) && each.status !== "ok");
    const all = [
      ...mergeFindings([...byStatus, ...further]),
      ...found.filter(({ check }) => !statusChecks.has(check)),
    ];
    return all.map((each) => ({
      ...each,
      repeats: each.repeats ?? findOriginal(each, all)?.check,
    }));
  }

  async reports(
    { deps, caller }: Call,
    freshness: Freshness = "daily",
  ): Promise<Evidence["reports"]> {
    const { nodeId: self, members } = this.#deps.status();
    const timeoutMs = reportTimeoutMs[freshness];
    const deadlineMs = Math.min(caller.deadlineMs, deps.clock.monotonicMs() + timeoutMs);
    const call = { deps, caller: { ...caller, deadlineMs } };
    const reports = members.map(async ({ nodeId: member = "", reachable }) => {
      if (member === self) return [member, await this.#deps.report(freshness)] as const;
      const report =
        reachable && (await queryMember(call, nodeId(member), "NodeReport", { freshness }));
      return [member, typeof report === "object" ? report : undefined] as const;
    });
    return new Map(await Promise.all(reports));
  }
}

/** The finding of another check that names the cause of this finding, if there is one. */
function findOriginal(finding: Finding, all: readonly Finding[]): Finding | undefined {
  if (finding.countsErrors) {
    return all.find(
      ({ check, status }) => status === "error" && regionChecks.get(check)?.stopsApplications,
    );
  }
  if (finding.check !== "certificates" || finding.status !== "warning") return undefined;
  // `certificates` knows only a member's earliest date. `expiry` names the file and its renewal.
  return all.find(
    ({ check, kind, member = finding.member }) =>
      check === "expiry" && (kind === "certificate" || kind === "ca") && member === finding.member,
  );
}

function publicFields({
  check,
  status,
  message,
  remedy,
  member,
  region,
  secret,
  repeats,
}: Finding): Finding {
  return { check, status, message, remedy, member, region, secret, repeats };
}

/** A message that names the first permission for `operation` that the caller lacks, if any. */
function denialOf(call: Call, operation: Needed): string | undefined {
  const table = call.deps.extensions.requirements as RequirementTable<Needed>;
  // The findings name any secret, so the right to list one's own rotations is not enough.
  const needed =
    operation === "ListRotations"
      ? [own({ operation, context: {} })]
      : [...required(table, call, operation, {})];
  const lacking = needed.find((each) => !isMet(call, [each]));
  return lacking && "action" in lacking ? `you lack the permission ${lacking.action}` : undefined;
}
