// How a node stands, for whoever asks it: over gRPC, and for supervisors and load balancers.
import { epochMs, logIndex, term } from "../base/ids.ts";
import type { RaftNode } from "../consensus/raft-node.ts";
import type { StatusResponse } from "../generated/public-contract.ts";
import type { RotationCounts } from "../rotation/rotation-counts.ts";
import { shownMember } from "../services/change-members.ts";
import type { KeyringHolder } from "../services/parts.ts";
import { holdOf } from "../services/recovery-hold.ts";
import { digestBytes } from "../storage/state/state-digest.ts";
import { backupStatusOf, type BackupStatusDeps } from "./backups/backup-status.ts";
import type { NodeCertificates } from "./certificates/node-certificates.ts";
import type { Configuration } from "./config.ts";
import type { NodeHealth } from "./http/health-routes.ts";

export interface StandingParts {
  readonly configuration: Pick<Configuration, "nodeId" | "region">;
  readonly node: RaftNode;
  readonly keys: KeyringHolder;
  readonly rotations: { readonly counts: RotationCounts | undefined };
  readonly certificates: Pick<NodeCertificates, "states">;
}

export function healthOf(parts: StandingParts): NodeHealth {
  const { configuration, node, keys, rotations } = parts;
  const { nodeId, region } = configuration;
  const status = node.status();
  return {
    nodeId,
    region,
    // Whether a candidate asks first or already stands is of no use to anybody outside.
    role: status.role === "pre_candidate" ? "candidate" : status.role,
    term: term(status.term),
    leader: status.leader,
    locked: keys.status().kind === "locked",
    applied: logIndex(status.applied),
    standing: node.membership.members().members.find((each) => each.nodeId === nodeId)?.standing,
    space: status.space,
    rotations: rotations.counts,
  };
}

export function statusOf(parts: StandingParts & BackupStatusDeps): StatusResponse {
  const { nodeId, region, role, term: inTerm, leader, locked, applied } = healthOf(parts);
  const { clusterId, members } = parts.node.membership.members();
  const skews = parts.node.regionClock.skews();
  const expiries = parts.certificates.states().map(({ expiresAt }) => expiresAt);
  const [backup, hold] = [backupStatusOf(parts), holdOf(parts.node.view)];
  return {
    nodeId,
    region,
    role,
    term: inTerm,
    locked,
    ...(leader === undefined ? {} : { leader }),
    appliedIndex: applied,
    stateDigest: Buffer.from(digestBytes(parts.node.stateDigest())).toString("hex"),
    clusterId,
    members: members.map((member) => {
      const clockSkewMs = skews.get(member.nodeId);
      return { ...shownMember(member), ...(clockSkewMs !== undefined && { clockSkewMs }) };
    }),
    certificateExpiresAt: epochMs(Math.min(...expiries)),
    ...(backup && { backup }),
    ...(hold && { hold }),
  };
}
