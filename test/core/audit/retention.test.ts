import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { planRetention } from "../../../src/core/audit/retention-plan.ts";
import { SetTimers } from "../../support/set-timers.ts";
import { anEvent, home, MemoryFolder, openTrail, retentionOf, verify } from "./example-trail.ts";

const mebibyte = 1_048_576;

describe("the plan for a node's audit files", () => {
  /** Ten files of 64 MiB with default settings, unless the case says otherwise. */
  function plan({ freeMiB = 100_000, keptMiB = 10_240, firstAwaited = Infinity, count = 10 }) {
    const files = Array.from({ length: count }, (_, at) => ({
      name: String(at + 1),
      number: at + 1,
      bytes: 64 * mebibyte,
    }));
    const { fileBytes, surplus } = planRetention({
      files,
      firstAwaited,
      limits: { fileBytes: 64 * mebibyte, keptBytes: keptMiB * mebibyte },
      disk: { freeBytes: freeMiB * mebibyte, lowBytes: 256 * mebibyte },
    });
    return { fileMiB: fileBytes / mebibyte, deleted: surplus.map(({ number }) => number) };
  }

  it("deletes nothing within both limits", () => {
    assert.deepEqual(plan({}), { fileMiB: 64, deleted: [] });
  });

  it("deletes the oldest files beyond keptMiB", () => {
    assert.deepEqual(plan({ keptMiB: 512 }).deleted, [1, 2]);
  });

  it("deletes files beyond keptMiB although a destination awaits them", () => {
    assert.deepEqual(plan({ keptMiB: 512, firstAwaited: 1 }).deleted, [1, 2]);
  });

  it("deletes until twice the space is free that writes need", () => {
    assert.deepEqual(plan({ freeMiB: 350 }).deleted, [1, 2, 3]);
  });

  it("keeps the files that a destination awaits, although writes are about to be rejected", () => {
    assert.deepEqual(plan({ freeMiB: 200, firstAwaited: 2 }).deleted, [1]);
  });

  it("deletes awaited files only as far as the log needs the space", () => {
    assert.deepEqual(plan({ freeMiB: 0, firstAwaited: 1, count: 100 }).deleted, [1, 2]);
  });

  it("keeps two files on a full disk", () => {
    assert.deepEqual(plan({ freeMiB: 0, count: 3 }).deleted, [1]);
  });

  it("makes files so small that four fit into keptMiB", () => {
    assert.equal(plan({ keptMiB: 8 }).fileMiB, 2);
  });

  it("makes files small on a small disk", () => {
    assert.equal(plan({ freeMiB: 64, count: 0 }).fileMiB, 2);
  });
});

describe("the retention of audit files", () => {
  async function filledTrail() {
    const folder = new MemoryFolder();
    const timers = new SetTimers();
    const trail = await openTrail(folder, { fileBytes: 1_000, later: timers.later });
    for (let count = 0; count < 40; count += 1) await trail.recordFirst(anEvent("word"));
    return { folder, trail };
  }

  const fullDisk = async () => ({ freeBytes: 0, lowBytes: 0 });

  it("records a deletion before it deletes, so that the log still verifies", async () => {
    const { folder, trail } = await filledTrail();
    const remove = folder.remove.bind(folder);
    folder.remove = (name) => {
      assert.match(Buffer.concat([...folder.files.values()]).toString(), /RemoveAuditFiles/);
      return remove(name);
    };

    await retentionOf(folder).apply(trail);

    const { first, problem } = await verify(folder);
    assert.ok((first?.seq ?? 0) > 1);
    assert.equal(problem, undefined);
  });

  it("deletes first on a disk that has no room for the record, and records afterwards", async () => {
    const { folder, trail } = await filledTrail();
    const oldest = [...folder.files.keys()][0] ?? "";
    folder.beforeAppend = () => {
      if (folder.files.has(oldest)) throw new Error("ENOSPC");
    };
    await assert.rejects(trail.recordFirst(anEvent("no room")));

    await retentionOf(folder).apply(trail);
    await trail.close();

    assert.ok(!folder.files.has(oldest));
    assert.equal((await verify(folder)).problem, undefined);
  });

  it("records a deletion once, although it fails several times", async () => {
    const { folder, trail } = await filledTrail();
    const retention = retentionOf(folder);
    folder.remove = () => Promise.reject(new Error("EACCES"));

    await assert.rejects(retention.apply(trail));
    const { seq } = trail.head;
    await assert.rejects(retention.apply(trail));

    assert.equal(trail.head.seq, seq);
  });

  it("deletes although a crash has left the first retained file empty", async () => {
    const { folder, trail } = await filledTrail();
    const names = [...folder.files.keys()];
    for (const name of names.slice(5, -1)) folder.files.set(name, new Uint8Array());

    await retentionOf(folder, { limits: { fileBytes: 1_000, keptBytes: 1_000 } }).apply(trail);

    assert.ok(!folder.files.has(names[0] ?? ""));
  });

  it("spares the files that a destination awaits", async () => {
    const { folder, trail } = await filledTrail();
    const retention = retentionOf(folder, {
      limits: { fileBytes: 1_000, keptBytes: 1e9 },
      measureDisk: async () => ({ freeBytes: 100_000, lowBytes: 1e9 }),
    });
    retention.spareFor(() => 3);

    await retention.apply(trail);

    assert.equal([...folder.files.keys()][0], "audit-n1-00000003.jsonl");
  });

  it("says since when the log has records", async () => {
    const { folder, trail } = await filledTrail();
    const retention = retentionOf(folder);

    await retention.apply(trail);

    assert.equal(retention.coveredSince, home.clock.now());
  });

  it("makes room on a full disk before the log is open, and records that at a later start", async () => {
    const { folder, trail } = await filledTrail();
    await trail.close();
    const [oldest = ""] = await folder.names();

    await retentionOf(folder, { measureDisk: fullDisk }).makeRoomToStart();
    assert.ok(!(await folder.names()).includes(oldest));
    await retentionOf(folder).apply(await openTrail(folder));

    assert.equal((await verify(folder)).problem, undefined);
    assert.ok((await folder.names()).every((name) => name.startsWith("audit-")));
  });

  it("deletes no file before the log is open that a destination might await", async () => {
    const { folder } = await filledTrail();
    const names = await folder.names();
    const measureDisk = async () => ({ freeBytes: 100_000, lowBytes: 1e9 });

    await retentionOf(folder, { measureDisk }).makeRoomToStart();

    assert.deepEqual(await folder.names(), names);
  });

  it("makes the log begin its next file at the planned size", async () => {
    const folder = new MemoryFolder();
    const trail = await openTrail(folder, { fileBytes: 1e9, later: new SetTimers().later });

    await retentionOf(folder).apply(trail);
    for (let count = 0; count < 40; count += 1) await trail.recordFirst(anEvent("word"));

    assert.ok(folder.files.size > 1);
  });

  it("deletes nothing before the log is open if the disk has room", async () => {
    const { folder } = await filledTrail();
    const names = await folder.names();

    await retentionOf(folder).makeRoomToStart();

    assert.deepEqual(await folder.names(), names);
  });
});
