// What a group comes to once its faults have ended: one leader, one log, applied by every member.
import { Dismissals } from "../../src/core/consensus/peers/peer-link.ts";
import { isJoint } from "../../src/core/raft/membership-change.ts";
import { knownLeader } from "../../src/core/raft/state.ts";
import type { ModelNode } from "./model-node.ts";
import type { Witness } from "./witness.ts";

/** Whether nothing is left to do: no entry, no hand-over, no half of a change of members. */
export function isAgreed(leader: ModelNode, everybody: readonly ModelNode[]): boolean {
  const { state, log } = leader;
  if (state?.role.kind !== "leader" || state.role.transfer !== undefined) return false;
  const { commitIndex, configuration } = state;
  if (commitIndex !== log.length || isJoint(configuration)) return false;
  return everybody.every(
    (node) =>
      node.state?.commitIndex === commitIndex &&
      node.applied === commitIndex &&
      knownLeader(node.state) === leader.id &&
      node.disk.log.length === log.length &&
      node.disk.log.every((entry, at) => entry === log[at]),
  );
}

/**
 * Whether a node may have stopped for good, had it called everybody: as membership-engine.ts, who
 * has the removal on its disk tells it. One that is down may have done so before it crashed.
 */
export function isDismissed(
  node: ModelNode,
  nodes: readonly ModelNode[],
  witness: Witness,
): boolean {
  const dismissals = new Dismissals();
  return nodes.some(({ id: from, disk }) => {
    if (!witness.isRemovedAt(node.id, disk.applied)) return false;
    const { voters } = disk.configuration;
    return dismissals.take({ from, voters }, node.configuration) === "go";
  });
}
