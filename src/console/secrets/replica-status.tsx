// The status of one replica, as its primary region knows it.
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import type { ReactNode } from "react";
import type { ResponseOf } from "../api.ts";

export type Replica = ResponseOf<"DescribeSecret">["replicationStatus"][number];

/** Returns the replicas that a client has asked for, and those of replication rules. */
export function listReplicas(secret: Partial<ResponseOf<"DescribeSecret">> = {}): Replica[] {
  return [...(secret.replicationStatus ?? []), ...(secret.ruleReplicas ?? [])];
}

export function replicaStatus({ status }: Replica): ReactNode {
  if (status === "InSync") return <StatusIndicator>In sync</StatusIndicator>;
  if (status === "Failed") return <StatusIndicator type="error">Failed</StatusIndicator>;
  return <StatusIndicator type="in-progress">Replicating</StatusIndicator>;
}

/** A replica's status changes without an event of Watch. */
export const replicaPollMs = 3000;
