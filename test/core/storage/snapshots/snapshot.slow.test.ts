// The state of one store as a snapshot in another, over real databases.
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { epochMs, logIndex, term } from "../../../../src/base/ids.ts";
import { applyCommand } from "../../../../src/core/machine/apply.ts";
import { openDatabase, type Database } from "../../../../src/core/storage/leveldb/database.ts";
import { MalformedBytesError } from "../../../../src/core/storage/codecs/internal-codec.ts";
import { allStateRows, firstGeneration } from "../../../../src/core/storage/codecs/keys.ts";
import type { NodeStore } from "../../../../src/core/storage/node-store.ts";
import {
  type SnapshotMeta,
  unpackRows,
} from "../../../../src/core/storage/snapshots/snapshot-rows.ts";
import { packRows } from "../../../support/pack-rows.ts";
import { SnapshotSource } from "../../../../src/core/storage/snapshots/snapshot-source.ts";
import { SnapshotStage } from "../../../../src/core/storage/snapshots/snapshot-stage.ts";
import { folderInMemory } from "../../../support/temporary-folder.ts";
import { commandAt, entryOf, flush, live, openStore } from "../example-data.ts";
import { commandTime } from "../example-records.ts";
import { rowsOnDisk } from "./rows-on-disk.ts";

const hardState = { term: term(1), votedFor: undefined };

interface Taken {
  readonly meta: SnapshotMeta;
  readonly chunks: readonly Uint8Array[];
}

/** A life of twenty-three commands, the last three of which are large: four chunks. */
async function takeSnapshot(directory: string, snapshotId = "one"): Promise<Taken> {
  await using store = await openStore(directory);
  if (store.log.lastIndex === 0) {
    await live(store, { first: 1, last: 21 });
    for (let place = 22; place <= 24; place += 1) {
      const entry = entryOf(place);
      store.log.append([entry]);
      const command = commandAt(place, 200_000);
      const envelope = { at: epochMs(commandTime + place), command };
      const { changes } = applyCommand(store.state, envelope);
      store.state.absorb(changes, { index: entry.index, term: entry.term });
      await flush(store);
    }
  }
  await using source = store.openSnapshot(snapshotId);
  const chunks = [];
  for await (const chunk of source.chunks()) chunks.push(chunk);
  return { meta: source.meta, chunks };
}

async function stageAll(store: NodeStore, { meta, chunks }: Taken): Promise<SnapshotStage> {
  const stage = await store.stageSnapshot(meta);
  for (const chunk of chunks.slice(stage.nextChunk)) await stage.add(chunk);
  return stage;
}

function stateOf(store: NodeStore): unknown {
  const { applied } = store.state;
  return { ...applied, digest: applied.digest.toString(16), counters: store.state.counters() };
}

/** How many rows there are on the disk of each generation, and of the log. */

describe("packRows", () => {
  const bytes = fc.uint8Array({ maxLength: 40 });
  const someRows = fc.array(fc.record({ key: bytes, payload: bytes }), { maxLength: 10 });

  it("comes back from unpackRows as it was", async () => {
    await fc.assert(
      fc.property(someRows, (rows) => {
        const back = unpackRows(packRows(rows));
        assert.deepEqual(
          back.map(({ key, payload }) => [[...key], [...payload]]),
          rows.map(({ key, payload }) => [[...key], [...payload]]),
        );
      }),
      { seed: 1, numRuns: 300 },
    );
  });

  it("leaves a chunk of which no bit can be changed, and none be missing", async () => {
    const check = (rows: Parameters<typeof packRows>[0], place: number, bit: number): void => {
      const chunk = packRows(rows);
      const at = place % chunk.length;
      const damaged = chunk.map((byte, which) => (which === at ? byte ^ (1 << bit) : byte));
      assert.throws(() => unpackRows(damaged), MalformedBytesError);
      if (rows.length > 0) {
        assert.throws(() => unpackRows(chunk.subarray(0, at)), MalformedBytesError);
      }
    };
    await fc.assert(fc.property(someRows, fc.nat(), fc.nat(7), check), { seed: 1, numRuns: 300 });
  });

  it("is not what any bytes are", async () => {
    const check = (chunk: Uint8Array): void => {
      assert.throws(() => unpackRows(chunk), MalformedBytesError);
    };
    // Four zero bytes are the checksum of nothing.
    const garbage = fc.uint8Array({ maxLength: 60 }).filter((chunk) => chunk.some((b) => b !== 0));
    await fc.assert(fc.property(garbage, check), { seed: 1, numRuns: 500 });
  });
});

