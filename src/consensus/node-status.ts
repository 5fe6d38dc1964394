// How a node stands, for people and metrics.
import type { NodeId } from "../base/ids.ts";
import type { RaftState } from "../raft/state.ts";
import type { Space } from "../storage/disk-space.ts";

export interface NodeStatus {
  readonly role: RaftState["role"]["kind"];
  readonly term: number;
  readonly leader: NodeId | undefined;
  readonly commitIndex: number;
  readonly applied: number;
  readonly space: Space;
}
