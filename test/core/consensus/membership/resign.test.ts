import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { RefusedError } from "../../../../src/contract/errors/errors.ts";
import type { RaftNode } from "../../../../src/core/consensus/runtime/raft-node.ts";
import { until } from "../../../support/waiting.ts";
import { createNamed, RunningRegion, soon } from "../running-region.ts";

/** A transfer is abandoned after one election timeout, which a busy machine can exceed. */
function untilResigned(node: RaftNode): Promise<unknown> {
  return until("it has handed over", async () => {
    await node.resign();
    // `leadership` already reports a follower while a transfer is pending, and that may still fail.
    const { role, leader } = node.status();
    return role === "follower" && leader !== undefined;
  });
}

describe("RaftNode.resign", () => {
  it("hands the lead to another node, which leads at once and has lost nothing", async () => {
    await using region = await RunningRegion.start();
    const { id, node } = await region.leader();
    await node.readBarrier(soon());
    const { term } = node.status();

    await untilResigned(node);
    const successor = await region.leader();

    assert.notEqual(successor.id, id);
    assert.equal(successor.node.status().term, term + 1);
    await successor.node.readBarrier(soon());
    assert.deepEqual(region.fatal, []);
  });

  it("leaves no proposal without a definite answer, and loses none that was acknowledged", async () => {
    await using region = await RunningRegion.start();
    const { id, node } = await region.leader();
    await region.until(() => node.view.member(id)?.featureLevel);
    await node.readBarrier(soon());
    const made: Promise<{ readonly name: string; readonly outcome: string }>[] = [];
    const write = (count: number): void => {
      for (let place = 0; place < count; place += 1) {
        const name = `secret-${String(made.length)}`;
        made.push(
          node.propose(createNamed(name), soon()).then(
            ({ ok }) => ({ name, outcome: ok ? "done" : "failed" }),
            (error: unknown) => ({
              name,
              outcome: error instanceof RefusedError ? error.refusal.code : String(error),
            }),
          ),
        );
      }
    };

    write(100);
    // They are in the log when the leader is asked to hand over, and not yet answered.
    await new Promise((resolve) => setImmediate(resolve));
    const resigning = untilResigned(node);
    write(50);
    await resigning;
    write(50);
    const answers = await Promise.all(made);
    const successor = await region.leader();
    await successor.node.readBarrier(soon());

    assert.notEqual(successor.id, id);
    const outcomes = answers.map(({ outcome }) => outcome);
    assert.deepEqual(new Set(outcomes.slice(0, 100)), new Set(["done"]));
    // These race with the transfer. A dropped proposal would end as `outcome_unknown`.
    for (const outcome of outcomes.slice(100, 150)) assert.match(outcome, /^(done|no_leader)$/);
    assert.deepEqual(new Set(outcomes.slice(150)), new Set(["no_leader"]));
    const done = answers.filter(({ outcome }) => outcome === "done");
    for (const { name } of done) assert.ok(successor.node.view.secret(name), name);
    assert.equal(successor.node.view.counters().secretCount, done.length);
    assert.equal(node.leadership().kind, "follower");
    assert.deepEqual(region.fatal, []);
  });

  it("is nothing for a node that does not lead", async () => {
    await using region = await RunningRegion.start();
    const { id } = await region.leader();
    const follower = [...region.running].find(([other]) => other !== id)?.[1];
    assert.ok(follower);

    await follower.resign();

    assert.equal((await region.leader()).id, id);
  });
});