describe("a snapshot in storage", () => {
  it("is the same state on the other side, and the log goes on after it", async () => {
    await using folder = await folderInMemory();
    const [one, other] = [join(folder.path, "one"), join(folder.path, "other")];
    const taken = await takeSnapshot(one);
    await using sender = await openStore(one);
    {
      await using receiver = await openStore(other);
      await live(receiver, { first: 1, last: 5 });
      const { view } = { view: receiver.state };
      await receiver.install(await stageAll(receiver, taken), hardState);

      assert.ok(taken.chunks.length >= 3);
      assert.deepEqual(stateOf(receiver), stateOf(sender));
      assert.equal(receiver.state, view);
      assert.deepEqual([receiver.log.start.index, receiver.log.lastIndex], [24, 24]);
      assert.deepEqual(receiver.log.lastChain, sender.log.lastChain);
    }
    {
      await using receiver = await openStore(other);
      await receiver.dropFormerState();
      await live(receiver, { first: 25, last: 30 });
      await live(sender, { first: 25, last: 30 });

      assert.deepEqual(stateOf(receiver), stateOf(sender));
    }
    const { state, entries } = await rowsOnDisk(other);
    assert.equal(state[0], 0);
    assert.equal(entries, 6);
  });

  it("goes on after a restart at every chunk", async () => {
    await using folder = await folderInMemory();
    const taken = await takeSnapshot(join(folder.path, "one"));
    const other = join(folder.path, "other");

    for (const [number, chunk] of taken.chunks.entries()) {
      await using receiver = await openStore(other);
      const stage = await receiver.stageSnapshot(taken.meta);
      assert.equal(stage.nextChunk, number);
      await stage.add(chunk);
      assert.equal(stage.isComplete(), number === taken.chunks.length - 1);
    }
    await using receiver = await openStore(other);
    await receiver.install(await receiver.stageSnapshot(taken.meta), hardState);

    assert.equal(receiver.state.applied.digest, taken.meta.digest);
  });

  for (const damage of ["lost", "corrupted"]) {
    it(`starts over when a staged row was ${damage} while the node was down`, async () => {
      await using folder = await folderInMemory();
      const taken = await takeSnapshot(join(folder.path, "one"));
      const other = join(folder.path, "other");
      {
        await using receiver = await openStore(other);
        await stageAll(receiver, { ...taken, chunks: taken.chunks.slice(0, 2) });
      }
      const database = await openDatabase(join(other, "db"));
      const rows = await database.page(allStateRows(2), { limit: 1, reverse: false });
      await database.write(
        rows.map(([key, value]) =>
          damage === "lost" ? { type: "del", key } : { type: "put", key, value: value.slice(1) },
        ),
      );
      await database.close();

      await using receiver = await openStore(other);

      assert.equal((await receiver.stageSnapshot(taken.meta)).nextChunk, 0);
      assert.ok((await stageAll(receiver, taken)).isComplete());
    });
  }

  it("that was begun is dropped for another, of which nothing is left over", async () => {
    await using folder = await folderInMemory();
    const taken = await takeSnapshot(join(folder.path, "one"));
    const small = join(folder.path, "small");
    await using sender = await openStore(small);
    await live(sender, { first: 1, last: 4 });
    await using source = sender.openSnapshot("small");
    const chunks = [];
    for await (const chunk of source.chunks()) chunks.push(chunk);
    const other = join(folder.path, "other");
    {
      await using receiver = await openStore(other);
      const former = await receiver.stageSnapshot(taken.meta);
      const [first = new Uint8Array()] = taken.chunks;
      // It is still being written when the other is offered.
      const writing = former.add(first);
      const stage = await stageAll(receiver, { meta: source.meta, chunks });
      await writing;

      assert.equal(former.isRetired, true);
      await assert.rejects(former.add(first), /replaced/);
      await receiver.install(stage, hardState);
    }

    await using reopened = await openStore(other);
    assert.equal(reopened.state.applied.digest, source.meta.digest);
  });

  for (const [fault, finding] of [
    ["missing", /rows, expected/],
    ["damaged", /checksum/],
  ] as const) {
    it(`is not completed if a row in a table is ${fault}`, async () => {
      await using folder = await folderInMemory();
      await takeSnapshot(folder.path);
      const database = await openDatabase(join(folder.path, "db"));
      const range = allStateRows(firstGeneration);
      const [[key, value] = assert.fail()] = await database.page(range, {
        limit: 1,
        reverse: true,
      });
      const type = fault === "missing" ? "del" : "put";
      await database.write([{ type, key, value: value.fill(7, 5) }]);
      await database.shred([range]);
      await using source = SnapshotSource.open(database, { snapshotId: "one" });

      await assert.rejects(buffer(source.chunks()), { name: "CorruptionError", message: finding });
      await database.close();
    });
  }

  it("that was discarded is begun anew, and leaves no row behind", async () => {
    await using folder = await folderInMemory();
    const taken = await takeSnapshot(join(folder.path, "one"));
    const other = join(folder.path, "other");
    await using receiver = await openStore(other);
    await (await stageAll(receiver, taken)).discard();

    const stage = await receiver.stageSnapshot(taken.meta);

    assert.equal(stage.nextChunk, 0);
    assert.deepEqual((await rowsAfterClose(receiver, other)).state, [0, 0, 0]);
  });

  for (const survived of [0, 1, 2]) {
    it(`is gone on with as a whole or not at all, if ${survived} writes of its end survive`, async () => {
      await using folder = await folderInMemory();
      const taken = await takeSnapshot(join(folder.path, "one"));
      const other = join(folder.path, "other");
      await (await openStore(other))[Symbol.asyncDispose]();
      const database = await openDatabase(join(other, "db"));
      const stage = await SnapshotStage.open(database, 1, taken.meta);
      for (const chunk of taken.chunks) await stage.add(chunk);
      let writes = 0;
      const dying: Database = {
        get: (key) => database.get(key),
        page: (range, options) => database.page(range, options),
        scan: (range) => database.scan(range),
        view: () => database.view(),
        shred: (removed) => database.shred(removed),
        close: () => database.close(),
        write: async (changes) => {
          writes += 1;
          if (writes > survived) throw new Error("the power is gone");
          await database.write(changes);
        },
      };

      await assert.rejects(SnapshotStage.open(dying, 1, { ...taken.meta, snapshotId: "two" }));
      const again = await SnapshotStage.open(database, 1, taken.meta);
      const kept = again.nextChunk;
      await database.close();

      const { state } = await rowsOnDisk(other);
      assert.deepEqual(
        [kept, state[1]],
        survived === 0 ? [taken.chunks.length, taken.meta.rowCount] : [0, 0],
      );
    });
  }

  for (const [what, spoil] of Object.entries({
    "lacks a chunk": (chunks: readonly Uint8Array[]) => chunks.slice(1),
    "has a chunk twice": (chunks: readonly Uint8Array[]) => [...chunks, chunks[0]],
    "has a row too many": (chunks: readonly Uint8Array[]) => [
      ...chunks,
      packRows([{ key: Uint8Array.of(0x73, 1), payload: Uint8Array.of(1) }]),
    ],
    "has another row": (chunks: readonly Uint8Array[]) =>
      chunks.map((chunk, which) => {
        if (which > 0) return chunk;
        const [first, ...others] = unpackRows(chunk);
        assert.ok(first);
        return packRows([{ ...first, payload: Uint8Array.of(9) }, ...others]);
      }),
  })) {
    it(`that ${what} does not become the state`, async () => {
      await using folder = await folderInMemory();
      const taken = await takeSnapshot(join(folder.path, "one"));
      const other = join(folder.path, "other");
      {
        await using receiver = await openStore(other);
        await live(receiver, { first: 1, last: 5 });
        const before = stateOf(receiver);
        const chunks = spoil(taken.chunks).filter((chunk) => chunk !== undefined);

        const stage = await stageAll(receiver, { meta: taken.meta, chunks });

        assert.equal(stage.isComplete(), false);
        await assert.rejects(receiver.install(stage, hardState), /only a whole snapshot/);
        await stage.discard();
        assert.deepEqual(stateOf(receiver), before);
      }
      assert.equal((await rowsOnDisk(other)).state[1], 0);
      await using reopened = await openStore(other);
      assert.equal(reopened.state.applied.position.index, 5);
    });
  }

  it("of which a chunk is damaged is as far as before that chunk", async () => {
    await using folder = await folderInMemory();
    const taken = await takeSnapshot(join(folder.path, "one"));
    await using receiver = await openStore(join(folder.path, "other"));
    const stage = await receiver.stageSnapshot(taken.meta);
    const [first = new Uint8Array()] = taken.chunks;

    await assert.rejects(stage.add(first.map((byte, at) => byte ^ (at === 99 ? 1 : 0))), {
      name: "MalformedBytesError",
    });

    assert.equal(stage.nextChunk, 0);
    await receiver.install(await stageAll(receiver, taken), hardState);
    assert.equal(receiver.state.applied.digest, taken.meta.digest);
  });

  it("is there as a whole or not at all, whenever the power goes", async () => {
    await using folder = await folderInMemory();
    const taken = await takeSnapshot(join(folder.path, "one"));
    const other = join(folder.path, "other");
    await using receiver = await openStore(other);
    await live(receiver, { first: 1, last: 5 });
    const stage = await stageAll(receiver, taken);
    const copies = ["staged", "installing", "installed", "dropped"].map((name) =>
      join(folder.path, name),
    );
    const [staged = "", installing = "", installed = "", dropped = ""] = copies;

    cpSync(other, staged, { recursive: true });
    const ending = receiver.install(stage, hardState);
    cpSync(other, installing, { recursive: true });
    await ending;
    cpSync(other, installed, { recursive: true });
    await receiver.dropFormerState();
    cpSync(other, dropped, { recursive: true });

    const found = [];
    for (const copy of copies) {
      await using store = await openStore(copy);
      const { index } = store.state.applied.position;
      assert.ok(index === 5 || index === 24);
      assert.equal(store.log.start.index, index === 5 ? 0 : 24);
      found.push(index);
      await store.dropFormerState();
    }
    assert.deepEqual([found[0], found[2], found[3]], [5, 24, 24]);
    assert.equal((await rowsOnDisk(installed)).state[0], 0);
  });

  it("installs over a log that was just compacted, and leaves no entry behind", async () => {
    await using folder = await folderInMemory();
    const taken = await takeSnapshot(join(folder.path, "one"));
    const other = join(folder.path, "other");
    {
      await using receiver = await openStore(other);
      await live(receiver, { first: 1, last: 9 });
      receiver.log.compactTo(logIndex(6));
      await receiver.install(await stageAll(receiver, taken), hardState);
    }

    assert.equal((await rowsOnDisk(other)).entries, 0);
  });
});

async function rowsAfterClose(
  store: NodeStore,
  directory: string,
): Promise<{ state: number[]; entries: number }> {
  await store[Symbol.asyncDispose]();
  return rowsOnDisk(directory);
}
