// What a region in process would learn from its machine and its configuration. A test changes it.
import { epochMs } from "../../../src/base/ids.ts";
import type { NodeReport } from "../../../src/contract/health/finding.ts";
import type { BackupStatus, ClusterMember } from "../../../src/generated/public-contract.ts";
import type { HealthDeps } from "../../../src/core/health/region-health.ts";
import type { ServiceDeps } from "../../../src/core/services/deps.ts";
import { holdOf } from "../../../src/core/services/cluster/resume-cluster.ts";

const usual: NodeReport = {
  isAuditWritable: true,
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
  /** Further members, which give no report. */
  others: readonly ClusterMember[] = [];
  backup: BackupStatus = {};
  storedTimeAheadMs = 0;
  report: Partial<NodeReport> = {};
  readonly healthDeps: HealthDeps;

  constructor({ identity: { region }, group, clock }: ServiceDeps) {
    const nodeId = `${region}-n1`;
    this.healthDeps = {
      report: () => Promise.resolve({ ...usual, ...this.report }),
      status: () => {
        const certificateExpiresAt = epochMs(clock.now() + 90 * 86_400_000);
        const up = { standing: "voter", reachable: true, certificateExpiresAt };
        const members = [{ nodeId, ...this.member }, ...this.others];
        const hold = holdOf(group.view);
        return {
          nodeId,
          leader: nodeId,
          members: members.map((each) => ({ ...up, ...each })),
          backup: this.backup,
          storedTimeAheadMs: this.storedTimeAheadMs,
          ...(hold && { hold }),
        };
      },
    };
  }
}
