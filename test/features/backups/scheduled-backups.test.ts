import {
  rmSync,
  fstatSync,
  readdirSync,
  readFileSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { open, type FileHandle } from "node:fs/promises";
import { join } from "node:path";
import { Readable } from "node:stream";
import { afterEach, beforeEach, describe, it } from "mocha";
import assert from "node:assert/strict";
import { clusterId } from "../../../src/base/ids.ts";
import { backupName, type BackupStore } from "../../../src/features/backups/backup-store.ts";
import { directoryStore } from "../../../src/features/backups/open-store.ts";
import { holdPlace, holdRecord } from "../../../src/core/storage/new-cluster.ts";
import { serviceNode, type ServiceNode } from "../../core/services/service-node.ts";
import {
  backupIdentity,
  bytesOfBackup,
  fewRows,
  sourceOf,
} from "../../core/storage/backups/backup-bytes.ts";
import { temporaryFolder, type TemporaryFolder } from "../../support/temporary-folder.ts";
import { isOnHold } from "../../../src/core/storage/recovery-hold.ts";
import { announceOn } from "../../core/services/announced-members.ts";
import { keyBytes, keyringRowKey } from "../../../src/core/storage/codecs/keys.ts";
import { encodeKeyring } from "../../../src/core/storage/codecs/row-codec.ts";
import { followUpProblems } from "../../../src/core/health/follow-up-check.ts";
import { backupMetrics, backupStatusOf } from "../../../src/features/backups/backup-status.ts";
import { runSchedule } from "./running-schedule.ts";

const hour = 3_600_000;

describe("scheduled backups", () => {
  let folder: TemporaryFolder;
  let dataDir: TemporaryFolder;
  let first: ServiceNode;
  let fatal: unknown[];
  let keep: number;
  let every: string;
  let rows: typeof fewRows;
  /** Replaces methods of the real store. */
  let faults: (store: BackupStore) => Partial<BackupStore>;

  beforeEach(async () => {
    folder = await temporaryFolder();
    dataDir = await temporaryFolder();
    first = await serviceNode();
    const addresses = { peer: "h:1", grpc: "h:2", https: "h:3" };
    const { nodeId } = backupIdentity;
    await first.group.propose({ kind: "announce_member", nodeId, addresses, featureLevel: 19 });
    fatal = [];
    faults = () => ({});
    keep = 2;
    every = "1h";
    rows = fewRows;
  });

  afterEach(async () => {
    await folder[Symbol.asyncDispose]();
    await dataDir[Symbol.asyncDispose]();
    assert.deepEqual(fatal, []);
  });

  const settings = () => ({ to: folder.path, every, keep });
  const files = () => readdirSync(folder.path).sort();
  const sequences = () => files().map((name) => Number(/_(\d+)\.hfb/.exec(name)?.[1]));
  const statusDeps = (identity = backupIdentity) => ({
    configuration: { ...identity, backup: settings() },
    node: first.group,
    clock: first.clock,
  });
  const status = () => backupStatusOf(statusDeps());

  function scheduleOn(node: ServiceNode, identity = backupIdentity) {
    return runSchedule(node, {
      settings: settings(),
      identity,
      dataDir: dataDir.path,
      rows: () => rows,
      openStore: async ({ to }, signal) => {
        const store = directoryStore(to, signal);
        return { ...store, ...faults(store) };
      },
      onJobError: (error) => fatal.push(error),
    });
  }

  it("are one for each interval, whichever node leads, and the newest are kept", async () => {
    const second = await serviceNode({ peer: first });
    second.group.follow();
    const [one, other] = [scheduleOn(first), scheduleOn(second)];
    assert.equal(status()?.lastVerifiedAt, undefined);

    await one.round();
    await other.round();
    await one.round(hour / 2);
    assert.deepEqual(sequences(), [1]);
    assert.equal(status()?.ageSeconds, 1_800);

    first.group.follow();
    second.group.lead(2);
    await other.round();
    assert.deepEqual(sequences(), [1]);
    await other.round(hour / 2);
    assert.deepEqual(sequences(), [1, 2]);
    await other.round(5 * hour);
    await other.round();
    assert.deepEqual(sequences(), [2, 3]);
    assert.equal(status()?.location, join(folder.path, files()[1] ?? ""));
    assert.equal(second.parts.trail.of("StoreBackup", "RemoveBackup").length, 3);
  });

  for (const [moment, expected] of [
    ["before", [2]],
    ["after", [1]],
  ] as const) {
    it(`are neither skipped nor doubled when the lead is lost ${moment} the file is complete`, async () => {
      const one = scheduleOn(first);
      const depose = (): void => {
        first.group.follow();
        one.schedule.poll();
      };
      faults = (store) => ({
        write: async (name, pieces) => {
          if (moment === "before") depose();
          await store.write(name, pieces);
          depose();
        },
      });
      await one.round();
      assert.equal(status()?.lastVerifiedAt, undefined);

      faults = () => ({});
      const other = scheduleOn(await serviceNode({ peer: first }));
      await other.round(1_000);
      await other.round(1_000);

      assert.deepEqual(sequences(), expected);
      assert.equal(status()?.location, join(folder.path, files()[0] ?? ""));
      assert.equal(status()?.lastFailure, undefined);
    });
  }

  it("remove nothing while new ones do not read back, and report it until one does", async () => {
    const { round, jobs } = scheduleOn(first);
    await round();
    await round(hour);
    const [good, verifiedAt] = [files(), status()?.lastVerifiedAt];
    faults = (store) => ({
      write: async (name, pieces) => {
        await store.write(name, pieces);
        writeFileSync(store.locationOf(name), readFileSync(store.locationOf(name)).subarray(0, -9));
      },
    });

    for (let attempt = 0; attempt < 3; attempt += 1) await round(hour);
    await round();

    assert.deepEqual([files().slice(0, 2), sequences()], [good, [1, 2, 5]]);
    assert.deepEqual([status()?.failing, status()?.lastVerifiedAt], [true, verifiedAt]);
    assert.match(status()?.lastFailure ?? "", /^Cannot store a verified backup in .*truncated/);
    assert.equal(jobs[0]?.status.lastError, "backup_failed");

    faults = () => ({});
    await round(20_000);
    assert.deepEqual([sequences(), status()?.failing], [[2, 6], false]);
    assert.notEqual(status()?.lastFailureAt, undefined);
  });

  it("do not take another intact backup for the one that was written", async () => {
    const other = await bytesOfBackup(sourceOf(fewRows.slice(1)));
    faults = () => ({ read: () => Readable.from([other]) });
    const { round } = scheduleOn(first);

    await round();
    await round(60_000);

    assert.equal(status()?.lastVerifiedAt, undefined);
    assert.match(status()?.lastFailure ?? "", /reads back as a different backup/);
  });

  it("go on where nothing can be removed, and say so", async () => {
    faults = () => ({ remove: () => Promise.reject(new Error("AccessDenied")) });
    const { round } = scheduleOn(first);

    for (let count = 0; count < 4; count += 1) await round(hour);

    assert.deepEqual(
      [sequences(), status()?.ageSeconds, status()?.failing],
      [[1, 2, 3, 4], 0, true],
    );
    assert.match(status()?.lastFailure ?? "", /is verified, but older ones cannot be removed/);
  });

  it("count only when a listing finds them, and are still taken once in each interval", async () => {
    faults = () => ({ list: () => Promise.resolve([]) });
    const { round } = scheduleOn(first);

    for (const afterMs of [0, 60_000, hour, 60_000]) await round(afterMs);

    assert.deepEqual([sequences(), status()?.lastVerifiedAt], [[1, 2], undefined]);
    assert.match(status()?.lastFailure ?? "", /a listing does not show it/);

    faults = () => ({});
    await round(300_000);
    assert.deepEqual([sequences(), status()?.failing], [[1, 2], false]);
  });

  it("are taken again within the interval if the last one disappears", async () => {
    const { round } = scheduleOn(first);
    await round(0);
    await round(hour);
    rmSync(join(folder.path, files()[1] ?? ""));

    await round(600_000);

    assert.deepEqual([sequences(), status()?.failing], [[1, 3], false]);
  });

  describe("whose newest file is damaged later", () => {
    const day = 24 * hour;

    async function damagedAfterBackup() {
      await announceOn(first);
      every = "168h";
      // Intervals are counted from the epoch, and the test must stay within one.
      first.clock.advance(7 * day - (first.clock.now() % (7 * day)));
      const running = scheduleOn(first);
      await running.round();
      const file = join(folder.path, files()[0] ?? "");
      writeFileSync(file, readFileSync(file).fill(0, 100));
      return running;
    }

    it("are noticed by their size without a reading, if they were cut", async () => {
      const { round } = await damagedAfterBackup();
      truncateSync(join(folder.path, files()[0] ?? ""), 100);

      await round(hour);

      assert.deepEqual(sequences(), [1, 2]);
    });

    it("are read again after a day and no sooner, replaced, and leave a follow-up", async () => {
      const { round } = await damagedAfterBackup();

      await round(day - hour);
      assert.deepEqual(sequences(), [1]);

      await round(hour);
      assert.deepEqual(sequences(), [1, 2]);
      assert.match((await followUpProblems(first.group.view))[0]?.message ?? "", /was damaged/);
    });

    it("are read by a new leader, which does not call them intact before that", async () => {
      await damagedAfterBackup();
      const { schedule, round } = scheduleOn(first);
      assert.equal(schedule.isUnread, true);

      await round();

      assert.deepEqual(sequences(), [1, 2]);
      assert.equal(schedule.isUnread, false);
    });

    it("are read when doctor asks", async () => {
      const { schedule, round } = await damagedAfterBackup();

      const rechecked = schedule.recheck();
      await round();
      await rechecked;

      assert.deepEqual(sequences(), [1, 2]);
    });

    it("no longer count as verified if they cannot be replaced", async () => {
      const { round } = await damagedAfterBackup();
      faults = () => ({ write: () => Promise.reject(new Error("read-only")) });

      await round(day);

      assert.equal(status()?.lastVerifiedAt, undefined);
      assert.equal(status()?.failing, true);
    });
  });

  it("are taken again within the interval if the newest needs another unseal key", async () => {
    const keyring = first.group.view.keyring() ?? assert.fail();
    const key = keyBytes(keyringRowKey);
    rows = [{ key, payload: encodeKeyring({ ...keyring, sealId: "previous" }) }];
    const { schedule, round } = scheduleOn(first);
    await round();
    assert.equal(schedule.needsPreviousKey, true);

    rows = [{ key, payload: encodeKeyring(keyring) }];
    await round();
    await round();

    assert.deepEqual(sequences(), [1, 2]);
    assert.equal(schedule.needsPreviousKey, false);
  });

  it("stay verified while their destination is out of reach, and recover soon after", async () => {
    const { round } = scheduleOn(first);
    await round();
    const verifiedAt = status()?.lastVerifiedAt;
    const refuse = () => Promise.reject(new Error("no route"));
    faults = () => ({ sizeOf: refuse, write: refuse });

    await round(600_000);
    assert.equal(status()?.failing, true);
    assert.equal(status()?.lastVerifiedAt, verifiedAt);

    faults = () => ({});
    await round(600_000);
    assert.equal(status()?.failing, false);
  });

  it("are retried as soon as doctor asks, once their destination is back", async () => {
    const { schedule, round } = scheduleOn(first);
    await round();
    const refuse = () => Promise.reject(new Error("no route"));
    faults = () => ({ sizeOf: refuse, write: refuse });
    await round(600_000);
    faults = () => ({});
    await round(5_000);
    assert.equal(status()?.failing, true);

    void schedule.recheck();
    await round();

    assert.equal(status()?.failing, false);
  });

  describe("in a destination that is full", () => {
    function holdAtMost(count: number): void {
      const full = Object.assign(new Error("ENOSPC: no space left on device"), { code: "ENOSPC" });
      faults = (store) => ({
        write: (name, pieces) =>
          files().length < count ? store.write(name, pieces) : Promise.reject(full),
      });
    }

    async function afterBackups(count: number): Promise<(afterMs: number) => Promise<void>> {
      keep = 28;
      const { round } = scheduleOn(first);
      for (let taken = 0; taken < count; taken += 1) await round(hour);
      return round;
    }

    it("replace the oldest, and say so", async () => {
      const round = await afterBackups(3);
      holdAtMost(3);

      await round(hour);
      await round(60_000);

      assert.deepEqual([sequences(), status()?.failing], [[2, 3, 5], false]);
      assert.match(status()?.lastFailure ?? "", /ENOSPC.*Removed 1 .*lower backup\.keep/);
    });

    it("give up only three if that does not help, and more when `keep` is lowered", async () => {
      const round = await afterBackups(8);
      holdAtMost(3);
      for (let attempt = 0; attempt < 6; attempt += 1) await round(hour);
      assert.deepEqual([sequences(), status()?.failing], [[4, 5, 6, 7, 8], true]);

      keep = 3;
      const restarted = scheduleOn(first);
      await restarted.round(hour);
      await restarted.round(300_000);

      assert.deepEqual([sequences(), status()?.failing], [[7, 8, 16], false]);
    });

    it("never remove the last verified one, or another cluster's", async () => {
      const foreign = backupName(0, { region: "us-east-1", clusterId: "other", sequence: 1 });
      writeFileSync(join(folder.path, foreign), "");
      const round = await afterBackups(2);
      holdAtMost(0);

      for (let attempt = 0; attempt < 3; attempt += 1) await round(hour);

      assert.deepEqual([files()[0], sequences()], [foreign, [1, 2]]);
    });
  });

  it("are synced before they get their name, and then their directory is", async () => {
    const directory = join(folder.path, "new");
    await using handle = await open(folder.path);
    const prototype = Object.getPrototypeOf(handle) as {
      sync: (this: FileHandle) => Promise<void>;
    };
    const { sync } = prototype;
    const synced: unknown[] = [];
    prototype.sync = function () {
      const stats = fstatSync(this.fd);
      synced.push([stats.isFile() ? `${stats.size} bytes` : stats.ino, ...readdirSync(directory)]);
      return sync.call(this);
    };

    await directoryStore(directory)
      .write("one", Readable.from([Buffer.from("first")]))
      .finally(() => (prototype.sync = sync));

    assert.deepEqual(synced, [
      ["5 bytes", "one.partial"],
      [statSync(directory).ino, "one"],
      [statSync(folder.path).ino, "one"],
    ]);
  });

  it("are not stopped by one that a fast clock dated in the future", async () => {
    const { round } = scheduleOn(first);
    first.clock.leap(480 * hour);
    await round();
    first.clock.leap(-480 * hour);

    await round();
    await round(hour);

    assert.deepEqual(sequences(), [2, 3]);
  });

  it("of a restored cluster wait for its hold, and never remove a file that is not its own", async () => {
    const original = scheduleOn(first);
    await original.round();
    await original.round(hour);
    for (const name of ["manual.hfb", "manual.hfb.partial"]) {
      writeFileSync(join(folder.path, name), "");
    }
    const foreign = files();
    const restored = { ...backupIdentity, clusterId: clusterId("restored") };
    const at = first.clock.now();
    const record = holdRecord({ kind: "restored", ...backupIdentity, at, backupAt: at });
    first.group.view.absorb([{ row: "record", place: holdPlace, record }]);
    const { round } = scheduleOn(first, restored);
    const [age] = backupMetrics(statusDeps(restored));
    const figures = async () => [Number(isOnHold(first.group.view)), (await age?.read())?.[0]?.[1]];

    await round(hour);
    assert.deepEqual([files(), await figures()], [foreign, [1, Infinity]]);

    await first.call("ResumeCluster", {});
    await round();
    const leftByCrash = `${backupName(at, { ...restored, sequence: 1 })}.partial`;
    writeFileSync(join(folder.path, leftByCrash), "");
    for (let count = 0; count < 3; count += 1) await round(hour);

    assert.equal(files().filter((name) => name.includes("_restored_")).length, 2);
    assert.deepEqual(
      files().filter((name) => !name.includes("_restored_")),
      foreign,
    );
    assert.deepEqual(await figures(), [0, 0]);
  });
});
