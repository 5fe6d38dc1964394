import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { logIndex } from "../../../../src/base/ids.ts";
import { folderInMemory } from "../../../support/temporary-folder.ts";
import { entryOf, flush, live, openStore } from "../example-data.ts";
import { rowsOnDisk } from "./rows-on-disk.ts";

describe("LogStore.compactTo", () => {
  it("drops entries with the next batch, and the log is the same after a restart", async () => {
    await using folder = await folderInMemory();
    let sizeBytes: number;
    {
      await using store = await openStore(folder.path);
      await live(store, { first: 1, last: 20 });
      const whole = store.log.sizeBytes;
      const dropped = store.log.slice(logIndex(1), logIndex(12), Infinity);
      store.log.compactTo(logIndex(12));
      await flush(store);
      sizeBytes = store.log.sizeBytes;
      assert.equal(
        whole - sizeBytes,
        dropped.reduce((sum, { bytes }) => sum + bytes.length, 0),
      );
      assert.throws(() => store.log.entry(logIndex(12)), /only the log's entries/);
    }
    assert.equal((await rowsOnDisk(folder.path)).entries, 8);

    await using store = await openStore(folder.path);

    assert.deepEqual(store.recoveredLog.start, { index: 12, term: 1 });
    assert.equal(store.recoveredLog.lastIndex, 20);
    assert.equal(store.log.sizeBytes, sizeBytes);
    assert.equal(store.log.entry(logIndex(13)).index, 13);
    await live(store, { first: 21, last: 22 });
    store.log.compactTo(logIndex(22));
    assert.equal(store.log.sizeBytes, 0);
  });

  it("is undone by a crash before that batch, and nothing is lost", async () => {
    await using folder = await folderInMemory();
    const [one, copy] = [join(folder.path, "one"), join(folder.path, "copy")];
    await using store = await openStore(one);
    await live(store, { first: 1, last: 20 });

    store.log.compactTo(logIndex(12));
    cpSync(one, copy, { recursive: true });

    await using reopened = await openStore(copy);
    assert.equal(reopened.log.start.index, 0);
    assert.equal(reopened.log.entry(logIndex(1)).index, 1);
  });

  it("leaves a log whose end can still be replaced, and whose start cannot", async () => {
    await using folder = await folderInMemory();
    {
      await using store = await openStore(folder.path);
      await live(store, { first: 1, last: 9 });
      store.log.append([entryOf(10), entryOf(11)]);
      await flush(store);
      store.log.compactTo(logIndex(9));
      store.log.append([entryOf(10, 2)]);
      await flush(store);
      assert.equal(store.log.sizeBytes, store.log.entry(logIndex(10)).bytes.length);
      assert.throws(() => {
        store.log.append([entryOf(9, 2)]);
      }, /what is in the state/);
    }

    await using store = await openStore(folder.path);
    assert.equal(store.log.lastIndex, 10);
    assert.equal(store.recoveredLog.runs[0]?.term, 2);
  });

  it("knows what to keep by count and by size", async () => {
    await using folder = await folderInMemory();
    await using store = await openStore(folder.path);
    await live(store, { first: 1, last: 20 });
    store.log.compactTo(logIndex(5));
    const { log } = store;
    const lastTwo = log.slice(logIndex(19), logIndex(20), Infinity);
    const weight = lastTwo.reduce((sum, { bytes }) => sum + bytes.length, 0);

    assert.equal(log.firstWithin(3, Infinity), 18);
    assert.equal(log.firstWithin(15, Infinity), 6);
    assert.equal(log.firstWithin(99, Infinity), 6);
    assert.equal(log.firstWithin(99, weight), 19);
    assert.equal(log.firstWithin(99, weight - 1), 20);
    assert.equal(log.firstWithin(1, weight), 20);
    assert.equal(log.firstWithin(99, 0), 21);
    assert.equal(log.firstWithin(0, Infinity), 21);
  });
});
