// A region whose members have all said what they know: this release's commands, or fewer.
import { epochMs, nodeId } from "../../../src/base/ids.ts";
import { applyCommand } from "../../../src/core/machine/apply.ts";
import { ownFeatureLevel } from "../../../src/core/machine/feature-level.ts";
import type { ServiceNode } from "./service-node.ts";
import { MemoryState } from "../../support/memory-state.ts";
import { votersOnly } from "../../../src/core/raft/configuration.ts";

const self = nodeId("n1");
const addresses = { peer: "here:1", grpc: "here:2", https: "here:3" };

export function announceAll(featureLevel = ownFeatureLevel): MemoryState {
  const state = new MemoryState(votersOnly([self]));
  const known = { nodeId: self, addresses, featureLevel };
  const command = { kind: "announce_member", ...known } as const;
  state.absorb(applyCommand(state, { at: epochMs(1), command }).changes);
  return state;
}

/** Makes the node the only member, at a feature level. History is recorded from level 13. */
export async function announceOn({ group }: ServiceNode, featureLevel = ownFeatureLevel) {
  group.view.absorb([{ row: "configuration", configuration: votersOnly([self]) }]);
  await group.propose({ kind: "announce_member", nodeId: self, addresses, featureLevel });
}
