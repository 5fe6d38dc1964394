import { appendFile, readdir, readFile, rename, rm, truncate, writeFile } from "node:fs/promises";
import { describe, it } from "mocha";
import assert from "node:assert/strict";
import type { AuditTrail } from "../../../src/core/audit/audit-trail.ts";
import { trailFolderAt } from "../../../src/core/audit/trail-writer.ts";
import { verifyTrail } from "../../../src/core/audit/verify-trail.ts";
import { textOf } from "../../../src/base/bytes.ts";
import { SetTimers } from "../../support/set-timers.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { assertRefused } from "../services/service-node.ts";
import { anEvent, MemoryFolder, openTrail, verify } from "./example-trail.ts";

/** The words of the events that are in the files, in their order. */
function written(folder: MemoryFolder): readonly string[] {
  const lines = [...folder.files.values()].flatMap((bytes) => (textOf(bytes) ?? "").split("\n"));
  return lines
    .filter((line) => line !== "")
    .map((line) => {
      const event = JSON.parse(line) as {
        eventName: string;
        additionalEventData: { word?: string };
      };
      return event.additionalEventData.word ?? event.eventName;
    });
}

async function recordAll(trail: AuditTrail, words: readonly string[]): Promise<void> {
  for (const word of words) await trail.recordFirst(anEvent(word));
}

