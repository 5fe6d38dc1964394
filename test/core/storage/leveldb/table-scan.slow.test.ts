import assert from "node:assert/strict";
import { readdirSync, rmSync, statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { afterEach, beforeEach, describe, it } from "mocha";
import { utf8 } from "../../../../src/base/bytes.ts";
import { memoryPlan } from "../../../../src/base/memory-plan.ts";
import { keyText, type KeyRange } from "../../../../src/core/storage/codecs/keys.ts";
import {
  openDatabase,
  ReadWriteLock,
  type Change,
  type Database,
  type DatabaseView,
} from "../../../../src/core/storage/leveldb/database.ts";
import { KeptView } from "../../../../src/core/storage/leveldb/point-in-time-view.ts";
import { Random } from "../../../nemesis/random.ts";
import { folderInMemory } from "../../../support/temporary-folder.ts";

const everything = { gte: utf8(""), lt: utf8("~") };
const described = (key: Uint8Array, value: Uint8Array) => `${keyText(key)} ${crc32(value)}`;

let folder: Awaited<ReturnType<typeof folderInMemory>>;
let database: Database;
let random: Random;

/** Overwrites and deletes keys that are prefixes of each other. A few keys and values are large. */
async function churn(batches: number): Promise<void> {
  const change = (): Change => {
    const number = random.below(5_000);
    const key = utf8(String(number).padEnd(number % 500 === 0 ? 2_000 : 0, "x"));
    const length = random.below(random.isTrue(0.001) ? 400_000 : 3_000);
    const value = Buffer.alloc(length, random.below(256));
    return random.isTrue(0.2) ? { type: "del", key } : { type: "put", key, value };
  };
  for (let count = 0; count < batches; count += 1) {
    await database.write(Array.from({ length: 100 }, change));
  }
}

async function byLevelDb(range: KeyRange): Promise<readonly string[]> {
  const rows = await database.page(range, { limit: Infinity, reverse: false });
  return rows.map(([key, value]) => described(key, value));
}

async function visited(view: DatabaseView, range: KeyRange, between?: () => Promise<void>) {
  const rows: string[] = [];
  for await (const _ of view.visit(range, (key, value) => rows.push(described(key, value)))) {
    await between?.();
  }
  await view.close();
  return rows;
}

/** Ends all compactions, and leaves one batch in the write-ahead log. */
async function settle(): Promise<void> {
  await database.shred([everything]);
  await churn(1);
}

describe("reading a view from the table files", () => {
  beforeEach(async () => {
    folder = await folderInMemory();
    database = await openDatabase(folder.path, { ...memoryPlan(), writeBufferBytes: 512 * 1024 });
    random = new Random(1);
    await churn(100);
  });
  afterEach(async () => {
    await database.close();
    await folder[Symbol.asyncDispose]();
  });

  it("needs no iterator", async () => {
    await settle();
    const live = { get: (key: Uint8Array) => database.get(key), next: () => Promise.resolve([]) };
    const files = { folder: folder.path, lock: new ReadWriteLock() };
    const view = new KeptView(live, { files, onClosed: () => undefined });

    assert.deepEqual(await visited(view, everything), await byLevelDb(everything));
  });

  it("gives LevelDB's rows of any range, from overlapping tables", async () => {
    for (let round = 0; round < 30; round += 1) {
      await churn(3);
      const [gte = "", lt = ""] = [random.below(5_000), random.below(5_000)].map(String).sort();
      const range = { gte: utf8(gte), lt: utf8(lt) };

      assert.deepEqual(await visited(database.view(), range), await byLevelDb(range));
    }
  });

  it("is not affected by writes, or by compactions that delete its tables", async () => {
    for (const between of [() => churn(4), settle]) {
      const expected = await byLevelDb(everything);
      const view = database.view();
      await churn(10);

      assert.deepEqual(await visited(view, everything, between), expected);
    }
  });

  const truncate = (path: string) => {
    truncateSync(path, statSync(path).size - 1);
  };
  for (const [what, ending, damage] of [
    ["a table is missing", ".ldb", rmSync],
    ["the log is missing", ".log", rmSync],
    ["the log is truncated", ".log", truncate],
  ] as const) {
    it(`gives what LevelDB still has if ${what}`, async () => {
      await settle();
      const expected = await byLevelDb(everything);
      damage(
        join(folder.path, readdirSync(folder.path).findLast((name) => name.endsWith(ending)) ?? ""),
      );

      assert.deepEqual(await visited(database.view(), everything), expected);
    });
  }
});
