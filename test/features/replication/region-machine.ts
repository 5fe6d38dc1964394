// What a region in process would learn from its machine and its configuration. A test changes it.
import { epochMs } from "../../../src/base/ids.ts";
import type { NodeReport } from "../../../src/contract/health/finding.ts";
import type { BackupStatus, ClusterMember } from "../../../src/generated/public-contract.ts";
import type { HealthDeps } from "../../../src/core/health/region-health.ts";
import type { ServiceDeps } from "../../../src/core/services/deps.ts";
import { holdOf } from "../../../src/core/services/cluster/resume-cluster.ts";
import { responseOf } from "../../../src/core/services/reports/member-queries.ts";

const usual: NodeReport = {
  isAuditWritable: true,
  auditShipping: [],
  nextStart: { restart: [], certificates: [], unsealing: [] },
  keyStorage: [],
  consoleUrl: "",
  certificates: [],
  hostNames: [],
  certifiedNames: [],
  outboundHosts: ["*"],
  ssoProviders: [],
  limits: {},
  hasBackups: false,
};

export class RegionMachine {
  /** Of the one node that runs. */
  member: ClusterMember = {};
  hasLeader = true;
  /** Those of `others` that respond to the leader's query for their report. */
  reporting: readonly string[] = [];
  others: readonly ClusterMember[] = [];
  backup: BackupStatus = {};
  storedTimeAheadMs = 0;
  report: Partial<NodeReport> = {};
  readonly healthDeps: Omit<HealthDeps, "checks">;

  constructor(deps: ServiceDeps) {
    const { identity, group, clock, sendToMember } = deps;
    const nodeId = `${identity.region}-n1`;
    Object.assign(deps, {
      sendToMember: async (member, request) =>
        this.reporting.includes(member) && request.operation === "NodeReport"
          ? responseOf(await this.healthDeps.report("daily"))
          : sendToMember(member, request),
    } satisfies Pick<ServiceDeps, "sendToMember">);
    this.healthDeps = {
      report: () => Promise.resolve({ ...usual, ...this.report }),
      status: () => {
        const certificateExpiresAt = epochMs(clock.now() + 90 * 86_400_000);
        const up = {
          standing: "voter",
          reachable: true,
          certificateExpiresAt,
          sealed: false,
          lowSpace: false,
          clockSkewMs: 0,
        };
        const members = [{ nodeId, ...this.member }, ...this.others];
        const hold = holdOf(group.view);
        return {
          nodeId,
          ...(this.hasLeader && { leader: nodeId }),
          members: members.map((each) => ({ ...up, ...each })),
          backup: this.backup,
          storedTimeAheadMs: this.storedTimeAheadMs,
          ...(hold && { hold }),
        };
      },
    };
  }
}
