// A region whose nodes are of two releases, while it is upgraded.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { nodeId, epochMs, logIndex } from "../../../src/base/ids.ts";
import { compactionLimits } from "../../../src/core/consensus/runtime/compaction.ts";
import {
  dataFeatureLevel,
  featureLevel,
  UnsupportedDataError,
  ownFeatureLevel,
  firstFeatureLevel,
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
import { since } from "../../../src/contract/feature-levels.ts";

const n1 = nodeId("n1");
const n2 = nodeId("n2");
const n3 = nodeId("n3");

function untilLevel(region: RunningRegion, level: number): Promise<true> {
  return region.until(() => {
    const views = [...region.running.values()].map(({ view }) => view);
    return views.every((view) => featureLevel(view) === level) ? true : undefined;
  });
}

/** Resolves once every member has said where it is. */
function untilAnnounced(region: RunningRegion): Promise<true> {
  return region.until(() => {
    const nodes = [...region.running.keys()];
    const views = [...region.running.values()].map(({ view }) => view);
    const isKnown = views.every((view) => nodes.every((node) => view.member(node) !== undefined));
    return isKnown ? true : undefined;
  });
}

describe("the feature level of a region", () => {
  it("is that of its release once every member has said it", async () => {
    await using region = await RunningRegion.start();

    await untilLevel(region, ownFeatureLevel);

    assert.deepEqual(region.fatal, []);
  });

  it("is the first release's, and none is announced, until every member has connected", async () => {
    await using region = await RunningRegion.start(["n1", "n2", "n3"], undefined, (started) => {
      started.absent.add(n3);
    });
    await untilAnnounced(region);
    const { node: leader } = await region.leader();
    for (let place = 0; place < 20; place += 1) {
      await leader.propose(createNamed(`before-${String(place)}`), soon());
    }

    // One announced level would become the data's, and lock out a member of 0.1.0.
    for (const { view } of region.running.values()) {
      assert.equal(featureLevel(view), firstFeatureLevel);
      for (const node of region.running.keys()) {
        assert.equal(view.member(node)?.featureLevel, undefined);
      }
    }

    await region.startNode(n3);
    await untilLevel(region, ownFeatureLevel);
    assert.deepEqual(region.fatal, []);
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
  const shortLog = { ...compactionLimits, count: 4, countMax: 4, stepMin: 2 };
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

  for (const way of ["log", "snapshot"] as const) {
    it(`stops an older node that receives it in a ${way}, and the level stays`, async () => {
      await using region = await RunningRegion.found("n1", ["n2"], (found) => {
        found.levelOf = (node) => (node === n1 ? newer : undefined);
        if (way === "snapshot") found.compaction = shortLog;
      });
      await untilDataLevel(region, newer);
      const { node: leader } = await region.leader();
      for (let count = 0; count < 30; count += 1) {
        await leader.propose(createNamed(`s${count}`), soon());
      }

      await region.joinNode(n2, "learner");

      assert.ok((await region.until(() => region.fatal[0])) instanceof UnsupportedDataError);
      await region.until(() => leader.view.member(n2)?.featureLevel);
      assert.equal(dataFeatureLevel(leader.view), newer);
    });
  }

  it("stays at the level of a limited member, which cannot be limited again later", async () => {
    await using region = await RunningRegion.start(undefined, undefined, (started) => {
      started.levelOf = (node) => (node === n3 ? ownFeatureLevel - 1 : undefined);
    });
    await untilLevel(region, ownFeatureLevel - 1);
    const limited = region.levelOf;
    region.levelOf = () => undefined;
    await region.stopNode(n3);
    const node = await region.startNode(n3);
    await untilLevel(region, ownFeatureLevel);
    await until("the level is in the state on disk", async () => {
      await using snapshot = node.openSnapshot();
      return snapshot.meta.position.index === node.status().applied;
    });
    assert.deepEqual(region.fatal, []);

    region.levelOf = limited;
    await region.stopNode(n3);
    await assert.rejects(region.startNode(n3), /maxFeatureLevel is \d+.*remove that key/);
  });

  it("is not served by a release that cannot check the level itself", async () => {
    await using region = await RunningRegion.found("n1", ["n2"]);
    await untilDataLevel(region, ownFeatureLevel);
    region.levelOf = () => since.selfChecking - 1;

    await region.joinNode(n2, "learner");

    const reason = await region.until(() => region.refused.find((each) => each.includes("level")));
    assert.match(reason, /node "n2" supports feature level 12, .* upgrade that node/);
    assert.equal(region.running.get(n1)?.view.member(n2)?.featureLevel, undefined);
  });
});
