import assert from "node:assert/strict";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { utf8 } from "../../../../src/base/bytes.ts";
import {
  openDatabase,
  type Change,
  type Database,
  type DatabaseView,
} from "../../../../src/core/storage/leveldb/database.ts";
import {
  KeptView,
  OutrunError,
  type LiveRows,
} from "../../../../src/core/storage/leveldb/point-in-time-view.ts";
import { folderInMemory } from "../../../support/temporary-folder.ts";
import type { KeyRange } from "../../../../src/core/storage/codecs/keys.ts";

const everything: KeyRange = { gte: utf8(""), lt: utf8("~") };

function put(key: string, value: string): Change {
  return { type: "put", key: utf8(key), value: utf8(value) };
}

function del(key: string): Change {
  return { type: "del", key: utf8(key) };
}

async function textOf(reader: Pick<Database, "scan">, range = everything): Promise<string> {
  const rows: string[] = [];
  for await (const row of reader.scan(range)) {
    rows.push(row.map((bytes) => Buffer.from(bytes).toString()).join("="));
  }
  return rows.join(" ");
}

function textOr(bytes: Uint8Array | undefined): string | undefined {
  return bytes && Buffer.from(bytes).toString();
}

/** A database that is closed and gone with its scope. */
async function newDatabase(): Promise<{ readonly database: Database } & AsyncDisposable> {
  const folder = await folderInMemory();
  const database = await openDatabase(folder.path);
  const dispose = async (): Promise<void> => {
    await database.close();
    await folder[Symbol.asyncDispose]();
  };
  return { database, [Symbol.asyncDispose]: dispose };
}

describe("openDatabase", () => {
  it("reads what was written last, whatever views were open meanwhile", async () => {
    await using opened = await newDatabase();
    const { database } = opened;
    // Large rows, so that files end between versions of one, and enough of them for three levels.
    const rows = 600;
    const perBatch = 7;
    const latest = new Map<number, number>();
    const keyOf = (row: number): Uint8Array => utf8(String(row).padStart(6, "0"));
    let view = database.view();
    for (let batch = 1; batch <= 500; batch += 1) {
      if (batch % 40 === 0) {
        await view.close();
        view = database.view();
      }
      const changes = Array.from({ length: perBatch }, (_, at): Change => {
        const row = (batch * 7919 + at * 104_729) % rows;
        const value = new Uint8Array(150_000);
        new DataView(value.buffer).setUint32(0, batch);
        latest.set(row, batch);
        return { type: "put", key: keyOf(row), value };
      });
      await database.write(changes);
      if (batch % 5 !== 0) continue;
      for (const [row, written] of latest) {
        const value = database.get(keyOf(row)) ?? new Uint8Array(4);
        const found = new DataView(value.buffer, value.byteOffset).getUint32(0);
        assert.equal(found, written, `row ${row} after batch ${batch}`);
      }
    }
    await view.close();
  });

  it("shows a view what was there when it was taken, also during a write", async () => {
    await using opened = await newDatabase();
    const { database } = opened;
    await database.write([put("a", "1"), put("b", "1"), put("d", "1")]);
    const before = database.view();
    const writing = database.write([put("a", "2"), del("b"), put("c", "2")]);
    const during = database.view();
    await writing;
    await database.write([put("b", "3"), del("d"), put("e", "3")]);

    assert.equal(await textOf(before), "a=1 b=1 d=1");
    assert.equal(await textOf(during), "a=2 c=2 d=1");
    assert.equal(await textOf(database), "a=2 b=3 c=2 e=3");
    const valueIn = (view: DatabaseView): (string | undefined)[] =>
      ["a", "b", "c"].map((key) => textOr(view.get(utf8(key))));
    assert.deepEqual(
      [valueIn(before), valueIn(during)],
      [
        ["1", "1", undefined],
        ["2", undefined, "2"],
      ],
    );
    for (const view of [before, during]) await view.close();
  });

  it("takes no write after one that failed", async () => {
    await using opened = await newDatabase();
    const { database } = opened;
    const unwritable = { type: "put", key: utf8("a"), value: undefined } as unknown as Change;
    await assert.rejects(database.write([unwritable]));

    await assert.rejects(database.write([put("b", "1")]));

    assert.equal(await textOf(database), "");
  });

  it("gives a page as of the call, though a write is under way and another one waits", async () => {
    await using opened = await newDatabase();
    const { database } = opened;

    const first = database.write([put("a", "1")]);
    const page = database.page(everything, { limit: 9, reverse: false });
    const second = database.write([put("b", "2")]);
    await Promise.all([first, second]);

    assert.equal((await page).length, 1);
  });
});