describe("AuditTrail", () => {
  it("has a record on the disk when its promise resolves", async () => {
    const folder = new MemoryFolder();
    const trail = await openTrail(folder);

    await trail.recordFirst(anEvent("one"));

    assert.deepEqual(written(folder), ["one"]);
    assert.equal(trail.head.seq, 1);
  });

  it("gives a sink no more memory than its lines take", async () => {
    const besides: number[] = [];
    const offer = ({ buffer, length }: Uint8Array): void => {
      besides.push(buffer.byteLength - length);
    };
    const sinks = [{ offer, dropped: 0, close: () => Promise.resolve() }];

    await recordAll(await openTrail(new MemoryFolder(), { sinks }), ["one", "two"]);

    assert.deepEqual(besides, [0, 0]);
  });

  it("shares a sync between the requests of a turn, and between those that come during one", async () => {
    const folder = new MemoryFolder();
    const trail = await openTrail(folder);
    const late: Promise<void>[] = [];
    folder.beforeAppend = () => {
      if (late.length === 0) {
        for (let each = 0; each < 50; each += 1) late.push(trail.recordFirst(anEvent("late")));
      }
    };

    await Promise.all(Array.from({ length: 50 }, () => trail.recordFirst(anEvent("soon"))));
    await Promise.all(late);

    assert.equal(written(folder).length, 100);
    assert.equal(folder.syncs, 2);
  });

  it("writes what nobody waits for with the next record, or a little later", async () => {
    const folder = new MemoryFolder();
    const timers = new SetTimers();
    const trail = await openTrail(folder, { later: timers.later });

    trail.record(anEvent("lazy"));
    assert.deepEqual(written(folder), []);
    await trail.recordFirst(anEvent("first"));
    assert.deepEqual(written(folder), ["lazy", "first"]);

    trail.record(anEvent("alone"));
    await timers.run(5);
    assert.deepEqual(written(folder), ["lazy", "first", "alone"]);
  });

  it("goes on in the next file when one is full, and after a stop", async () => {
    const folder = new MemoryFolder();
    const first = await openTrail(folder, { fileBytes: 1_500 });
    await recordAll(first, ["1", "2", "3", "4", "5"]);
    await first.close();
    const second = await openTrail(folder, { fileBytes: 1_500 });
    await recordAll(second, ["6", "7"]);

    assert.ok(folder.files.size > 2);
    assert.deepEqual(written(folder), ["1", "2", "3", "4", "5", "6", "7"]);
    const { records, problem } = await verify(folder);
    assert.deepEqual({ records, problem }, { records: 7, problem: undefined });
  });

  describe("after a crash in the middle of a write", () => {
    const tails = {
      "half a record": (record: Uint8Array) => record.subarray(0, 200),
      zeros: (record: Uint8Array) => new Uint8Array(record.length),
      "a record whose beginning never came": (record: Uint8Array) =>
        record.map((byte, at) => (at < 100 ? 0 : byte)),
    };
    for (const [name, tail] of Object.entries(tails)) {
      it(`leaves ${name} where it is, and goes on with a record that says so`, async () => {
        const folder = new MemoryFolder();
        await recordAll(await openTrail(folder), ["1", "2"]);
        const [[file, whole] = ["", new Uint8Array()]] = folder.files;
        const torn = new Uint8Array([...whole, ...tail(whole.subarray(0, whole.length / 2))]);
        folder.files.set(file, torn);
        assert.ok((await verify(folder)).problem, "nobody has said so yet");

        const next = await openTrail(folder);
        await next.recordFirst(anEvent("3"));

        assert.deepEqual(folder.files.get(file), torn);
        const { records, problem } = await verify(folder);
        assert.deepEqual({ records, problem }, { records: 4, problem: undefined });
      });
    }

    it("does so again when the next file is torn before its first record", async () => {
      const folder = new MemoryFolder();
      await recordAll(await openTrail(folder), ["1"]);
      const [[file, whole] = ["", new Uint8Array()]] = folder.files;
      folder.files.set(file, new Uint8Array([...whole, 0x7b]));
      folder.files.set(file.replace("1.", "2."), new Uint8Array([0x7b, 0x22]));

      const next = await openTrail(folder);
      await next.recordFirst(anEvent("2"));

      const { records, problem } = await verify(folder);
      assert.deepEqual({ records, problem }, { records: 3, problem: undefined });
    });
  });

  describe("on a disk that is full", () => {
    async function full(): Promise<{
      readonly folder: MemoryFolder;
      readonly trail: AuditTrail;
      readonly timers: SetTimers;
      readonly told: string[];
    }> {
      const folder = new MemoryFolder();
      const timers = new SetTimers();
      const told: string[] = [];
      const trail = await openTrail(folder, {
        later: timers.later,
        onDisk: (state) => told.push(state),
      });
      await trail.recordFirst(anEvent("before"));
      folder.beforeAppend = () => {
        throw Object.assign(new Error("no space left"), { code: "ENOSPC" });
      };
      return { folder, trail, timers, told };
    }

    it("refuses who waits, and who comes then, and tells once", async () => {
      const { trail, timers, told } = await full();

      await assertRefused(trail.recordFirst(anEvent("waits")), "audit_unavailable");
      assert.equal(trail.isWritable, false);
      await assertRefused(trail.recordFirst(anEvent("comes")), "audit_unavailable");
      await timers.run(5);

      assert.deepEqual(told, ["broken"]);
    });

    it("writes all that waited once there is space, and how many requests were turned away", async () => {
      const { folder, trail, timers, told } = await full();
      await assertRefused(trail.recordFirst(anEvent("waits")), "audit_unavailable");
      trail.record(anEvent("comes"));
      trail.miss();

      folder.beforeAppend = () => undefined;
      await timers.run(20);

      assert.equal(trail.isWritable, true);
      assert.deepEqual(written(folder), ["before", "waits", "comes", "MissAuditRecords"]);
      assert.deepEqual(told, ["broken", "whole"]);
      assert.equal((await verify(folder)).problem, undefined);
    });
  });

  it("does not let callers wait for a disk that answers nothing", async () => {
    const folder = new MemoryFolder();
    const timers = new SetTimers();
    const trail = await openTrail(folder, { later: timers.later });
    let answer: () => void = () => undefined;
    const begun = new Promise<void>((resolve) => {
      folder.beforeAppend = () => {
        resolve();
        return new Promise((done) => {
          answer = done;
        });
      };
    });
    const refused = assertRefused(trail.recordFirst(anEvent("waits")), "audit_unavailable");
    await begun;

    await timers.run(1);
    await refused;
    assert.equal(trail.isWritable, false);

    answer();
    await timers.run(5);
    assert.equal(trail.isWritable, true);
    assert.deepEqual(written(folder), ["waits"]);
  });

  it("does not let callers wait for the next file, either", async () => {
    const folder = new MemoryFolder();
    const timers = new SetTimers();
    const trail = await openTrail(folder, { later: timers.later, fileBytes: 1 });
    await recordAll(trail, ["fills the first"]);
    const open = folder.open.bind(folder);
    const begun = new Promise<void>((resolve) => {
      folder.open = () => {
        resolve();
        folder.open = open;
        return new Promise(() => undefined);
      };
    });
    const refused = assertRefused(trail.recordFirst(anEvent("waits")), "audit_unavailable");
    await begun;

    await timers.run(1);
    await refused;
    assert.equal(trail.isWritable, false);
  });

  it("writes real files that only their owner can read, and goes on in them", async () => {
    await using place = await temporaryFolder();
    const path = `${place.path}/audit`;
    const first = await openTrail(trailFolderAt(path));
    await recordAll(first, ["1", "2"]);
    await first.close();
    const second = await openTrail(trailFolderAt(path));
    await recordAll(second, ["3"]);
    await second.close();

    const folder = trailFolderAt(path);
    const files = (await folder.names()).map((name) => ({ name, read: () => folder.read(name) }));
    const { records, problem } = await verifyTrail({ files, extent: "whole" });
    assert.deepEqual([files.length, records, problem], [1, 3, undefined]);
  });
});

