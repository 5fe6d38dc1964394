// A region whose nodes are of two releases, while it is upgraded.
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { nodeId } from "../../src/base/ids.ts";
import { compactionLimits } from "../../src/consensus/compaction.ts";
import {
  dataFeatureLevel,
  featureLevel,
  NewerDataError,
  ownFeatureLevel,
  selfCheckingFeatureLevel,
} from "../../src/machine/feature-level.ts";
import { exitCodeFor } from "../../src/node/exit.ts";
import { checkBackup } from "../../src/storage/backups/backup-reader.ts";
import { summarizeData } from "../../src/storage/data-at-rest.ts";
import { bytesAsFile, bytesOfBackup } from "../storage/backups/backup-bytes.ts";
import { until } from "../system/test-region.ts";
import { createNamed, RunningRegion, soon } from "./running-region.ts";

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

  it("waits for the last member of an earlier release, and tells no level before", async () => {
    await using region = await RunningRegion.start(["n1", "n2", "n3"], undefined, (started) => {
      started.levelOf = (node) => (node === n3 ? 1 : undefined);
    });
    await untilAnnounced(region);
    const { node: leader } = await region.leader();
    for (let place = 0; place < 20; place += 1) {
      await leader.propose(createNamed(`before-${String(place)}`), soon());
    }

    // A row with a level would be another one on the node of the earlier release.
    for (const { view } of region.running.values()) {
      assert.equal(featureLevel(view), 1);
      for (const node of region.running.keys()) {
        assert.equal(view.member(node)?.featureLevel, undefined);
      }
    }

    region.levelOf = () => undefined;
    await region.stopNode(n3);
    await region.startNode(n3);
    await untilLevel(region, ownFeatureLevel);
    assert.deepEqual(region.fatal, []);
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
    assert.ok(error instanceof NewerDataError);
    assert.match(error.message, message);
    assert.equal(exitCodeFor(error), 78);
    await assert.rejects(summarizeData(region.folderOf(n1)), { name: "NewerDataError" });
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

      assert.ok((await region.until(() => region.fatal[0])) instanceof NewerDataError);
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
    region.levelOf = () => selfCheckingFeatureLevel - 1;

    await region.joinNode(n2, "learner");

    const reason = await region.until(() => region.refused.find((each) => each.includes("level")));
    assert.match(reason, /node "n2" supports feature level 12, .* upgrade that node/);
    assert.equal(region.running.get(n1)?.view.member(n2)?.featureLevel, undefined);
  });
});
