// Scheduled backups in a destination that vanishes, or that an earlier cluster has used.
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "mocha";
import { clusterId, nodeId } from "../../../src/base/ids.ts";
import { followUpProblems } from "../../../src/core/health/follow-up-check.ts";
import { backupStatusOf } from "../../../src/features/backups/backup-status.ts";
import { directoryStore } from "../../../src/features/backups/open-store.ts";
import { announceOn } from "../../core/services/announced-members.ts";
import { serviceNode, type ServiceNode } from "../../core/services/service-node.ts";
import { backupIdentity, fewRows } from "../../core/storage/backups/backup-bytes.ts";
import { temporaryFolder, type TemporaryFolder } from "../../support/temporary-folder.ts";
import { until } from "../../support/waiting.ts";
import { LoopbackBucket } from "./loopback-bucket.ts";
import { runSchedule } from "./running-schedule.ts";

const hour = 3_600_000;

describe("scheduled backups", () => {
  let folder: TemporaryFolder;
  let dataDirs: TemporaryFolder;
  let first: ServiceNode;
  /** This bucket takes the place of the folder. */
  let bucket: LoopbackBucket | undefined;

  beforeEach(async () => {
    folder = await temporaryFolder();
    dataDirs = await temporaryFolder();
    first = await serviceNode();
    await announceOn(first);
    bucket = undefined;
  });

  afterEach(async () => {
    await folder[Symbol.asyncDispose]();
    await dataDirs[Symbol.asyncDispose]();
  });

  const files = () => readdirSync(folder.path).sort();
  const status = () =>
    backupStatusOf({ configuration: backupIdentity, node: first.group, clock: first.clock });

  function scheduleOn(node: ServiceNode, identity = backupIdentity, to = folder.path) {
    const dataDir = join(dataDirs.path, identity.nodeId);
    mkdirSync(dataDir, { recursive: true });
    const running = runSchedule(node, {
      settings: { to, every: "1h", keep: 2 },
      identity,
      dataDir,
      rows: () => fewRows,
      openStore: async (_settings, signal) => bucket?.open(signal) ?? directoryStore(to, signal),
      onJobError: assert.ifError,
    });
    return { ...running, dataDir };
  }

  describe("in a folder on a share", () => {
    const share = () => join(folder.path, "share");
    const away = () => join(folder.path, "away");
    const otherNode = { ...backupIdentity, nodeId: nodeId("other") };
    const followUps = () => followUpProblems(first.group.view);
    const outages = {
      missing: () => {
        renameSync(share(), away());
      },
      "an empty mount point": () => {
        renameSync(share(), away());
        mkdirSync(share());
      },
    };

    async function afterBackup() {
      const running = scheduleOn(first, backupIdentity, share());
      await running.round();
      assert.equal(readdirSync(share()).length, 1);
      return running;
    }

    async function follower(to: string) {
      const node = await serviceNode({ peer: first });
      node.group.follow();
      const running = scheduleOn(node, otherNode, to);
      const lead = (): void => {
        first.group.follow();
        node.group.lead(2);
      };
      return { ...running, lead };
    }

    for (const [state, unmount] of Object.entries(outages)) {
      it(`fail while it is ${state}, also after a restart, and recover when it is back`, async () => {
        await afterBackup();
        unmount();
        const { round } = scheduleOn(first, backupIdentity, share());

        await round(hour);
        await round(hour);
        assert.equal(status()?.failing, true);
        assert.match(status()?.lastFailure ?? "", /no longer has the backups.*Mount it again/);
        assert.deepEqual(existsSync(share()) ? readdirSync(share()) : [], []);

        rmSync(share(), { recursive: true, force: true });
        renameSync(away(), share());
        await round(hour);
        assert.deepEqual([status()?.failing, await followUps()], [false, []]);
      });

      it(`begin again if it is ${state} on purpose, after the command that the error names`, async () => {
        const { round } = await afterBackup();
        unmount();
        await round(hour);
        const id = /doctor --dismiss ([^\s"]+)/.exec(status()?.lastFailure ?? "")?.[1];

        await first.call("DismissFollowUp", { id });
        await round(hour);

        assert.deepEqual([status()?.failing, readdirSync(share()).length], [false, 1]);
      });
    }

    it("fail on a new leader that has only seen the backups of another", async () => {
      await afterBackup();
      const { schedule, round, lead, dataDir } = await follower(share());
      schedule.poll();
      await until("the follower has seen a backup", () => readdirSync(dataDir).length > 0);
      outages["an empty mount point"]();

      lead();
      await round(hour);

      assert.deepEqual([status()?.failing, readdirSync(share())], [true, []]);
    });

    it("begin in a new leader's folder if each node has its own", async () => {
      await afterBackup();
      const own = join(folder.path, "own");
      const { schedule, round, lead } = await follower(own);
      schedule.poll();

      lead();
      await round(hour);

      assert.deepEqual([status()?.failing, readdirSync(own).length], [false, 1]);
    });

    it("begin in another folder that the operator configures", async () => {
      const { round } = await afterBackup();
      outages.missing();
      await round(hour);
      const other = join(folder.path, "other");

      await scheduleOn(first, backupIdentity, other).round(hour);

      assert.deepEqual([readdirSync(other).length, await followUps()], [1, []]);
    });
  });

  for (const kind of ["folder", "bucket"]) {
    it(`of a rebuilt region leave those of the earlier cluster in a ${kind}`, async () => {
      await using served = kind === "bucket" ? await LoopbackBucket.start() : undefined;
      bucket = served;
      const list = () => served?.names() ?? files();
      const earlier = scheduleOn(first, backupIdentity, served?.url);
      for (let count = 0; count < 2; count += 1) await earlier.round(hour);
      assert.equal(status()?.lastFailure, undefined);
      const kept = list();
      const identity = { ...backupIdentity, clusterId: clusterId("rebuilt") };
      const empty = await serviceNode();
      await announceOn(empty);
      const rebuilt = scheduleOn(empty, identity, served?.url);

      for (let count = 0; count < 4; count += 1) await rebuilt.round(hour);

      const left = list().filter((name) => !name.includes("_rebuilt_"));
      assert.deepEqual([kept.length, left, list().length], [2, kept, 4]);
    });
  }
});