describe("a view that is kept", () => {
  it("is what the database was, for any writes and pages", async () => {
    const keys = fc.constantFrom("a", "b", "c", "d", "e", "f");
    const change = fc.tuple(keys, fc.option(fc.constantFrom("1", "2", "3"), { nil: undefined }));
    const batches = fc.array(fc.array(change, { maxLength: 4 }), { maxLength: 6 });
    await fc.assert(
      fc.property(batches, batches, async (earlier, later) => {
        const rows = new Map<string, string>();
        const changesOf = (batch: readonly (readonly [string, string | undefined])[]): Change[] =>
          [...new Map(batch)].map(([key, value]) =>
            value === undefined ? del(key) : put(key, value),
          );
        const write = (changes: readonly Change[]): void => {
          for (const each of changes) {
            const key = Buffer.from(each.key).toString();
            if (each.type === "put") rows.set(key, Buffer.from(each.value).toString());
            else rows.delete(key);
          }
        };
        for (const batch of earlier) write(changesOf(batch));
        const then = [...rows].sort().map(([key, value]) => `${key}=${value}`);
        const view = new KeptView(liveRows(rows), { onClosed: () => undefined });

        for (const batch of later) {
          const changes = changesOf(batch);
          view.beforeWrite(changes);
          write(changes);
        }

        assert.equal(await textOf(view), then.join(" "));
        const part = { gte: utf8("b"), lt: utf8("e") };
        view.narrow(part);
        const inPart = then.filter((row) => row >= "b" && row < "e");
        assert.equal(await textOf(view, part), inPart.join(" "));
      }),
      { seed: 1 },
    );
  });

  it("reads the next page ahead, and survives its failure if nobody asks for it", async () => {
    let reads = 0;
    const live: LiveRows = {
      get: () => undefined,
      next: () =>
        ++reads === 1
          ? Promise.resolve([[utf8("a"), utf8("1")]])
          : Promise.reject(new Error("closed")),
    };
    const pages = new KeptView(live, { onClosed: () => undefined }).pages(everything);

    await pages.next();

    assert.equal(reads, 2);
    assert.equal((await pages.return(undefined)).done, true);
  });

  it("is lost, and says so, once more was written than it may keep", async () => {
    const rows = new Map([["a", "1"]]);
    const view = new KeptView(liveRows(rows), { maxBytes: 1_000, onClosed: () => undefined });
    view.beforeWrite([put("a", "2"), put("b", "2")]);
    assert.equal(await textOf(view), "a=1");

    view.beforeWrite([put("c", "2")]);
    view.narrow(everything);

    assert.throws(() => view.get(utf8("a")), OutrunError);
    await assert.rejects(textOf(view), OutrunError);
  });
});

function liveRows(rows: ReadonlyMap<string, string>): LiveRows {
  return {
    get: (key) => {
      const value = rows.get(Buffer.from(key).toString());
      return value === undefined ? undefined : utf8(value);
    },
    next: ({ gte, lt }) => {
      const within = [...rows].sort().filter(([key]) => {
        const bytes = utf8(key);
        return Buffer.compare(bytes, gte) >= 0 && Buffer.compare(bytes, lt) < 0;
      });
      return Promise.resolve(
        within.slice(0, 2).map(([key, value]) => [utf8(key), utf8(value)] as const),
      );
    },
  };
}
