// The moment between a removal being applied and being on the disk, held open on real nodes.
import assert from "node:assert/strict";
import { once } from "node:events";
import { afterEach, beforeEach, describe, it } from "mocha";
import { systemClock } from "../../../../src/base/clock.ts";
import { logIndex, type NodeId } from "../../../../src/base/ids.ts";
import { NodeRemovedError } from "../../../../src/core/consensus/membership/region-membership.ts";
import type { RaftNode } from "../../../../src/core/consensus/runtime/raft-node.ts";
import { votersOnly } from "../../../../src/core/raft/configuration.ts";
import { NodeStore } from "../../../../src/core/storage/node-store.ts";
import { applyEntry } from "../../../../src/core/storage/state/apply-entry.ts";
import { identityOf, RunningRegion, soon } from "../running-region.ts";
import { write } from "./membership-steps.ts";

// eslint-disable-next-line @typescript-eslint/unbound-method -- it is called with its store
const { flush } = NodeStore.prototype;

describe("a removed node", () => {
  let region: RunningRegion;
  /** Ends the writes that hang, unwritten. */
  let powerCut: AbortController;

  beforeEach(() => {
    powerCut = new AbortController();
  });

  afterEach(async () => {
    NodeStore.prototype.flush = flush;
    powerCut.abort();
    await region[Symbol.asyncDispose]();
  });

  /** On these nodes, the write that would bring the removal to the disk hangs. */
  function keepOffDisk(removed: NodeId, nodes: readonly RaftNode[]): void {
    NodeStore.prototype.flush = async function (this: NodeStore, batch) {
      const isTheirs = nodes.some(({ view }) => view === this.state);
      if (isTheirs && this.state.removedNode(removed)) await once(powerCut.signal, "abort");
      else await flush.call(this, batch);
    };
  }

  /** It calls a node again only when it has had the last answer: so it has had some by then. */
  async function untilTurnedAway(node: NodeId, times: number): Promise<void> {
    const reason = `node "${node}" was removed from this region`;
    await region.until(() => region.refused.filter((each) => each === reason)[times - 1]);
  }

  async function crash(nodes: readonly NodeId[]): Promise<void> {
    const stopping = nodes.map((node) => region.stopNode(node));
    powerCut.abort();
    await Promise.all(stopping);
  }

  /** Whether news of the last commit still reaches a removed node is luck: here it has. */
  async function applyWholeLog(node: NodeId): Promise<void> {
    const place = { directory: region.folderOf(node), identity: identityOf(node) };
    const options = { ...place, founders: votersOnly([]), now: systemClock.now() };
    await using store = await NodeStore.open(options, (error) => region.fatal.push(error));
    const { state, log } = store;
    while (state.appliedIndex < log.lastIndex) {
      applyEntry(state, log.entry(logIndex(state.appliedIndex + 1)));
    }
    await store.flush({ hardState: store.recoveredHardState, commitIndex: log.lastIndex });
  }

  it("stays, also over a restart, for the only voter left, which crashes and forgets", async () => {
    region = await RunningRegion.start(["n1", "n2"]);
    const survivor = await region.leader();
    const removed = [...region.running.keys()].find((id) => id !== survivor.id);
    assert.ok(removed);
    keepOffDisk(removed, [survivor.node]);
    await survivor.node.membership.remove(removed, { ...soon(), safety: "forced" });
    await untilTurnedAway(removed, 3);
    assert.equal(region.fatal.length, 0);

    await crash([survivor.id, removed]);
    const forgetful = await region.startNode(survivor.id);
    assert.ok(forgetful.view.configuration().outgoingVoters.has(removed));
    await applyWholeLog(removed);
    const knowing = await region.startNode(removed);
    assert.ok(knowing.view.removedNode(removed));

    assert.ok((await region.until(() => region.fatal[0])) instanceof NodeRemovedError);
    await region.stopNode(removed);
    await write(region, "alone");
  });

  it("stays for two voters that forget, when the one that has told it is lost", async () => {
    region = await RunningRegion.start(["n1", "n2", "n3", "n4"]);
    const teller = await region.leader();
    const [removed, ...forgetful] = [...region.running.keys()].filter((id) => id !== teller.id);
    assert.ok(removed);
    keepOffDisk(
      removed,
      forgetful.flatMap((id) => region.running.get(id) ?? []),
    );
    await teller.node.membership.remove(removed, { ...soon(), safety: "kept" });
    await untilTurnedAway(removed, 9);
    assert.equal(region.fatal.length, 0);

    await crash([teller.id, ...forgetful]);
    for (const id of forgetful) await region.startNode(id);

    assert.ok((await region.until(() => region.fatal[0])) instanceof NodeRemovedError);
    await region.stopNode(removed);
    await write(region, "without");
  });
});
