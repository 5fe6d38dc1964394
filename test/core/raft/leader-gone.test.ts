import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { nodeId, type NodeId } from "../../../src/base/ids.ts";
import { knownLeader, type RaftState } from "../../../src/core/raft/state.ts";
import { step } from "../../../src/core/raft/step.ts";
import {
  at,
  candidate,
  follower,
  from,
  heartbeat,
  n1,
  n2,
  n3,
  only,
  preCandidate,
  preVoteRequest,
  settings,
  settledLeader,
  stepThrough,
  ticks,
} from "./one-node.ts";
import { Region } from "./scenarios/region.ts";

const gone = { kind: "peer_gone", peer: n2 } as const;
const silence = settings.heartbeatTicks + 1;
const five = ["n1", "n2", "n3", "n4", "n5"].map(nodeId);

function ticksUntilItAsks(state: RaftState): number {
  let waiting = state;
  for (let count = 1; count <= 2 * settings.electionTicks; count += 1) {
    const stepped = stepThrough(waiting, ...ticks(1));
    if (stepped.state.role.kind === "pre_candidate") return count;
    waiting = stepped.state;
  }
  throw new Error("it never asks");
}

describe("a leader that is gone", () => {
  it("is given up by silent followers, who ask in the order of their names", () => {
    const waits = five
      .filter((self) => self !== n2)
      .map((self) => {
        const silent = stepThrough(follower(n2, { self, voters: five }), ...ticks(silence)).state;
        return ticksUntilItAsks(step(silent, gone).state);
      });

    assert.deepEqual(waits, [1, 3, 5, 7]);
  });

  it("makes nobody wait longer than it would have", () => {
    const waiting = follower(n2, { self: n3 });
    assert(waiting.role.kind === "follower");
    const last = stepThrough(waiting, ...ticks(waiting.role.timeoutTicks - 1)).state;

    assert.equal(ticksUntilItAsks(step(last, gone).state), 1);
  });

  it("is not followed any more: another may have the pre-vote", () => {
    const silent = stepThrough(follower(n2), ...ticks(silence)).state;

    const after = step(silent, gone).state;
    const asked = step(after, from(n3, preVoteRequest(after.term + 1, at(9, 9))));

    assert.equal(knownLeader(after), undefined);
    const [answer] = only(asked.effects, "acknowledge");
    assert.equal(answer?.message.kind === "pre_vote_response" && answer.message.vote, "granted");
  });

  it("is believed in for as long as it is heard, whatever its address does", () => {
    const heard = stepThrough(follower(n2), ...ticks(silence - 1)).state;

    assert.equal(step(heard, gone).state, heard);
  });

  it("comes back when it is heard again", () => {
    const silent = stepThrough(follower(n2), ...ticks(silence)).state;
    const given = step(silent, gone).state;

    const { state } = step(given, from(n2, heartbeat(given.term)));

    assert.equal(knownLeader(state), n2);
    assert.equal(state.role.kind === "follower" && state.role.elapsedTicks, 0);
  });

  it("is given up once: being told again changes no wait", () => {
    const silent = stepThrough(follower(n2), ...ticks(silence)).state;
    const given = step(silent, gone).state;

    assert.equal(step(given, gone).state, given);
  });

  for (const [who, state] of [
    ["a leader", settledLeader()],
    ["one that asks around and may still win", preCandidate()],
    ["one that stands", candidate()],
    ["the follower of another", stepThrough(follower(n3), ...ticks(silence)).state],
  ] as const) {
    it(`is nothing to ${who}`, () => {
      assert.equal(step(state, gone).state, state);
    });
  }
});

describe("scenario: the leader of three is gone", () => {
  /** n2 has led, and has sent a last entry to some of the others. */
  function abandoned(reached: readonly NodeId[]): Region {
    const region = new Region([n1, n2, n3]);
    region.elect(n2);
    region.propose(n2);
    for (const name of reached) region.deliver(name);
    region.isolate(n2);
    return region;
  }

  /** Ticks as a driver does. */
  function tick(region: Region, name: NodeId): void {
    region.tick(name);
    region.give(name, gone);
  }

  /** Both tick at the same moment: the worst there is for waits that are alike. */
  function untilLed(region: Region): { leader: NodeId; ticks: number } {
    for (let count = 1; count <= 4 * settings.electionTicks; count += 1) {
      for (const name of [n1, n3]) tick(region, name);
      region.settle();
      const leader = [n1, n3].find((name) => region.state(name).role.kind === "leader");
      if (leader !== undefined) return { leader, ticks: count };
    }
    throw new Error("nobody leads");
  }

  it("is followed by the first in line, a tick after it was given up, in the next term", () => {
    const region = abandoned([n1, n3]);

    assert.deepEqual(untilLed(region), { leader: n1, ticks: silence + 1 });
    assert.equal(region.view(n3), "follows n1 in 2");
  });

  it("is followed by the second in line when the first lacks an entry", () => {
    const region = abandoned([n3]);

    assert.deepEqual(untilLed(region), { leader: n3, ticks: silence + 3 });
    assert.equal(region.view(n1), "follows n3 in 2");
  });

  it("is soon followed by the only one that can win, though that has asked too early", () => {
    const region = abandoned([n1]);
    for (let count = 0; count <= silence; count += 1) tick(region, n1);
    region.settle();
    assert.deepEqual([region.view(n1), region.view(n3)], ["asks around in 1", "follows n2 in 1"]);

    const { leader, ticks: taken } = untilLed(region);

    assert.equal(leader, n1);
    assert.ok(taken <= silence + 1, `after ${taken} ticks`);
  });

  it("leads on when only one follower takes it for gone, however often that asks", () => {
    const region = new Region([n1, n2, n3]);
    region.elect(n2);
    region.cut(n1, n2);

    for (let count = 0; count < 4 * settings.electionTicks; count += 1) {
      region.pass(1);
      region.give(n1, gone);
    }

    assert.deepEqual(region.views(), [
      "n1 asks around in 1",
      "n2 leads in 1",
      "n3 follows n2 in 1",
    ]);
  });
});
