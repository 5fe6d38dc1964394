// A region whose nodes are of two releases, while it is upgraded.
import assert from "node:assert/strict";
import { dirname } from "node:path";
import { describe, it } from "mocha";
import { clusterId, nodeId, epochMs, logIndex, type NodeId } from "../../../src/base/ids.ts";
import {
  featureLevel,
  UnsupportedDataError,
  ownFeatureLevel,
} from "../../../src/core/machine/feature-level.ts";
import { exitCodeFor } from "../../../src/node/exit.ts";
import { checkBackup } from "../../../src/core/storage/backups/backup-reader.ts";
import { summarizeData } from "../../../src/core/storage/data-at-rest.ts";
import { bytesAsFile, bytesOfBackup } from "../storage/backups/backup-bytes.ts";
import { createNamed, RunningRegion, soon, identityOf } from "./running-region.ts";
import { votersOnly } from "../../../src/core/raft/configuration.ts";
import { NodeStore } from "../../../src/core/storage/node-store.ts";
import { encodeEnvelope } from "../../../src/core/storage/codecs/command-codec.ts";
import { applyEntry } from "../../../src/core/storage/state/apply-entry.ts";
import { until } from "../../support/waiting.ts";
import { copyFixture } from "../../release/copy-fixture.ts";

const n1 = nodeId("n1");
const n2 = nodeId("n2");
const n3 = nodeId("n3");

function untilLevel(region: RunningRegion, level: number): Promise<true> {
  return region.until(() => {
    const views = [...region.running.values()].map(({ view }) => view);
    return views.every((view) => featureLevel(view) === level) ? true : undefined;
  });
}

describe("the feature level of a region", () => {
  it("is that of its release once every member has said it", async () => {
    await using region = await RunningRegion.start();

    await untilLevel(region, ownFeatureLevel);

    assert.deepEqual(region.fatal, []);
  });

  it("is stored before the first write, also while an initial member has never connected", async () => {
    await using region = await RunningRegion.start(undefined, undefined, (started) => {
      started.absent.add(n3);
    });
    const { node: leader } = await region.leader();

    await leader.propose(createNamed("first"), soon());

    assert.equal(featureLevel(leader.view), ownFeatureLevel);
  });

  it("stays while a lost member is replaced", async () => {
    await using region = await RunningRegion.found("n1", ["n2", "n3"]);
    await region.joinNode(n2, "learner");
    await untilLevel(region, ownFeatureLevel);
    await Promise.all([region.stopNode(n1), region.stopNode(n2)]);
    const leader = await region.startNode(n1);
    const levels = new Set<number>();
    leader.onApplied(() => levels.add(featureLevel(leader.view)));

    await region.joinNode(n3, "learner");

    await region.until(() => leader.view.member(n3)?.featureLevel);
    assert.deepEqual([...levels], [ownFeatureLevel]);
  });

  it("does not rise past a member that has joined but never connected", async () => {
    await using region = await RunningRegion.found("n1", ["n2"]);
    const { node } = await region.leader();
    const invitation = { ...soon(), lifetimeMs: 60_000, becomes: "learner" } as const;
    await region.askToJoin(n2, (await node.membership.invite(n2, invitation)).token);
    await region.stopNode(n1);
    region.levelOf = () => ownFeatureLevel + 1;

    const { view } = await region.startNode(n1);

    await until("n1 is announced", () => view.member(n1)?.featureLevel === ownFeatureLevel + 1);
    assert.equal(featureLevel(view), ownFeatureLevel);
  });

  it("keeps out a node below level 19, with the way to upgrade it", async () => {
    await using region = await RunningRegion.start(undefined, undefined, (started) => {
      started.levelOf = (node) => (node === n1 ? undefined : 18);
    });

    const reason = await region.until(() => region.refused.find((each) => each.includes('"n2"')));

    assert.match(reason, /level 18, .* needs level 19.* 0\.9\.0 first.* stop every node/);
    assert.equal(region.running.get(n1)?.status().leader, undefined);
  });

  it("keeps the data and the backups of a development build from opening", async () => {
    await using region = await RunningRegion.start(["n1"]);
    await untilLevel(region, ownFeatureLevel);
    await region.stopNode(n1);
    const directory = region.folderOf(n1);
    const options = {
      directory,
      identity: identityOf(n1),
      founders: votersOnly([n1]),
      now: epochMs(0),
    };
    let backup: Uint8Array;
    {
      await using store = await NodeStore.open(options, assert.ifError);
      const { index, term } = store.state.applied.position;
      const addresses = { peer: "here:1", grpc: "here:2", https: "here:3" };
      const command = { kind: "announce_member", nodeId: n1, addresses, featureLevel: 11 } as const;
      const payload = encodeEnvelope({ at: epochMs(1), command });
      const entry = { kind: "command", index: logIndex(index + 1), term, payload } as const;
      store.log.append([entry]);
      applyEntry(store.state, entry);
      await store.flush({ hardState: store.recoveredHardState, commitIndex: entry.index });
      await using snapshot = store.openSnapshot("old");
      backup = await bytesOfBackup(snapshot);
    }

    const message = /development build at feature level 11.*Holdfast 0\.1\.0 first/;
    await assert.rejects(region.startNode(n1), { name: "UnsupportedDataError", message });
    await assert.rejects(checkBackup(bytesAsFile(backup)), { name: "BackupError", message });
  });
});

