import { strict as assert } from "node:assert";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { InvariantViolation } from "../../../../src/base/assert.ts";
import { logIndex, term } from "../../../../src/base/ids.ts";
import { MemoryState } from "../../../support/memory-state.ts";
import type { OrderRange, RowChange } from "../../../../src/core/machine/state-view.ts";
import {
  keyBytes,
  firstGeneration,
  orderRowKey,
  secretRowKey,
  stateKey,
} from "../../../../src/core/storage/codecs/keys.ts";
import { CorruptionError } from "../../../../src/core/storage/codecs/corruption.ts";
import { openDatabase, type Change } from "../../../../src/core/storage/leveldb/database.ts";
import { NodeStore } from "../../../../src/core/storage/node-store.ts";
import { encodeSecret } from "../../../../src/core/storage/codecs/row-codec.ts";
import { StateStore } from "../../../../src/core/storage/state/state-store.ts";
import { emptyDigest, withRow } from "../../../../src/core/storage/codecs/state-digest.ts";
import { folderInMemory } from "../../../support/temporary-folder.ts";
import { flush, live, openStore, optionsFor } from "../example-data.ts";
import {
  applied,
  bareSecret,
  counters,
  fullSecret,
  keyring,
  record,
  textValue,
} from "../example-records.ts";
import { plain } from "../plain.ts";

/** Absorbs changes as the next entry, which is in the log too: the data can be opened again. */
function absorb(store: NodeStore, changes: readonly RowChange[]): void {
  const index = logIndex(store.log.lastIndex + 1);
  store.log.append([{ index, term: term(1), kind: "empty", payload: new Uint8Array() }]);
  store.state.absorb(changes, { index, term: term(1) });
}

