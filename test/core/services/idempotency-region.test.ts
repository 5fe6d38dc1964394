// Calls that are sent again in a region of three real nodes, whose leader goes away in between.
import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { systemClock } from "../../../src/base/clock.ts";
import { systemEntropy } from "../../../src/base/entropy.ts";
import { RefusedError } from "../../../src/contract/errors/errors.ts";
import type { NodeId } from "../../../src/base/ids.ts";
import type { RaftNode } from "../../../src/core/consensus/runtime/raft-node.ts";
import { Dispatcher } from "../../../src/core/services/dispatch/dispatcher.ts";
import { KeyringService } from "../../../src/core/services/unsealing/keyring-service.ts";
import { openKeys } from "../consensus/open-keys.ts";
import { cluster, region, RunningRegion, soon } from "../consensus/running-region.ts";
import { keyInHand } from "../../support/key-in-hand.ts";
import { asSent, retriedCalls, versionsIn, type Ask } from "./retried-calls.ts";
import { administrator, assertRefused, unsealKeyOf } from "./service-node.ts";
import { servicePartsOf } from "../../support/service-parts.ts";
import { serviceHandlers } from "../../support/service-handlers.ts";

const identity = { region, account: "000000000000" };

/** The services of each node of a region, which hand to each other what only a leader may do. */
class ServedRegion {
  /** What the leader does when it has carried out what it was handed, before it answers. */
  beforeAnswer: () => void = () => undefined;

  readonly #region: RunningRegion;
  readonly #dispatchers = new Map<NodeId, Dispatcher>();

  private constructor(region: RunningRegion) {
    this.#region = region;
    region.onForwarded = async (at, request) => {
      const answer = await this.#at(at).serveForwarded(request);
      this.beforeAnswer();
      return answer;
    };
  }

  static async over(region: RunningRegion): Promise<ServedRegion> {
    const served = new ServedRegion(region);
    const nodes = [...region.running].map(([id, group]) => ({ id, group, keys: keysOf(group) }));
    await openKeys(region, (id) => nodes.find((node) => node.id === id)?.keys);
    for (const { id, group, keys } of nodes) {
      const parts = servicePartsOf({
        group,
        membership: group.membership,
        keys,
        identity,
        clock: systemClock,
        entropy: systemEntropy,
      });
      served.#dispatchers.set(id, new Dispatcher(parts, serviceHandlers));
    }
    return served;
  }

  /** Asks one node. A definite "not now", such as during an election, is asked again. */
  ask(node: NodeId): Ask {
    return async (operation, draft) => {
      const caller = { principal: administrator, requestId: "request-1", ...soon() };
      for (;;) {
        try {
          return await this.#at(node).call(operation, caller, structuredClone(draft));
        } catch (error) {
          if (!(error instanceof RefusedError) || error.refusal.code !== "no_leader") throw error;
          await this.#region.leader();
        }
      }
    };
  }

  #at(node: NodeId): Dispatcher {
    const dispatcher = this.#dispatchers.get(node);
    assert.ok(dispatcher);
    return dispatcher;
  }
}

function keysOf(group: RaftNode): KeyringService {
  return new KeyringService({
    group,
    home: { clusterId: cluster, region },
    ...keyInHand(unsealKeyOf(9)),
    clock: systemClock,
    entropy: systemEntropy,
  });
}

describe("a call that is sent again to a region of three", () => {
  let running: RunningRegion;
  afterEach(async () => {
    await running[Symbol.asyncDispose]();
  });

  it("is answered as the first time, whichever node leads by now", async () => {
    running = await RunningRegion.start();
    const served = await ServedRegion.over(running);
    const leader = await running.leader();
    const answers = new Map<string, unknown>();
    const first = served.ask(leader.id);
    for (const [at, { name, prepare, send }] of retriedCalls.entries()) {
      const ask = named(first, `db-${at}`);
      await prepare(ask);
      answers.set(name, asSent(await send(ask)));
    }

    await running.stopNode(leader.id);
    const next = await running.leader();

    assert.notEqual(next.id, leader.id);
    for (const survivor of running.running.keys()) {
      for (const [at, { name, send, clashes, versions }] of retriedCalls.entries()) {
        const again = named(served.ask(survivor), `db-${at}`);
        const answer = asSent(await send(again));
        assert.deepEqual(answer, answers.get(name), `${name} at ${survivor}`);
        for (const clash of clashes) {
          await assert.rejects(
            clash.send(again),
            (error) => error instanceof RefusedError && error.refusal.code === clash.code,
          );
        }
        assert.equal((await versionsIn(again)).length, versions);
      }
    }
  });

  it("finds what was done when the answer was lost with the leader", async () => {
    running = await RunningRegion.start();
    const served = await ServedRegion.over(running);
    const { id: leader } = await running.leader();
    const [follower] = [...running.running.keys()].filter((id) => id !== leader);
    assert.ok(follower);
    served.beforeAnswer = () => {
      throw new Error("the leader stops here");
    };
    const create = { name: "db", clientRequestToken: "t".repeat(32), secretString: "hunter2" };
    const ask = served.ask(follower);

    await assertRefused(ask("CreateSecret", create), "outcome_unknown");
    served.beforeAnswer = () => undefined;
    await running.stopNode(leader);
    await running.leader();
    const again = await ask("CreateSecret", create);

    const { arn } = await ask("DescribeSecret", { secretId: "db" });
    assert.deepEqual(again, { arn, name: "db", versionId: create.clientRequestToken });
    assert.equal((await versionsIn(ask)).length, 1);
  });
});

/** The same calls on a secret of another name. */
function named(ask: Ask, name: string): Ask {
  return (operation, draft) =>
    ask(operation, {
      ...draft,
      ...("name" in draft ? { name } : {}),
      ...("secretId" in draft ? { secretId: name } : {}),
    });
}