describe("data of a higher feature level", () => {
  const newer = ownFeatureLevel + 1;

  function untilDataLevel(region: RunningRegion, level: number): Promise<true> {
    return region.until(() => {
      const isAnnounced = [...region.running.values()].every(({ view }) =>
        [...region.running.keys()].every((node) => view.member(node)?.featureLevel === level),
      );
      return isAnnounced ? true : undefined;
    });
  }

  it("is rejected at start, by the offline tools and in a backup", async () => {
    await using region = await RunningRegion.start(["n1"], undefined, (started) => {
      started.levelOf = () => newer;
    });
    await untilDataLevel(region, newer);
    const { node } = await region.leader();
    let backup: Uint8Array = new Uint8Array();
    await until("the level is in the state on disk", async () => {
      await using snapshot = node.openSnapshot();
      backup = await bytesOfBackup(snapshot);
      return snapshot.meta.position.index === node.status().applied;
    });
    await region.stopNode(n1);
    region.levelOf = () => undefined;

    const message = new RegExp(`at feature level ${newer}, .* only up to level ${ownFeatureLevel}`);
    const error: unknown = await region.startNode(n1).catch((thrown: unknown) => thrown);
    assert.ok(error instanceof UnsupportedDataError);
    assert.match(error.message, message);
    assert.equal(exitCodeFor(error), 78);
    await assert.rejects(summarizeData(region.folderOf(n1)), { name: "UnsupportedDataError" });
    await assert.rejects(checkBackup(bytesAsFile(backup)), { name: "BackupError", message });
  });

  it("keeps out a node of a lower level, and stays", async () => {
    await using region = await RunningRegion.found("n1", ["n2"], (found) => {
      found.levelOf = (node) => (node === n1 ? newer : undefined);
    });
    await untilDataLevel(region, newer);
    const { node: leader } = await region.leader();

    await region.joinNode(n2, "learner");

    const reason = await region.until(() => region.refused[0]);
    assert.match(reason, new RegExp(`"n2" .* level ${ownFeatureLevel}, .* needs level ${newer}`));
    await region.until(() => leader.view.member(n2)?.featureLevel);
    assert.equal(featureLevel(leader.view), newer);
  });

  it("stops a connected node of a lower level that receives it", async () => {
    await using region = await RunningRegion.start();
    await untilDataLevel(region, ownFeatureLevel);
    const { node: leader } = await region.leader();

    const announced = [n1, n2, n3].map((node) => {
      const { addresses } = leader.view.member(node) ?? assert.fail(node);
      const command = { kind: "announce_member", nodeId: node, addresses } as const;
      return leader.propose({ ...command, featureLevel: newer }, soon(1_000));
    });

    assert.ok((await region.until(() => region.fatal[0])) instanceof UnsupportedDataError);
    await Promise.allSettled(announced);
  });

  it("waits for a member that is held at the lower level", async () => {
    await using region = await RunningRegion.start();
    await untilDataLevel(region, ownFeatureLevel);
    region.levelOf = () => newer;
    for (const node of [n1, n2]) {
      await region.stopNode(node);
      await region.startNode(node);
    }
    const { view } = region.running.get(n3) ?? assert.fail();
    await until("two are announced", () =>
      [n1, n2].every((node) => view.member(node)?.featureLevel === newer),
    );
    assert.equal(featureLevel(view), ownFeatureLevel);

    await region.stopNode(n3);
    await region.startNode(n3);

    await untilDataLevel(region, newer);
    assert.deepEqual(region.fatal, []);
  });
});

describe("three nodes of release 0.2.0, of which one is behind", () => {
  const names = ["us-east-1-n1", "us-east-1-n2", "us-east-1-n3"];
  const lagging = nodeId("us-east-1-n3");
  let observed: { readonly clusterId: string; readonly stoppedAt: number };

  function start(...absent: readonly NodeId[]): Promise<RunningRegion> {
    return RunningRegion.start(names, undefined, (region) => {
      const home = dirname(region.folderOf(lagging));
      observed = copyFixture("0.2.0-lagging", home, String) as typeof observed;
      region.clusterOf = () => clusterId(observed.clusterId);
      for (const node of absent) region.absent.add(node);
    });
  }

  it("reach the same state, because old entries are applied by the rules of their level", async () => {
    await using region = await start();
    const { node: leader } = await region.leader();

    const { index } = await leader.propose(createNamed("new"), soon());

    const follower = region.running.get(lagging) ?? assert.fail();
    await until("it has caught up", () => follower.status().applied >= index);
    await until("it is level", () => follower.status().applied === leader.status().applied);
    assert.deepEqual(follower.stateDigest(), leader.stateDigest());
    assert.equal(follower.view.secret("moved")?.versions.size, 3);
    const [own, leaders] = await Promise.all(
      [follower, leader].map(({ view }) => view.eventsAfter(logIndex(observed.stoppedAt), 1_000)),
    );
    assert.notEqual(leaders, "too_old");
    assert.deepEqual(own, leaders);
  });

  it("store level 19 before the first write, also while that one is down", async () => {
    await using region = await start(lagging);
    const { node: leader } = await region.leader();

    await leader.propose(createNamed("new"), soon());

    assert.equal(featureLevel(leader.view), 19);
  });
});
