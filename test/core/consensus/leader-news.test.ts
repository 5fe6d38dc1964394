// A forwarded request while the lead changes hands. Only news ends a pause in time.
import assert from "node:assert/strict";
import { setImmediate as nextTurn } from "node:timers/promises";
import { beforeEach, describe, it } from "mocha";
import type { NodeId } from "../../../src/base/ids.ts";
import {
  LeaderNews,
  forwardToLeader,
  type ForwardDeps,
} from "../../../src/core/consensus/peers/forward.ts";
import { n1, n2, n3 } from "./driven-node.ts";

const body = new Uint8Array();
const request = { operation: "any", body, principal: body, requestId: "r", deadlineMs: 1 };

describe("LeaderNews", () => {
  let news: LeaderNews;
  let leader: NodeId | undefined;
  let asked: NodeId[];

  /** n2 is handing over to n3. */
  const parts: ForwardDeps = {
    clusterId: "any",
    self: n1,
    answerHere: () => assert.fail("n1 does not lead"),
    leader: () => leader,
    linkTo: (peer) => ({
      isUp: true,
      forward: () => {
        assert.ok(!asked.includes(peer), "nobody is asked again without a pause");
        asked.push(peer);
        return Promise.resolve(peer === n3 ? { body } : { refusal: { code: "no_leader" } });
      },
    }),
    monotonicMs: () => 0,
    pause: (_ms, tried) => news.pause(60_000, tried),
  };

  function follow(node: NodeId | undefined): void {
    leader = node;
    news.notify();
  }

  beforeEach(() => {
    news = new LeaderNews(() => leader);
    asked = [];
    follow(n2);
  });

  it("sends a refused request on the moment the successor is known", async () => {
    const answer = forwardToLeader(parts, request);
    await nextTurn();

    follow(undefined);
    follow(n3);
    await nextTurn();

    assert.deepEqual(asked, [n2, n3]);
    assert.ok((await answer).ok);
  });

  it("does so too when the successor is known before the refusal has come", async () => {
    const answer = forwardToLeader(parts, request);

    follow(n3);
    await nextTurn();

    assert.deepEqual(asked, [n2, n3]);
    assert.ok((await answer).ok);
  });
});
