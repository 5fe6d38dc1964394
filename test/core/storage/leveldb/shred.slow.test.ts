// Rows that were removed, looked for in LevelDB's files.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "mocha";
import { utf8 } from "../../../../src/base/bytes.ts";
import { openDatabase, type Database } from "../../../../src/core/storage/leveldb/database.ts";
import { folderInMemory } from "../../../support/temporary-folder.ts";
import type { KeyRange } from "../../../../src/core/storage/codecs/keys.ts";

async function filesHold(folder: string, bytes: Buffer): Promise<boolean> {
  for (const name of await readdir(folder)) {
    if ((await readFile(join(folder, name))).includes(bytes)) return true;
  }
  return false;
}

function keyOf(row: number): Uint8Array {
  return utf8(`row-${String(row).padStart(6, "0")}`);
}

function rangeOf(row: number): KeyRange {
  return { gte: keyOf(row), lt: utf8(`row-${String(row).padStart(6, "0")}!`) };
}

/** Rows of four kilobytes each, from `first` on. */
async function fill(
  database: Database,
  { first, count }: { readonly first: number; readonly count: number },
): Promise<readonly Buffer[]> {
  const values = Array.from({ length: count }, () => randomBytes(4_096));
  for (let done = 0; done < count; done += 100) {
    const some = values.slice(done, done + 100);
    await database.write(
      some.map((value, at) => ({ type: "put", key: keyOf(first + done + at), value })),
    );
  }
  return values;
}

describe("Database.shred", () => {
  for (const [where, before, after] of [
    ["are in the write buffer yet", 0, 0],
    ["went deeper than what came later", 0, 10_000],
    ["lie among many others", 10_000, 0],
    ["lie between older and newer ones", 10_000, 10_000],
  ] as const) {
    it(`leaves nothing of rows that ${where}`, async () => {
      await using folder = await folderInMemory();
      const database = await openDatabase(folder.path);
      const older = await fill(database, { first: 0, count: before });
      const removed = await fill(database, { first: 4_000, count: 3 });
      const [beside] = await fill(database, { first: 4_003, count: 1 });
      await database.write([4_000, 4_001].map((row) => ({ type: "del", key: keyOf(row) })));
      await fill(database, { first: 5_000, count: after });
      await database.write([{ type: "del", key: keyOf(4_002) }]);
      let isShredded = false;
      const shredding = database.shred([4_000, 4_001, 4_002].map(rangeOf)).then(() => {
        isShredded = true;
      });
      // Readers keep files from being removed, and there is always one.
      const everything = { gte: keyOf(0), lt: keyOf(99_999) };
      const read = async (): Promise<void> => {
        while (!isShredded) await database.page(everything, { limit: 5_000, reverse: true });
      };
      await Promise.all([shredding, read(), read()]);

      for (const value of removed) assert.ok(!(await filesHold(folder.path, value)));
      assert.ok(beside && (await filesHold(folder.path, beside)));
      assert.ok(beside.equals(database.get(keyOf(4_003)) ?? Buffer.alloc(0)));
      const [first] = older;
      assert.ok(first === undefined || first.equals(database.get(keyOf(0)) ?? Buffer.alloc(0)));
      await database.close();
    });
  }
});
