// A region whose members have all said what they know: this release's commands, or fewer.
import { epochMs, nodeId } from "../../src/base/ids.ts";
import { applyCommand } from "../../src/machine/apply.ts";
import { ownFeatureLevel } from "../../src/machine/feature-level.ts";
import { MemoryState } from "../support/memory-state.ts";
import { votersOnly } from "../../src/raft/configuration.ts";

export function announceAll(featureLevel = ownFeatureLevel): MemoryState {
  const self = nodeId("n1");
  const state = new MemoryState(votersOnly([self]));
  const addresses = { peer: "here:1", grpc: "here:2", https: "here:3" };
  const known = { nodeId: self, addresses, featureLevel };
  const command = { kind: "announce_member", ...known } as const;
  state.absorb(applyCommand(state, { at: epochMs(1), command }).changes);
  return state;
}