describe("an audit file that changes while it is open", () => {
  const name = "audit-n1-00000001.jsonl";
  const changes: Readonly<Record<string, (folder: string, file: string) => Promise<void>>> = {
    deleted: (_, file) => rm(file),
    renamed: (folder, file) => rename(file, `${folder}.old`),
    truncated: (_, file) => truncate(file),
    extended: (_, file) => appendFile(file, "half a li"),
    "replaced by a copy": async (folder, file) => {
      await writeFile(`${folder}.copy`, await readFile(file));
      await rename(`${folder}.copy`, file);
    },
    "deleted with its folder": (folder) => rm(folder, { recursive: true }),
    // What an unmount looks like from the path.
    "moved away with its folder": (folder) => rename(folder, `${folder}.old`),
  };
  for (const [what, change] of Object.entries(changes)) {
    it(`is ${what}: the next record goes to a new file, and the loss is reported`, async () => {
      await using place = await temporaryFolder();
      const path = `${place.path}/audit`;
      const errors: string[] = [];
      const onFileChanged = ({ message }: Error): void => void errors.push(message);
      const trail = await openTrail(trailFolderAt(path), { onFileChanged });
      await recordAll(trail, ["before"]);
      await change(path, `${path}/${name}`);

      await recordAll(trail, ["after"]);
      await trail.close();

      const next = new MemoryFolder();
      const last = (await readdir(path)).sort().at(-1) ?? "";
      next.files.set(last, await readFile(`${path}/${last}`));
      assert.deepEqual(written(next), ["after", "LoseAuditFile"]);
      assert.match(errors.join(), new RegExp(name));
      assert.match((await verify(next)).problem?.sentence ?? "", /records before 2 are missing/);
    });
  }

  it("refuses to confirm a record while no new file can be made", async () => {
    await using place = await temporaryFolder();
    const path = `${place.path}/audit`;
    const trail = await openTrail(trailFolderAt(path));
    await rm(path, { recursive: true });
    await writeFile(path, "");

    await assertRefused(trail.recordFirst(anEvent("unrecorded")), "audit_unavailable");
    await trail.close();
  });
});