describe("StateStore", () => {
  const changes: readonly RowChange[] = [
    { row: "secret", name: "prod/db", record: fullSecret },
    { row: "value", name: "prod/db", versionId: "v1", value: textValue },
    { row: "order", order: 7, name: "prod/db" },
    { row: "keyring", record: keyring },
    { row: "counters", counters },
  ];

  it("reads what is written after a look that found nothing, whatever the characters", async () => {
    await using folder = await folderInMemory();
    await using store = await openStore(folder.path);
    for (const id of ["plain", "é", "Ã©", "\u{10ffff}", "\ud800"]) {
      const place = { table: "one", id };
      assert.equal(store.state.record(place), undefined);

      absorb(store, [{ row: "record", place, record }]);

      assert.deepEqual(plain(store.state.record(place)), plain(record));
    }
  });

  it("remembers a value for its own secret and version, until it is written again", async () => {
    await using folder = await folderInMemory();
    await using store = await openStore(folder.path);
    const write = (name: string, byte: number): void => {
      const value = { ...textValue, sealedValue: Uint8Array.of(byte) };
      absorb(store, [{ row: "value", name, versionId: "v1", value }]);
    };
    const read = (name: string) => store.state.sealedValue(name, "v1")?.sealedValue[0];
    write("one", 1);
    write("other", 2);

    assert.deepEqual(["one", "other", "none", "one"].map(read), [1, 2, undefined, 1]);
    assert.equal(store.state.sealedValue("one", "v2"), undefined);
    assert.equal(read("one"), 1);
    write("one", 3);
    assert.deepEqual(["one", "other"].map(read), [3, 2]);
  });

  it("remembers no secret that is read once", async () => {
    await using folder = await folderInMemory();
    {
      await using before = await openStore(folder.path);
      absorb(before, changes);
      await flush(before);
    }
    await using store = await openStore(folder.path);
    const { state } = store;

    assert.notEqual(state.secret("prod/db", "once"), state.secret("prod/db", "once"));
    assert.equal(state.secret("prod/db"), state.secret("prod/db", "once"));
  });

  it("adds up to the last of several changes of one secret, whenever it is asked", async () => {
    await using folder = await folderInMemory();
    await using store = await openStore(folder.path);
    for (const secret of [fullSecret, undefined, bareSecret]) {
      absorb(store, [{ row: "secret", name: "db", record: secret }]);
      assert.equal(store.state.secret("db"), secret);
    }

    const { digest, rowCount } = store.state.applied;

    assert.equal(
      digest,
      withRow(emptyDigest, keyBytes(secretRowKey("db")), encodeSecret(bareSecret)),
    );
    assert.equal(rowCount, 1);
  });

  it("finds the records of a table by the beginning of their ids, page by page", async () => {
    await using folder = await folderInMemory();
    await using store = await openStore(folder.path);
    const ids = ["a", "a/1", "a/2", "a/\u{10ffff}", "b"];
    const rows = (table: string, found: readonly string[]): readonly RowChange[] =>
      found.map((id) => ({ row: "record", place: { table, id }, record }));
    absorb(store, rows("one", ids.slice(0, 3)));
    await flush(store);
    absorb(store, [...rows("one", ids.slice(3)), ...rows("one-more", ["a/3"])]);
    const idsOf = async (prefix: string, after: string | undefined, limit: number) => {
      const page = await store.state.records({ table: "one", prefix, after, limit });
      return page.map(({ id }) => id);
    };

    assert.deepEqual(plain(store.state.record({ table: "one", id: "b" })), plain(record));
    assert.deepEqual(await idsOf("", undefined, 9), ids);
    assert.deepEqual(await idsOf("a/", undefined, 9), ids.slice(1, 4));
    assert.deepEqual(await idsOf("a/", undefined, 1), ["a/1"]);
    assert.deepEqual(await idsOf("a/", "a/1", 9), ids.slice(2, 4));
    assert.deepEqual(await idsOf("a/", "b", 9), []);
    assert.deepEqual(await idsOf("c", undefined, 9), []);
  });

  for (const moment of ["before they land", "after they landed", "after a restart"]) {
    it(`reads rows ${moment}`, async () => {
      await using folder = await folderInMemory();
      let store = await openStore(folder.path);
      absorb(store, changes);
      if (moment !== "before they land") await flush(store);
      if (moment === "after a restart") {
        await store[Symbol.asyncDispose]();
        store = await openStore(folder.path);
      }

      assert.deepEqual(plain(store.state.secret("prod/db")), plain(fullSecret));
      assert.deepEqual(plain(store.state.sealedValue("prod/db", "v1")), plain(textValue));
      assert.deepEqual(plain(store.state.keyring()), plain(keyring));
      assert.deepEqual(store.state.counters(), counters);
      assert.equal(store.state.secret("prod/d"), undefined);
      assert.equal(store.state.sealedValue("prod/db", "v"), undefined);
      await store[Symbol.asyncDispose]();
    });
  }

  it("no longer reads a row once it is removed, before that has landed and after", async () => {
    await using folder = await folderInMemory();
    await using store = await openStore(folder.path);
    absorb(store, changes);
    await flush(store);

    absorb(store, [{ row: "secret", name: "prod/db", record: undefined }]);
    const before = store.state.secret("prod/db");
    await flush(store);

    assert.equal(before, undefined);
    assert.equal(store.state.secret("prod/db"), undefined);
  });

  it("reads a new row where there was none, though somebody had looked", async () => {
    await using folder = await folderInMemory();
    await using store = await openStore(folder.path);
    const value = { row: "value", name: "prod/db", versionId: "v1" } as const;
    const readIt = () => store.state.sealedValue("prod/db", "v1");
    assert.equal(readIt(), undefined);

    absorb(store, [{ ...value, value: textValue }]);
    assert.deepEqual(plain(readIt()), plain(textValue));

    absorb(store, [{ ...value, value: undefined }]);
    absorb(store, [{ ...value, value: textValue }]);
    assert.deepEqual(plain(readIt()), plain(textValue));
    assert.equal(store.state.applied.rowCount, 1);
  });

  it("reads what was applied while an older batch is landing", async () => {
    await using folder = await folderInMemory();
    await using store = await openStore(folder.path);
    absorb(store, [{ row: "secret", name: "prod/db", record: bareSecret }]);

    const landing = flush(store);
    absorb(store, [{ row: "secret", name: "prod/db", record: fullSecret }]);
    await landing;

    assert.deepEqual(plain(store.state.secret("prod/db")), plain(fullSecret));
  });

  it("applies entries in order, once", async () => {
    await using folder = await folderInMemory();
    await using store = await openStore(folder.path);

    assert.throws(() => {
      store.state.absorb([], { index: logIndex(2), term: term(1) });
    }, InvariantViolation);
  });

  it("lists names by order as a plain state does, landed or not, in both directions", async () => {
    const change = fc
      .record({ order: fc.integer({ min: 1, max: 12 }), isThere: fc.boolean() })
      .map(({ order, isThere }): RowChange => {
        return { row: "order", order, name: isThere ? `name ${order}` : undefined };
      });
    const step = fc.oneof(
      { arbitrary: fc.array(change, { maxLength: 4 }), weight: 3 },
      { arbitrary: fc.constant("flush" as const), weight: 1 },
      { arbitrary: fc.constant("start a flush" as const), weight: 1 },
    );
    const range: fc.Arbitrary<OrderRange> = fc.record({
      direction: fc.constantFrom("ascending" as const, "descending" as const),
      after: fc.option(fc.nat(13), { nil: undefined }),
      limit: fc.integer({ min: 1, max: 15 }),
    });
    await fc.assert(
      fc.property(
        fc.array(step, { maxLength: 12 }),
        fc.array(range, { minLength: 3, maxLength: 6 }),
        async (steps, ranges) => {
          await using folder = await folderInMemory();
          await using store = await openStore(folder.path);
          const model = new MemoryState();
          const first = Array.from({ length: 8 }, (_, place): RowChange => {
            return { row: "order", order: place + 2, name: `name ${place + 2}` };
          });
          absorb(store, first);
          model.absorb(first);
          await flush(store);
          let landing = Promise.resolve();
          for (const taken of steps) {
            if (taken === "flush" || taken === "start a flush") {
              await landing;
              landing = flush(store);
              if (taken === "flush") await landing;
            } else {
              absorb(store, taken);
              model.absorb(taken);
            }
            for (const asked of ranges) {
              assert.deepEqual(
                await store.state.namesByOrder(asked),
                await model.namesByOrder(asked),
              );
            }
          }
          await landing;
        },
      ),
      { seed: Number(process.env["SEED"] ?? 1), numRuns: 40 },
    );
  });

  it("adds up to the same digest however its rows came about", async () => {
    await using one = await folderInMemory();
    await using other = await folderInMemory();
    await using often = await openStore(one.path);
    await using once = await openStore(other.path);

    await live(often, { first: 1, last: 60, inBatch: 1 });
    await live(once, { first: 1, last: 60, inBatch: 60 });

    assert.equal(often.state.applied.digest, once.state.applied.digest);
    assert.equal(often.state.applied.rowCount, once.state.applied.rowCount);
    assert.notEqual(often.state.applied.digest, emptyDigest);
  });

  it("adds up to the sum over its rows", async () => {
    await using folder = await folderInMemory();
    await using store = await openStore(folder.path);
    absorb(store, [{ row: "secret", name: "a", record: fullSecret }]);
    absorb(store, [{ row: "secret", name: "b", record: fullSecret }]);
    absorb(store, [{ row: "secret", name: "a", record: bareSecret }]);
    absorb(store, [{ row: "secret", name: "b", record: undefined }]);
    absorb(store, [{ row: "order", order: 3, name: "a" }]);

    const secretRow = withRow(emptyDigest, keyBytes(secretRowKey("a")), encodeSecret(bareSecret));
    const sum = withRow(secretRow, keyBytes(orderRowKey(3)), new TextEncoder().encode("a"));

    assert.equal(store.state.applied.digest, sum);
    assert.equal(store.state.applied.rowCount, 2);
  });

  it("tells the node of a damaged row, and then the reader", async () => {
    await using folder = await folderInMemory();
    const database = await openDatabase(folder.path);
    const reported: unknown[] = [];
    const damaged = (row: string): Change => {
      const key = stateKey(firstGeneration, row);
      return { type: "put", key, value: Uint8Array.of(1, 0, 0, 0, 0, 9) };
    };
    await database.write([damaged(secretRowKey("prod/db")), damaged(orderRowKey(1))]);
    const state = new StateStore(database, {
      generation: firstGeneration,
      applied,
      onCorruption: (error) => reported.push(error),
    });

    assert.throws(() => state.secret("prod/db"), CorruptionError);
    await assert.rejects(
      state.namesByOrder({ direction: "ascending", after: undefined, limit: 5 }),
      CorruptionError,
    );

    assert.equal(reported.length, 2);
    assert.ok(reported.every((error) => error instanceof CorruptionError));
    await database.close();
  });

  it("takes nobody's late read for damage once the data is closed", async () => {
    await using folder = await folderInMemory();
    const reported: unknown[] = [];
    const store = await NodeStore.open(optionsFor(folder.path), (error) => reported.push(error));
    await store[Symbol.asyncDispose]();

    assert.throws(() => store.state.secret("prod/db"));

    assert.deepEqual(reported, []);
  });
});
