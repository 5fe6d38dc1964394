// Damage that comes while a node runs, and work on the files that is no damage.
import { strict as assert } from "node:assert";
import {
  closeSync,
  cpSync,
  existsSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { epochMs, logIndex } from "../../../src/base/ids.ts";
import type { Command } from "../../../src/core/machine/command.ts";
import type { CreateSecret } from "../../../src/core/secrets/commands/create-secret.ts";
import { dayMs } from "../../../src/core/secrets/limits.ts";
import { CorruptionError } from "../../../src/core/storage/codecs/corruption.ts";
import {
  openDatabase,
  type Change,
  type Database,
} from "../../../src/core/storage/leveldb/database.ts";
import { frame, unframe } from "../../../src/core/storage/codecs/frame.ts";
import {
  entryKey,
  firstGeneration,
  headKey,
  secretRowKey,
  stateKey,
} from "../../../src/core/storage/codecs/keys.ts";
import { readManifest } from "../../../src/core/storage/leveldb/manifest.ts";
import { Pace, scrubFiles, scrubRows } from "../../../src/core/storage/scrub.ts";
import { folderInMemory, type TemporaryFolder } from "../../support/temporary-folder.ts";
import { apply, commandAt, compact, flush, live, nameOf, openStore } from "./example-data.ts";
import { commandTime } from "./example-records.ts";

/** As fast as it goes: time stands still. */
function unhurried(): Pace {
  return new Pace({ bytesPerSecond: 1e12, monotonicMs: () => 0, pause: () => Promise.resolve() });
}

async function lived(): Promise<TemporaryFolder> {
  const folder = await folderInMemory();
  {
    await using store = await openStore(folder.path);
    await live(store, { first: 1, last: 60 });
  }
  await compact(folder.path);
  {
    await using store = await openStore(folder.path);
    await live(store, { first: 61, last: 100 });
  }
  return folder;
}

async function withDatabase<Result>(
  folder: TemporaryFolder,
  work: (database: Database) => Promise<Result>,
): Promise<Result> {
  const database = await openDatabase(join(folder.path, "db"));
  try {
    return await work(database);
  } finally {
    await database.close();
  }
}

function secretKey(place: number): Uint8Array {
  return stateKey(firstGeneration, secretRowKey(nameOf(place)));
}

function needed<Thing>(thing: Thing | undefined): Thing {
  assert.ok(thing !== undefined);
  return thing;
}

function put(key: Uint8Array, value: Uint8Array): Change {
  return { type: "put", key, value };
}

/** In place: LevelDB has its tables mapped, and whoever reads a file that is cut just then dies. */
function flip(path: string, at: number): void {
  const file = openSync(path, "r+");
  writeSync(file, Uint8Array.of((readFileSync(path)[at] ?? 0) ^ 4), 0, 1, at);
  closeSync(file);
}

describe("scrubRows", () => {
  it("reads every entry and every state row, and finds nothing in whole data", async () => {
    await using folder = await lived();
    await withDatabase(folder, async (database) => {
      const { rows, entries } = await scrubRows(database, unhurried());

      assert.equal(entries, 100);
      assert.ok(rows > 100, `${rows} rows`);
    });
  });

  it("counts values rightly that are pruned, removed with their secret, and come again", async () => {
    await using folder = await folderInMemory();
    {
      await using store = await openStore(folder.path);
      await live(store, { first: 1, last: 2 });
      const [name, arn] = [nameOf(2), needed(store.state.secret(nameOf(2))).arn];
      const limits = { versions: 3, labels: 20, tags: 50 };
      const newVersion = (place: number) => {
        const { version } = commandAt(place) as CreateSecret;
        return needed(version);
      };
      const puts = [3, 4, 6, 7, 8, 3].map((place): Command => {
        const version = newVersion(place);
        return { kind: "put_secret_value", name, arn, version, stages: undefined, limits };
      });
      const again = { ...(commandAt(2) as CreateSecret), version: newVersion(4) };
      const removal = { kind: "delete_secret", name, arn, recoveryWindowDays: 0 } as const;
      const commands = [...puts, removal, again, ...puts];
      for (const [place, command] of commands.entries()) {
        const at = epochMs(commandTime + (place + 1) * 2 * dayMs);
        assert.ok(apply(store, { at, command }).ok);
        if (place % 4 === 0) await flush(store);
      }
      assert.equal(store.state.secret(name)?.versions.size, 3);
      await flush(store);
    }
    await withDatabase(folder, async (database) => {
      const { rows } = await scrubRows(database, unhurried());
      assert.ok(rows > 0);
    });
  });

  it("reads the state as it is when it begins with it, whatever is written meanwhile", async () => {
    await using folder = await lived();
    await withDatabase(folder, async (database) => {
      let rowsRead = 0;
      const pace = new Pace({
        bytesPerSecond: 1,
        monotonicMs: () => 0,
        pause: async () => {
          rowsRead += 1;
          // After the entries of the log, and the first row of the state.
          if (rowsRead === 101) await database.write([{ type: "del", key: secretKey(3) }]);
        },
      });

      await scrubRows(database, pace);

      assert.ok(rowsRead > 101);
      await assert.rejects(
        scrubRows(database, unhurried()),
        /the state rows do not match their digest/,
      );
    });
  });

  for (const [what, changesOf, says] of [
    [
      "a row that is not as it was written",
      (database) => {
        const row = Uint8Array.from(needed(database.get(secretKey(3))));
        row[20] = (row[20] ?? 0) ^ 1;
        return [put(secretKey(3), row)];
      },
      /a row does not match its checksum \(a state row, key 20/,
    ],
    [
      "a row that is an older one, well made",
      (database) => {
        const other = unframe(secretKey(4), needed(database.get(secretKey(4))), "a row");
        return [put(secretKey(3), frame(secretKey(3), other))];
      },
      /the state rows do not match their digest/,
    ],
    [
      "a missing entry",
      () => [{ type: "del", key: entryKey(logIndex(50)) }],
      /the log has a gap \(log entry 50\)/,
    ],
    [
      "a missing head",
      () => [{ type: "del", key: headKey }],
      /required row is missing \(the head\)/,
    ],
    [
      "a head that makes no sense",
      () => [put(headKey, frame(headKey, Uint8Array.of(0x12, 0xff)))],
      /Cannot read the head row/,
    ],
  ] as readonly [string, (database: Database) => readonly Change[], RegExp][]) {
    it(`names ${what}`, async () => {
      await using folder = await lived();
      await withDatabase(folder, async (database) => {
        await database.write(changesOf(database));

        await assert.rejects(scrubRows(database, unhurried()), (error) => {
          assert.ok(error instanceof CorruptionError, String(error));
          assert.match(error.message, says);
          return true;
        });
      });
    });
  }
});

describe("scrubFiles", () => {
  it("finds nothing in a database that is written to and rewritten meanwhile", async () => {
    await using folder = await folderInMemory();
    await using store = await openStore(folder.path);
    const writing = { isOn: true };
    const written = (async () => {
      for (let place = 1; place <= 600; place += 50) {
        await live(store, { first: place, last: place + 49, inBatch: 1 });
      }
      writing.isOn = false;
    })();

    let passes = 0;
    while (writing.isOn) {
      await scrubFiles(join(folder.path, "db"), unhurried());
      passes += 1;
    }

    await written;
    assert.ok(passes > 3, `${passes} passes`);
  });

  it("takes a table that LevelDB has removed meanwhile for what it is", async () => {
    await using folder = await lived();
    // Opening it makes a second table, of the log.
    await withDatabase(folder, () => Promise.resolve());
    await using other = await folderInMemory();
    cpSync(folder.path, other.path, { recursive: true });
    await compact(other.path);
    // At the first pause the manifest that was read has become an old one.
    const scrubbed = join(folder.path, "db");
    let isReplaced = false;
    const pace = new Pace({
      bytesPerSecond: 1,
      monotonicMs: () => 0,
      pause: () => {
        if (isReplaced) return Promise.resolve();
        isReplaced = true;
        replaceFiles(join(other.path, "db"), scrubbed);
        return Promise.resolve();
      },
    });

    await scrubFiles(scrubbed, pace);

    assert.ok(isReplaced);
  });

  for (const [what, pattern, at, says] of [
    ["a table", /^\d+\.ldb$/, 900, /the table's block at \d+ does not match its checksum/],
    ["a write-ahead log", /^\d+\.log$/, 5_000, /the write-ahead log is damaged/],
    ["the manifest", /^MANIFEST-/, 12, /the manifest is damaged/],
  ] as const) {
    it(`names ${what} that is damaged under an open database`, async () => {
      let scrubbed = await scrubDamaged(pattern, at);
      while (scrubbed === "replaced") scrubbed = await scrubDamaged(pattern, at);

      const { path, error } = scrubbed;
      assert.ok(error instanceof CorruptionError, String(error));
      assert.match(error.message, says);
      assert.ok(error.where.startsWith(path), error.where);
    });
  }
});

/** `replaced`: LevelDB did so with the table just then, and damage to that one is nobody's. */
async function scrubDamaged(
  pattern: RegExp,
  at: number,
): Promise<{ readonly path: string; readonly error: unknown } | "replaced"> {
  await using folder = await lived();
  await using store = await openStore(folder.path);
  await live(store, { first: 101, last: 140 });
  const files = join(folder.path, "db");
  const name = readdirSync(files).find((each) => pattern.test(each));
  assert.ok(name !== undefined);
  const path = join(files, name);
  try {
    flip(path, at);
  } catch (error) {
    // A compaction can delete the table after the folder was listed.
    if (name.endsWith(".ldb") && !existsSync(path)) return "replaced";
    throw error;
  }

  const error = await scrubFiles(files, unhurried()).catch((thrown: unknown) => thrown);
  if (error !== undefined || !name.endsWith(".ldb")) return { path, error };
  const { tables = [] } = (await readManifest(files)) ?? {};
  return tables.some(({ fileName }) => fileName === name) ? { path, error } : "replaced";
}

function replaceFiles(from: string, to: string): void {
  const fresh = readdirSync(from);
  for (const name of readdirSync(to)) {
    if (!fresh.includes(name)) rmSync(join(to, name));
  }
  for (const name of fresh) cpSync(join(from, name), join(to, name));
}

describe("Pace", () => {
  interface Timeline {
    nowMs: number;
    readonly pauses: number[];
  }

  function paceOn(timeline: Timeline, bytesPerSecond: number): Pace {
    return new Pace({
      bytesPerSecond,
      monotonicMs: () => timeline.nowMs,
      pause: (ms) => {
        timeline.pauses.push(ms);
        timeline.nowMs += ms;
        return Promise.resolve();
      },
    });
  }

  it("reads no more bytes in a second than it may", async () => {
    const timeline: Timeline = { nowMs: 0, pauses: [] };
    const pace = paceOn(timeline, 1_000_000);

    for (let step = 0; step < 2_000; step += 1) await pace.step(1_000);

    assert.ok(timeline.nowMs >= 1_980, `${timeline.nowMs} ms for two megabytes`);
    assert.ok(timeline.nowMs <= 2_100, `${timeline.nowMs} ms for two megabytes`);
  });

  it("works in slices, and no more than a twentieth of the time", async () => {
    const timeline: Timeline = { nowMs: 0, pauses: [] };
    const pace = paceOn(timeline, 1e12);

    for (let step = 0; step < 1_000; step += 1) {
      timeline.nowMs += 0.1;
      await pace.step(10);
    }

    // A tenth of a second of work in all.
    assert.ok(timeline.pauses.length >= 60, `${timeline.pauses.length} pauses`);
    assert.ok(timeline.nowMs >= 1_900, `${timeline.nowMs} ms`);
  });

  it("does not pause for next to nothing", async () => {
    const timeline: Timeline = { nowMs: 0, pauses: [] };
    const pace = paceOn(timeline, 1_000_000);

    for (let step = 0; step < 9; step += 1) await pace.step(1_000);

    assert.deepEqual(timeline.pauses, []);
  });

  it("ends when its pause does", async () => {
    const pace = new Pace({
      bytesPerSecond: 1,
      monotonicMs: () => 0,
      pause: () => Promise.reject(new Error("the node stops")),
    });

    await assert.rejects(async () => pace.step(1), /the node stops/);
  });
});
