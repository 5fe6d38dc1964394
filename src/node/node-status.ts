// A node's status, for the gRPC API, and its health, for supervisors and load balancers.
import { epochMs, logIndex, term, type NodeId } from "../base/ids.ts";
import { packageVersion } from "../base/package-folder.ts";
import { RefusedError } from "../contract/errors/errors.ts";
import type { Member } from "../core/consensus/membership/region-membership.ts";
import type { PeerReport } from "../core/consensus/peers/peer-codec.ts";
import type { RaftNode } from "../core/consensus/runtime/raft-node.ts";
import type { ClusterMember, StatusResponse } from "../generated/public-contract.ts";
import { ownFeatureLevel } from "../core/machine/feature-level.ts";
import { memberView } from "../core/services/cluster/change-members.ts";
import type { ServiceDeps } from "../core/services/deps.ts";
import { holdOf } from "../core/services/cluster/resume-cluster.ts";
import { digestBytes } from "../core/storage/codecs/state-digest.ts";
import { earliestExpiry, type NodeCertificates } from "./certificates/live-certificates.ts";
import type { Configuration } from "./config/config.ts";
import { isDev } from "../contract/local/launch-order.ts";
import type { NodeContext } from "./node-context.ts";
import type { NextStart } from "./next-start.ts";
import type { NodeAudit } from "./node-audit.ts";
import type { NodeHealth } from "../core/transport/https/monitoring.ts";
import { BackgroundJob } from "../core/services/background-job.ts";
import { KeyringService } from "../core/services/unsealing/keyring-service.ts";
import { RunningFeatures } from "../core/feature/running-features.ts";

/** A node whose data, audit log and keys are open. */
export interface OpenedNode extends Pick<
  NodeContext,
  "env" | "passphraseFile" | "listRecentFaults"
> {
  readonly configuration: Configuration;
  readonly certificates: NodeCertificates;
  readonly jobs: readonly BackgroundJob[];
  readonly raft: RaftNode;
  readonly keys: KeyringService;
  readonly nextStart: NextStart;
  readonly audit: NodeAudit;
  readonly features: RunningFeatures;
}

export function healthOf(deps: OpenedNode): NodeHealth {
  const { configuration, raft, keys } = deps;
  const { nodeId, region } = configuration;
  const status = raft.status();
  return {
    nodeId,
    region,
    // Pre-vote is internal to Raft, so a pre-candidate is reported as a candidate.
    role: status.role === "pre_candidate" ? "candidate" : status.role,
    term: term(status.term),
    leader: status.leader,
    locked: keys.status().kind === "locked",
    applied: logIndex(status.applied),
    standing: raft.membership.members().members.find((each) => each.nodeId === nodeId)?.standing,
    space: status.space,
    ...(deps.audit.health()?.isWritable === false && { auditFailing: true }),
    ...deps.features.fields("health"),
  };
}

/** Whether the node is unsealed and has applied all that the region had committed. */
export async function isUpToDate(
  { group, keys, clock }: ServiceDeps,
  withinMs = 1_000,
): Promise<boolean> {
  if (keys.keyring() === undefined) return false;
  try {
    await group.readBarrier({ deadlineMs: clock.monotonicMs() + withinMs });
    return true;
  } catch (error) {
    if (error instanceof RefusedError) return false;
    throw error;
  }
}

export async function isReadyVoter(
  services: ServiceDeps,
  self: NodeId,
  withinMs?: number,
): Promise<boolean> {
  const isCurrent = await isUpToDate(services, withinMs);
  return isCurrent && services.group.view.configuration().voters.has(self);
}

export function statusOf(deps: OpenedNode): StatusResponse {
  const { nodeId, region, role, term: inTerm, leader, locked, applied } = healthOf(deps);
  const { clusterId, members } = deps.raft.membership.members();
  const hold = holdOf(deps.raft.view);
  const time = deps.raft.regionClock.now();
  const storedTimeAheadMs = deps.raft.stateTime() - time;
  return {
    nodeId,
    region,
    role,
    term: inTerm,
    locked,
    ...(leader === undefined ? {} : { leader }),
    appliedIndex: applied,
    stateDigest: Buffer.from(digestBytes(deps.raft.stateDigest())).toString("hex"),
    clusterId,
    members: membersOf(deps, members),
    certificateExpiresAt: epochMs(earliestExpiry(deps.certificates)),
    time,
    releaseFeatureLevel: ownFeatureLevel,
    ...((deps.configuration.noBackups === true || isDev(deps.env ?? {})) && { noBackups: true }),
    jobs: deps.jobs.map(({ status }) => status),
    ...deps.features.fields("status"),
    ...(hold && { hold }),
    ...(storedTimeAheadMs > 0 && { storedTimeAheadMs }),
  };
}

function membersOf(deps: OpenedNode, members: readonly Member[]): ClusterMember[] {
  const { raft } = deps;
  const { nodeId: self, locked, space } = healthOf(deps);
  const certificateExpiresAt = earliestExpiry(deps.certificates);
  const own = { isLocked: locked, space, version: packageVersion(), certificateExpiresAt };
  const [skews, reports] = [raft.regionClock.skews(), raft.peerReports()];
  return members.map((member) => {
    const clockSkewMs = skews.get(member.nodeId);
    const featureLevel = raft.view.member(member.nodeId)?.featureLevel;
    const report = member.nodeId === self ? own : reports.get(member.nodeId);
    return {
      ...memberView(member),
      ...(clockSkewMs !== undefined && { clockSkewMs }),
      reachable: report !== undefined,
      ...(report && reportedFields(report)),
      ...(featureLevel !== undefined && { featureLevel }),
    };
  });
}

function reportedFields(
  report: Pick<PeerReport, "isLocked" | "space" | "version" | "certificateExpiresAt">,
): ClusterMember {
  const { isLocked, space, version, certificateExpiresAt: expiresAt } = report;
  return {
    sealed: isLocked,
    lowSpace: space === "low",
    ...(version !== undefined && { version }),
    ...(expiresAt !== undefined && { certificateExpiresAt: epochMs(expiresAt) }),
  };
}
