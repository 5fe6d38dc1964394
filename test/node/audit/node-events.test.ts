import { beforeEach, describe, it } from "mocha";
import assert from "node:assert/strict";
import { nodeId } from "../../../src/base/ids.ts";
import { votersOnly, type Configuration } from "../../../src/core/raft/configuration.ts";
import { NodeEvents } from "../../../src/node/node-audit.ts";
import { ToldTrail } from "../../support/told-trail.ts";

const [n1, n2, n3] = [nodeId("n1"), nodeId("n2"), nodeId("n3")];

let trail: ToldTrail;
let events: NodeEvents;
beforeEach(() => {
  trail = new ToldTrail();
  events = new NodeEvents(trail.record.bind(trail));
});

function see(configuration: Configuration, role = "follower"): void {
  const view = { keyring: () => undefined, configuration: () => configuration };
  events.poll({ role, term: 1, isOpen: false, view });
}

describe("NodeEvents", () => {
  it("tells on every node who comes into the region, counts, and leaves it", () => {
    see(votersOnly([n1, n2]));
    assert.deepEqual(trail.told, []);

    see({ ...votersOnly([n1, n2]), learners: new Set([n3]) });
    // One change in two steps: n3 takes the place of n2.
    see({ voters: new Set([n1, n3]), outgoingVoters: new Set([n1, n2]), learners: new Set() });
    see(votersOnly([n1, n3]));
    see(votersOnly([n1, n3]));

    assert.deepEqual(trail.told, [
      ["AddNode", { nodeId: "n3", standing: "learner" }],
      ["PromoteNode", { nodeId: "n3" }],
      ["RemoveNode", { nodeId: "n2" }],
    ]);
  });

  it("tells who takes the lead, once a term", () => {
    see(votersOnly([n1]), "leader");
    see(votersOnly([n1]), "leader");

    assert.deepEqual(trail.told, [["BecomeLeader", { term: 1 }]]);
  });
});
