import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { epochMs, nodeId, type NodeId } from "../../../src/base/ids.ts";
import { applyCommand } from "../../../src/core/machine/apply.ts";
import { featureLevel, preReleaseReason } from "../../../src/core/machine/feature-level.ts";
import { MemoryState } from "../../support/memory-state.ts";
import { votersOnly } from "../../../src/core/raft/configuration.ts";

const [n1, n2] = ["n1", "n2"].map(nodeId) as [NodeId, NodeId];
const addresses = { peer: "here:1", grpc: "here:2", https: "here:3" };

/** A region whose members have announced these levels; `undefined`: an address and no level. */
function regionOf(levels: readonly (readonly [NodeId, number | undefined])[]): MemoryState {
  const state = new MemoryState(votersOnly([n1, n2]));
  for (const [node, level] of levels) {
    const announced = level === undefined ? {} : { featureLevel: level };
    const command = { kind: "announce_member", nodeId: node, addresses, ...announced } as const;
    state.absorb(applyCommand(state, { at: epochMs(1), command }).changes);
  }
  return state;
}

describe("featureLevel", () => {
  for (const [what, levels, expected] of [
    ["nobody has announced anything", [], 12],
    ["one of them has announced nothing", [[n1, 13]], 13],
    [
      "one of them has announced an address only",
      [
        [n1, 13],
        [n2, undefined],
      ],
      13,
    ],
    [
      "all have announced it",
      [
        [n1, 13],
        [n2, 13],
      ],
      13,
    ],
    [
      "they differ",
      [
        [n1, 20],
        [n2, 19],
      ],
      19,
    ],
  ] as const) {
    it(`is ${expected} when ${what}`, () => {
      assert.equal(featureLevel(regionOf(levels)), expected);
    });
  }
});

describe("preReleaseReason", () => {
  it("rejects data whose members all announced a level below the first release's", () => {
    assert.match(preReleaseReason([11, 9, undefined]) ?? "", /level 11.*0\.1\.0 first/);
  });

  it("accepts whatever 0.1.0 can have stored", () => {
    for (const levels of [[], [undefined], [12, undefined], [11, 12], [13]]) {
      assert.equal(preReleaseReason(levels), undefined);
    }
  });
});
